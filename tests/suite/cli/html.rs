//! Lectures as web pages, and diagrams that are saved without the screen around them.

#[cfg(unix)]
mod browser;
mod course;
#[cfg(unix)]
mod questions;

use std::{fmt::Write as _, path::Path, process::Command};

use serde_json::{Value, json};

use crate::common::{
    lecture::Lecture,
    process::RunToEnd as _,
    tools::{report_missing_tool, runs},
};

/// A script with HTML in its caption, its key and its value.
const SCRIPT_WITH_HTML: &str = "# </p><script>alert(1)</script> {steps}\n\
    put \"<img src=x>\u{202e}'\" </text></svg><script>alert(\"2\")</script>&amp;\n\
    records\n";

impl Lecture {
    /// Returns the page of the script, and records the script to `lecture.jsonl`.
    fn export_script(&self) -> String {
        self.export(&["run", "lecture.kad", "--record", "lecture.jsonl"])
    }

    fn export_recording(&self) -> String {
        self.export(&["replay", "lecture.jsonl"])
    }

    /// Removes the fields from the recorded captions that older versions did not write.
    fn downgrade_recording(&self) {
        let mut recording = String::new();
        for line in self.read("lecture.jsonl").lines() {
            if line.contains(r#""event":"caption""#) {
                let event: Value = serde_json::from_str(line).expect("a recorded line should be JSON");
                let _ = write!(recording, r#"{{"t":{},"event":"caption","text":{}}}"#, event["t"], event["text"]);
            } else {
                recording += line;
            }
            recording.push('\n');
        }
        self.write("lecture.jsonl", &recording);
    }
}

#[track_caller]
fn between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    let (_, rest) = text.split_once(start).unwrap_or_else(|| panic!("no {start:?} in {text}"));
    let (inside, _) = rest.split_once(end).unwrap_or_else(|| panic!("no {end:?} in {rest}"));
    inside
}

/// Returns the HTML of each step.
fn sections(page: &str) -> Vec<&str> {
    between(page, "<main>", "</main>").split("<section ").skip(1).collect()
}

/// Returns the paragraphs of each step, without its diagram.
fn step_texts(page: &str) -> Vec<String> {
    let paragraphs = |section: &str| section.lines().filter(|line| line.starts_with("<p ")).collect();
    sections(page).into_iter().map(paragraphs).collect()
}

/// Returns the index of the first step that contains a text.
#[track_caller]
fn find_step(page: &str, text: &str) -> usize {
    let index = sections(page).iter().position(|section| section.contains(text));
    index.unwrap_or_else(|| panic!("no step has {text:?}: {:#?}", step_texts(page)))
}

#[track_caller]
fn assert_contains(text: &str, expected: &str) {
    assert!(text.contains(expected), "expected {expected:?} in:\n{text}");
}

#[track_caller]
fn assert_lacks(text: &str, unexpected: &str) {
    assert!(!text.contains(unexpected), "unexpected {unexpected:?} in:\n{text}");
}

/// A lecture without figures, which its recording would lack.
const PLAIN_LECTURE: &str = "
# {nodes} nodes are running. Each value is stored on the {k} closest.
put greeting hello
# {verdict}. We now switch to a node that has no copy.
be far:1
# Half of the {holders} nodes with the value now stop.
kill holders:half:greeting
# Is it still found?
get greeting
expect ok
# One copy is enough.
";

#[test]
fn captions_appear_with_the_effect_of_their_command() {
    let lecture = Lecture::new(PLAIN_LECTURE);
    let page = lecture.export_script();
    let steps = step_texts(&page);

    let put = find_step(&page, "&gt; put greeting hello");
    let stored = find_step(&page, "✓ put greeting");
    assert_eq!(find_step(&page, "Each value is stored"), put);
    for step in &steps[put..=stored] {
        assert_contains(step, "Each value is stored");
    }
    assert_eq!(find_step(&page, "Half of the 5 nodes"), find_step(&page, "&gt; kill holders"));
    assert_eq!(find_step(&page, "Is it still found?"), find_step(&page, "&gt; get greeting"));
    assert_eq!(find_step(&page, "One copy is enough"), find_step(&page, "✓ get greeting: hello"));

    let bytes_per_step = page.len() / steps.len();
    // A step has two figures of up to 20 rows, at about 450 bytes per row.
    assert!(bytes_per_step < 18_000, "a step has {bytes_per_step} bytes on average");

    // A recording also has a step for the network before the first command.
    assert_eq!(put, 0);
    assert_eq!(step_texts(&lecture.export_recording())[1..], steps);
    lecture.downgrade_recording();
    assert_eq!(step_texts(&lecture.export_recording())[1..], steps);
}

#[test]
fn slide_has_a_figure_only_if_it_asks_for_one() {
    let lecture = Lecture::new("# First.\n#! slide\n# Stop one.\nkill n9\n# Last.\n#! slide\n# The end.\n");
    let positions =
        |page: &str| ["First.", "Stop one.", "&gt; kill n9", "Last.", "The end."].map(|text| find_step(page, text));
    let has_figures = |page: &str| sections(page).iter().map(|step| step.contains("<figure")).collect::<Vec<_>>();

    let page = lecture.export_script();
    assert_eq!(positions(&page), [0, 1, 1, 2, 3]);
    assert_eq!(has_figures(&page), [false, true, false, true]);

    // A recording does not say which slides have a figure.
    let page = lecture.export_recording();
    assert_eq!(positions(&page), [0, 1, 1, 1, 2]);
    assert_eq!(has_figures(&page), [true; 3]);
}

#[test]
fn figure_is_shown_with_its_own_caption() {
    let script = "# First.\n#! slide\n\n# Second.\n#! show keyspace\nput a b\n\n# Third.\n#! show xor\n#! slide\n\n# Fourth.\nkill n9\n";
    let page = Lecture::new(script).export_script();
    let sections = sections(&page);
    let steps_with =
        |text: &str| (0..sections.len()).filter(|index| sections[*index].contains(text)).collect::<Vec<_>>();

    assert_eq!(steps_with("First."), [0]);
    assert_eq!(find_step(&page, "Second."), 1);
    assert_contains(sections[1], "hash of");
    assert_contains(sections[find_step(&page, "✓ put a")], "Second.");
    assert_eq!(steps_with("Third."), steps_with("Your distance to"));
    assert_eq!(steps_with("Fourth."), steps_with("&gt; kill n9"));
}

#[test]
fn recording_has_no_forms() {
    let lecture = Lecture::new("quiz nodes How many run?\nclosest tea\nguess\n");
    assert_eq!(lecture.export_script().matches("<form ").count(), 2);

    let page = lecture.export_recording();
    assert_lacks(&page, "<form ");
    assert_lacks(&page, "<details");
    assert_contains(&page, "<p class=answer>The answer is 60.</p>");
}

#[test]
fn answers_appear_in_the_step_after_their_question() {
    let script = "quiz nodes How many run?\n# Soon.\nwait 300ms\nbe n7\nclosest tea\nguess\n";
    let page = Lecture::new(script).export_script();
    let steps = step_texts(&page);
    assert_contains(&steps[0], "How many run?");
    assert_lacks(&steps[0], "60");
    assert_contains(&steps[1], "The answer is 60");
    assert_contains(&steps[1], "Soon.");

    let question = find_step(&page, "Which peers does the next step query?");
    assert!(find_step(&page, "▸") > question, "the next peers are marked before the guess");
    assert_eq!(find_step(&page, "closest new peers (n"), question + 1);
    assert_eq!(steps.concat().matches("The lookup queried").count(), 1, "{steps:#?}");
    assert_contains(&steps.concat(), "✓ closest tea");
    assert_lacks(&steps.concat(), "Enter");
}

#[test]
fn quiz_hides_its_answer_in_scripts_and_recordings() {
    let lecture = Lecture::new("put a b\nquiz holders How many have it?\nkill n9\nquiz peers How many peers?\n");
    for page in [lecture.export_script(), lecture.export_recording()] {
        let sections = sections(&page);
        let holders = find_step(&page, "How many have it?");
        for giveaway in ["✓ put a", "Stored on", "■"] {
            assert_lacks(sections[holders], giveaway);
            assert_contains(sections[holders + 1], giveaway);
        }
        assert_contains(sections[holders + 1], "The answer is 5");

        let peers = find_step(&page, "How many peers?");
        assert_lacks(sections[peers], "nodes°");
        assert_contains(sections[peers + 1], "The answer is");
    }
}

#[test]
fn later_liars_do_not_change_an_earlier_diagram() {
    let page = Lecture::new("put a b\n# Now all lie.\nliars 100\n# The end.\n").export_script();
    assert_contains(&step_texts(&page).concat(), "nodes lie");
    assert_lacks(&page, "△");
}

#[test]
fn recording_without_captions_stops_at_each_round() {
    let lecture = Lecture::new("put a b\nget a\n");
    lecture.run_successfully(&["run", "lecture.kad", "--record", "lecture.jsonl"]);
    let steps = step_texts(&lecture.export_recording());
    assert!(steps.len() > 6, "too few steps: {steps:#?}");
    assert_contains(&steps.concat(), "✓ get a: b");
}

#[test]
fn script_is_not_overwritten_by_its_page() {
    let lecture = Lecture::new("put a b\n");
    let result = lecture.run(&["run", "lecture.kad", "--html", "lecture.kad"]);
    assert_eq!(result.exit_code, Some(2));
    assert_eq!(result.output, "kadscope: lecture.kad not saved: the file name must end in .html\n");
    assert_contains(&lecture.read("lecture.kad"), "put a b\n");
}

#[test]
fn title_is_an_option_and_defaults_to_the_file_name() {
    let lecture = Lecture::new("# Hello.\nkill n9\n");
    assert_contains(&lecture.export_script(), "<title>lecture</title>");
    for source in [["run", "lecture.kad"], ["replay", "lecture.jsonl"]] {
        let args = [&source[..], &["--title", "<Keys> & *values*"]].concat();
        let page = lecture.export(&args);
        assert_contains(&page, "<title>&lt;Keys&gt; &amp; *values*</title>");
        assert_contains(&page, "<h1>&lt;Keys&gt; &amp; *values*</h1>");

        let without_html = lecture.run(&args);
        assert_eq!(without_html.exit_code, Some(2));
        assert_contains(&without_html.output, "--html");
    }
}

#[test]
fn captions_have_markup_but_keys_and_values_do_not() {
    let lecture = Lecture::new(
        "#! no-steps\nput *a* `b`https://b.example\n#! no-steps\nget *a*\n\
        # Only *{k}* nodes,\n# see [the paper](https://a.example/?x&y).\n#\n# `{verdict}` and {verdict}\n",
    );
    for page in [lecture.export_script(), lecture.export_recording()] {
        let link = r#"<a href="https://a.example/?x&amp;y" rel=noreferrer>the paper</a>"#;
        assert_contains(
            &page,
            &format!("<p class=caption>Only <em>4</em> nodes, see {link}.</p>\n<p class=caption><code>"),
        );
        assert_contains(between(&page, "<code>", "</code>"), "*a*: `b`https://b.example");
        assert_contains(between(&page, "</code>", "</p>"), "*a*: `b`https://b.example");
        assert_eq!(page.matches("<a href=\"").count(), 1);
    }

    lecture.downgrade_recording();
    let page = lecture.export_recording();
    assert_contains(&page, "Only *4* nodes, see [the paper](https://a.example/?x&amp;y).");
    assert_lacks(&page, "<code>");
}

#[test]
fn pages_and_panes_have_no_terminal_hints() {
    let script = "#! no-steps\nput a b\npeers\nbuckets\nrecords\nrequests\nnetwork\nlog\ncopies a\n";
    let page = Lecture::new(script).export_script();
    let steps = sections(&page).concat();
    assert_contains(&steps, "Routing table");
    for hint in ["Esc", "Enter", "↓ ", ">F2", ">F3", ">F5", ">F6", ">F7", ">F8", "▐"] {
        assert_lacks(&steps, hint);
    }
}

#[test]
fn narrow_diagram_keeps_all_names() {
    let names = |figure: &str| {
        let texts = figure.split("</text>").filter_map(|element| element.rsplit('>').next());
        let is_name = |word: &&str| word.strip_prefix('n').is_some_and(|number| number.parse::<u32>().is_ok());
        let mut names: Vec<String> = texts.flat_map(str::split_whitespace).filter(is_name).map(str::to_owned).collect();
        names.sort();
        names.dedup();
        names
    };

    let page = Lecture::new(PLAIN_LECTURE).export_script();
    let section = sections(&page)[find_step(&page, "✓ put greeting")];
    let narrow = between(section, "<figure class=narrow>", "</figure>");
    let wide = between(section, "<figure class=wide>", "</figure>");
    assert!(names(wide).len() >= 8, "the holders and the path to them should be named: {wide}");
    assert_eq!(names(narrow), names(wide));

    let columns: usize = between(narrow, "--columns:", "\"").parse().expect("the width should be a number");
    assert!(columns <= 60, "{columns} columns do not fit on a phone");
}

#[test]
fn sybils_are_marked_in_diagram_and_header() {
    let lecture = Lecture::new("sybils milk\nput milk green\nscreen put.txt\nput --region milk green\n");
    let steps = step_texts(&lecture.export_script());
    assert_contains(&steps.concat(), "but 4 sybils° discarded it.");
    assert_contains(steps.last().expect("the page should have steps"), "in the region acknowledged it");

    // Without `--html`, `screen` saves the whole screen.
    lecture.run_successfully(&["run", "lecture.kad"]);
    let screen = lecture.read("put.txt");
    for number in 60..64 {
        let row = screen.lines().find(|line| line.contains(&format!("▶× n{number}: ")));
        assert_contains(row.unwrap_or_else(|| panic!("no store on n{number}:\n{screen}")), "°");
    }
    assert_contains(&screen, "discarded it°");
    assert_contains(&screen.lines().take(2).collect::<String>(), "4 sybils");
}

#[test]
fn text_from_users_is_escaped() {
    let page = Lecture::new(SCRIPT_WITH_HTML).export_script();
    assert_eq!(page.matches("<script").count(), 1, "only the page's own script should be there");
    assert_lacks(&page, "<img");
    assert_lacks(&page, "\u{202e}");
    assert_contains(&page, "&lt;/script&gt; {steps}");
    assert_contains(&page, "&amp;amp;");
}

#[test]
fn refusals_are_shown_and_results_are_not_repeated() {
    let steps = step_texts(&Lecture::new("census tea\nput --region a x\n").export_script());
    assert_contains(&steps.concat(), "its region is not known");
    assert_contains(&steps.concat(), " in the region");
    for step in steps {
        assert!(step.matches("✓ put a").count() <= 1, "the result is repeated in {step}");
    }
}

#[test]
fn replies_to_steps_are_not_shown() {
    // With latency, a `provide` is still running when its last step has been made.
    let page = Lecture::new("provide a\n").export(&["run", "lecture.kad", "--latency", "50ms"]);
    assert_contains(&page, "✓ provide a");
    assert_lacks(&page, "<p class=bad>");
}

#[test]
fn diagram_is_saved_alone_and_cropped() {
    let lecture = Lecture::new("put a b\nscreen x.svg --picture\nscreen x.txt --picture\nscreen x.png --picture\n");
    let output = lecture.run(&["run", "lecture.kad"]).output;
    assert_contains(&output, "x.png not saved");
    assert_contains(&output, "`rsvg-convert -o x.png x.svg`");

    let text = lecture.read("x.txt");
    let lines: Vec<&str> = text.lines().collect();
    assert_contains(lines[0], "put a = b → stored");
    assert_contains(&text, "hop 1");
    assert_contains(&text, "hash of “a”");
    assert_contains(lines[lines.len() - 1], "path to ");
    assert_lacks(&text, "acknowledged");
    assert_lacks(&text, "\n\n\n");

    // A late response may change the diagram between two commands, so the image is measured against its own text.
    let svg = lecture.read("x.svg");
    assert_contains(&svg, "hash of");
    assert_lacks(&svg, "acknowledged");
    let texts: Vec<&str> = svg.lines().filter(|line| line.starts_with("<text ")).collect();
    let right_edges = texts.iter().map(|text| number_attribute(text, "x") + number_attribute(text, "textLength"));
    let right_edge = right_edges.max().expect("the image should have text");
    let last_baseline = number_attribute(texts[texts.len() - 1], "y");
    assert_contains(&svg, &format!("viewBox=\"0 0 {} {}\"", right_edge + 9, last_baseline + 13));
}

/// Returns the value of a numeric attribute of an SVG element.
fn number_attribute(element: &str, name: &str) -> usize {
    let (_, rest) = element.split_once(&format!(" {name}=\"")).unwrap_or_else(|| panic!("no {name} in {element}"));
    let (value, _) = rest.split_once('"').expect("the attribute should end with a quote");
    value.parse().expect("the attribute should be a number")
}

/// Uses the page as a reader would, and reports the results in the document's title.
const READER_SCRIPT: &str = "<script>
const visibleSteps = () => [...document.querySelectorAll('section')].filter(step => step.offsetHeight)
const press = key => document.body.dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true }))
const click = label => [...document.querySelectorAll('button')].find(button => button.textContent === label).click()
function touch(type, clientX) {
  const touches = [new Touch({ identifier: 1, target: document.body, clientX })]
  const options = { touches, changedTouches: touches, bubbles: true, cancelable: true }
  return document.body.dispatchEvent(new TouchEvent(type, options))
}
let swipesLeftToBrowser = 0
function swipe(from, to) {
  touch('touchstart', from)
  if (touch('touchmove', to)) swipesLeftToBrowser += 1
  touch('touchend', to)
}
// Safari refuses to change the link too often.
let refusals = 2
const replaceState = history.replaceState.bind(history)
history.replaceState = (...values) => {
  if (refusals-- > 0) throw new DOMException('too many changes', 'SecurityError')
  replaceState(...values)
}
onload = () => {
  const actions = [
    () => {},
    () => click('Next'),
    () => click('Back'),
    () => press('ArrowLeft'),
    () => press('Home'),
    () => press('PageUp'),
    () => press(' '),
    () => swipe(300, 100),
    () => swipe(100, 300),
  ]
  const visited = actions.map(action => {
    action()
    return visibleSteps().map(step => step.id).join()
  })
  document.title = JSON.stringify({
    visited: visited.join(' '),
    link: location.hash,
    scripts: document.scripts.length,
    downloads: performance.getEntriesByType('resource').length,
    announced: document.querySelector('[aria-live]').textContent.slice(0, 6),
    swipesLeftToBrowser,
  })
  console.log('the reader is done')
}
</script>";

/// Returns the command that starts a browser without a window or network access, with its profile in `dir`.
fn browser_command(dir: &Path) -> Option<Command> {
    if std::env::var_os("KADSCOPE_SKIP_BROWSER").is_some() {
        return None;
    }
    let is_installed = |name: &&str| runs(name, &["--version"]);
    // Chrome comes first, because Ubuntu denies its sandbox to the Chromium snapshot on GitHub's runners.
    let Some(browser_name) = ["google-chrome", "chromium"].into_iter().find(is_installed) else {
        report_missing_tool("Chromium");
        return None;
    };

    let mut browser = Command::new(browser_name);
    #[cfg(unix)]
    if rustix::process::geteuid().is_root() {
        browser.arg("--no-sandbox");
    }
    browser.args(["--headless", "--disable-gpu", "--no-first-run"]);
    browser.args(["--disable-background-networking", "--disable-component-update"]);
    browser.arg("--host-resolver-rules=MAP * ~NOTFOUND");
    browser.arg(format!("--user-data-dir={}", dir.join("profile").display()));
    Some(browser)
}

#[test]
fn page_works_in_browser() {
    let lecture = Lecture::new(SCRIPT_WITH_HTML);
    let Some(mut browser) = browser_command(lecture.dir.path()) else { return };
    lecture.write("test.html", &(lecture.export_script() + READER_SCRIPT));

    browser.args(["--dump-dom", "--enable-logging=stderr"]);
    browser.arg(format!("file://{}#3", lecture.dir.path().join("test.html").display()));
    let output = browser.run_to_end().expect("failed to start the browser");

    let log = String::from_utf8_lossy(&output.stderr);
    let console: Vec<&str> = log.lines().filter(|line| line.contains(":CONSOLE")).collect();
    assert_eq!(console.len(), 1, "expected one console message in:\n{log}");
    assert_contains(console[0], "the reader is done");

    let dom = String::from_utf8_lossy(&output.stdout);
    let report: Value = serde_json::from_str(between(&dom, "<title>", "</title>")).expect("the report should be JSON");
    let expected = json!({
        "visited": "3 4 3 2 1 1 2 3 2",
        "link": "#2",
        "scripts": 2,
        "downloads": 0,
        "announced": "Step 2",
        "swipesLeftToBrowser": 0,
    });
    assert_eq!(report, expected);
}

#[test]
fn prediction_is_answered_by_a_query_that_is_not_stepped() {
    for line in ["get --output out.txt a", "copies a"] {
        let page =
            Lecture::new(&format!("#! no-steps\nput a b\nquiz hops How many?\n{line}\n# The end.\n")).export_script();
        assert_contains(sections(&page).last().expect("a step"), "The lookup took");
    }
}

#[test]
fn number_of_queried_peers_leaves_out_the_stores_of_a_put() {
    let lecture = Lecture::new("#! no-steps\nput a b\n# You queried {asked} peers.\n");
    assert_contains(&lecture.export(&["run", "--demo", "3", "lecture.kad"]), "You queried 2 peers.");
}
