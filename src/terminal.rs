//! Enters and leaves the terminal, draws without flicker, and reads keys. Does not know what is drawn.
//!
//! The terminal is always left as it was found: on return, on an error and on a panic; after a crash, a second process
//! does it. While the screen is open, panic messages of all threads are held back and printed afterwards. They would
//! garble the screen, and vanish with it.

pub mod guard;

use std::{
    backtrace::{Backtrace, BacktraceStatus},
    env,
    io::{self, BufWriter, IsTerminal, Stdout, Write, stdin, stdout},
    mem::ManuallyDrop,
    panic::{self, PanicHookInfo},
    sync::Once,
    thread,
    time::Duration,
};

use crossterm::{
    clipboard::CopyToClipboard,
    cursor::{Hide, Show},
    event::{self, DisableBracketedPaste, EnableBracketedPaste, Event},
    execute, queue,
    style::Print,
    terminal::{self, BeginSynchronizedUpdate, EndSynchronizedUpdate, EnterAlternateScreen, LeaveAlternateScreen},
};
use parking_lot::Mutex;
use ratatui::{Frame, Terminal, TerminalOptions, Viewport, backend::CrosstermBackend, layout::Rect};
use tokio::sync::{Notify, mpsc};

use guard::Guard;

/// Events that may be queued while the screen is drawn: more than anyone types in 33 ms, and a paste is one event.
const KEYS: usize = 64;

/// How often to check whether the terminal still exists while no key arrives.
const TERMINAL_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Bytes of a whole screen, so that it takes few writes.
const PICTURE: usize = 64 * 1024;

/// Requests clicks and the wheel, with coordinates for windows of any size. The command of crossterm also requests
/// every movement.
const MOUSE: &str = "\x1b[?1000h\x1b[?1006h";
const NO_MOUSE: &str = "\x1b[?1006l\x1b[?1000l";

/// Terminals with 16 colors or fewer, by the beginning of `TERM`.
const WITH_16_COLORS: [&str; 8] = ["linux", "screen", "ansi", "vt", "cons25", "rxvt", "dtterm", "sun"];

/// Panic messages while the screen is open; `None` while it is not.
static HELD: Mutex<Option<Vec<String>>> = Mutex::new(None);

/// Wakes [`panicked`].
static PANICKED: Notify = Notify::const_new();

/// What the explorer draws on: a terminal, or a buffer in tests.
pub trait Screen {
    /// Draws the screen.
    ///
    /// # Errors
    /// Returns why the terminal does not accept it.
    fn draw(&mut self, render: impl FnOnce(&mut Frame)) -> io::Result<()>;

    /// Copies a text to the clipboard.
    ///
    /// # Errors
    /// Returns why the terminal does not accept it.
    fn copy(&mut self, text: &str) -> io::Result<()>;

    /// Takes clicks and the wheel, or leaves the mouse to the terminal, which then selects text with it.
    ///
    /// # Errors
    /// Returns why the terminal does not accept it.
    fn set_mouse(&mut self, on: bool) -> io::Result<()>;

    /// Makes the next call of `draw` write the whole screen.
    ///
    /// # Errors
    /// Returns why the terminal does not accept it.
    fn clear(&mut self) -> io::Result<()>;

    /// Returns the terminal to the shell until the shell resumes this program.
    ///
    /// # Errors
    /// Returns why the terminal could not be left or entered.
    fn suspend(&mut self) -> io::Result<()>;
}

/// Why the full-screen explorer cannot run.
#[derive(Debug, thiserror::Error)]
pub enum NoTerminal {
    #[error("standard input is not a terminal, which the full-screen explorer needs. In scripts, use `kadscope run`")]
    Input,
    #[error("standard output is not a terminal, which the full-screen explorer needs. In scripts, use `kadscope run`")]
    Output,
    #[error(
        "TERM=dumb: this terminal can only print lines, but the explorer draws a full screen. Set TERM to the type of \
         your terminal (e.g. TERM=xterm-256color), or use `kadscope run`"
    )]
    Dumb,
}

/// Checks that there is a terminal to read from and to draw on.
///
/// # Errors
/// Returns what is missing.
pub fn check() -> Result<(), NoTerminal> {
    if !stdin().is_terminal() {
        return Err(NoTerminal::Input);
    }
    if !stdout().is_terminal() {
        return Err(NoTerminal::Output);
    }
    if env::var_os("TERM").is_some_and(|name| name == "dumb") {
        return Err(NoTerminal::Dumb);
    }
    Ok(())
}

/// Returns whether colors are wanted: not if `NO_COLOR` is set and not empty.
pub fn wants_color() -> bool {
    env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}

/// Returns how many colors the terminal shows.
pub fn color_count() -> u32 {
    color_count_of(|name| env::var(name).ok().filter(|value| !value.is_empty()))
}

/// GNU screen passes on the `COLORTERM` of the terminal around it, but does not understand such colors.
fn color_count_of(read: impl Fn(&str) -> Option<String>) -> u32 {
    let is_screen = read("STY").is_some() && read("TMUX").is_none();
    if !is_screen && read("COLORTERM").is_some_and(|value| value == "truecolor" || value == "24bit") {
        return 1 << 24;
    }
    match read("TERM") {
        None if cfg!(windows) => 1 << 24,
        Some(name) if !name.contains("256") && WITH_16_COLORS.iter().any(|with| name.starts_with(with)) => 16,
        _ => 256,
    }
}

/// Writes colors even if `NO_COLOR` is set: the user asked for a theme.
pub fn force_color() {
    crossterm::style::force_color_output(true);
}

/// Returns the columns and rows of the terminal. If it reports none (a serial console, `script`, expect), returns those
/// of `COLUMNS` and `LINES`, or else 80 and 24.
pub fn size() -> (u16, u16) {
    size_of(terminal::size().unwrap_or_default(), |name| env::var(name).ok())
}

/// Takes the mouse, or gives it back. A classic Windows console ignores the sequences, and needs a mode of its own, in which
/// it also reports new window sizes.
fn take_mouse(on: bool) -> io::Result<()> {
    #[cfg(windows)]
    {
        use crossterm::event::{DisableMouseCapture, EnableMouseCapture};
        let _ = if on { execute!(stdout(), EnableMouseCapture) } else { execute!(stdout(), DisableMouseCapture) }; // keys suffice
    }
    execute!(stdout(), Print(if on { MOUSE } else { NO_MOUSE }))
}

fn size_of((columns, rows): (u16, u16), read: impl Fn(&str) -> Option<String>) -> (u16, u16) {
    let side = |reported, name, usual| match reported {
        0 => read(name).and_then(|value| value.parse().ok()).filter(|side| *side > 0).unwrap_or(usual),
        reported => reported,
    };
    (side(columns, "COLUMNS", 80), side(rows, "LINES", 24))
}

/// Returns whether the terminal has hung up.
pub fn is_gone() -> bool {
    cfg!(unix) && terminal::window_size().is_err()
}

/// Returns whether the terminal shows more than ASCII, according to the locale. Without a locale, assumes that it does.
pub fn has_utf8() -> bool {
    speaks_utf8(|name| env::var(name).ok())
}

/// Returns whether the locale uses UTF-8, given a function that reads environment variables. The first one that is set
/// decides, as in POSIX.
fn speaks_utf8(read: impl Fn(&str) -> Option<String>) -> bool {
    let is_set = |value: &String| !value.is_empty();
    let locale = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().find_map(|name| read(name).filter(is_set));
    locale.is_none_or(|locale| {
        let locale = locale.to_ascii_lowercase();
        locale.contains("utf-8") || locale.contains("utf8")
    })
}

/// Returns keys, pastes and resizes, which a separate thread reads as long as there is a terminal.
///
/// # Errors
/// Returns why the thread cannot be started.
pub fn events() -> io::Result<mpsc::Receiver<Event>> {
    let (sender, events) = mpsc::channel(KEYS);
    thread::Builder::new().name("keys".to_owned()).spawn(move || {
        // A terminal that has hung up has no keys, and reading them never ends.
        while let Ok(has_key) = event::poll(TERMINAL_CHECK_INTERVAL) {
            let is_read = || event::read().is_ok_and(|event| sender.blocking_send(event).is_ok());
            // Once the screen is closed, the keys are for the next one, e.g. that of the next lesson.
            let continues = !sender.is_closed() && if has_key { is_read() } else { !is_gone() };
            if !continues {
                break;
            }
        }
    })?;
    Ok(events)
}

/// Waits for a panic of any thread while the screen is open.
pub async fn panicked() {
    PANICKED.notified().await;
}

/// The terminal while the explorer uses it. Dropping this restores it.
pub struct Tty {
    /// Never dropped: that would print an error if the cursor cannot be shown, and panic if the terminal is gone.
    terminal: ManuallyDrop<Terminal<CrosstermBackend<BufWriter<Stdout>>>>,
    has_mouse: bool,
    /// Without one, a crash leaves the terminal as it is.
    #[cfg_attr(windows, expect(dead_code, reason = "there it is only dropped"))]
    guard: Option<Guard>,
}

impl Tty {
    /// Enters the terminal.
    ///
    /// # Errors
    /// Returns why it failed. The terminal is then left as it was found.
    pub fn enter() -> io::Result<Self> {
        let guard = Guard::start().ok(); // before the settings change
        hold_panics();
        let entered = enter().and_then(|()| {
            let writer = BufWriter::with_capacity(PICTURE, stdout());
            let viewport = Viewport::Fixed(area()); // `size` also handles terminals that report none
            Terminal::with_options(CrosstermBackend::new(writer), TerminalOptions { viewport })
        });
        match entered {
            Ok(terminal) => {
                let mut tty = Self { terminal: ManuallyDrop::new(terminal), has_mouse: false, guard };
                tty.set_mouse(true)?;
                Ok(tty)
            }
            Err(error) => {
                leave();
                print_panics();
                Err(error)
            }
        }
    }
}

impl Screen for Tty {
    /// Uses a synchronized update, so that the terminal never shows a part of the new screen.
    fn draw(&mut self, render: impl FnOnce(&mut Frame)) -> io::Result<()> {
        queue!(self.terminal.backend_mut(), BeginSynchronizedUpdate)?;
        if self.terminal.get_frame().area() != area() {
            self.clear()?;
        }
        self.terminal.draw(render)?;
        execute!(self.terminal.backend_mut(), EndSynchronizedUpdate)
    }

    fn copy(&mut self, text: &str) -> io::Result<()> {
        execute!(self.terminal.backend_mut(), CopyToClipboard::to_clipboard_from(text))
    }

    fn set_mouse(&mut self, on: bool) -> io::Result<()> {
        self.has_mouse = on;
        take_mouse(on)
    }

    /// Does not use `Terminal::clear`: that asks the terminal for the position of the cursor, and the thread that reads
    /// keys would receive the response.
    fn clear(&mut self) -> io::Result<()> {
        self.terminal.resize(area())
    }

    /// Stops all processes that the shell started together with this one. Without a shell that could resume them, the
    /// system does not stop them.
    #[cfg(unix)]
    fn suspend(&mut self) -> io::Result<()> {
        leave();
        drop(self.guard.take()); // it would reset the screen of the shell
        rustix::process::kill_current_process_group(rustix::process::Signal::TSTP)?;
        self.guard = Guard::start().ok();
        enter()?;
        self.set_mouse(self.has_mouse)?;
        self.clear()
    }

    /// There is no shell that could resume this program.
    #[cfg(not(unix))]
    fn suspend(&mut self) -> io::Result<()> {
        self.clear()
    }
}

impl Drop for Tty {
    fn drop(&mut self) {
        // After a panic while drawing, the buffered part of the screen must not be written later.
        let _ = self.terminal.backend_mut().flush();
        leave();
        print_panics();
    }
}

fn area() -> Rect {
    let (columns, rows) = size();
    Rect::new(0, 0, columns, rows)
}

fn enter() -> io::Result<()> {
    terminal::enable_raw_mode()?;
    execute!(stdout(), EnterAlternateScreen, EnableBracketedPaste, Hide)
}

/// Reverts [`enter`] in separate steps, so that one that fails does not prevent the others.
fn leave() {
    let _ = execute!(stdout(), EndSynchronizedUpdate);
    let _ = take_mouse(false);
    let _ = execute!(stdout(), DisableBracketedPaste);
    let _ = execute!(stdout(), LeaveAlternateScreen);
    let _ = execute!(stdout(), Show);
    let _ = terminal::disable_raw_mode();
}

/// Holds back panic messages from now on.
fn hold_panics() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |info| match HELD.lock().as_mut() {
            None => print(info),
            Some(texts) => {
                texts.push(describe(info));
                PANICKED.notify_one();
            }
        }));
    });
    *HELD.lock() = Some(Vec::new());
}

/// Returns what the default hook would print.
fn describe(info: &PanicHookInfo) -> String {
    let thread = thread::current();
    let text = format!("thread '{}' {info}", thread.name().unwrap_or("?"));
    let trace = Backtrace::capture();
    match trace.status() {
        BacktraceStatus::Captured => format!("{text}\n{trace}"),
        _ => text,
    }
}

/// Prints the panic messages, and no longer holds them back.
fn print_panics() {
    for text in HELD.lock().take().unwrap_or_default() {
        // If standard error is gone as well, there is no place for the message.
        let _ = writeln!(io::stderr(), "{}", text.trim_end());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_size_comes_from_the_environment() {
        let said = |name: &str| Some(if name == "LINES" { "50" } else { "132" }.to_owned());
        assert_eq!(size_of((100, 30), said), (100, 30));
        assert_eq!(size_of((0, 0), said), (132, 50));
        assert_eq!(size_of((0, 0), |_| None), (80, 24));
        assert_eq!(size_of((0, 0), |_| Some("0".to_owned())), (80, 24));
    }

    #[test]
    fn environment_tells_number_of_colors() {
        for (variables, count) in [
            (&[("TERM", "xterm-256color"), ("COLORTERM", "truecolor")][..], 1 << 24),
            (&[("TERM", "xterm-256color"), ("COLORTERM", "24bit"), ("TMUX", "/tmp/a"), ("STY", "1.a")], 1 << 24),
            (&[("TERM", "xterm-256color")], 256), // Terminal.app
            (&[("TERM", "screen.xterm-256color"), ("COLORTERM", "truecolor"), ("STY", "1.a")], 256),
            (&[("TERM", "screen"), ("COLORTERM", "truecolor"), ("STY", "1.a")], 16),
            (&[("TERM", "linux")], 16),
        ] {
            let read =
                |asked: &str| variables.iter().find(|(name, _)| *name == asked).map(|(_, value)| (*value).to_owned());
            assert_eq!(color_count_of(read), count, "{variables:?}");
        }
    }

    #[test]
    fn locale_decides_whether_terminal_has_utf8() {
        for (locale, has_utf8) in [
            ("", true),
            ("en_GB.UTF-8", true),
            ("C.utf8", true),
            ("UTF-8", true),
            ("C", false),
            ("POSIX", false),
            ("de_DE.ISO-8859-1", false),
            ("de_DE@euro", false),
        ] {
            for name in ["LC_ALL", "LC_CTYPE", "LANG"] {
                let read = |asked: &str| (asked == name).then(|| locale.to_owned());
                assert_eq!(speaks_utf8(read), has_utf8, "{name}={locale}");
            }
        }
        assert!(speaks_utf8(|_| None), "UTF-8 is assumed if no variable is set");
        let both = |name: &str| Some(if name == "LC_ALL" { "C.UTF-8" } else { "C" }.to_owned());
        assert!(speaks_utf8(both), "the first variable that is set counts");
    }
}
