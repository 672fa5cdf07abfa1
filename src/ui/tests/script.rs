//! Playing scripts in the UI: which commands they suggest and run, and how they end.

use super::*;
use crate::{
    lessons,
    script::{CueKind, Outline},
};
use kadscope_engine::{
    event::{CommandId, CommandReply},
    testing::query_started_by,
};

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
    assert_eq!(
        script.current_cue().map(|cue| (cue.caption.as_str(), cue.line.as_str())),
        Some(("Store it.", "put a b"))
    );
}

const NO_COMMANDS: [&str; 0] = [];

/// A UI that plays a script, and a node that only reacts to `pause`, `step` and `resume`.
struct Harness {
    ui: Ui,
    state: State,
    demo: DemoNetwork,
    now: Duration,
    command_count: u64,
    last_line: String,
}

impl Harness {
    fn new() -> Self {
        Self::playing(Script::new(&LECTURE.lines().collect::<Vec<_>>()))
    }

    fn playing(script: Script) -> Self {
        Self::with_options(UiOptions { script: Some(script), ..UiOptions::default() })
    }

    fn presenting(script: Option<Script>) -> Self {
        Self::with_options(UiOptions { script, mode: ScreenMode::Presentation, ..UiOptions::default() })
    }

    fn with_options(options: UiOptions) -> Self {
        let mut demo = demo_network(5);
        demo.started_count = 5;
        Self {
            ui: Ui::new(options),
            state: empty_state(),
            demo,
            now: Duration::from_secs(1),
            command_count: 0,
            last_line: "get greeting".to_owned(),
        }
    }

    /// Applies an action, and returns its last effect other than saving the history.
    fn update(&mut self, action: Action) -> Option<Effect> {
        let effects = self.ui.update(action, &self.state, &self.demo, self.now.into());
        effects.into_iter().rfind(|effect| !matches!(effect, Effect::SaveToHistory(_)))
    }

    /// Performs an action, and then lets 600 ms pass. Returns the commands that ran.
    fn perform(&mut self, action: Action) -> Vec<String> {
        let mut lines = Vec::new();
        for action in std::iter::once(action).chain(vec![Action::Tick; 20]) {
            self.now += Duration::from_millis(30);
            for effect in self.ui.update(action, &self.state, &self.demo, self.now.into()) {
                let line = match effect {
                    Effect::ResumeQueries => "resume".to_owned(),
                    Effect::Run { line, .. } => line,
                    _ => continue,
                };
                self.execute(&line);
                lines.push(line);
            }
        }
        lines
    }

    fn execute(&mut self, line: &str) {
        match line {
            "pause" => self.apply(&Event::Paused),
            "step" => {
                self.apply(&Event::Stepped { step: self.state.paused.unwrap_or(0) + 1, queried_peers: Vec::new() });
            }
            "resume" => self.apply(&Event::Resumed),
            _ => line.clone_into(&mut self.last_line),
        }
    }

    fn press_enter(&mut self) -> Vec<String> {
        self.perform(Action::AdvanceScript)
    }

    fn type_line(&mut self, line: &str) -> Vec<String> {
        self.perform(Action::Paste(line.to_owned()));
        self.perform(Action::Submit)
    }

    /// Types a line, and lets the network respond to it.
    fn run(&mut self, line: &str, answer: CommandReply) {
        assert_eq!(self.type_line(line), [line]);
        self.command_count += 1;
        self.answer(line, 100 + self.command_count, answer);
        self.perform(Action::Tick);
    }

    fn answer(&mut self, line: &str, id: u64, answer: CommandReply) {
        let command_id = CommandId(id);
        self.update(report(line, id));
        self.apply(&Event::Command { command_id, line: line.to_owned() });
        self.apply(&Event::CommandFinished { command_id, answer });
    }

    fn is_derailed(&self) -> bool {
        self.ui.shown_script().is_some_and(Script::is_derailed)
    }

    fn caption(&self) -> Option<&str> {
        Some(self.ui.active_script()?.current_cue()?.caption.as_str())
    }

    fn apply(&mut self, event: &Event) {
        self.state.apply(event, Timestamp::from(self.now));
    }

    fn start_query(&mut self, id: u64, kind: Kind) {
        let query = QueryId(id);
        let cause = Cause::Command(id);
        self.update(report(&self.last_line, id));
        let key = Key::new("greeting");
        self.apply(&Event::Node(query_started_by(cause, query, kind, key, vec![peer(1), peer(2)])));
    }

    fn finish_query(&mut self, id: u64) {
        let query = QueryId(id);
        let outcome = Outcome::default();
        self.apply(&Event::Node(NodeEvent::QueryFinished { query, asked: 2, answered: 2, failed: 0, outcome }));
    }
}

#[test]
fn each_enter_continues_script() {
    let mut harness = Harness::new();
    assert_eq!(harness.caption(), Some("Store a value at {k} nodes."), "other comments are not captions");
    assert_eq!(harness.ui.suggested_script_line(), Some("put greeting hello"));
    assert_eq!(harness.press_enter(), ["pause", "put greeting hello"]);
    harness.start_query(1, Kind::Put);
    assert_eq!(harness.ui.suggested_script_line(), None, "the script's query runs");
    assert_eq!(harness.press_enter(), ["step"]);
    assert_eq!(harness.press_enter(), ["step"]);
    harness.finish_query(1);
    assert_eq!(harness.perform(Action::FocusPrompt), ["resume"]);
    assert_eq!(harness.ui.suggested_script_line(), Some("kill holders:half"), "`expect` is for `kadscope run`");
    assert_eq!(harness.press_enter(), ["kill holders:half"]);
    assert_eq!(harness.caption(), Some("Is it still there?"));
    assert_eq!(harness.press_enter(), ["pause", "get greeting"]);
    harness.start_query(2, Kind::Get);
    harness.finish_query(2);
    assert_eq!(harness.perform(Action::FocusPrompt), ["resume"]);
    assert_eq!(harness.caption(), Some("The end."));
    assert_eq!(harness.ui.suggested_script_line(), None);
    assert_eq!(harness.press_enter(), NO_COMMANDS);
    let says_end = harness.ui.status_message().is_some_and(|remark| remark.text.starts_with("the script has ended"));
    assert!(says_end, "{:?}", harness.ui.status_message());
    assert_eq!(harness.ui.prompt().history, ["put greeting hello", "kill holders:half", "get greeting"]);
}

#[test]
fn selecting_another_node_resumes_queries_first() {
    let mut harness = Harness::new();
    harness.press_enter();
    harness.start_query(1, Kind::Put);
    harness.perform(Action::Paste("be n3".to_owned()));
    assert_eq!(harness.perform(Action::Submit), ["resume", "be n3"]);
}

#[test]
fn script_closed_before_its_pause_took_effect_resumes() {
    let mut harness = Harness::new();
    let effect = harness.update(Action::AdvanceScript);
    assert!(matches!(effect, Some(Effect::Run { line, .. }) if line == "pause"));
    harness.perform(Action::Back);
    assert_eq!(harness.perform(Action::Back), NO_COMMANDS);
    harness.apply(&Event::Paused);
    assert_eq!(harness.perform(Action::FocusPrompt), ["resume"]);
}

#[test]
fn enter_steps_after_viewer_paused_again() {
    let mut harness = Harness::new();
    harness.press_enter();
    harness.start_query(1, Kind::Put);
    assert_eq!(harness.press_enter(), ["step"]);
    assert_eq!(harness.perform(Action::TogglePause), ["resume"]);
    assert_eq!(harness.press_enter(), NO_COMMANDS, "a resumed query needs no steps");
    assert_eq!(harness.perform(Action::TogglePause), ["pause"]);
    assert_eq!(harness.press_enter(), ["step"]);
}

/// A step and the end of the pause are reported through different channels, so either may arrive first.
#[test]
fn late_report_of_step_does_not_pause_again() {
    let mut harness = Harness::new();
    for event in [Event::Paused, Event::Resumed, Event::Stepped { step: 3, queried_peers: Vec::new() }] {
        harness.apply(&event);
    }
    assert_eq!(harness.state.paused, None);
}

#[test]
fn only_enter_starts_the_tour() {
    let mut harness = Harness::playing(Script::tour(&Key::new("other").position()));
    let suggested = {
        let record = harness.ui.script().and_then(Script::upcoming_record).expect("the tour stores a value");
        format!("put {} hello", record.key)
    };
    harness.perform(Action::Paste(suggested.clone()));
    assert_eq!(harness.perform(Action::Submit), [suggested.as_str()], "a typed query is not paused");
    assert!(!harness.ui.is_in_tour());

    harness.start_query(1, Kind::Put);
    harness.finish_query(1);
    assert!(harness.ui.active_script().is_none(), "Enter no longer belongs to the tour");

    harness.ui.play_script(Script::tour(&Key::new("other").position()));
    assert!(harness.ui.is_tour_offered());
    assert_eq!(harness.press_enter(), NO_COMMANDS);
    assert_eq!(harness.ui.suggested_script_line(), Some(suggested.as_str()));
}

/// A terminal reports `Esc` followed by `p` as `Alt-P`, which pauses the queries.
#[test]
fn pause_is_undone_only_if_the_next_letters_spell_a_command() {
    let mut harness = Harness::new();
    harness.perform(Action::Help);
    let mut press = |action: Action, wait| {
        harness.now += Duration::from_millis(wait);
        let effect = harness.update(action);
        let line = if let Some(Effect::Run { line, .. }) = effect { line } else { String::new() };
        (line, harness.ui.prompt().line().to_owned(), harness.ui.pages().len())
    };
    let letter = |letter| Action::Edit(InputRequest::InsertChar(letter));
    assert_eq!(press(Action::TogglePause, 0), ("pause".to_owned(), String::new(), 1));
    press(letter('u'), 600);
    assert_eq!(press(letter('t'), 5), (String::new(), "ut".to_owned(), 1), "late letters do not undo the pause");

    assert_eq!(press(Action::ClearOrQuit, 0).1, "");
    assert_eq!(press(Action::TogglePause, 0).0, "pause");
    let typed = ['g', 'e', 't'].map(|character| press(letter(character), 5));
    assert_eq!(typed[2], (String::new(), "get".to_owned(), 1), "`pget` is no command");
    assert_eq!(press(Action::TogglePause, 0), ("pause".to_owned(), "get".to_owned(), 1));

    assert_eq!(press(Action::ClearOrQuit, 0).1, "");
    assert_eq!(press(Action::TogglePause, 0).0, "pause");
    press(letter('u'), 5);
    assert_eq!(press(letter('t'), 900), ("resume".to_owned(), "put".to_owned(), 0));

    assert_eq!(press(Action::ClearOrQuit, 0).1, "");
    assert_eq!(press(Action::TogglePause, 0).0, "pause");
    press(letter('i'), 5);
    assert_eq!(press(Action::Complete, 5), ("resume".to_owned(), "ping ".to_owned(), 0));
}

#[test]
fn enter_is_ignored_while_step_waits() {
    let mut harness = Harness::new();
    harness.press_enter();
    harness.start_query(1, Kind::Put);
    let step = |harness: &mut Harness| harness.update(Action::AdvanceScript);
    assert!(step(&mut harness).is_some());
    assert_eq!(step(&mut harness), None);
    harness.apply(&Event::Stepped { step: 1, queried_peers: Vec::new() });
    assert!(step(&mut harness).is_some());
}

#[test]
fn script_waits_while_viewer_does_something_else() {
    let mut harness = Harness::new();
    harness.perform(Action::Paste("get other".to_owned()));
    assert_eq!(harness.perform(Action::Submit), ["get other"]);
    harness.start_query(1, Kind::Get);
    harness.finish_query(1);
    harness.perform(Action::ShowView(View::Pane(Pane::Nodes)));
    harness.perform(Action::Back);
    assert_eq!(harness.press_enter(), ["pause", "put greeting hello"]);
    harness.start_query(2, Kind::Put);
    harness.perform(Action::Paste("get other".to_owned()));
    assert_eq!(harness.perform(Action::Submit), ["resume", "get other"], "a paused query would wait");
    harness.start_query(3, Kind::Get);
    harness.finish_query(3);
    assert_eq!(harness.press_enter(), NO_COMMANDS, "the script's query runs on by itself");
    harness.finish_query(2);
    harness.perform(Action::FocusPrompt);
    assert_eq!(
        harness.ui.suggested_script_line(),
        Some("put greeting hello"),
        "the viewer has not seen its steps, so the query is offered again"
    );
    let caption = harness.ui.active_script().expect("it plays").caption().joined();
    assert!(caption.contains("starts over"), "{caption}");
    harness.press_enter();
    harness.start_query(4, Kind::Put);
    assert_eq!(harness.perform(Action::TogglePause), ["resume"]);
    harness.finish_query(4);
    harness.perform(Action::FocusPrompt);
    assert_eq!(harness.ui.suggested_script_line(), Some("kill holders:half"));
}

#[test]
fn suggestion_can_be_changed_or_typed() {
    let mut harness = Harness::new();
    harness.perform(Action::EditScriptLine);
    assert_eq!(harness.ui.prompt().line(), "put greeting hello");
    harness.perform(Action::Paste(" all".to_owned()));
    assert_eq!(harness.perform(Action::Submit), ["put greeting hello all"]);
    assert_eq!(
        harness.ui.suggested_script_line(),
        Some("put greeting hello"),
        "another command does not advance the script"
    );
    harness.perform(Action::Paste("put greeting hello".to_owned()));
    assert_eq!(harness.perform(Action::Submit), ["pause", "put greeting hello"]);
}

#[test]
fn escape_ends_script_and_resumes_queries() {
    let mut harness = Harness::new();
    harness.press_enter();
    harness.start_query(1, Kind::Put);
    assert_eq!(harness.perform(Action::Back), NO_COMMANDS, "Esc has to be pressed twice");
    assert_eq!(harness.perform(Action::Back), ["resume"]);
    assert_eq!(harness.caption(), None);
    assert_eq!(harness.ui.suggested_script_line(), None);
    harness.perform(Action::Paste("script again".to_owned()));
    assert_eq!(harness.perform(Action::Submit), NO_COMMANDS);
    assert_eq!(harness.ui.suggested_script_line(), Some("put greeting hello"));
}

#[test]
fn tour_begins_with_key_far_from_this_node() {
    for seed in 0..20 {
        let me = Key::new(format!("node {seed}")).position();
        let script = Script::tour(&me);
        let key = script.upcoming_record().expect("the tour stores a value").key;
        assert_eq!(key.position().common_prefix(&me), 0, "{key}");
    }
}

#[test]
fn wrong_answer_to_question_is_cleared_and_explained() {
    let lines = ["quiz peers How many nodes do you know?", "put a b"];
    let mut harness = Harness::playing(Script::new(&lines));
    for (typed, is_command) in [("four", false), ("3.5", false), ("put", true)] {
        harness.perform(Action::Paste(typed.to_owned()));
        let effect = harness.update(Action::Submit);
        assert_eq!(effect, None, "{typed}");
        assert_eq!(harness.ui.prompt().line(), "", "{typed}");
        let remark = harness.ui.status_message().map(|remark| remark.text.as_str());
        assert_eq!(remark.is_some_and(|text| text.starts_with("type a number")), !is_command, "{typed}");
    }
    harness.perform(Action::Paste("0".to_owned()));
    harness.perform(Action::Submit);
    assert_eq!(harness.ui.suggested_script_line(), Some("put a b"), "a number is an answer");
}

#[test]
fn prediction_is_judged_after_the_next_query() {
    let mut harness = Harness::playing(Script::new(&["quiz hops How many?", "closest a", "# The end."]));
    let feedback = |harness: &Harness| harness.ui.active_script().expect("it plays").caption().feedback.to_owned();
    harness.perform(Action::Paste("5".to_owned()));
    harness.perform(Action::Submit);
    assert_eq!(feedback(&harness), "You predict 5.");

    harness.press_enter();
    harness.start_query(1, Kind::Closest);
    harness.finish_query(1);
    harness.perform(Action::Tick);
    assert_eq!(feedback(&harness), "No, the lookup took 0 hops.");
}

#[test]
fn script_hides_its_own_pauses_but_not_those_of_the_user() {
    let mut harness = Harness::new();
    // A script's last `step` command fails if the query has just finished on its own.
    for (id, line, answer) in
        [(1, "step", CommandReply::failed("no query")), (2, "resume", CommandReply::ok("resumed"))]
    {
        harness.apply(&Event::Command { command_id: CommandId(id), line: line.to_owned() });
        harness.apply(&Event::CommandFinished { command_id: CommandId(id), answer });
    }
    let notice_count = |harness: &Harness| harness.ui.visible_notices(&harness.state, &harness.demo).count();
    assert_eq!(notice_count(&harness), 0);

    harness.perform(Action::Paste("resume".to_owned()));
    harness.perform(Action::Submit);
    assert_eq!(notice_count(&harness), 4);
}

#[test]
fn steps_after_the_last_guess_have_a_caption() {
    let mut harness = Harness::playing(Script::new(&["closest a", "# Which are next?", "guess", "# The end."]));
    harness.press_enter();
    harness.start_query(1, Kind::Closest);
    assert_eq!(harness.press_enter(), NO_COMMANDS, "the viewer can guess");
    assert_eq!(harness.perform(Action::Back), ["step"]);
    let script = harness.ui.active_script().expect("its query runs");
    assert!(!script.wants_guess(), "{:?}", script.caption());
    assert_ne!(script.caption().joined(), "");
}

/// Plays a script until the page of its guess is open.
fn harness_with_open_guess() -> Harness {
    let mut harness = Harness::playing(Script::new(&["closest a", "guess", "# The end."]));
    harness.press_enter();
    harness.start_query(1, Kind::Closest);
    harness.press_enter();
    harness
}

#[test]
fn enter_right_after_closing_a_guess_does_not_stall_the_script() {
    let mut harness = harness_with_open_guess();

    // Both keys arrive before the next tick.
    harness.update(Action::Back);
    assert_eq!(harness.press_enter(), ["step"]);

    let script = harness.ui.active_script().expect("its query runs");
    assert!(!script.is_guessing(), "{:?}", script.caption());
}

#[test]
fn command_during_a_guess_does_not_stall_the_script() {
    let mut harness = harness_with_open_guess();

    harness.perform(Action::Paste("step".to_owned()));
    assert_eq!(harness.perform(Action::Submit), ["step"]);

    let script = harness.ui.active_script().expect("its query runs");
    assert!(!script.is_guessing(), "{:?}", script.caption());
}

#[test]
fn presenter_key_ends_guess_and_makes_step() {
    let next = Action::MovePage(1);
    let mut harness = Harness::presenting(Some(Script::new(&["closest a", "guess"])));
    assert_eq!(harness.perform(next.clone()), ["pause", "closest a"]);
    harness.start_query(1, Kind::Closest);
    assert_eq!(harness.perform(next.clone()), NO_COMMANDS, "the viewer can guess");
    assert_eq!(harness.perform(next.clone()), ["step"]);

    let mut typed = Harness::presenting(None);
    typed.apply(&Event::Paused);
    typed.start_query(1, Kind::Closest);
    typed.perform(Action::Paste("guess".to_owned()));
    assert_eq!(typed.perform(Action::Submit), NO_COMMANDS);
    assert_eq!(typed.perform(next), vec!["step".to_owned()]);
    assert_eq!(typed.ui.top_page(), None);
}

#[test]
fn first_enter_without_number_answers_no_question() {
    let mut harness = Harness::playing(Script::new(&["quiz peers How many nodes do you know?", "put a b"]));
    harness.press_enter();
    assert_eq!(harness.ui.suggested_script_line(), None, "it may have been meant for the lookup before");
    harness.press_enter();
    assert_eq!(harness.ui.suggested_script_line(), Some("put a b"));
}

/// Starting a lesson ends the current network, and Enter is easily pressed once too often.
#[test]
fn end_of_tour_ignores_enter_for_a_moment_and_then_starts_lesson() {
    let mut harness = Harness::playing(Script::tour(&Key::new("other").position()));
    let is_at_end = |harness: &Harness| harness.caption().is_some_and(|text| text.starts_with("That was the tour."));
    for press in 1.. {
        assert!(press < 20, "the tour is stuck at {:?}", harness.caption());
        let lines = harness.press_enter();
        if let Some(line) = lines.iter().find(|line| line.contains(' ')) {
            harness.answer(line, press, CommandReply::ok("Stored on the 4 closest nodes"));
            harness.perform(Action::Tick);
        }
        if is_at_end(&harness) {
            break;
        }
    }
    assert_eq!(harness.update(Action::AdvanceScript), None);
    assert_eq!(harness.update(Action::AdvanceScript), None);

    harness.now += Duration::from_secs(2);
    harness.perform(Action::FocusPrompt);
    let effect = harness.update(Action::AdvanceScript);
    assert!(matches!(effect, Some(Effect::StartLesson(_))), "{effect:?}");
}

/// A terminal reports `Esc` followed by `p` as `Alt-P`, which would resume the queries.
#[test]
fn command_typed_after_escape_leaves_queries_paused() {
    let mut harness = Harness::new();
    harness.apply(&Event::Paused);
    harness.perform(Action::Help);
    assert_eq!(harness.update(Action::TogglePause), None);
    assert!(harness.ui.needs_ticks());
    assert_eq!(harness.update(Action::Edit(InputRequest::InsertChar('u'))), None);
    assert_eq!(harness.perform(Action::Edit(InputRequest::InsertChar('t'))), NO_COMMANDS);
    assert_eq!(harness.ui.prompt().line(), "put");
    assert_eq!(harness.ui.pages().len(), 0);
    harness.perform(Action::ClearOrQuit);
    harness.perform(Action::Help);
    assert_eq!(harness.perform(Action::TogglePause), ["resume"], "no letter followed");
}

#[test]
fn enter_is_not_offered_during_a_wait_or_a_free_query() {
    let mut harness = Harness::playing(Script::new(&["wait 1s", "#! no-steps", "get a", "get b"]));
    let accepts_enter = |harness: &Harness| {
        harness.ui.active_script().expect("it plays").accepts_enter(&harness.state, harness.now.into())
    };
    harness.perform(Action::Tick);
    assert!(!accepts_enter(&harness));
    harness.perform(Action::Tick);
    assert!(accepts_enter(&harness));
    harness.press_enter();
    harness.start_query(1, Kind::Get);
    assert!(!accepts_enter(&harness));
}

#[test]
fn learn_starts_a_lesson_only_in_a_demo() {
    let mut harness = Harness::new();
    harness.update(Action::Paste("learn Copies".to_owned()));
    assert_eq!(harness.update(Action::Submit), Some(Effect::StartLesson("copies")));

    let mut ui = Ui::default();
    for (line, advice) in [("learn copies", "`kadscope learn copies`"), ("learn more", "no such lesson")] {
        assert_eq!(submit(&mut ui, &empty_state(), line), None);
        let message = &ui.status_message().expect("the refusal should be explained").text;
        assert!(message.contains(advice), "{message}");
    }
}

#[test]
fn learn_completes_every_lesson() {
    let ui = ui_after([Action::Paste("learn ".to_owned()), Action::Complete]);
    let words: Vec<&str> = ui.prompt().candidates.iter().map(|candidate| candidate.word.as_str()).collect();
    assert_eq!(words, lessons::names());
}

#[test]
fn lesson_resumes_with_its_own_numbers_and_node() {
    let mut harness = Harness::playing(Script::lesson("# k is {k}.\n#! slide", None));
    harness.state.session.peer = harness.demo.nodes[NodeIndex(1)].peer;
    harness.state.session.k = 4;
    harness.type_line("be n3");
    assert_eq!(harness.ui.shown_script(), None);

    harness.state = State::new(SessionInfo::new(harness.demo.nodes[NodeIndex(3)].peer));
    assert_eq!(harness.press_enter(), ["be n1"]);
    assert_eq!(harness.caption(), Some("k is 4."));
}

const STORING_SCRIPT: &str =
    "#! no-steps\nput greeting hello\n# Stop two.\nkill closest:2:greeting\n# It survived.\n#! slide";

fn harness_after_put(script: Script) -> Harness {
    let mut harness = Harness::playing(script);
    harness.perform(Action::Tick);
    harness.press_enter();
    harness.start_query(1, Kind::Put);
    harness.finish_query(1);
    harness.perform(Action::Tick);
    harness
}

#[test]
fn unexpected_change_ends_a_lesson_but_not_the_users_script() {
    for line in ["kill n3", "restart n3", "churn 10", "partition n3", "liars 50", "put greeting bye", "remove greeting"]
    {
        let mut lesson = harness_after_put(Script::lesson(STORING_SCRIPT, None));
        lesson.run(line, CommandReply::ok("done"));
        lesson.press_enter();
        assert_eq!(lesson.update(Action::AdvanceScript), None, "a stray Enter must not discard the network");
        lesson.now += Duration::from_secs(2);
        lesson.perform(Action::Tick);
        assert_eq!(lesson.update(Action::AdvanceScript), Some(Effect::StartOver { is_tour: false }), "{line}");

        let mut own = harness_after_put(Script::new(&STORING_SCRIPT.lines().collect::<Vec<_>>()));
        own.run(line, CommandReply::ok("done"));
        assert_eq!(own.press_enter(), ["kill closest:2:greeting"], "{line}");
    }
}

#[test]
fn caption_waits_for_the_result_of_its_own_command() {
    const SCRIPT: &str = "# Dial.\ndial /memory/9\nexpect ok\n# It worked.\n#! slide";
    let reply = |is_ok: bool| if is_ok { CommandReply::ok("done") } else { CommandReply::failed("refused") };

    for is_ok in [true, false] {
        let mut harness = Harness::playing(Script::lesson(SCRIPT, None));
        harness.perform(Action::Tick);
        harness.press_enter();
        harness.answer("get other", 1, reply(!is_ok));
        harness.perform(Action::Tick);
        assert_eq!(harness.caption(), Some("Dial."));

        harness.answer("dial /memory/9", 2, reply(is_ok));
        harness.perform(Action::Tick);
        assert_eq!(harness.caption() == Some("It worked."), is_ok);
        assert_eq!(harness.is_derailed(), !is_ok);
    }

    let mut own = Harness::playing(Script::new(&SCRIPT.lines().collect::<Vec<_>>()));
    own.press_enter();
    assert_eq!(own.caption(), Some("It worked."));
}

#[test]
fn figure_stays_to_show_what_its_command_has_changed() {
    let outline = Outline::parse(&["put a b", "#! show copies", "kill 10", "get a", "guess n10 n13"]);
    assert_eq!(outline.cues[2].spotlight_before_query(), outline.cues[1].spotlight);
    assert_eq!(outline.cues[2].spotlight, None, "the figure must not hide the lookup");
    assert_eq!((&outline.cues[3].kind, outline.cues[3].inherited_figure), (&CueKind::Guess, None));
}

#[test]
fn harmless_commands_let_a_lesson_continue() {
    let mut harness = harness_after_put(Script::lesson(STORING_SCRIPT, None));
    for line in ["put greeting hello", "get greeting", "put name Ada", "heal", "bootstrap", "KILL  closest:2:greeting"]
    {
        harness.run(line, CommandReply::ok("done"));
    }
    assert_eq!(harness.caption(), Some("It survived."));
}

#[test]
fn refused_commands_let_a_lesson_continue() {
    let mut harness = harness_after_put(Script::lesson(STORING_SCRIPT, None));
    harness.run("kill n0", CommandReply::failed("n0 is selected"));
    harness.run("kill n99", CommandReply::failed("no such node"));
    harness.press_enter();
    assert_eq!(harness.caption(), Some("Stop two."));
}

#[test]
fn lesson_is_not_replayed_in_a_network_that_has_derailed_it() {
    let mut harness = harness_after_put(Script::lesson(STORING_SCRIPT, None));
    harness.run("partition n3", CommandReply::ok("done"));
    harness.press_enter();
    harness.perform(Action::Back);
    assert_eq!(harness.caption(), None);
    harness.now += Duration::from_secs(2);
    harness.perform(Action::Tick);
    assert_eq!(harness.update(Action::AdvanceScript), None, "the user chose to keep exploring");

    harness.type_line("script again");
    assert!(harness.is_derailed(), "{:?}", harness.caption());
    assert_eq!(harness.update(Action::AdvanceScript), None, "a stray Enter must not discard the network");
}

#[test]
fn changes_before_the_tour_and_after_its_end_are_noticed() {
    for script in [None, Some(Script::lesson("# The end.", None))] {
        let mut harness = Harness::with_options(UiOptions { script, ..UiOptions::default() });
        harness.state.session.nodes = 200;
        harness.run("put name Ada", CommandReply::ok("done"));
        harness.run("kill n0", CommandReply::failed("n0 is selected"));
        harness.type_line("tour");
        assert!(harness.ui.is_in_tour(), "{:?}", harness.caption());

        harness.type_line("script off");
        harness.run("kill random:90%", CommandReply::ok("done"));
        harness.type_line("tour");
        assert!(harness.is_derailed(), "{:?}", harness.caption());
    }
}

#[test]
fn early_bootstrap_ends_a_lesson_about_routing_tables() {
    let mut harness = Harness::playing(Script::lesson("# The table is nearly empty.\n#! slide\nbootstrap", None));
    harness.run("bootstrap", CommandReply::ok("done"));
    harness.press_enter();
    assert!(harness.is_derailed(), "{:?}", harness.caption());
}

#[test]
fn lesson_that_has_changed_its_own_network_restarts_in_a_fresh_one() {
    let mut harness = Harness::playing(Script::lesson("kill n3\n# n3 has stopped.\n#! slide", None));
    harness.perform(Action::Tick);
    assert_eq!(harness.press_enter(), ["kill n3"]);
    harness.update(report("kill n3", 1));
    harness.update(Action::Paste("script again".to_owned()));
    assert_eq!(harness.update(Action::Submit), Some(Effect::StartOver { is_tour: false }));
}

#[test]
fn guess_of_a_lesson_opens_by_itself_once_per_step() {
    let mut harness = Harness::playing(Script::lesson("closest a\nguess\nguess", None));
    harness.perform(Action::Tick);
    harness.press_enter();
    harness.start_query(1, Kind::Closest);
    harness.perform(Action::Tick);
    assert!(harness.ui.is_guessing());

    assert_eq!(harness.perform(Action::Back), ["step"]);
    assert!(!harness.ui.is_guessing(), "the lookup has not sent the requests of that step");
}

#[test]
fn lessons_explain_nothing_during_a_wait() {
    const MAX_WORDS: usize = 10;

    for text in lessons::names().into_iter().filter_map(lessons::script) {
        let outline = Outline::parse(&text.lines().collect::<Vec<_>>());
        for cue in outline.cues.iter().filter(|cue| matches!(cue.kind, CueKind::Wait(_))) {
            assert!(cue.caption.split(' ').count() <= MAX_WORDS, "{}", cue.caption);
        }
    }
}

#[test]
fn page_keys_only_retrace_and_only_at_the_prompt() {
    let mut harness = Harness::new();
    assert_eq!(harness.perform(Action::MovePage(1)), NO_COMMANDS);
    assert!(harness.ui.turns_steps());
    for action in [Action::NextPane, Action::Help, Action::FocusPrompt] {
        harness.perform(action.clone());
        assert!(!harness.ui.turns_steps(), "{action:?}");
    }
}

#[test]
fn quiz_of_a_lesson_outlasts_other_commands() {
    let mut harness = Harness::playing(Script::lesson("quiz peers How many?\nput a b", None));
    harness.perform(Action::Paste("mouse off".to_owned()));
    harness.update(Action::Submit);
    assert!(harness.ui.shown_script().is_some());

    harness.type_line("heal");
    harness.type_line("0");
    assert_eq!(harness.ui.suggested_script_line(), Some("put a b"));
}

#[test]
fn offer_of_the_tour_ignores_a_double_enter_and_closes_on_one_esc() {
    let mut harness = Harness::new();
    harness.state.session.disjoint_paths = true;
    harness.update(Action::Paste("tour".to_owned()));
    harness.update(Action::Submit);
    assert!(harness.ui.script().is_some_and(Script::is_tour_offer));
    assert_eq!(harness.ui.script().and_then(Script::offered_lesson), None);

    harness.now += Duration::from_secs(2);
    harness.perform(Action::Tick);
    assert_eq!(harness.ui.script().and_then(Script::offered_lesson), Some(lessons::TOUR_NAME));
    harness.update(Action::Back);
    assert_eq!(harness.caption(), None);
}
