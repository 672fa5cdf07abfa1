//! Sets up and restores the terminal, draws frames without flicker, and reads input events.
//!
//! The terminal is always restored, whether the explorer returns, fails or panics. After a crash, the [`guard`] process
//! restores it. While the explorer is open, the panic messages of all threads are deferred until it closes, because
//! they would garble the screen and then vanish with it.

mod clipboard;
mod escape;
pub mod guard;
mod input;
mod repaint;

pub use input::spawn_event_reader;

use std::{
    backtrace::{Backtrace, BacktraceStatus},
    env,
    io::{self, BufWriter, IsTerminal, Stdout, Write, stdin, stdout},
    mem::{self, ManuallyDrop},
    panic::{self, PanicHookInfo},
    sync::Once,
    thread,
};

use crossterm::{
    clipboard::CopyToClipboard,
    cursor::{Hide, MoveTo, RestorePosition, SavePosition, Show},
    event::{DisableBracketedPaste, EnableBracketedPaste},
    execute, queue,
    style::Print,
    terminal::{
        self, BeginSynchronizedUpdate, Clear, ClearType, DisableLineWrap, EnableLineWrap, EndSynchronizedUpdate,
        EnterAlternateScreen, LeaveAlternateScreen,
    },
};
use parking_lot::Mutex;
use ratatui::{
    Frame, Terminal, TerminalOptions, Viewport,
    backend::CrosstermBackend,
    layout::{Rect, Size},
};
use tokio::{sync::Notify, task::JoinHandle};

use guard::Guard;
use kadscope_engine::files;
use repaint::UncertainRows;

/// The size of the output buffer. It holds a whole frame, so that drawing takes few writes.
const FRAME_BUFFER_BYTES: usize = 64 * 1024;

/// Enables reports of clicks and the wheel, with coordinates that work for any window size, and of the window's focus.
/// crossterm's own command would also enable reports of every mouse movement.
const ENABLE_MOUSE: &str = "\x1b[?1000h\x1b[?1006h\x1b[?1004h";
const DISABLE_MOUSE: &str = "\x1b[?1004l\x1b[?1006l\x1b[?1000l";

/// The prefixes of `TERM` for terminals with at most 16 colors.
const BASIC_COLOR_TERMS: [&str; 8] = ["linux", "screen", "ansi", "vt", "cons25", "rxvt", "dtterm", "sun"];

/// The number of colors of a terminal with 24-bit color.
const TRUE_COLOR_COUNT: u32 = 1 << 24;

const DEFAULT_COLUMNS: u16 = 80;
const DEFAULT_ROWS: u16 = 24;

/// The panic messages that are waiting for the explorer to close. The value is `None` while the explorer is not open.
static DEFERRED_PANICS: Mutex<Option<Vec<String>>> = Mutex::new(None);

/// Signals that a panic message has been deferred.
static PANIC_NOTIFY: Notify = Notify::const_new();

/// Whether the explorer receives clicks and scrolling.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum MouseCapture {
    Enabled,
    /// The terminal uses the mouse to select text.
    Disabled,
}

/// The surface that the explorer draws on: a terminal, or a buffer in tests.
pub trait Screen {
    /// Draws a frame.
    ///
    /// # Errors
    /// Returns an error if writing to the terminal fails.
    fn draw(&mut self, render: impl FnOnce(&mut Frame)) -> io::Result<()>;

    /// Copies `text` to the clipboard.
    ///
    /// # Errors
    /// Returns an error if writing to the terminal fails.
    fn copy(&mut self, text: &str) -> io::Result<()>;

    /// Also passes text to the desktop's clipboard program, if this is a terminal. The task returns whether that worked.
    fn copy_to_desktop(&mut self, _text: &str) -> Option<JoinHandle<bool>> {
        None
    }

    /// Enables or disables mouse capture.
    ///
    /// # Errors
    /// Returns an error if writing to the terminal fails.
    fn set_mouse(&mut self, capture: MouseCapture) -> io::Result<()>;

    /// Makes the next call to [`draw`](Self::draw) repaint the whole screen.
    ///
    /// # Errors
    /// Returns an error if writing to the terminal fails.
    fn clear(&mut self) -> io::Result<()>;

    /// Makes the next call to [`draw`](Self::draw) write every cell. Unlike [`clear`](Self::clear), this never flickers.
    fn rewrite(&mut self) {}

    /// Hands the terminal back to the shell, and blocks until the shell resumes this program.
    ///
    /// # Errors
    /// Returns an error if the process cannot be stopped, or the terminal cannot be set up again.
    fn suspend(&mut self) -> io::Result<()>;
}

/// The reason why the full-screen explorer cannot run.
#[derive(Debug, thiserror::Error)]
pub enum NoTerminal {
    #[error(
        "standard input is not a terminal, so the full-screen explorer cannot start; to keep a node running, use \
         `kadscope serve`, or over SSH, `ssh -t`"
    )]
    Input,
    #[error(
        "standard input is not a terminal, so the full-screen explorer cannot start; to run its commands, use \
         `kadscope run -`, or over SSH, `ssh -t`"
    )]
    PipedInput,
    #[error("standard input has no commands; try `echo help | kadscope demo`")]
    NoCommands,
    #[error(
        "standard output is not a terminal, so the full-screen explorer cannot start; for plain text, use \
         `kadscope run -`"
    )]
    Output,
    #[error(
        "TERM=dumb does not support the full-screen explorer. Set TERM to your terminal type (e.g. \
         TERM=xterm-256color), or use `kadscope run -`"
    )]
    Dumb,
}

/// Returns whether standard input is a pipe or a file, as opposed to a terminal or `/dev/null`.
pub fn is_input_redirected() -> bool {
    #[cfg(unix)]
    if rustix::fs::fstat(stdin()).is_ok_and(|stat| rustix::fs::FileType::from_raw_mode(stat.st_mode).is_char_device()) {
        return false;
    }
    !stdin().is_terminal()
}

/// Checks that standard input and output are a terminal that can show the explorer.
///
/// # Errors
/// Returns an error if either one is redirected, or if the terminal can only print lines.
pub fn ensure_interactive() -> Result<(), NoTerminal> {
    if is_input_redirected() {
        return Err(NoTerminal::PipedInput);
    }
    if !stdin().is_terminal() {
        return Err(NoTerminal::Input);
    }
    if !stdout().is_terminal() {
        return Err(NoTerminal::Output);
    }
    if env::var_os("TERM").is_some_and(|term| term == "dumb") {
        return Err(NoTerminal::Dumb);
    }
    Ok(())
}

/// Returns whether to use colors, which is the case unless `NO_COLOR` has a non-empty value.
pub fn wants_color() -> bool {
    env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
}

/// Enables colors even if `NO_COLOR` is set. Call this when the user has explicitly chosen a theme.
pub fn force_color() {
    crossterm::style::force_color_output(true);
}

/// Returns the number of colors that the terminal supports.
pub fn color_count() -> u32 {
    color_count_from_env(|name| env::var(name).ok().filter(|value| !value.is_empty()))
}

fn color_count_from_env(get_var: impl Fn(&str) -> Option<String>) -> u32 {
    // GNU screen passes on the `COLORTERM` of the outer terminal, but does not support 24-bit color itself.
    let is_gnu_screen = get_var("STY").is_some() && get_var("TMUX").is_none();
    let claims_true_color = get_var("COLORTERM").is_some_and(|value| value == "truecolor" || value == "24bit");
    if claims_true_color && !is_gnu_screen {
        return TRUE_COLOR_COUNT;
    }

    match get_var("TERM") {
        None if cfg!(windows) => TRUE_COLOR_COUNT,
        Some(term) if !term.contains("256") && BASIC_COLOR_TERMS.iter().any(|prefix| term.starts_with(prefix)) => 16,
        _ => 256,
    }
}

/// Returns the size of the terminal in cells.
///
/// Serial consoles, `script` and `expect` may not report a size. It is then taken from `COLUMNS` and `LINES`, or else
/// defaults to 80 by 24.
pub fn size() -> Size {
    size_with_fallback(terminal::size().unwrap_or_default().into(), |name| env::var(name).ok())
}

fn size_with_fallback(reported: Size, get_var: impl Fn(&str) -> Option<String>) -> Size {
    let dimension = |reported, variable, default| match reported {
        0 => get_var(variable).and_then(|value| value.parse().ok()).filter(|&value| value > 0).unwrap_or(default),
        reported => reported,
    };
    Size::new(dimension(reported.width, "COLUMNS", DEFAULT_COLUMNS), dimension(reported.height, "LINES", DEFAULT_ROWS))
}

/// Returns whether the mouse is used unless the configuration says otherwise. While GNU screen reports the mouse, it
/// holds back Esc until the next key is pressed.
pub fn has_usable_mouse() -> bool {
    env::var_os("STY").is_none_or(|session| session.is_empty())
}

/// Returns whether the terminal can show the symbols that kadscope draws. The Linux console cannot.
pub fn has_symbols() -> bool {
    !env::var("TERM").is_ok_and(|term| term == "linux" || term.starts_with("linux-"))
}

/// Returns whether the terminal has hung up.
pub fn has_hung_up() -> bool {
    cfg!(unix) && terminal::window_size().is_err()
}

/// Returns whether the locale uses UTF-8. If no locale is set, UTF-8 is assumed.
pub fn supports_utf8() -> bool {
    locale_is_utf8(|name| env::var(name).ok())
}

fn locale_is_utf8(get_var: impl Fn(&str) -> Option<String>) -> bool {
    // As POSIX specifies, the first variable with a non-empty value decides.
    let mut values = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().filter_map(get_var);
    let Some(locale) = values.find(|value| !value.is_empty()) else { return true };

    let locale = locale.to_ascii_lowercase();
    locale.contains("utf-8") || locale.contains("utf8")
}

/// Waits until any thread panics while the explorer is open.
pub async fn wait_for_panic() {
    PANIC_NOTIFY.notified().await;
}

/// The terminal in full-screen mode. Dropping this restores the terminal.
pub struct Tty {
    /// This is never dropped. Its destructor prints an error if it cannot show the cursor, which panics after a hangup.
    terminal: ManuallyDrop<Terminal<CrosstermBackend<BufWriter<Stdout>>>>,
    uncertain_rows: UncertainRows,
    needs_rewrite: bool,
    mouse_capture: MouseCapture,
    /// The guard is `None` if it could not be started. A crash then leaves the terminal in full-screen mode.
    #[cfg_attr(windows, expect(dead_code, reason = "on Windows, the guard is only dropped"))]
    guard: Option<Guard>,
}

impl Tty {
    /// Switches the terminal to full-screen mode.
    ///
    /// # Errors
    /// Returns an error if the terminal cannot be set up. Its previous state is then restored.
    pub fn enter(mouse_capture: MouseCapture) -> io::Result<Self> {
        // The guard must see the settings of the terminal before they change.
        let guard = Guard::spawn().ok();
        terminal::enable_raw_mode()?;
        defer_panic_messages();

        let terminal = match set_up_screen().and_then(|()| create_ratatui_terminal()) {
            Ok(terminal) => terminal,
            Err(error) => {
                restore_terminal();
                print_deferred_panics();
                return Err(error);
            }
        };

        let mut tty = Self {
            terminal: ManuallyDrop::new(terminal),
            uncertain_rows: UncertainRows::default(),
            needs_rewrite: false,
            mouse_capture,
            guard,
        };
        tty.set_mouse(mouse_capture)?;
        Ok(tty)
    }
}

impl Screen for Tty {
    /// Uses a synchronized update, so that the terminal never shows a partly drawn frame.
    fn draw(&mut self, render: impl FnOnce(&mut Frame)) -> io::Result<()> {
        queue!(self.terminal.backend_mut(), BeginSynchronizedUpdate, DisableLineWrap)?;
        if self.terminal.get_frame().area() != screen_area() {
            self.clear()?;
        }
        if mem::take(&mut self.needs_rewrite) {
            // Without synchronized updates, the cursor would be seen crossing the screen. `draw` shows it again.
            self.terminal.hide_cursor()?;
            repaint::forget_previous_frame(&mut self.terminal);
            self.uncertain_rows = UncertainRows::default();
        }
        let frame = self.terminal.draw(render)?.buffer;
        let rows = self.uncertain_rows.update(frame);

        let backend = self.terminal.backend_mut();
        for (y, row) in rows {
            queue!(backend, SavePosition)?;
            repaint::repaint(backend, y, &row)?;
            queue!(backend, RestorePosition)?;
        }
        execute!(backend, EnableLineWrap, EndSynchronizedUpdate)
    }

    fn copy(&mut self, text: &str) -> io::Result<()> {
        execute!(self.terminal.backend_mut(), CopyToClipboard::to_clipboard_from(text))
    }

    fn copy_to_desktop(&mut self, text: &str) -> Option<JoinHandle<bool>> {
        Some(clipboard::start_copy(text))
    }

    fn set_mouse(&mut self, capture: MouseCapture) -> io::Result<()> {
        self.mouse_capture = capture;
        match capture {
            MouseCapture::Enabled => enable_mouse_capture(),
            MouseCapture::Disabled => disable_mouse_capture(),
        }
    }

    /// Avoids `Terminal::clear`, which asks the terminal for the cursor position. The input thread would consume the
    /// response.
    fn clear(&mut self) -> io::Result<()> {
        self.uncertain_rows = UncertainRows::default();
        self.terminal.resize(screen_area())
    }

    fn rewrite(&mut self) {
        self.needs_rewrite = true;
    }

    /// Stops the whole process group, as Ctrl-Z normally does. The system ignores the signal if there is no shell that
    /// could resume the group.
    #[cfg(unix)]
    fn suspend(&mut self) -> io::Result<()> {
        restore_terminal();
        // If this process were killed while stopped, the guard would reset the shell's screen.
        drop(self.guard.take());
        rustix::process::kill_current_process_group(rustix::process::Signal::TSTP)?;

        self.guard = Guard::spawn().ok();
        terminal::enable_raw_mode()?;
        set_up_screen()?;
        self.set_mouse(self.mouse_capture)?;
        self.clear()
    }

    /// Only repaints the screen, because this platform has no job control.
    #[cfg(not(unix))]
    fn suspend(&mut self) -> io::Result<()> {
        self.clear()
    }
}

impl Drop for Tty {
    fn drop(&mut self) {
        // After a panic during drawing, part of a frame is still buffered. It must not end up on the restored screen.
        let _ = self.terminal.backend_mut().flush();
        restore_terminal();
        print_deferred_panics();
    }
}

fn create_ratatui_terminal() -> io::Result<Terminal<CrosstermBackend<BufWriter<Stdout>>>> {
    let backend = CrosstermBackend::new(BufWriter::with_capacity(FRAME_BUFFER_BYTES, stdout()));
    // The viewport is fixed, because ratatui has no fallback for terminals that do not report their size.
    Terminal::with_options(backend, TerminalOptions { viewport: Viewport::Fixed(screen_area()) })
}

fn screen_area() -> Rect {
    let Size { width, height } = size();
    Rect::new(0, 0, width, height)
}

fn set_up_screen() -> io::Result<()> {
    files::set_terminal_in_use(true);
    // GNU screen and the Linux console may have no alternate screen, so it is cleared on entering and on leaving.
    execute!(stdout(), EnterAlternateScreen, Clear(ClearType::All), EnableBracketedPaste, Hide)
}

/// Reverts [`set_up_screen`] and raw mode. The steps are separate, so that a failure in one does not skip the others.
fn restore_terminal() {
    let _ = execute!(stdout(), EndSynchronizedUpdate);
    let _ = disable_mouse_capture();
    let _ = execute!(stdout(), DisableBracketedPaste);
    let _ = execute!(stdout(), Clear(ClearType::All), MoveTo(0, 0), EnableLineWrap, LeaveAlternateScreen);
    let _ = execute!(stdout(), Show);
    let _ = terminal::disable_raw_mode();
    files::set_terminal_in_use(false);
}

fn enable_mouse_capture() -> io::Result<()> {
    // The classic Windows console ignores the escape sequence and needs its own mode, in which it also reports resizes.
    // A failure is ignored, because the keyboard is enough to use the explorer.
    #[cfg(windows)]
    let _ = execute!(stdout(), crossterm::event::EnableMouseCapture);

    execute!(stdout(), Print(ENABLE_MOUSE))
}

fn disable_mouse_capture() -> io::Result<()> {
    #[cfg(windows)]
    let _ = execute!(stdout(), crossterm::event::DisableMouseCapture);

    execute!(stdout(), Print(DISABLE_MOUSE))
}

/// Collects panic messages instead of printing them, until [`print_deferred_panics`] is called.
fn defer_panic_messages() {
    static INSTALL_HOOK: Once = Once::new();
    INSTALL_HOOK.call_once(|| {
        let previous_hook = panic::take_hook();
        panic::set_hook(Box::new(move |info| match DEFERRED_PANICS.lock().as_mut() {
            None => previous_hook(info),
            Some(messages) => {
                messages.push(format_panic(info));
                PANIC_NOTIFY.notify_one();
            }
        }));
    });

    *DEFERRED_PANICS.lock() = Some(Vec::new());
}

/// Formats a panic like the default hook does.
fn format_panic(info: &PanicHookInfo) -> String {
    let thread = thread::current();
    let message = format!("thread '{}' {info}", thread.name().unwrap_or("?"));

    let backtrace = Backtrace::capture();
    match backtrace.status() {
        BacktraceStatus::Captured => format!("{message}\n{backtrace}"),
        _ => message,
    }
}

/// Prints the deferred panic messages. Later panics are printed immediately again.
fn print_deferred_panics() {
    for message in DEFERRED_PANICS.lock().take().unwrap_or_default() {
        // If standard error is gone too, there is nowhere left to report the panic.
        let _ = writeln!(io::stderr(), "{}", message.trim_end());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_size_comes_from_the_environment() {
        let get_var = |name: &str| Some(if name == "LINES" { "50" } else { "132" }.to_owned());
        assert_eq!(size_with_fallback(Size::new(100, 30), get_var), Size::new(100, 30));
        assert_eq!(size_with_fallback(Size::new(0, 0), get_var), Size::new(132, 50));
        assert_eq!(size_with_fallback(Size::new(0, 0), |_| None), Size::new(80, 24));
        assert_eq!(size_with_fallback(Size::new(0, 0), |_| Some("0".to_owned())), Size::new(80, 24));
    }

    #[test]
    fn color_count_comes_from_the_environment() {
        for (variables, expected) in [
            (&[("TERM", "xterm-256color"), ("COLORTERM", "truecolor")][..], TRUE_COLOR_COUNT),
            (
                &[("TERM", "xterm-256color"), ("COLORTERM", "24bit"), ("TMUX", "/tmp/a"), ("STY", "1.a")],
                TRUE_COLOR_COUNT,
            ),
            (&[("TERM", "xterm-256color")], 256), // Terminal.app
            (&[("TERM", "screen.xterm-256color"), ("COLORTERM", "truecolor"), ("STY", "1.a")], 256),
            (&[("TERM", "screen"), ("COLORTERM", "truecolor"), ("STY", "1.a")], 16),
            (&[("TERM", "linux")], 16),
        ] {
            let get_var =
                |wanted: &str| variables.iter().find(|(name, _)| *name == wanted).map(|(_, value)| (*value).to_owned());
            assert_eq!(color_count_from_env(get_var), expected, "{variables:?}");
        }
    }

    #[test]
    fn locale_decides_whether_terminal_has_utf8() {
        for (locale, expected) in [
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
                let get_var = |wanted: &str| (wanted == name).then(|| locale.to_owned());
                assert_eq!(locale_is_utf8(get_var), expected, "{name}={locale}");
            }
        }

        assert!(locale_is_utf8(|_| None), "UTF-8 is assumed if no variable is set");
        let conflicting = |name: &str| Some(if name == "LC_ALL" { "C.UTF-8" } else { "C" }.to_owned());
        assert!(locale_is_utf8(conflicting), "the first variable that is set counts");
    }
}
