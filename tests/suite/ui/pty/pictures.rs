//! Creates the images in `assets/` from a real terminal: `cargo test --test suite -- --ignored pictures::`.

mod animation;

use std::{fs, path::Path, thread, time::Duration};

use kadscope::view::{Palette, render_svg};
use ratatui::{
    buffer::Buffer,
    layout::Rect,
    style::{Color, Modifier},
};

use crate::common::{
    lecture::Lecture,
    process::KADSCOPE_BIN,
    terminal::{Terminal, pty_size},
    wait::Deadline,
};
use animation::Animation;

const F3: &str = "\x1bOR";
const F4: &str = "\x1bOS";
const F6: &str = "\x1b[17~";
const F7: &str = "\x1b[18~";
const DOWN: &str = "\x1b[B";

/// The time after which the screen shows all consequences of a command's result.
const SETTLE_TIME: Duration = Duration::from_millis(600);
/// A frame counts as complete if the terminal has received nothing for this long.
const QUIET_TIME: Duration = Duration::from_millis(10);

const MAX_ANIMATION_BYTES: usize = 400_000;
/// How long the animation shows each typed character.
const KEYSTROKE_TIME: Duration = Duration::from_millis(55);
/// How long the animation takes for a lookup. The real duration depends on the machine's load.
const LOOKUP_TIME: Duration = Duration::from_secs(3);
const FRAMES_PER_LOOKUP: u32 = 6;

/// kadscope in a terminal with all colors.
struct Explorer {
    session: Terminal,
}

impl Explorer {
    fn start_demo(options: &str, columns: u16, rows: u16) -> Self {
        let command_line = format!("demo {options} --seed 7 --expert");
        let args: Vec<&str> = command_line.split(' ').collect();
        let session =
            Terminal::start_with_size(pty_size(rows, columns), KADSCOPE_BIN, &args, &[("COLORTERM", "truecolor")]);
        session.wait_for("in your table");
        thread::sleep(SETTLE_TIME);
        Self { session }
    }

    /// Types keys, and waits until the screen shows a text.
    fn press(&mut self, keys: &str, expected: &str) {
        self.session.type_keys(keys);
        self.session.wait_for(expected);
    }

    fn run(&mut self, command: &str, expected: &str) {
        self.press(&format!("{command}\r"), expected);
    }

    /// Returns the terminal's content as SVG. Unlike the `screen` command, this leaves no trace on the screen.
    fn screenshot(&self) -> String {
        let mut received = 0;
        let deadline = Deadline::start();
        loop {
            deadline.check(|| self.session.contents());
            thread::sleep(QUIET_TIME);
            let output = self.session.output.lock().expect("the reader thread should not panic");
            if output.bytes.len() == received {
                return render_svg(&to_buffer(output.terminal.screen()), &Palette::DARK);
            }
            received = output.bytes.len();
        }
    }

    fn settled_screenshot(&self) -> String {
        thread::sleep(SETTLE_TIME);
        self.screenshot()
    }

    fn save_screenshot(&self, name: &str) {
        write_asset(name, &self.settled_screenshot());
    }

    /// Types a command with one frame per character, but does not run it.
    fn film_typing(&mut self, animation: &mut Animation, command: &str) {
        for (index, character) in command.char_indices() {
            self.press(&character.to_string(), &format!("> {}", command[..=index].trim_end()));
            thread::sleep(KEYSTROKE_TIME);
            animation.push(self.screenshot(), KEYSTROKE_TIME);
        }
        animation.push(self.screenshot(), 5 * KEYSTROKE_TIME);
    }

    /// Runs the typed query, and adds evenly spaced frames until its result appears.
    fn film_lookup(&mut self, animation: &mut Animation, result: &str) {
        self.press("\r", "in flight");
        let deadline = Deadline::start();
        let mut frames = vec![self.screenshot()];
        while !self.session.shows(result) {
            deadline.check(|| format!("no {result:?} in\n{}", self.session.contents()));
            frames.push(self.screenshot());
        }

        for frame in frames.iter().step_by(frames.len().div_ceil(FRAMES_PER_LOOKUP as usize)) {
            animation.push(frame.clone(), LOOKUP_TIME / FRAMES_PER_LOOKUP);
        }
    }

    fn quit(mut self) {
        self.session.type_keys("quit\r");
        self.session.wait_for_end();
    }
}

/// Converts the emulator's screen. The cursor becomes a reversed cell.
fn to_buffer(screen: &vt100::Screen) -> Buffer {
    let (rows, columns) = screen.size();
    let mut buffer = Buffer::empty(Rect::new(0, 0, columns.into(), rows.into()));
    for position in buffer.area.positions() {
        let source = screen.cell(position.y, position.x).expect("the position should be on the screen");
        let has_cursor = !screen.hide_cursor() && screen.cursor_position() == (position.y, position.x);

        let cell = &mut buffer[position];
        if source.has_contents() {
            cell.set_symbol(source.contents());
        }
        cell.fg = match source.fgcolor() {
            vt100::Color::Default => Color::Reset,
            vt100::Color::Idx(index) => Color::Indexed(index),
            vt100::Color::Rgb(red, green, blue) => Color::Rgb(red, green, blue),
        };
        cell.modifier.set(Modifier::BOLD, source.bold());
        cell.modifier.set(Modifier::DIM, source.dim());
        cell.modifier.set(Modifier::UNDERLINED, source.underline());
        cell.modifier.set(Modifier::REVERSED, source.inverse() || has_cursor);
    }
    buffer
}

fn write_asset(name: &str, content: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("assets").join(name);
    fs::write(path, content).unwrap_or_else(|error| panic!("failed to write {name}: {error}"));
}

/// The README's three commands, as a window of 120x30 shows them.
#[test]
#[ignore = "writes to assets/"]
fn readme_animation() {
    let mut demo = Explorer::start_demo("200 --k 4 --latency 120ms", 120, 30);
    let mut animation = Animation::default();
    animation.push(demo.settled_screenshot(), Duration::from_millis(900));

    demo.film_typing(&mut animation, "put color blue");
    demo.film_lookup(&mut animation, "✓ put color:");
    animation.push(demo.settled_screenshot(), Duration::from_millis(1700));

    demo.film_typing(&mut animation, "be far:1");
    demo.press("\r", "switched to");
    animation.push(demo.settled_screenshot(), Duration::from_millis(600));

    demo.film_typing(&mut animation, "get color");
    demo.film_lookup(&mut animation, "blue (found");
    demo.session.wait_until_hidden("in flight");
    animation.push(demo.settled_screenshot(), Duration::from_secs(3));
    demo.quit();

    let svg = animation.render();
    assert!(svg.len() < MAX_ANIMATION_BYTES, "the animation has {} bytes", svg.len());
    let seconds = animation.duration().as_secs();
    assert!((13..=16).contains(&seconds), "the animation takes {seconds} seconds");
    write_asset("demo.svg", &svg);
}

#[test]
#[ignore = "writes to assets/"]
fn example_lecture() {
    let page = Lecture::from_manual().export(&["run", "lecture.kad", "--title", "How a DHT keeps a value"]);
    write_asset("lecture.html", &page);
}

#[test]
#[ignore = "writes to assets/"]
fn main_screen_and_maps() {
    let mut demo = Explorer::start_demo("200 --latency 20ms", 140, 42);
    demo.run("put greeting hello world", "✓ put greeting:");
    demo.run("get greeting", "✓ get greeting: hello world");
    demo.session.wait_for("2 done");
    demo.save_screenshot("screen.svg");

    // The second press zooms the pane, which makes room for the map.
    demo.press(&F3.repeat(2), "in your table");
    demo.save_screenshot("map.svg");
    demo.quit();
}

#[test]
#[ignore = "writes to assets/"]
fn tree_around_a_key() {
    let mut demo = Explorer::start_demo("200 --k 4 --latency 20ms", 130, 38);
    demo.run("put greeting hello", "✓ put greeting:");
    demo.run("kill holders:1", "stopped n");
    demo.press(F6, "╭ F6 Network");
    demo.save_screenshot("network.svg");
    demo.quit();
}

#[test]
#[ignore = "writes to assets/"]
fn worked_example() {
    let args = ["demo", "--ids", "0001,0100,0111,1010,1011,1101,1110", "--k", "2"];
    let session = Terminal::start_with_size(pty_size(42, 130), KADSCOPE_BIN, &args, &[("COLORTERM", "truecolor")]);
    let mut demo = Explorer { session };
    demo.session.wait_for("in your table");
    demo.run("put 1000 hello", "✓ put 1000:");
    demo.session.wait_for("all 7 nodes");
    demo.save_screenshot("example.svg");
    demo.quit();
}

#[test]
#[ignore = "writes to assets/"]
fn query_page() {
    let mut demo = Explorer::start_demo("1000 --latency 50ms", 160, 48);
    demo.run("put greeting hello world", "✓ put greeting:");
    demo.press(&format!("{F4}{DOWN}\r"), "╭ Query ");
    demo.save_screenshot("lookup.svg");
    demo.quit();
}

#[test]
#[ignore = "writes to assets/"]
fn records_pane() {
    let mut demo = Explorer::start_demo("60 --k 4 --record-ttl 40s --republish 12s", 140, 24);
    demo.run("put greeting hello world", "✓ put greeting:");
    demo.run("provide greeting", "✓ provide greeting:");
    demo.run("be n45", "n45>");
    demo.press(F7, "╭ F7 Records");

    // In this time, each record is republished once.
    thread::sleep(Duration::from_secs(14));
    demo.save_screenshot("records.svg");
    demo.quit();
}

#[test]
#[ignore = "writes to assets/"]
fn copies_and_crawl() {
    let several_checks = Duration::from_secs(4);
    let mut demo = Explorer::start_demo("200 --latency 10ms", 140, 36);
    demo.run("put greeting hello world", "✓ put greeting:");
    demo.run("copies greeting --every 1s", "held by 20 of");
    thread::sleep(several_checks);
    demo.run("kill holders:5", "held by 15 of");
    thread::sleep(several_checks);
    demo.save_screenshot("copies.svg");

    demo.run("copies off", "stopped the repeated checks");
    demo.run("kill random:25", "stopped n");
    demo.run("crawl --tables", "peers found");
    demo.save_screenshot("crawl.svg");
    demo.quit();
}

#[cfg(target_os = "linux")]
#[test]
#[ignore = "writes to assets/"]
fn local_network() {
    use crate::lan::net::Lan;

    let addresses: Vec<String> = (11..15).map(|host| format!("192.168.1.{host}/24")).collect();
    let Some(lan) = Lan::new(&addresses) else { return };
    let start = |(host, name): (usize, &str)| {
        let args = ["netns", "exec", lan.namespace(host), KADSCOPE_BIN, "--name", name];
        Explorer { session: Terminal::start_with_size(pty_size(45, 160), "ip", &args, &[("COLORTERM", "truecolor")]) }
    };
    let mut nodes: Vec<Explorer> = (1..).zip(["alice", "bob", "carol", "dave"]).map(start).collect();
    for node in &nodes {
        node.session.wait_for("Routing table · 3 peers");
    }
    let is_idle = |screen: &str| !screen.contains("in flight") && screen.contains("requests received");
    nodes[0].session.wait_for_screen("the bootstrap to end", is_idle);
    nodes[0].run("put color blue", "✓ put color:");
    nodes[1].run("get color", "✓ get color:");
    nodes[2].run("put color green", "✓ put color:");
    nodes[0].session.wait_for_screen("all copies to change", |screen| screen.matches("has “green”").count() == 4);
    nodes[0].run("get color", "✓ get color:");
    nodes[0].session.wait_for_screen("the queries to end", is_idle);
    nodes[0].save_screenshot("lan.svg");
    nodes.into_iter().for_each(Explorer::quit);
}
