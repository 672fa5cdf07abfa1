//! Scripts on the screen: what they offer and run, when, and what ends them.

use super::*;

const LECTURE: &str = "\
    #!/usr/bin/env -S kadscope run --demo 60\n\
    # About this file.\n\
    \n\
    # Store a value\n\
    # at {k} nodes.\n\
    put greeting hello\n\
    expect ok\n\
    kill holders:half\n\
    # Is it still there?\n\
    get greeting\n\
    \n\
    # The end.\n\n";

#[test]
fn caption_belongs_to_the_next_command() {
    let lines = ["", "#!/usr/bin/env -S kadscope run", "# About this file.", "", "# Store it.", "", "put a b"];
    let script = Script::new(&lines);
    assert_eq!(script.cue().map(|cue| (cue.caption.as_str(), cue.line.as_str())), Some(("Store it.", "put a b")));
}

struct Played {
    ui: Ui,
    state: State,
    demo: DemoNetwork,
    now: Duration,
}

impl Played {
    fn new() -> Self {
        let mut demo = nodes(5);
        demo.started = 5;
        let script = Script::new(&LECTURE.lines().collect::<Vec<_>>());
        let ui = Ui { script: Some(script), ..Ui::default() };
        Self { ui, state: empty(), demo, now: Duration::from_secs(1) }
    }

    /// Applies an action, then lets some time pass. Returns the lines that run.
    fn lines(&mut self, action: Action) -> Vec<String> {
        let mut lines = Vec::new();
        for action in std::iter::once(action).chain(vec![Action::Tick; 20]) {
            self.now += Duration::from_millis(30);
            let effect = self.ui.update(action, &self.state, &self.demo, self.now.into());
            let first = std::mem::take(&mut self.ui.resumes_first).then(|| "resume".to_owned());
            let line = if let Some(Effect::Run { line, .. }) = effect { Some(line) } else { None };
            for line in first.into_iter().chain(line) {
                match line.as_str() {
                    "pause" => self.hear(&Event::Paused),
                    "step" => self.hear(&Event::Stepped { step: self.state.paused.unwrap_or(0) + 1, asks: Vec::new() }),
                    "resume" => self.hear(&Event::Resumed),
                    _ => {}
                }
                lines.push(line);
            }
        }
        lines
    }

    fn enter(&mut self) -> Vec<String> {
        self.lines(Action::Accept)
    }

    fn caption(&self) -> Option<&str> {
        Some(self.ui.caption()?.cue()?.caption.as_str())
    }

    fn hear(&mut self, event: &Event) {
        self.state.apply(event, Timestamp::from(self.now));
    }

    fn begin(&mut self, id: u64, kind: Kind) {
        let (query, cause, key) = (QueryId(id), Cause::Command(id), Key::new("greeting"));
        self.hear(&Event::Node(NodeEvent::QueryStarted { query, kind, key, cause, known: vec![peer(1), peer(2)] }));
    }

    fn end(&mut self, id: u64) {
        let (query, outcome) = (QueryId(id), Outcome::default());
        self.hear(&Event::Node(NodeEvent::QueryFinished { query, asked: 2, answered: 2, failed: 0, outcome }));
    }
}

#[test]
fn each_enter_continues_script() {
    let mut played = Played::new();
    assert_eq!(played.caption(), Some("Store a value at {k} nodes."), "other comments are not captions");
    assert_eq!(played.ui.script_line(), Some("put greeting hello"));
    assert_eq!(played.enter(), ["pause", "put greeting hello"]);
    played.begin(1, Kind::Put);
    assert_eq!(played.ui.script_line(), None, "the script's query runs");
    assert_eq!(played.enter(), ["step"]);
    assert_eq!(played.enter(), ["step"]);
    played.end(1);
    assert_eq!(played.lines(Action::ToPrompt), ["resume"]);
    assert_eq!(played.ui.script_line(), Some("kill holders:half"), "`expect` is for `kadscope run`");
    assert_eq!(played.enter(), ["kill holders:half"]);
    assert_eq!(played.caption(), Some("Is it still there?"));
    assert_eq!(played.enter(), ["pause", "get greeting"]);
    played.begin(2, Kind::Get);
    played.end(2);
    assert_eq!(played.lines(Action::ToPrompt), ["resume"]);
    assert_eq!((played.caption(), played.ui.script_line()), (Some("The end."), None));
    assert_eq!(played.enter(), [""; 0]);
    let says_end = played.ui.remark.as_ref().is_some_and(|remark| remark.text.starts_with("the script has ended"));
    assert!(says_end, "{:?}", played.ui.remark);
    assert_eq!(played.ui.prompt.history, ["put greeting hello", "kill holders:half", "get greeting"]);
}

#[test]
fn selecting_another_node_resumes_queries_first() {
    let mut played = Played::new();
    played.enter();
    played.begin(1, Kind::Put);
    played.lines(Action::Paste("be n3".to_owned()));
    assert_eq!(played.lines(Action::Submit), ["resume", "be n3"]);
}

#[test]
fn script_closed_before_its_pause_took_effect_resumes() {
    let mut played = Played::new();
    let effect = played.ui.update(Action::Accept, &played.state, &played.demo, played.now.into());
    assert!(matches!(effect, Some(Effect::Run { line, .. }) if line == "pause"));
    played.lines(Action::Back);
    assert_eq!(played.lines(Action::Back), [""; 0]);
    played.hear(&Event::Paused);
    assert_eq!(played.lines(Action::ToPrompt), ["resume"]);
}

#[test]
fn enter_steps_after_viewer_paused_again() {
    let mut played = Played::new();
    played.enter();
    played.begin(1, Kind::Put);
    assert_eq!(played.enter(), ["step"]);
    assert_eq!(played.lines(Action::Pause), ["resume"]);
    assert_eq!(played.enter(), [""; 0], "a resumed query needs no steps");
    assert_eq!(played.lines(Action::Pause), ["pause"]);
    assert_eq!(played.enter(), ["step"]);
}

/// The node reports a step and its resumption in two ways, so either may come first.
#[test]
fn late_report_of_step_does_not_pause_again() {
    let mut played = Played::new();
    for event in [Event::Paused, Event::Resumed, Event::Stepped { step: 3, asks: Vec::new() }] {
        played.hear(&event);
    }
    assert_eq!(played.state.paused, None);
}

#[test]
fn typed_command_of_tour_is_not_paused_and_continues_it() {
    let mut played = Played::new();
    played.ui.script = Some(Script::tour(&Key::new("other").position(), 4));
    let first = played.ui.script_line().expect("a command").to_owned();
    played.lines(Action::Paste(first.clone()));
    assert_eq!(played.lines(Action::Submit), [first]);
    assert!(played.ui.is_in_tour(), "it is the suggested one");
    played.begin(1, Kind::Put);
    played.end(1);
    played.lines(Action::ToPrompt);
    let next = played.ui.script_line().expect("a command").to_owned();
    assert!(next.starts_with("be "), "{next}");
    played.lines(Action::Paste("get greeting".to_owned()));
    assert_eq!(played.lines(Action::Submit), ["get greeting"]);
    assert!(!played.ui.is_in_tour(), "another command shows the panes");
    assert_eq!(played.ui.script_line(), Some(&next[..]));
}

/// `Alt-P`, which pauses, looks like `Esc` and `p`.
#[test]
fn letter_at_once_after_pause_undoes_it_and_types_both() {
    let mut played = Played::new();
    played.lines(Action::Help);
    let mut press = |action: Action, wait| {
        played.now += Duration::from_millis(wait);
        let effect = played.ui.update(action, &played.state, &played.demo, played.now.into());
        let line = if let Some(Effect::Run { line, .. }) = effect { line } else { String::new() };
        (line, played.ui.prompt.line().to_owned(), played.ui.pages.len())
    };
    let letter = || Action::Edit(InputRequest::InsertChar('u'));
    assert_eq!(press(Action::Pause, 0), ("pause".to_owned(), String::new(), 1));
    assert_eq!(press(letter(), 600), (String::new(), "u".to_owned(), 1), "that was slow");
    assert_eq!(press(Action::ClearOrQuit, 0).1, "");
    assert_eq!(press(Action::Pause, 0), ("pause".to_owned(), String::new(), 1));
    assert_eq!(press(letter(), 5), ("resume".to_owned(), "pu".to_owned(), 0));
}

#[test]
fn enter_is_ignored_while_step_waits() {
    let mut played = Played::new();
    played.enter();
    played.begin(1, Kind::Put);
    let step = |played: &mut Played| played.ui.update(Action::Accept, &played.state, &played.demo, played.now.into());
    assert!(step(&mut played).is_some());
    assert_eq!(step(&mut played), None);
    played.hear(&Event::Stepped { step: 1, asks: Vec::new() });
    assert!(step(&mut played).is_some());
}

#[test]
fn script_waits_while_viewer_does_something_else() {
    let mut played = Played::new();
    played.lines(Action::Paste("get other".to_owned()));
    assert_eq!(played.lines(Action::Submit), ["get other"]);
    played.begin(1, Kind::Get);
    played.end(1);
    played.lines(Action::View(5));
    played.lines(Action::Back);
    assert_eq!(played.enter(), ["pause", "put greeting hello"]);
    played.begin(2, Kind::Put);
    played.lines(Action::Paste("get other".to_owned()));
    assert_eq!(played.lines(Action::Submit), ["resume", "get other"], "a paused query would wait");
    played.begin(3, Kind::Get);
    played.end(3);
    assert_eq!(played.enter(), [""; 0], "the script's query runs on by itself");
    played.end(2);
    played.lines(Action::ToPrompt);
    assert_eq!(
        played.ui.script_line(),
        Some("put greeting hello"),
        "the viewer has not seen its steps, so the query is offered again"
    );
    played.enter();
    played.begin(4, Kind::Put);
    assert_eq!(played.lines(Action::Pause), ["resume"]);
    played.end(4);
    played.lines(Action::ToPrompt);
    assert_eq!(played.ui.script_line(), Some("kill holders:half"));
}

#[test]
fn suggestion_can_be_changed_or_typed() {
    let mut played = Played::new();
    played.lines(Action::TakeScriptLine);
    assert_eq!(played.ui.prompt.line(), "put greeting hello");
    played.lines(Action::Paste(" all".to_owned()));
    assert_eq!(played.lines(Action::Submit), ["put greeting hello all"]);
    assert_eq!(played.ui.script_line(), Some("put greeting hello"), "another command does not advance the script");
    played.lines(Action::Paste("put greeting hello".to_owned()));
    assert_eq!(played.lines(Action::Submit), ["pause", "put greeting hello"]);
}

#[test]
fn escape_ends_script_and_resumes_queries() {
    let mut played = Played::new();
    played.enter();
    played.begin(1, Kind::Put);
    assert_eq!(played.lines(Action::Back), [""; 0], "Esc has to be pressed twice");
    assert_eq!(played.lines(Action::Back), ["resume"]);
    assert_eq!((played.caption(), played.ui.script_line()), (None, None));
    played.lines(Action::Paste("script again".to_owned()));
    assert_eq!(played.lines(Action::Submit), [""; 0]);
    assert_eq!(played.ui.script_line(), Some("put greeting hello"));
}

#[test]
fn tour_begins_with_key_far_from_this_node() {
    for seed in 0..20 {
        let me = Key::new(format!("node {seed}")).position();
        let script = Script::tour(&me, 4);
        let line = script.cue().expect("it begins").line.clone();
        let key = line.split(' ').nth(1).expect("put KEY VALUE");
        assert_eq!(Key::new(key).position().common_prefix(&me), 0, "{line}");
    }
}

#[test]
fn wrong_answer_to_question_is_cleared_and_explained() {
    let mut played = Played::new();
    let lines = ["quiz peers How many nodes do you know?", "put a b"];
    played.ui.script = Some(Script::new(&lines));
    for (typed, stays) in [("four", ""), ("3.5", ""), ("put", "put")] {
        played.lines(Action::Paste(typed.to_owned()));
        let effect = played.ui.update(Action::Submit, &played.state, &played.demo, played.now.into());
        assert_eq!((effect, played.ui.prompt.line()), (None, stays), "{typed}");
        let remark = played.ui.remark.as_ref().map(|remark| remark.text.as_str());
        assert_eq!(remark.is_some_and(|text| text.starts_with("type a number")), stays.is_empty(), "{typed}");
    }
    played.ui.prompt.clear();
    played.lines(Action::Paste("0".to_owned()));
    played.lines(Action::Submit);
    assert_eq!(played.ui.script_line(), Some("put a b"), "a number is an answer");
}

#[test]
fn steps_after_the_last_guess_have_a_caption() {
    let mut played = Played::new();
    played.ui.script = Some(Script::new(&["closest a", "# Which are next?", "guess", "# The end."]));
    played.enter();
    played.begin(1, Kind::Closest);
    assert_eq!(played.enter(), [""; 0], "the viewer can guess");
    assert_eq!(played.lines(Action::Back), ["step"]);
    let script = played.ui.caption().expect("its query runs");
    assert!(!script.wants_guess(), "{:?}", script.caption());
    assert_ne!(script.caption().concat(), "");
}

#[test]
fn presenter_key_ends_guess_and_makes_step() {
    let on = Action::MovePage(1);
    let mut played = Played::new();
    played.ui.presents = true;
    played.ui.script = Some(Script::new(&["closest a", "guess"]));
    assert_eq!(played.lines(on.clone()), ["pause", "closest a"]);
    played.begin(1, Kind::Closest);
    assert_eq!(played.lines(on.clone()), [""; 0], "the viewer can guess");
    assert_eq!(played.lines(on.clone()), ["step"]);

    let mut typed = Played::new();
    (typed.ui.presents, typed.ui.script) = (true, None);
    typed.hear(&Event::Paused);
    typed.begin(1, Kind::Closest);
    typed.lines(Action::Paste("guess".to_owned()));
    assert_eq!(typed.lines(Action::Submit), [""; 0]);
    assert_eq!((typed.lines(on), typed.ui.page()), (vec!["step".to_owned()], None));
}

#[test]
fn first_enter_without_number_answers_no_question() {
    let mut played = Played::new();
    played.ui.script = Some(Script::new(&["quiz peers How many nodes do you know?", "put a b"]));
    played.enter();
    assert_eq!(played.ui.script_line(), None, "it may have been meant for the lookup before");
    played.enter();
    assert_eq!(played.ui.script_line(), Some("put a b"));
}

/// Enter may be pressed once too often, and a lesson ends this network.
#[test]
fn end_of_tour_introduces_panes_and_lets_enter_rest() {
    let mut played = Played::new();
    played.ui.script = Some(Script::tour(&Key::new("other").position(), 4));
    let mut id = 0;
    while played.ui.script_line() != Some("peers") {
        let lines = played.enter();
        if let Some(line) = lines.iter().find(|line| line.starts_with("put ") || line.starts_with("get ")) {
            id += 1;
            played.begin(id, if line.starts_with("put ") { Kind::Put } else { Kind::Get });
            played.end(id);
            played.lines(Action::Tick);
        }
        assert!(id < 9, "the tour does not continue");
    }
    let press = |played: &mut Played| played.ui.update(Action::Accept, &played.state, &played.demo, played.now.into());
    assert_eq!((press(&mut played), press(&mut played)), (None, None));
    let introduces = |played: &Played| played.ui.is_in_tour();
    played.lines(Action::NextPane);
    assert!(introduces(&played));
    played.lines(Action::Paste("closest coffee".to_owned()));
    played.lines(Action::Submit);
    assert!(!introduces(&played), "the lookup has sentences again");
    played.now += Duration::from_secs(2);
    played.lines(Action::ToPrompt);
    assert!(matches!(press(&mut played), Some(Effect::Learn(_))));
}

#[test]
fn tour_claims_no_copy_that_may_be_lost() {
    for (k, says) in [(2, false), (3, true)] {
        let script = format!("{:?}", Script::tour(&Key::new("other").position(), k));
        assert_eq!(script.contains("the others still have it"), says, "k {k}");
    }
}

/// Esc and `p` look like `Alt-P`, which would resume.
#[test]
fn command_typed_after_escape_leaves_queries_paused() {
    let mut played = Played::new();
    played.hear(&Event::Paused);
    played.lines(Action::Help);
    assert_eq!(played.ui.update(Action::Pause, &played.state, &played.demo, played.now.into()), None);
    assert!(played.ui.is_waiting());
    assert_eq!(played.lines(Action::Edit(InputRequest::InsertChar('u'))), [""; 0]);
    assert_eq!((played.ui.prompt.line(), played.ui.pages.len()), ("pu", 0));
    played.lines(Action::ClearOrQuit);
    played.lines(Action::Help);
    assert_eq!(played.lines(Action::Pause), ["resume"], "no letter followed");
}
