//! Lectures as web pages, and pictures without the screen around them.

use std::{
    fs,
    process::{Command, Stdio},
};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::common::skip;

const NETWORK: &str = "#!/usr/bin/env -S kadscope run --demo 60 --k 4 --seed 7\n";
const HOSTILE: &str = "# </p><script>alert(1)</script> {steps}\nput \"<img src=x>\u{202e}'\" </text></svg><script>alert(\"2\")</script>&amp;\nrecords\n";

/// A folder with `lecture.kad`.
pub(crate) struct Lecture(TempDir);

impl Lecture {
    fn of(lines: &str) -> Self {
        let folder = tempfile::tempdir().expect("a folder");
        fs::write(folder.path().join("lecture.kad"), format!("{NETWORK}{lines}")).expect("is written");
        Self(folder)
    }

    pub(crate) fn of_manual() -> Self {
        let (_, rest) = include_str!("../../docs/learn.md").split_once(NETWORK).expect("the manual has a lecture");
        Self::of(rest.split("```").next().expect("it ends"))
    }

    /// Returns the exit status, and all that was printed.
    fn kadscope(&self, line: &str) -> (Option<i32>, String) {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kadscope"));
        command.args(line.split(' ')).current_dir(&self.0).env("KADSCOPE_CONFIG", "").stdin(Stdio::null());
        let output = command.output().expect("it starts");
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).expect("is text"))
    }

    fn read(&self, file: &str) -> String {
        fs::read_to_string(self.0.path().join(file)).expect(file)
    }

    fn saved_by(&self, line: &str) -> String {
        let (status, said) = self.kadscope(&format!("{line} --html lecture.html"));
        assert_eq!(status, Some(0), "{said}");
        self.read("lecture.html")
    }

    pub(crate) fn page(&self) -> String {
        self.saved_by("run lecture.kad --record lecture.jsonl")
    }
}

/// Returns the paragraphs of each step.
fn steps(page: &str) -> Vec<String> {
    let texts = |step: &str| step.lines().filter(|line| line.starts_with("<p ")).collect();
    page.split("<section ").skip(1).map(texts).collect()
}

#[test]
fn script_and_its_recording_have_same_steps() {
    let lecture = Lecture::of_manual();
    let page = lecture.page();
    let played = steps(&page);
    assert!(played[0].contains("caption>60 nodes run here"), "{played:#?}");
    assert!(played[1].contains("&gt; put greeting hello") && played[1].contains("Ask the 3 closest"), "{played:#?}");
    assert_eq!(page.matches("✓ put greeting: acknowledged").count(), 1, "{played:#?}");
    let last = played.last().expect("it has steps");
    assert!(last.contains("One copy is enough") && last.contains("✓ get greeting: hello"), "{last}");
    assert!(page.len() / played.len() * 28 < 200_000, "{} bytes", page.len());
    assert_eq!(steps(&lecture.saved_by("replay lecture.jsonl")), played);
}

#[test]
fn answers_come_with_next_press() {
    let page = Lecture::of("quiz nodes How many run?\n# Soon.\nwait 300ms\nbe n7\nclosest tea\nguess\n").page();
    let steps = steps(&page);
    assert!(steps[0].contains("How many run?") && !steps[0].contains("60"), "{steps:#?}");
    assert!(steps[1].contains("60") && steps[1].contains("Soon."), "{steps:#?}");
    let question = page.find("Which nodes does the next step ask?</p>").expect("it asks");
    let end = question + page[question..].find("</section>").expect("it ends");
    assert!(!page[..end].contains("asked next") && !page[..end].contains('▸'), "{}", &page[..end]);
    let next = page[end..].split("</section>").nth(1).expect("a step follows");
    assert!(next.contains("The step asked n") && page.matches("The step asked").count() == 1, "{steps:#?}");
    assert!(page[end..].contains("✓ closest tea: 4 found"), "{steps:#?}");
}

#[test]
fn result_waits_for_the_answer_and_later_liars_change_no_picture() {
    let page = Lecture::of("put a b\nquiz holders How many?\n# Now all lie.\nliars 100\n# The end.\n").page();
    let steps = steps(&page);
    let asked = steps.iter().position(|step| step.contains("How many?")).expect("it asks");
    assert!(!steps[asked].contains("✓ put a") && steps[asked + 1].contains("✓ put a"), "{steps:#?}");
    assert!(page.contains("nodes lie") && !page.contains('▲'), "{steps:#?}");
}

#[test]
fn recording_without_captions_stops_at_each_round() {
    let lecture = Lecture::of("put a b\nget a\n");
    assert_eq!(lecture.kadscope("run lecture.kad --record plain.jsonl").0, Some(0));
    let steps = steps(&lecture.saved_by("replay plain.jsonl"));
    assert!(steps.len() > 6 && steps.concat().contains("✓ get a: b"), "{steps:#?}");
}

#[test]
fn script_is_not_overwritten_by_its_page() {
    let lecture = Lecture::of("put a b\n");
    let (status, said) = lecture.kadscope("run lecture.kad --html lecture.kad");
    assert_eq!((status, &*said), (Some(2), "kadscope: lecture.kad not saved: use a name that ends in .html\n"));
    assert!(lecture.read("lecture.kad").ends_with("put a b\n"));
}

#[test]
fn sybils_are_marked_in_picture_and_header() {
    let lecture = Lecture::of("sybils milk\nput milk green\nscreen put.txt\nput --region milk green\n");
    let page = lecture.page();
    assert!(page.contains("confirmed it, but they are sybils (▲). Only you keep it."), "{page}");
    assert!(
        steps(&page).last().is_some_and(|last| last.contains("in the region confirmed") && !last.contains("Only you"))
    );
    assert_eq!(lecture.kadscope("run lecture.kad").0, Some(0)); // with the whole screen
    let put = lecture.read("put.txt");
    assert!(put.contains("▲n60") && put.lines().take(2).any(|line| line.contains("4 sybils")), "{put}");
}

#[test]
fn text_of_users_is_no_markup() {
    let page = Lecture::of(HOSTILE).page();
    assert_eq!(page.matches("<script").count(), 1);
    assert!(!page.contains("<img") && !page.contains('\u{202e}'));
    assert!(page.contains("&lt;/script&gt; {steps}") && page.contains("&amp;amp;"));
}

#[test]
fn picture_is_saved_alone_and_cut_to_its_content() {
    let lecture = Lecture::of("put a b\nscreen x.svg --picture\nscreen x.txt --picture\nscreen x.png --picture\n");
    let (_, said) = lecture.kadscope("run lecture.kad");
    assert!(said.contains("x.png not saved") && said.contains("`rsvg-convert -o x.png x.svg`"), "{said}");
    let text = lecture.read("x.txt");
    let lines: Vec<_> = text.lines().collect();
    assert!(lines[0].ends_with("the key a") && lines[lines.len() - 1].contains("● answered"), "{text}");
    assert!(!text.contains("acknowledged") && !text.contains("\n\n\n"), "{text}");
    let columns = lines.iter().map(|line| line.chars().count()).max().expect("it has lines");
    assert!(lecture.read("x.svg").contains(&format!("viewBox=\"0 0 {} {}\"", columns * 9 + 18, lines.len() * 18 + 18)));
}

/// Uses the page as a viewer does, and writes what it saw into the title.
const VIEWER: &str = "<script>
const visible = () => [...document.querySelectorAll('section')].filter(step => step.offsetHeight).map(step => step.id).join()
const press = key => document.body.dispatchEvent(new KeyboardEvent('keydown', { key, bubbles: true }))
const click = name => [...document.querySelectorAll('button')].find(button => button.textContent === name).click()
const touch = (type, clientX) => {
  const touches = [new Touch({ identifier: 1, target: document.body, clientX })]
  document.body.dispatchEvent(new TouchEvent(type, { touches, changedTouches: touches, bubbles: true }))
}
onload = () => {
  const seen = [() => {}, () => click('Next'), () => click('Back'), () => press('ArrowLeft'), () => press('Home'),
    () => press('PageUp'), () => press(' '), () => { touch('touchstart', 300); touch('touchend', 100) }
  ].map(act => { act(); return visible() })
  document.title = JSON.stringify({ seen: seen.join(' '), link: location.hash, scripts: document.scripts.length,
    loaded: performance.getEntriesByType('resource').length, said: document.querySelector('[aria-live]').textContent.slice(0, 6) })
  console.log('the viewer is done')
}
</script>";

#[test]
fn page_works_in_browser() {
    let runs = |name: &&str| Command::new(name).arg("--version").output().is_ok_and(|output| output.status.success());
    let Some(browser) = ["chromium", "google-chrome"].into_iter().find(runs) else {
        return skip("there is no Chromium");
    };
    let lecture = Lecture::of(HOSTILE);
    let file = lecture.0.path().join("viewed.html");
    fs::write(&file, lecture.page() + VIEWER).expect("is written");
    let mut browser = Command::new(browser);
    #[cfg(unix)]
    browser.args(rustix::process::geteuid().is_root().then_some("--no-sandbox"));
    browser.args(["--headless", "--disable-gpu", "--no-first-run", "--dump-dom", "--enable-logging=stderr"]);
    browser.args([
        "--disable-background-networking",
        "--disable-component-update",
        "--host-resolver-rules=MAP * ~NOTFOUND",
    ]);
    browser.arg(format!("--user-data-dir={}", lecture.0.path().join("profile").display()));
    let output = browser.arg(format!("file://{}#3", file.display())).output().expect("it starts");
    let (dom, log) = (String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr));
    let console: Vec<_> = log.lines().filter(|line| line.contains(":CONSOLE")).collect();
    assert!(matches!(console[..], [only] if only.contains("the viewer is done")), "{log}");
    let title = dom.split_once("<title>").and_then(|(_, rest)| rest.split_once("</title>")).expect("a title").0;
    let wanted = json!({ "seen": "3 4 3 2 1 1 2 3", "link": "#3", "scripts": 2, "loaded": 0, "said": "Step 3" });
    assert_eq!(serde_json::from_str::<Value>(title).expect(title), wanted);
}

#[test]
fn refusals_are_shown_and_results_once() {
    let page = Lecture::of("census tea\nput --region a x\n").page();
    assert!(page.contains("its region is not known"));
    assert!(steps(&page).iter().all(|step| step.matches("✓ put a").count() <= 1) && page.contains(" in the region"));
}
