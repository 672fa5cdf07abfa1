//! Lessons and the whole course as web pages.

use super::{assert_contains, assert_lacks, sections};
use crate::common::lecture::Lecture;

/// Checks that a page mentions no key or command that works only in a terminal.
#[track_caller]
fn assert_no_terminal_hints(page: &str) {
    let steps = sections(page).concat();
    let function_keys = (1..=8).map(|number| format!("F{number}"));
    for hint in ["Enter", "Esc", "Press ", "press ", "kadscope learn", "kadscope demo", "type `", "window"]
        .map(String::from)
        .into_iter()
        .chain(function_keys)
    {
        let line = steps.lines().find(|line| line.contains(&hint));
        assert_eq!(line, None, "a step mentions {hint:?}");
    }
}

#[test]
fn lesson_is_saved_as_a_page_with_a_fixed_seed() {
    let lecture = Lecture::new("");
    let export = || lecture.export(&["learn", "distance", "--latency", "0"]);
    let page = export();

    assert_contains(&page, "<h1>Kademlia: distance</h1>");
    assert_contains(&page, "<form ");
    assert_no_terminal_hints(&page);
    assert_lacks(&page, "index.html");
    assert_eq!(sections(&export())[0], sections(&page)[0]);
}

#[test]
fn mistakes_are_reported_before_any_lesson_is_played() {
    let lecture = Lecture::new("");
    for (args, expected) in [
        (&["learn", "--html", "course.html"][..], "kadscope learn NAME --html FILE"),
        (&["learn", "--html", "site", "--k", "3"], "takes no other options"),
        (&["learn", "--html", "lecture.kad"], "lecture.kad not saved"),
        (&["learn", "lookup", "--html", "site"], "must end in .html"),
    ] {
        let result = lecture.run(args);
        assert_eq!(result.exit_code, Some(2), "{args:?}");
        assert_contains(&result.output, expected);
    }
}

#[test]
fn course_does_not_replace_a_page_of_someone_else() {
    for name in ["index.html", "lookup.html"] {
        let lecture = Lecture::new("");
        lecture.write(name, "my own work");
        let result = lecture.run(&["learn", "--html", "."]);
        assert_eq!(result.exit_code, Some(2), "{}", result.output);
        assert_contains(&result.output, &format!("{name} not saved: kadscope did not write"));
        assert_eq!(lecture.read(name), "my own work");
        assert!(!lecture.dir.path().join("tour.html").exists(), "a page was saved");
    }
}

mod slow {
    use kadscope::lessons;

    use super::*;
    #[cfg(unix)]
    use crate::cli::html::{browser::Browser, questions::answer_on_all_devices};

    #[test]
    #[ignore = "slow: plays the tour and all lessons"]
    fn course_is_saved_as_a_website() {
        let lecture = Lecture::new("");
        std::fs::create_dir(lecture.dir.path().join("site")).expect("failed to create a directory");
        lecture.write("site/index.html", include_str!("../../../../assets/lecture.html"));
        lecture.run_successfully(&["learn", "--html", "site"]);

        let index = lecture.read("site/index.html");
        let names = [&["tour"][..], &lessons::names(), &["index"]].concat();
        for pair in names.windows(2) {
            let page = lecture.read(&format!("site/{}.html", pair[0]));
            assert_contains(&index, &format!("<a href={}.html>", pair[0]));
            let last_step = sections(&page).pop().expect("the page should have steps");
            assert_contains(last_step, &format!("href={}.html>", pair[1]));
            assert_eq!(page.matches("<form ").count(), page.matches("<details ").count(), "{}", pair[0]);
            assert_no_terminal_hints(&page);
        }

        let tour = lecture.read("site/tour.html");
        assert_eq!(tour.matches("How do you get there?").count(), 1);
        assert_contains(&tour, "Start with the closest nodes that you know");
        assert_contains(&tour, "that they named");
        let scale = lecture.read("site/scale.html");
        let second_lookup = sections(&scale).into_iter().find(|step| step.contains("starts again at"));
        assert_contains(second_lookup.expect("the lesson has a second lookup"), "closest water");

        #[cfg(unix)]
        if let Some(mut browser) = Browser::start(lecture.dir.path()) {
            let site = lecture.dir.path().join("site");
            answer_on_all_devices(&mut browser, &site.join("distance.html"), &site.join("lookup.html"));
        }
    }
}
