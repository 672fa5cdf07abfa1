//! Runs the examples of each page in order, in a directory of their own, and compares their output with the page.
//!
//! "Documentation" in CONTRIBUTING.md describes the kinds of code blocks.

mod expected;

use std::{
    collections::BTreeMap,
    fs::{self, File},
    os::unix::fs::symlink,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    thread,
};

use socket2::Socket;
use tempfile::TempDir;

use super::{CodeBlock, Page, load_pages};
use crate::common::{
    child::Process,
    process::{RunToEnd as _, clean_command, combined_output},
    reserve_port, temp_dir,
    terminal::{Terminal, pty_size},
    tools::{report_missing_tool, runs},
    wait::wait_until,
};
use expected::{ExpectedOutput, Numbers};

/// The port that the examples use. Each page gets a free port in its place.
const EXAMPLE_PORT: &str = "/tcp/4001";

/// The command that starts a node on the local network.
const LAN_COMMAND: &str = "kadscope";

/// Keeps a node on this machine, even if its example would use the local network.
const LOOPBACK_CONFIG: &str = "[node]\nno-mdns = true\nlisten = [\"/ip4/127.0.0.1/tcp/0\"]\n";

/// The programs in the examples that a machine may lack.
const OPTIONAL_TOOLS: [&str; 2] = ["jq", "python3"];

/// The attribute of a transcript whose numbers differ between runs. Any other attribute names a terminal.
const VARYING_NUMBERS: &str = "numbers-vary";

/// The command that follows one whose exit status is not 0.
const PRINT_STATUS: &str = "echo $?";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Prompt {
    Shell,
    Explorer,
}

/// A command of a transcript, with the output below it.
struct Step {
    prompt: Prompt,
    command: String,
    output: ExpectedOutput,
}

/// The terminals, processes and files of someone who follows a page.
struct Reader {
    /// The explorers, by the name of their terminal.
    explorers: BTreeMap<String, Terminal>,
    /// The commands that end in `&`.
    jobs: Vec<Process>,
    last_status: i32,
    port: u16,
    _port_reservation: Option<Socket>,
    dir: TempDir,
}

impl Reader {
    fn new() -> Self {
        let (port_reservation, port) = reserve_port();
        let reader = Self {
            explorers: BTreeMap::new(),
            jobs: Vec::new(),
            last_status: 0,
            port,
            _port_reservation: port_reservation,
            dir: temp_dir(),
        };
        fs::write(reader.path("loopback.toml"), LOOPBACK_CONFIG).expect("failed to write the configuration");
        for directory in ["docs", "assets"] {
            symlink(Path::new(env!("CARGO_MANIFEST_DIR")).join(directory), reader.path(directory))
                .expect("failed to link the directory");
        }
        reader
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn shell(&self, script: &str) -> Command {
        let mut command = clean_command("sh");
        command.args(["-c", script]).current_dir(&self.dir).stdin(Stdio::null());
        command.env("HOME", self.dir.path()).env("KADSCOPE_CONFIG", self.path("loopback.toml"));
        command
    }

    fn follow(&mut self, page: &Page) {
        let blocks = page.code_blocks();
        self.start_local_network(&blocks);

        for block in &blocks {
            if let Some(name) = block.file_name() {
                fs::write(self.path(name), block.text()).expect("failed to write the file");
            }

            match (block.language, block.file_name()) {
                ("console", _) => self.follow_transcript(block),
                ("toml", Some(name)) => self.assert_succeeds(&format!("kadscope run --config {name} --demo 2 -c id")),
                ("kadscope", None) => {
                    fs::write(self.path("example.kad"), block.text()).expect("failed to write the script");
                    self.assert_succeeds("kadscope run --demo 30 --k 4 --seed 7 example.kad");
                }
                _ => {}
            }
        }
    }

    fn assert_succeeds(&self, script: &str) {
        let output = self.shell(script).run_to_end().expect("failed to start the shell");
        assert!(output.status.success(), "`{script}` failed: {}", combined_output(&output));
    }

    /// Starts the nodes that would find each other through mDNS, and connects them by address instead.
    fn start_local_network(&mut self, blocks: &[CodeBlock]) {
        let address = format!("/ip4/127.0.0.1/tcp/{}", self.port);
        for block in blocks.iter().filter(|block| block.language == "console") {
            if self.parse_steps(block).iter().any(|step| step.command == LAN_COMMAND) {
                let option = if self.explorers.is_empty() { "--listen" } else { "--peer" };
                self.start_explorer(block.attribute, &format!("{LAN_COMMAND} {option} {address}"));
            }
        }
        for explorer in self.explorers.values() {
            explorer.wait_for(&format!("Routing table · {} peer", self.explorers.len() - 1));
        }
    }

    fn start_explorer(&mut self, terminal_name: &str, command: &str) {
        let explorer = Terminal::spawn(&mut self.shell(&format!("exec {command}")), pty_size(36, 120));
        explorer.wait_for("F2 Peers");
        self.explorers.insert(terminal_name.to_owned(), explorer);
    }

    fn parse_steps(&self, block: &CodeBlock) -> Vec<Step> {
        let numbers = if block.attribute == VARYING_NUMBERS { Numbers::Vary } else { Numbers::Match };
        let text = block.text().replace("\\\n", "").replace(EXAMPLE_PORT, &format!("/tcp/{}", self.port));

        let mut steps: Vec<Step> = Vec::new();
        for line in text.lines() {
            let (prompt, command) = match line.split_once(' ') {
                Some(("$", command)) => (Prompt::Shell, command),
                Some((">", command)) => (Prompt::Explorer, command),
                _ => {
                    steps.last_mut().expect("a transcript should start with a command").output.push_line(line);
                    continue;
                }
            };
            assert!(stays_on_this_machine(command), "`{command}` would use the network; put it in an `sh` block");
            steps.push(Step { prompt, command: command.to_owned(), output: ExpectedOutput::new(numbers) });
        }
        steps
    }

    fn follow_transcript(&mut self, block: &CodeBlock) {
        let terminal_name = block.attribute;
        let steps = self.parse_steps(block);

        for (index, step) in steps.iter().enumerate() {
            let command = step.command.as_str();
            if step.prompt == Prompt::Explorer {
                assert!(!step.output.is_empty(), "`{command}` needs some output to wait for");
                self.explorers.get_mut(terminal_name).expect("the explorer should be running").type_line(command);
                step.output.wait_until_shown(&self.explorers[terminal_name]);
            } else if command == LAN_COMMAND {
                step.output.wait_until_shown(&self.explorers[terminal_name]);
            } else if command.starts_with("kadscope demo") || command.starts_with("kadscope inspect") {
                self.start_explorer(terminal_name, command);
                step.output.wait_until_shown(&self.explorers[terminal_name]);
            } else if let Some(job) = command.strip_suffix(" &") {
                self.start_job(job, &step.output);
            } else if let Some(tool) = find_missing_tool(command) {
                report_missing_tool(tool);
            } else {
                let output = self.run_in_shell(command);
                assert!(step.output.matches(&output), "`{command}` printed:\n{output}");

                let is_status_shown = steps.get(index + 1).is_some_and(|next| next.command == PRINT_STATUS);
                assert!(self.last_status == 0 || is_status_shown, "`{command}` exited with {}", self.last_status);
            }
        }
    }

    /// Runs a command, and returns what it would print to a terminal.
    fn run_in_shell(&mut self, command: &str) -> String {
        let script = format!("exec 2>&1; (exit {}); {command}", self.last_status);
        let output = self.shell(&script).run_to_end().expect("failed to start the shell");
        self.last_status = output.status.code().expect("the shell should exit by itself");
        combined_output(&output)
    }

    /// Starts a command in the background, and waits until its output begins with the expected lines.
    fn start_job(&mut self, command: &str, expected: &ExpectedOutput) {
        let path = self.path(&format!("job-{}.txt", self.jobs.len()));
        let file = File::create(&path).expect("failed to create the file");
        let child = Process::spawn(self.shell(&format!("exec {command} 2>&1")).stdout(file));
        self.jobs.push(child);

        let output = || String::from_utf8_lossy(&fs::read(&path).expect("failed to read the output")).into_owned();
        wait_until(|| expected.matches_start(&output()), || format!("`{command}` printed:\n{}", output()));
    }
}

fn stays_on_this_machine(command: &str) -> bool {
    let rest = command.replace("/ip4/127.0.0.1/", "").replace("--tcp=127.0.0.1", "");
    !["--network", "--mdns", "--tcp", "/ip4/", "/ip6/", "/dns"].iter().any(|text| rest.contains(text))
}

fn find_missing_tool(command: &str) -> Option<&'static str> {
    OPTIONAL_TOOLS.into_iter().find(|tool| command.starts_with(tool) && !runs(tool, &["--version"]))
}

/// The pages run at the same time, because their examples mostly wait for simulated latency.
#[test]
fn examples_print_what_the_pages_show() {
    let pages = load_pages();
    let transcript_count = pages.iter().flat_map(Page::code_blocks).filter(|block| block.language == "console").count();
    assert!(transcript_count > 30, "only {transcript_count} transcripts were found");

    thread::scope(|scope| {
        for page in &pages {
            // A failure is reported with the name of its thread.
            let builder = thread::Builder::new().name(page.name());
            builder.spawn_scoped(scope, || Reader::new().follow(page)).expect("failed to start a thread");
        }
    });
}
