//! The command line: history, completion, correction and pasting.

use super::*;
use kadscope_engine::dht::Key;

fn error_at(at: Range<usize>) -> ParseError {
    ParseError { span: at, message: String::new(), recommends_pages: false }
}

fn prompt_with(line: &str) -> Prompt {
    let mut prompt = Prompt::with_history(vec!["get a".to_owned(), "get b".to_owned()]);
    prompt.paste(line);
    prompt
}

fn press_tab(prompt: &mut Prompt) -> String {
    let keys = ["greeting", "great", "meeting"].map(Key::new);
    prompt.complete(CompletionSources {
        keys: &mut keys.iter(),
        peers: &mut std::iter::empty(),
        names: &[],
        ids: None,
    });
    prompt.line().to_owned()
}

#[test]
fn tab_completes_common_part_then_cycles_candidates() {
    let mut prompt = prompt_with("boo");
    assert_eq!(press_tab(&mut prompt), "bootstrap ");

    let mut prompt = prompt_with("get gr");
    assert_eq!(press_tab(&mut prompt), "get gre");
    assert_eq!(prompt.candidates.len(), 2);
    assert_eq!(prompt.selected_candidate, None);
    assert_eq!(press_tab(&mut prompt), "get greeting");
    assert_eq!(press_tab(&mut prompt), "get great");
    assert_eq!(prompt.selected_candidate, Some(1));
    assert_eq!(press_tab(&mut prompt), "get greeting");
    prompt.complete_previous();
    assert_eq!(prompt.line(), "get great");
    prompt.complete_previous();
    prompt.edit(InputRequest::InsertChar('s'));
    assert_eq!(prompt.line(), "get greetings");
    assert_eq!(prompt.candidates.len(), 0);
}

#[test]
fn tab_completes_word_inside_line() {
    let mut prompt = prompt_with("put mee value");
    prompt.edit(InputRequest::SetCursor(5));
    assert_eq!(press_tab(&mut prompt), "put meeting value");
    assert_eq!(prompt.cursor(), "put meeting".len());
}

#[test]
fn unfinished_line_returns_after_history() {
    let mut prompt = prompt_with("pu");
    prompt.history_previous();
    assert_eq!(prompt.line(), "get b");
    prompt.history_previous();
    prompt.history_previous();
    assert_eq!(prompt.line(), "get a");
    assert_eq!(prompt.history_index, Some(1));
    prompt.history_next();
    prompt.history_next();
    assert_eq!(prompt.line(), "pu");
    assert_eq!(prompt.history_index, None);
    prompt.history_next();
    assert_eq!(prompt.line(), "pu");
}

#[test]
fn history_is_bounded_and_skips_repeated_lines() {
    let mut prompt = prompt_with(" get b ");
    assert_eq!(prompt.submit(), "get b");
    assert_eq!(prompt.history.len(), 2);
    assert!(prompt.is_empty());
    for n in 0..=MAX_HISTORY_LINES {
        prompt.paste(&format!("get {n}"));
        prompt.submit();
    }
    assert_eq!(prompt.history.len(), MAX_HISTORY_LINES);
    assert_eq!(prompt.history[0].as_str(), "get 1");
    assert_eq!(Prompt::with_history(vec![String::new(); 2 * MAX_HISTORY_LINES]).history.len(), MAX_HISTORY_LINES);
}

#[test]
fn refused_line_leaves_the_prompt_and_can_be_recalled() {
    let mut prompt = prompt_with("PUT 123");
    prompt.reject(error_at(7..7), Timestamp::default());
    assert_eq!(prompt.line(), "");
    prompt.history_previous();
    prompt.paste(" bye");
    assert!(prompt.refused.is_some(), "the error stays during the correction");
    assert_eq!(prompt.submit(), "PUT 123 bye");
    assert_eq!(prompt.refused, None);
}

#[test]
fn correcting_a_pasted_line_loses_no_other() {
    for rest in [&["get a"][..], &["get a", "get b"]] {
        let mut prompt = Prompt::default();
        prompt.paste(&format!("put a\n{}", rest.join("\n")));
        prompt.reject(error_at(5..5), Timestamp::default());
        prompt.history_previous();
        prompt.history_next();
        assert_eq!(prompt.line(), "get a");

        prompt.history_previous();
        prompt.paste(" b");
        assert_eq!(prompt.submit(), "put a b");
        for line in rest {
            assert_eq!(prompt.submit(), *line);
        }
        assert!(prompt.is_empty());
    }
}

#[test]
fn paste_drops_control_characters_and_is_bounded() {
    assert_eq!(prompt_with("\u{feff}put a\tb\x1b[2J\n").line(), "put a b[2J");
    let mut prompt = prompt_with("");
    assert!(prompt.paste(&"x".repeat(MAX_PROMPT_BYTES - 1)));
    assert!(!prompt.paste("ä"));
    assert_eq!(prompt.line().len(), MAX_PROMPT_BYTES - 1, "a text that does not fit is refused as a whole");
    assert!(!prompt.edit(InputRequest::InsertChar('ä')));
    assert!(prompt.edit(InputRequest::InsertChar('a')));
    assert_eq!(prompt.line().len(), MAX_PROMPT_BYTES);
    prompt.edit(InputRequest::DeleteLine);
    assert!(prompt.edit(InputRequest::Yank));
    assert!(!prompt.edit(InputRequest::Yank));
    assert_eq!(prompt.line().len(), MAX_PROMPT_BYTES);
}

#[test]
fn pasted_lines_are_submitted_one_by_one() {
    let mut prompt = prompt_with("put a b\r\n\n  get a\nclosest a\n");
    assert_eq!(prompt.line(), "put a b");
    assert_eq!(prompt.queued_lines.len(), 2);
    assert_eq!(prompt.submit(), "put a b");
    assert_eq!(prompt.line(), "  get a");
    assert_eq!(prompt.queued_lines.len(), 1);
    assert_eq!(prompt.submit(), "get a");
    assert_eq!(prompt.submit(), "closest a");
    assert!(prompt.is_empty());
    assert!(prompt.queued_lines.is_empty());
    assert_eq!(prompt.history[prompt.history.len() - 3..], ["put a b", "get a", "closest a"]);
    let mut prompt = prompt_with("get a\nget b");
    prompt.clear();
    assert!(prompt.is_empty(), "clearing the line discards all pasted lines");
    assert!(prompt.queued_lines.is_empty(), "clearing the line discards all pasted lines");
}

#[test]
fn suggestion_comes_from_history_then_from_commands() {
    let history = ["putt x", "put greeting hello", "get greeting", "get other"].map(str::to_owned);
    let suggestion = |line: &str| {
        let mut prompt = Prompt::with_history(history.to_vec());
        prompt.paste(line);
        prompt.suggestion()
    };
    for (line, rest) in [
        ("g", Some("et other")),
        ("get g", Some("reeting")),
        ("get greeting", None),
        // The line `putt x` is not suggested, because it is not a valid command.
        ("put", Some(" greeting hello")),
        ("boo", Some("tstrap")),
        ("mode cl", Some("ient")),
        ("", None),
        (" ", None),
    ] {
        assert_eq!(suggestion(line).as_deref(), rest, "{line}");
    }
}

#[test]
fn suggestion_is_taken_only_at_the_end_of_the_line() {
    let mut prompt = prompt_with("g");
    assert_eq!(prompt.clone().submit(), "g");
    prompt.edit(InputRequest::GoToEnd);
    assert_eq!(prompt.line(), "get b");
    assert_eq!(prompt.suggestion(), None);
    prompt.edit(InputRequest::GoToPrevChar);
    prompt.edit(InputRequest::DeleteTillEnd);
    assert_eq!(prompt.suggestion().as_deref(), Some("b"));
    prompt.edit(InputRequest::GoToStart);
    assert_eq!(prompt.suggestion(), None, "the cursor is not at the end");
}
