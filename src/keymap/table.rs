//! The table of key bindings, in order of use, which is also the order in the footer.

use crossterm::event::{KeyCode as K, KeyModifiers as M};
use tui_input::InputRequest as Edit;

use super::{Binding, Does as D, Hint, Scope, When};
use crate::ui::action::Action as A;
use kadscope_engine::session::playback::PlayerCommand as T;

const NONE: M = M::NONE;
const CTRL: M = M::CONTROL;
const ALT: M = M::ALT;

const fn hint(key: &'static str, does: D) -> Hint {
    Hint { key, does }
}

/// Builds one row: `place, when, keys, label, hint, [key, modifiers => action; …]`.
macro_rules! row {
    ($place:ident, $when:ident, $keys:literal, $about:literal, $hint:expr, [$($code:expr, $held:expr => $action:expr);* $(;)?]) => {
        Binding {
            keys: $keys,
            about: $about,
            place: Scope::$place,
            when: When::$when,
            hint: $hint,
            chords: &[$(($code, $held, $action)),*],
        }
    };
}

/// Every binding, in the order of the help.
#[rustfmt::skip]
pub static BINDINGS: &[Binding] = &[
    row!(Line, Always, "Enter", "run the line", Some(hint("Enter", D::Run)), [K::Enter, NONE => A::Submit]),
    row!(Line, Always, "Tab Shift-Tab", "complete the word; press again for the next or previous candidate", Some(hint("Tab", D::Complete)), [
        K::Tab, NONE => A::Complete; K::BackTab, NONE => A::CompleteBack;
    ]),
    row!(Line, Always, "↑ ↓ Ctrl-P Ctrl-N", "go back and forth through earlier lines", Some(hint("↑↓", D::History)), [
        K::Up, NONE => A::Earlier; K::Char('p'), CTRL => A::Earlier;
        K::Down, NONE => A::Later; K::Char('n'), CTRL => A::Later;
    ]),
    row!(Line, Always, "Ctrl-C", "clear the line", Some(hint("Ctrl-C", D::Clear)), [K::Char('c'), CTRL => A::ClearOrQuit]),
    row!(Line, Always, "← → Ctrl-B Ctrl-F", "move by one character; at the end, take the dimmed suggestion", Some(hint("→", D::Suggested)), [
        K::Right, NONE => A::Edit(Edit::GoToNextChar); K::Char('f'), CTRL => A::Edit(Edit::GoToNextChar);
        K::Left, NONE => A::Edit(Edit::GoToPrevChar); K::Char('b'), CTRL => A::Edit(Edit::GoToPrevChar);
    ]),
    row!(Line, Always, "Ctrl-← Ctrl-→ Alt-B Alt-F", "move by one word", None, [
        K::Left, CTRL => A::Edit(Edit::GoToPrevWord); K::Left, ALT => A::Edit(Edit::GoToPrevWord);
        K::Char('b'), ALT => A::Edit(Edit::GoToPrevWord); K::Char('f'), ALT => A::Edit(Edit::GoToNextWord);
        K::Right, CTRL => A::Edit(Edit::GoToNextWord); K::Right, ALT => A::Edit(Edit::GoToNextWord);
    ]),
    row!(Line, Always, "Home End Ctrl-A Ctrl-E", "move to the start, to the end; at the end, take the suggestion", None, [
        K::Home, NONE => A::Edit(Edit::GoToStart); K::Char('a'), CTRL => A::Edit(Edit::GoToStart);
        K::End, NONE => A::Edit(Edit::GoToEnd); K::Char('e'), CTRL => A::Edit(Edit::GoToEnd);
    ]),
    row!(Line, Always, "Backspace Ctrl-H Delete", "delete a character", None, [
        K::Backspace, NONE => A::Edit(Edit::DeletePrevChar); K::Char('h'), CTRL => A::Edit(Edit::DeletePrevChar);
        K::Backspace, M::SHIFT => A::Edit(Edit::DeletePrevChar);
        K::Delete, NONE => A::Edit(Edit::DeleteNextChar);
    ]),
    row!(Line, Always, "Ctrl-D", "delete the character under the cursor", None, [K::Char('d'), CTRL => A::Edit(Edit::DeleteNextChar)]),
    row!(Line, Always, "Ctrl-W Alt-Backspace Alt-D", "cut a word", None, [
        K::Char('w'), CTRL => A::Edit(Edit::DeletePrevWord); K::Backspace, ALT => A::Edit(Edit::DeletePrevWord);
        K::Char('d'), ALT => A::Edit(Edit::DeleteNextWord); K::Delete, CTRL => A::Edit(Edit::DeleteNextWord);
        K::Backspace, CTRL => A::Edit(Edit::DeletePrevWord);
    ]),
    row!(Line, Always, "Ctrl-U Ctrl-K Ctrl-Y", "cut to the start, cut to the end, paste", None, [
        K::Char('u'), CTRL => A::Edit(Edit::DeleteFromStart); K::Char('k'), CTRL => A::Edit(Edit::DeleteTillEnd);
        K::Char('y'), CTRL => A::Edit(Edit::Yank);
    ]),
    row!(Line, Always, "any character", "insert it", None, []),

    row!(Filter, Always, "Enter", "keep the filter", Some(hint("Enter", D::Keep)), [K::Enter, NONE => A::Submit]),
    row!(Filter, Always, "↑ ↓", "select a row", Some(hint("↑↓", D::Select)), [
        K::Up, NONE => A::Move(-1); K::Down, NONE => A::Move(1);
    ]),
    row!(Filter, Always, "Backspace Ctrl-H", "delete a character", None, [
        K::Backspace, NONE => A::Edit(Edit::DeletePrevChar); K::Char('h'), CTRL => A::Edit(Edit::DeletePrevChar);
        K::Backspace, M::SHIFT => A::Edit(Edit::DeletePrevChar);
    ]),
    row!(Filter, Always, "Ctrl-U", "delete all", None, [K::Char('u'), CTRL => A::Edit(Edit::DeleteLine)]),
    row!(Filter, Always, "Ctrl-C Ctrl-D", "delete all; if nothing is typed, quit", None, [
        K::Char('c'), CTRL => A::ClearOrQuit; K::Char('d'), CTRL => A::ClearOrQuit;
    ]),
    row!(Filter, Always, "any character", "insert it", None, []),

    row!(Search, Always, "Enter", "use the line that was found", Some(hint("Enter", D::Take)), [K::Enter, NONE => A::Submit]),
    row!(Search, Always, "Backspace Ctrl-H", "delete a character", None, [
        K::Backspace, NONE => A::Edit(Edit::DeletePrevChar); K::Char('h'), CTRL => A::Edit(Edit::DeletePrevChar);
        K::Backspace, M::SHIFT => A::Edit(Edit::DeletePrevChar);
    ]),
    row!(Search, Always, "Ctrl-C", "leave the search", None, [K::Char('c'), CTRL => A::ClearOrQuit]),
    row!(Search, Always, "any character", "insert it", None, []),

    row!(Prompt, Script, "Enter", "in a script, such as the guided tour: run the suggested command, or make the next step of its query", Some(hint("Enter", D::Next)), [K::Enter, NONE => A::Accept]),
    row!(Prompt, Lecture, "Enter", "in the recording of a lecture, with --present: go on by what one press did", Some(hint("Enter", D::Next)), [K::Enter, NONE => A::MovePage(1)]),
    row!(Prompt, Script, "→", "in a script: put the suggested command into the prompt, to change it", None, [K::Right, NONE => A::TakeScriptLine]),
    row!(Idle, Live, "Space", "while paused: advance the queries by one step, from any page", Some(hint("Space", D::Step)), [K::Char(' '), NONE => A::Step]),
    row!(Idle, Replay, "Space", "in a recording: play, or stop", Some(hint("Space", D::Play)), [K::Char(' '), NONE => A::Replay(T::Toggle)]),
    row!(Idle, Replay, "← →", "in a recording: one event back, one event forward", Some(hint("←→", D::Event)), [
        K::Left, NONE => A::Replay(T::Events(-1)); K::Right, NONE => A::Replay(T::Events(1));
    ]),
    row!(Panes, NoPage, "↑ ↓", "select a row", Some(hint("↑↓", D::Select)), [
        K::Up, NONE => A::Move(-1); K::Down, NONE => A::Move(1);
    ]),
    row!(Panes, Page, "↑ ↓", "on a page: select a row, or scroll", Some(hint("↑↓", D::Scroll)), [
        K::Up, NONE => A::Move(-1); K::Down, NONE => A::Move(1);
    ]),
    row!(Panes, Always, "Enter", "open the selected peer, bucket, query, notice or node; on a node's page, switch to that node", Some(hint("Enter", D::Open)), [K::Enter, NONE => A::Open]),
    row!(Panes, Always, "Home End", "first row, last row", None, [K::Home, NONE => A::First; K::End, NONE => A::Last]),
    row!(Prompt, Always, "↑ ↓ Ctrl-P Ctrl-N", "go back and forth through earlier lines", Some(hint("↑↓", D::History)), [
        K::Up, NONE => A::Earlier; K::Char('p'), CTRL => A::Earlier;
        K::Down, NONE => A::Later; K::Char('n'), CTRL => A::Later;
    ]),
    row!(Everywhere, Always, "Esc", "close one thing at a time: page, bucket, filter, network or zoom; then return to the prompt", Some(hint("Esc", D::Back)), [K::Esc, NONE => A::Back]),
    row!(Idle, Always, "Tab Shift-Tab", "next pane, previous pane; the prompt comes after the last one", Some(hint("Tab", D::Panes)), [
        K::Tab, NONE => A::NextPane; K::BackTab, NONE => A::PreviousPane;
    ]),
    row!(Idle, Always, "?", "explain the focused pane or page; at the prompt, the diagram or map, and then all keys and commands", Some(hint("?", D::Words)), [K::Char('?'), NONE => A::Explain]),
    row!(Idle, Always, "Ctrl-C Ctrl-D", "quit", Some(hint("Ctrl-C", D::Quit)), [
        K::Char('c'), CTRL => A::ClearOrQuit; K::Char('d'), CTRL => A::Quit;
    ]),
    row!(Idle, Replay, "{ }", "in a recording: to the start, to the end; in a window, to the present", Some(hint("{}", D::Ends)), [
        K::Char('{'), NONE => A::Replay(T::Start); K::Char('}'), NONE => A::Replay(T::End);
    ]),
    row!(Idle, Replay, ", .", "in a recording: to the previous turning point of a query, to the next", Some(hint(",.", D::Round)), [
        K::Char(','), NONE => A::Replay(T::Round(false)); K::Char('.'), NONE => A::Replay(T::Round(true));
    ]),
    row!(Idle, Replay, "( )", "in a recording: to the previous query, to the next", Some(hint("()", D::Query)), [
        K::Char('('), NONE => A::Replay(T::Query(false)); K::Char(')'), NONE => A::Replay(T::Query(true));
    ]),
    row!(Idle, Replay, "[ ]", "in a recording: half speed, double speed", Some(hint("[]", D::Speed)), [
        K::Char('['), NONE => A::Replay(T::Speed(false)); K::Char(']'), NONE => A::Replay(T::Speed(true));
    ]),
    row!(Idle, Replay, "@", "in a recording: type a time to jump to", Some(hint("@", D::Jump)), [K::Char('@'), NONE => A::JumpTo]),

    row!(Idle, NoPage, "/", "show only rows that contain a text", Some(hint("/", D::Filter)), [K::Char('/'), NONE => A::Filter]),
    row!(Idle, Help, "/", "in help and the glossary: show only what contains a text", Some(hint("/", D::Search)), [K::Char('/'), NONE => A::Filter]),
    row!(Idle, Nodes, "< >", "in the demo network or a crawl: reverse the sort order, sort by the next column", Some(hint("< >", D::Sort)), [
        K::Char('>'), NONE => A::Sort; K::Char('<'), NONE => A::SortReversed;
    ]),
    row!(Panes, Timeline, "< >", "in the request timeline: reverse the order; sort by start, distance or duration", Some(hint("< >", D::Sort)), [
        K::Char('>'), NONE => A::Sort; K::Char('<'), NONE => A::SortReversed;
    ]),
    row!(Idle, Panes, "+", "zoom the pane to full screen, and back", Some(hint("+", D::Zoom)), [K::Char('+'), NONE => A::Zoom]),
    row!(Idle, NoPage, ";", "switch between diagram and timeline, timeline, diagram, and the table of queries; on F6: map, list, last crawl", Some(hint(";", D::Picture)), [K::Char(';'), NONE => A::NextPicture]),
    row!(Idle, Query, ";", "on a query's page: diagram and timeline, timeline, or diagram", Some(hint(";", D::Picture)), [K::Char(';'), NONE => A::NextPicture]),
    row!(Idle, Always, "=", "copy the peer id, key or value", Some(hint("=", D::Copy)), [K::Char('='), NONE => A::Copy]),
    row!(Idle, Always, "!", "freeze the screen, or unfreeze it", Some(hint("!", D::Freeze)), [K::Char('!'), NONE => A::Freeze]),
    row!(Idle, Live, "Alt-P", "pause this node's queries, or resume them", Some(hint("Alt-P", D::Pause)), [K::Char('p'), ALT => A::Pause]),
    row!(Idle, Always, "PageUp PageDown", "ten rows up or down; with --present at the prompt: back or on, in a script or recording", None, [
        K::PageUp, NONE => A::MovePage(-1); K::PageDown, NONE => A::MovePage(1);
    ]),
    row!(Idle, Always, "any character", "start a command, whatever has the focus", None, []),
    row!(Panes, Always, ":", "move to the prompt", Some(hint(":", D::Prompt)), [K::Char(':'), NONE => A::ToPrompt]),
    row!(Prompt, NoScript, "Enter", "go to the open page or last pane", None, [K::Enter, NONE => A::ToPane]),
    row!(Prompt, Always, "Ctrl-Y", "paste what was cut", None, [K::Char('y'), CTRL => A::Edit(Edit::Yank)]),

    row!(Everywhere, Always, "Ctrl-R", "search earlier lines for the typed text; press again for an older match", None, [K::Char('r'), CTRL => A::Search]),
    row!(Everywhere, Always, "F1 Alt-1", "this help", Some(hint("F1", D::Help)), [
        K::F(1), NONE => A::Help; K::Char('1'), ALT => A::Help;
    ]),
    row!(Everywhere, Always, "F2 … F8, Alt-2 … Alt-8", "show peers, buckets, queries, notices, demo network, records, requests", None, [
        K::F(2), NONE => A::View(1); K::F(3), NONE => A::View(2); K::F(4), NONE => A::View(3); K::F(5), NONE => A::View(4);
        K::F(6), NONE => A::View(5); K::Char('2'), ALT => A::View(1); K::Char('3'), ALT => A::View(2);
        K::Char('4'), ALT => A::View(3); K::Char('5'), ALT => A::View(4); K::Char('6'), ALT => A::View(5);
        K::F(7), NONE => A::View(6); K::F(8), NONE => A::View(7); K::Char('7'), ALT => A::View(6);
        K::Char('8'), ALT => A::View(7);
    ]),
    row!(Everywhere, Always, "Ctrl-L", "redraw the screen", None, [K::Char('l'), CTRL => A::Redraw]),
    row!(Everywhere, Always, "Ctrl-Z", "suspend", None, [K::Char('z'), CTRL => A::Suspend]),
];
