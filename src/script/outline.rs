//! Parses the captions and directives of a script.

use std::{mem, time::Duration};

use strum::VariantNames as _;

use super::{
    Spotlight,
    variables::{RecordTarget, record_target},
};
use kadscope_engine::{
    command::{
        Command, Context, Effect, Expectation, NodeCommand, ScriptVariable, SessionCommand, command_for_line,
        effect_of, parse,
    },
    dht::IdSpace,
    event::RecordKind,
    format::{find_similar, sanitize_input},
};

/// The longest `wait` that the UI honors. Longer ones are skipped, so that scripts that normally run for hours can
/// still be presented.
const MAX_WAIT: Duration = Duration::from_secs(60);

const DIRECTIVES: [&str; 3] = ["slide", "no-steps", "show"];
const CHART: &str = "chart";

/// A parsed script.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Outline {
    /// What the explorer plays. The last cue is always [`CueKind::End`].
    pub cues: Vec<Cue>,
    /// All commands, including those that the explorer skips, with the captions of the cues between them.
    pub lines: Vec<ScriptLine>,
    /// A message for each directive that is ignored.
    pub warnings: Vec<String>,
}

/// A part of a script that runs without a screen.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ScriptLine {
    /// One paragraph of a caption.
    Caption(String),
    Command(String),
}

/// A line of a script together with its caption, which is the comment above it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cue {
    pub caption: String,
    /// The caption, split into paragraphs at lines that contain only `#`.
    pub paragraphs: Vec<String>,
    /// The command line. It is empty for slides and for the final cue.
    pub line: String,
    pub kind: CueKind,
    /// The panes to highlight, as set by `#! show NAME`.
    pub spotlight: Option<Spotlight>,
    /// The figure that the previous command has changed. Without a spotlight, it stays until a query starts.
    pub inherited_figure: Option<Spotlight>,
    /// Whether the chart takes the place of the spotlight where it fits, as set by `#! show chart`.
    pub shows_chart: bool,
    /// Whether the previous command has had the chart. Like a figure, that stays until a query starts.
    pub inherits_chart: bool,
    /// Whether the query runs to completion without pausing, as set by `#! no-steps`.
    pub skips_steps: bool,
    /// The `expect` lines below the command.
    pub expectations: Vec<Expectation>,
    /// The IDs that numbers in the command stand for.
    pub ids: Option<IdSpace>,
}

impl Cue {
    fn new(kind: CueKind) -> Self {
        Self {
            caption: String::new(),
            paragraphs: Vec::new(),
            line: String::new(),
            kind,
            spotlight: None,
            inherited_figure: None,
            shows_chart: false,
            inherits_chart: false,
            skips_steps: false,
            expectations: Vec::new(),
            ids: None,
        }
    }

    /// Creates a slide with a caption of one paragraph.
    pub fn slide(caption: &str) -> Self {
        let mut slide = Self::new(CueKind::Slide);
        slide.add_comment(caption);
        slide
    }

    fn add_comment(&mut self, comment: &str) {
        if !self.caption.is_empty() {
            self.caption.push(' ');
        }
        self.caption.push_str(comment);

        if !comment.is_empty()
            && let Some(paragraph) = self.paragraphs.last_mut()
            && !paragraph.is_empty()
        {
            paragraph.push(' ');
            paragraph.push_str(comment);
        } else {
            self.paragraphs.push(comment.to_owned());
        }
    }

    /// Parses this cue's command without resolving node names.
    pub fn command(&self) -> Option<Command> {
        parse(&self.line, Context { ids: self.ids, ..Context::syntax_only() }).ok()
    }

    /// Returns the quiz question, or an empty string if this cue is not a quiz.
    pub fn question(&self) -> &str {
        match &self.kind {
            CueKind::Quiz(_, question) => question,
            _ => "",
        }
    }

    /// Returns the figure in which the effect of this cue's command appears, if that changes the demo network.
    fn changed_figure(&self) -> Option<Spotlight> {
        let changes_network = effect_of(&self.line) == Some(Effect::ChangesNetwork);
        self.spotlight.filter(|spotlight| changes_network && spotlight.is_figure())
    }

    pub fn spotlight_before_query(&self) -> Option<Spotlight> {
        self.spotlight.or(self.inherited_figure)
    }

    pub fn has_chart_before_query(&self) -> bool {
        self.shows_chart || (self.inherits_chart && self.spotlight.is_none())
    }

    pub fn is_slide(&self) -> bool {
        self.kind == CueKind::Slide
    }

    /// Returns the record that this cue's command stores or looks up.
    pub fn record_target(&self) -> Option<RecordTarget> {
        record_target(&self.command()?)
    }

    /// Like [`Self::record_target`], but also returns the key of a `closest`.
    pub fn key_target(&self) -> Option<RecordTarget> {
        match self.command()? {
            Command::Node(NodeCommand::Closest { key }) => Some(RecordTarget { kind: RecordKind::Value, key }),
            command => record_target(&command),
        }
    }
}

/// How the UI plays a cue.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum CueKind {
    /// Suggests a command in the prompt.
    Command,
    /// Lets the user guess the next step of the preceding query.
    Guess,
    /// Asks a question whose answer is the value of a variable.
    Quiz(ScriptVariable, String),
    /// Shows a caption until the user presses Enter.
    Slide,
    /// Continues automatically after a delay.
    Wait(Duration),
    /// Follows the last command and holds the closing caption.
    End,
}

impl CueKind {
    /// Classifies a script line. Returns `None` for lines that the UI skips, since the user sets the pace and sees the
    /// results.
    fn from_line(line: &str) -> Option<Self> {
        // The peers after `guess` are the answer for `kadscope run`. On the screen, the user gives it.
        if command_for_line(line).is_some_and(|spec| spec.name == "guess") {
            return Some(Self::Guess);
        }
        match parse(line, Context::syntax_only()) {
            Ok(Command::Session(SessionCommand::Quiz { variable, text })) => Some(Self::Quiz(variable, text)),
            Ok(Command::Session(SessionCommand::Wait { duration })) => {
                if duration <= MAX_WAIT {
                    Some(Self::Wait(duration))
                } else {
                    None
                }
            }
            Ok(Command::Session(SessionCommand::Expect(_) | SessionCommand::Quit)) => None,
            Ok(command) if command.controls_stepping() => None,
            _ => Some(Self::Command),
        }
    }
}

impl Outline {
    /// Parses the lines of a script, whose commands have already been validated.
    pub fn parse(lines: &[impl AsRef<str>]) -> Self {
        let mut parser = Parser {
            outline: Self::default(),
            pending: Cue::new(CueKind::End),
            caption_start: 0,
            follows_blank_line: false,
            follows_slide: false,
        };
        for (line_number, line) in (1..).zip(lines) {
            parser.add_line(line_number, line.as_ref().trim());
        }
        parser.finish_cue(CueKind::End, "");
        parser.outline
    }

    /// Reads the commands as those of a network with these IDs.
    #[must_use]
    pub fn with_ids(mut self, ids: Option<IdSpace>) -> Self {
        for cue in &mut self.cues {
            cue.ids = ids;
        }
        self
    }
}

struct Parser {
    outline: Outline,
    /// The caption and the directives of the next cue.
    pending: Cue,
    /// The index in [`Outline::lines`] at which the pending caption began.
    caption_start: usize,
    follows_blank_line: bool,
    /// Whether only directives have followed `#! slide`. These still belong to the slide.
    follows_slide: bool,
}

impl Parser {
    fn add_line(&mut self, line_number: usize, line: &str) {
        if let Some(directive) = line.strip_prefix("#!") {
            if let Err(problem) = self.add_directive(directive) {
                self.outline.warnings.push(format!("line {line_number}: {problem}"));
            }
            return;
        }

        self.follows_slide = false;
        if line.is_empty() {
            self.follows_blank_line = true;
        } else if let Some(comment) = line.strip_prefix('#') {
            self.add_comment(comment.trim());
        } else {
            if let Some(kind) = CueKind::from_line(line) {
                self.follows_blank_line = false;
                self.finish_cue(kind, line);
            } else if let Ok(Command::Session(SessionCommand::Expect(expectation))) =
                parse(line, Context::syntax_only())
                && let Some(cue) = self.outline.cues.iter_mut().rfind(|cue| cue.kind == CueKind::Command)
            {
                cue.expectations.push(expectation);
            }
            self.outline.lines.push(ScriptLine::Command(line.to_owned()));
        }
    }

    fn add_comment(&mut self, comment: &str) {
        // Only the last block of comments above a command is its caption.
        if mem::take(&mut self.follows_blank_line) {
            self.pending.caption.clear();
            self.pending.paragraphs.clear();
        }
        if self.pending.paragraphs.is_empty() {
            self.caption_start = self.outline.lines.len();
        }
        self.pending.add_comment(comment);
    }

    /// Applies the text after `#!`. The error says why it is ignored.
    fn add_directive(&mut self, directive: &str) -> Result<(), String> {
        let words: Vec<&str> = directive.split_whitespace().collect();
        match words[..] {
            ["slide"] => {
                self.finish_cue(CueKind::Slide, "");
                self.follows_slide = true;
            }
            ["no-steps"] => self.pending.skips_steps = true,
            ["show", name] => {
                let slide = if self.follows_slide { self.outline.cues.last_mut() } else { None };
                let cue = slide.unwrap_or(&mut self.pending);
                if name.eq_ignore_ascii_case(CHART) {
                    cue.shows_chart = true;
                } else {
                    let unknown = || unknown_word("view", name, &[Spotlight::VARIANTS, &[CHART]].concat());
                    cue.spotlight = Some(Spotlight::from_name(name).ok_or_else(unknown)?);
                }
            }
            ["show", ..] => return Err("ignoring `#! show`, which takes one name, as in `#! show buckets`".to_owned()),
            [name @ ("slide" | "no-steps"), ..] => {
                return Err(format!("ignoring `#! {name}`, which takes no arguments"));
            }
            // A shebang line names a program.
            [] | ["kadscope", ..] => {}
            [path, ..] if path.contains(['/', '\\']) => {}
            [name, ..] => return Err(unknown_word("directive", name, &DIRECTIVES)),
        }
        Ok(())
    }

    fn finish_cue(&mut self, kind: CueKind, line: &str) {
        let mut cue = mem::replace(&mut self.pending, Cue::new(CueKind::End));
        cue.inherited_figure = self.outline.cues.last().and_then(Cue::changed_figure);
        cue.inherits_chart = self.outline.cues.last().is_some_and(|last| last.shows_chart && !last.line.is_empty());
        cue.paragraphs.retain(|paragraph| !paragraph.is_empty());
        let captions = cue.paragraphs.iter().cloned().map(ScriptLine::Caption);
        self.outline.lines.splice(self.caption_start..self.caption_start, captions);
        self.caption_start = self.outline.lines.len();
        self.outline.cues.push(Cue { line: line.to_owned(), kind, ..cue });
    }
}

fn unknown_word(noun: &str, word: &str, known: &[&str]) -> String {
    let advice = match find_similar(word, known.iter().copied()) {
        Some(similar) => format!("did you mean {similar}?"),
        None => format!("expected one of: {}", known.join(", ")),
    };
    format!("ignoring unknown {noun} {}; {advice}", sanitize_input(word))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn outline(text: &str) -> Outline {
        Outline::parse(&text.lines().collect::<Vec<_>>())
    }

    #[test]
    fn show_belongs_to_a_slide_in_either_order() {
        for directives in ["#! show xor\n#! slide", "#! slide\n#! show xor"] {
            let cues = outline(&format!("# One.\n{directives}\n\n# Two.\n#! slide\n\n#! show peers\nget a")).cues;
            let spotlights: Vec<_> = cues.iter().map(|cue| cue.spotlight).collect();
            assert_eq!(spotlights, [Some(Spotlight::Xor), None, Some(Spotlight::Peers), None], "{directives}");
        }
    }

    #[test]
    fn bucket_is_shown_by_its_number() {
        let shown = |name: &str| outline(&format!("#! show {name}\nget a")).cues[0].spotlight;
        assert_eq!(shown("bucket:12"), Some(Spotlight::Bucket(12)));
        for name in ["bucket:256", "bucket:", "bucket"] {
            assert_eq!(shown(name), None, "{name}");
        }
    }

    #[test]
    fn mistyped_directives_get_a_suggestion() {
        let warnings = outline("#!/usr/bin/env -S kadscope run\n#! show bukets\n#! Slide\n#! show\nget a").warnings;
        let expected = [
            "line 2: ignoring unknown view bukets; did you mean buckets?",
            "line 3: ignoring unknown directive Slide; did you mean slide?",
            "line 4: ignoring `#! show`, which takes one name, as in `#! show buckets`",
        ];
        assert_eq!(warnings, expected);
    }

    #[test]
    fn printed_captions_are_those_of_the_cues() {
        let Outline { cues, lines, .. } =
            outline("# Header.\n\n# One\n# line.\n#\n# Two.\npause\nget a\nresume\n# End.");
        assert_eq!(cues[0].paragraphs, ["One line.", "Two."]);

        let caption = |text: &str| ScriptLine::Caption(text.to_owned());
        let command = |line: &str| ScriptLine::Command(line.to_owned());
        let expected = [
            caption("One line."),
            caption("Two."),
            command("pause"),
            command("get a"),
            command("resume"),
            caption("End."),
        ];
        assert_eq!(lines, expected);
    }
}
