//! The whole life of a peer on the explorer's screen. All nodes are real processes with the default options.

use std::{fs, thread, time::Duration};

use kadscope_engine::dht::GREETING_DELAY;
use serde_json::Value;

use crate::{
    common::{
        child::Process,
        process::{RunToEnd as _, stdout_text},
        terminal::{Terminal, key, pty_size},
        wait::wait_until,
    },
    lan::{create_lan, laptop::Laptop, net::Lan},
};

/// A node takes the peers that it meets this soon after its start to have been there before.
const DISCOVERY_TIME: Duration = Duration::from_secs(2);
/// The width of the column that has Peers and Routing table.
const LIST_WIDTH: usize = 56;

/// Starts the explorer in a window that has room for the chart, or for the tree below the lookup.
fn start_explorer(lan: &Lan, options: &[&str]) -> Terminal {
    let explorer = Terminal::spawn(lan.kadscope_command(1).args(options), pty_size(55, 200));
    explorer.wait_for("10.99.0.1");
    thread::sleep(DISCOVERY_TIME);
    explorer
}

struct Peer {
    process: Process,
    name: &'static str,
}

impl Peer {
    fn join(lan: &Lan, host: usize, name: &'static str, explorer: &Terminal) -> Self {
        let process = lan.start(host, &["serve", "--name", name]);
        // Peers that join in a row share a line.
        explorer.wait_for_screen(&format!("{name} to join"), |screen| {
            let mut notices = screen.lines().filter_map(|line| line.rsplit_once('←')?.1.split_once(" joined"));
            notices.any(|(names, _)| names.contains(name))
        });
        Self { process, name }
    }

    /// Waits until the peer has these glyphs in Peers, in Routing table and on the tree.
    fn wait_for_glyphs(&self, explorer: &Terminal, expected: [Option<char>; 3]) {
        explorer.wait_for_screen(&format!("{} to be {expected:?}", self.name), |screen| {
            [self.glyph_in(screen, "F2 Peers"), self.glyph_in(screen, "F3 Routing"), self.leaf(screen)] == expected
        });
    }

    /// Waits until the peer's row in the lookup has this glyph and this result.
    fn wait_for_row(&self, explorer: &Terminal, glyph: char, result: &str) {
        let label = format!("{glyph} {} ", self.name);
        explorer.wait_for_screen(&format!("{label} {result}"), |screen| {
            let mut rows = screen.lines().map(|line| line.chars().skip(LIST_WIDTH).collect::<String>());
            rows.any(|row| row.contains(&label) && row.contains(result))
        });
    }

    fn glyph_in(&self, screen: &str, title: &str) -> Option<char> {
        let column = screen.lines().map(|line| line.chars().take(LIST_WIDTH).collect::<String>());
        let mut pane = column.skip_while(|line| !line.contains(title)).take_while(|line| !line.starts_with('╰'));
        // In Peers, the ID stands between the glyph and the name.
        let is_glyph = |c: &char| "●○∅×".contains(*c);
        pane.find_map(|line| line.split_once(&format!(" {} ", self.name))?.0.chars().rfind(is_glyph))
    }

    fn leaf(&self, screen: &str) -> Option<char> {
        let rows: Vec<String> = screen.lines().map(|line| line.chars().skip(LIST_WIDTH).collect()).collect();
        rows.windows(2).find_map(|pair| {
            let start = pair[1].split_once(&format!(" {} ", self.name))?.0.chars().count() + 1;
            pair[0].chars().skip(start).take(self.name.len()).find(|glyph| "●○∅×■".contains(*glyph))
        })
    }

    /// Returns when the peer was last seen, according to `export`.
    fn exported_last_seen(&self, explorer: &mut Terminal, file: &str) -> f64 {
        explorer.type_line(&format!("export {file}"));
        let path = explorer.home.path().join(file);
        let read = || serde_json::from_slice::<Value>(&fs::read(&path).ok()?).ok();
        wait_until(|| read().is_some(), || explorer.contents());

        let export = read().expect("the export is complete");
        let mut peers = export["peers"].as_array().expect("a list of peers").iter();
        peers
            .find(|peer| peer["claimed_name"] == self.name)
            .and_then(|peer| peer["seen"].as_f64())
            .expect("the peer was seen")
    }
}

/// Lets bob and carol join, and stores a value on both.
fn start_three_nodes(lan: &Lan) -> (Terminal, Peer, Peer) {
    let mut explorer = start_explorer(lan, &[]);
    let bob = Peer::join(lan, 2, "bob", &explorer);
    let carol = Peer::join(lan, 3, "carol", &explorer);
    bob.wait_for_glyphs(&explorer, [Some('●'); 3]);
    carol.wait_for_glyphs(&explorer, [Some('●'); 3]);

    explorer.run("put color blue", "put color: acknowledged");
    bob.wait_for_glyphs(&explorer, [Some('●'), Some('●'), Some('■')]);
    carol.wait_for_glyphs(&explorer, [Some('●'), Some('●'), Some('■')]);
    (explorer, bob, carol)
}

fn get_beside_silent_peer(explorer: &mut Terminal, peer: &Peer) {
    explorer.type_line("get color");
    peer.wait_for_glyphs(explorer, [Some('∅'); 3]);
    explorer.wait_for("1 connected · 1 silent");
    explorer.wait_for("which did not respond in time");
    explorer.type_keys(key::F4);
    peer.wait_for_row(explorer, '∅', "silent");
    peer.wait_for_glyphs(explorer, [Some('∅'); 3]);
    explorer.assert_hides("◐");
}

#[test]
fn panes_agree_on_a_peer_that_joins_freezes_wakes_and_quits() {
    let Some(lan) = create_lan(3) else { return };
    let (mut explorer, bob, carol) = start_three_nodes(&lan);
    explorer.run("put size large", "put size: acknowledged");
    // The result does not wait for a slow peer.
    bob.wait_for_glyphs(&explorer, [Some('●'), Some('●'), Some('■')]);

    bob.process.send_signal("STOP");
    get_beside_silent_peer(&mut explorer, &bob);

    // Silent is not gone, so the previous query keeps its copy.
    explorer.type_keys("/size");
    bob.wait_for_row(&explorer, '■', "stored it");
    explorer.type_keys(&format!("{}get", key::CTRL_U));

    bob.process.send_signal("CONT");
    bob.wait_for_row(&explorer, '◐', "too slow");
    explorer.wait_for("2 connected");
    explorer.assert_hides("∅");
    explorer.assert_hides("◐ waiting");

    // A peer that quits any sooner was only a visitor, and leaves no trace.
    thread::sleep(GREETING_DELAY);
    carol.process.send_signal("TERM");
    explorer.wait_for("← carol left");
    carol.wait_for_glyphs(&explorer, [Some('×'), None, Some('×')]);
    carol.wait_for_row(&explorer, '×', "left");
}

#[test]
fn peer_whose_bucket_is_full_joins_once() {
    let Some(lan) = create_lan(1) else { return };
    let explorer = start_explorer(&lan, &["--k", "1"]);
    let has_rejected_peer = |count: usize| !explorer.shows(&format!("Routing table · {count} peer"));

    // Ten peers practically never fall into ten different buckets.
    let mut peers: Vec<Peer> = Vec::new();
    for name in ["pc0", "pc1", "pc2", "pc3", "pc4", "pc5", "pc6", "pc7", "pc8", "pc9"] {
        peers.push(Peer::join(&lan, 1, name, &explorer));
        if has_rejected_peer(peers.len()) {
            break;
        }
    }

    // The last peer gets its slot once the others have quit.
    let rejected = peers.pop().expect("a peer has joined");
    for peer in &peers {
        peer.process.send_signal("TERM");
    }
    rejected.wait_for_glyphs(&explorer, [Some('●'); 3]);
    let screen = explorer.contents();
    let (panes, _) = screen.split_once("╭ Command").expect("the window has a Command pane");
    assert!(panes.matches(&format!("← {} joined", rejected.name)).count() <= 1, "{screen}");
}

#[test]
fn peer_that_has_said_goodbye_is_not_dialed_again() {
    let Some(lan) = create_lan(2) else { return };
    let count_dials = || {
        let mut command = lan.command(1, "awk");
        command.args(["/^Tcp: [0-9]/ { print $6 }", "/proc/net/snmp"]);
        stdout_text(&command.run_to_end().expect("failed to run awk"))
    };
    let mut alice = Laptop::start(&lan, 1, &[]);
    let mut bob = Laptop::start(&lan, 2, &["--listen", "/ip4/10.99.0.2/tcp/0"]);
    alice.wait_for("identified");
    // The close of a younger connection would be taken for a rejection.
    bob.run("wait 6s");

    let dials = count_dials();
    bob.process.send_line("quit");
    alice.wait_for("disconnected");
    alice.run("wait 2s");
    assert_eq!(count_dials(), dials);
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "slow"]
    fn killed_peer_is_silent_until_it_is_lost() {
        let Some(lan) = create_lan(3) else { return };
        let (mut explorer, bob, _carol) = start_three_nodes(&lan);

        // Without the cable, the kernel cannot close a TCP connection on behalf of the process.
        lan.set_carrier(2, false);
        bob.process.send_signal("KILL");
        get_beside_silent_peer(&mut explorer, &bob);
        explorer.type_keys(key::ESC);
        explorer.wait_for("F4 one lookup in detail");
        let last_seen = bob.exported_last_seen(&mut explorer, "silent.json");

        explorer.wait_for_screen("bob to be lost", |screen| {
            assert_ne!(bob.glyph_in(screen, "F2 Peers"), Some('○'), "{screen}");
            screen.contains("← bob became unreachable")
        });
        bob.wait_for_glyphs(&explorer, [Some('×'), None, Some('×')]);
        // Either the request or its connection times out first.
        explorer.wait_for_screen("the failed request", |screen| {
            let has_reason = |row: &str| row.contains("bob: connection closed") || row.contains("bob: timed out");
            screen.lines().any(|row| row.contains("GET_VALUE") && row.contains('×') && has_reason(row))
        });
        explorer.assert_hides("silent ");
        let change = bob.exported_last_seen(&mut explorer, "lost.json") - last_seen;
        assert!(change.abs() < 1.0, "the time of the last message has moved by {change} s");

        explorer.run("changes", "removed: no longer reachable");
        explorer.assert_hides("but kept");
    }
}
