//! What a caption points to is in the picture below it.

use super::{
    lessons::{move_on, play_until},
    playback::{Invitation, ScriptState, wait_for_invitation},
};
use crate::common::{
    SESSION_TIMEOUT,
    process::KADSCOPE_BIN,
    terminal::{Terminal, pty_size},
    wait::Deadline,
};

const SYMBOLS: &str = "@■□▨●○▲△×▸◆";
/// The nodes that `buckets` introduces just before a command brings them into the picture.
const NEWCOMERS: [&str; 2] = ["n35", "n99"];

fn node_names(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !c.is_alphanumeric());
    words.filter(|word| word.strip_prefix('n').is_some_and(|number| number.parse::<u32>().is_ok()))
}

/// Returns whether the panes show the caption's symbols and peers. A legend or the prompt does not count.
fn is_caption_illustrated(screen: &str) -> bool {
    let state = ScriptState::from_screen(screen);
    let caption = state.caption();
    let below_card =
        screen.lines().skip_while(|line| !line.starts_with('╰')).filter(|line| !line.contains("(press Enter to run"));
    let picture: String = below_card.filter(|line| !(line.starts_with('╰') && line.ends_with('╯'))).collect();

    let is_announced = |name: &str| state.invitation == Some(Invitation::RunCommand) && NEWCOMERS.contains(&name);
    let is_shown = |name: &str| node_names(&picture).any(|shown| shown == name);
    // A node in a pile has no name, so `copies` says where its publisher is.
    let is_located = |name: &str| caption.contains(&format!("({name}). That is the publisher (■), at the far left"));
    let has_peers = node_names(&caption).all(|name| is_shown(name) || is_announced(name) || is_located(name));
    let has_symbols = SYMBOLS.chars().all(|symbol| !caption.contains(symbol) || picture.contains(symbol));
    has_symbols && has_peers
}

fn check_captions(args: &[&str], columns: u16, rows: u16) {
    let mut session = Terminal::start_with_size(pty_size(rows, columns), KADSCOPE_BIN, args, &[]);
    let deadline = Deadline::after(SESSION_TIMEOUT);
    loop {
        deadline.check(|| session.contents());
        let state = wait_for_invitation(&session);
        session.wait_for_screen("what the caption points to", is_caption_illustrated);
        if matches!(state.invitation, Some(Invitation::StartNextLesson | Invitation::TypeCommand)) {
            break;
        }
        move_on(&mut session, &state);
    }
    session.terminate();
}

#[test]
fn short_window_says_how_many_rows_the_tour_needs() {
    let session = Terminal::start_with_size(pty_size(12, 100), KADSCOPE_BIN, &["demo"], &[]);
    session.wait_for("The picture needs 20 rows, and this window has 12.");
    session.terminate();
}

#[test]
fn picture_beside_a_caption_says_if_it_does_not_fit() {
    let session = Terminal::start_with_size(pty_size(12, 110), KADSCOPE_BIN, &["learn", "distance"], &[]);
    session.wait_for("The picture needs more rows.");
    session.terminate();
}

mod slow {
    use std::{fs, thread};

    use super::*;

    #[test]
    #[ignore = "plays a whole lesson: cargo test -- --ignored slow::"]
    fn honest_chain_stays_in_the_picture_while_liars_are_closer() {
        let mut session = Terminal::start_with_size(pty_size(24, 80), KADSCOPE_BIN, &["learn", "attack"], &[]);
        let deadline = Deadline::after(SESSION_TIMEOUT);
        loop {
            deadline.check(|| session.contents());
            let state = wait_for_invitation(&session);
            if state.caption().starts_with("Repeat the lookup") && session.shows(" 9 responded") {
                break;
            }
            move_on(&mut session, &state);
        }
        // A row names its peer, its referrer and its chain. Which peer leads the chain depends on who responded first.
        let screen = session.contents();
        assert!(screen.lines().any(|line| node_names(line).skip(1).eq(["n22", "n22"])), "{screen}");
        session.assert_shows("Each of the disjoint paths");
        session.assert_hides("cannot be predicted");
        session.terminate();
    }

    #[test]
    #[ignore = "waits for the idle timeout: cargo test -- --ignored slow::"]
    fn caption_on_known_peers_holds_after_idle_connections_close() {
        let mut session = Terminal::start_with_size(pty_size(24, 80), KADSCOPE_BIN, &["learn", "buckets"], &[]);
        play_until(&mut session, "It now knows");
        session.wait_for_screen("what the caption points to, without any connection", |screen| {
            !screen.contains("● connected") && is_caption_illustrated(screen)
        });
        session.terminate();
    }

    #[test]
    #[ignore = "takes minutes: cargo test -- --ignored slow::"]
    fn tour_and_lessons_show_what_their_captions_point_to() {
        let check = |args: &[&str]| {
            check_captions(args, 80, 24);
            check_captions(args, 120, 36);
        };
        let lessons =
            fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/assets/lessons")).expect("failed to list the lessons");
        thread::scope(|scope| {
            scope.spawn(|| check(&["demo"]));
            for file in lessons.flatten() {
                scope.spawn(move || check(&["learn", file.file_name().to_string_lossy().trim_end_matches(".txt")]));
            }
        });
    }
}
