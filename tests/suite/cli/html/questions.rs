//! Answers the quizzes and guesses of web pages in a browser.

use std::path::Path;

use super::{
    assert_contains, assert_lacks, between,
    browser::{Browser, LAPTOP, PHONE},
};
use crate::common::lecture::Lecture;

/// Selects the step that is shown.
const STEP: &str = "section:not([hidden])";

const SCRIPT: &str = "quiz nodes How many nodes run?\nquiz hops How many hops?\nclosest tea\nguess\n# The end.\n";

/// How a reader answers.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Input {
    Keyboard,
    /// The mouse or a finger.
    Pointer,
}

impl Browser {
    /// Goes to the first step that has a field of this type. Returns the solution to its question.
    fn go_to_question(&mut self, field_type: &str) -> String {
        let solution = self.evaluate(&format!(
            "{{ const form = document.querySelector('[type={field_type}]').form
                show(Number(form.closest('section').id))
                document.querySelector(`#${{form.id}}-answer p`).textContent }}"
        ));
        solution.as_str().expect("the solution should be a text").to_owned()
    }

    fn answer_quiz(&mut self, number: usize, input: Input) {
        if input == Input::Pointer {
            self.point_at(&format!("{STEP} input"));
        }
        for digit in number.to_string().chars() {
            self.press(digit);
        }
        self.save_screenshot("quiz");
        self.submit(input);
    }

    /// Marks the candidates with these indices.
    fn answer_guess(&mut self, indices: &[usize], input: Input) {
        if input == Input::Keyboard {
            self.press('\r');
        }
        let last = *indices.iter().max().expect("a peer should be marked");
        for index in 0..=last {
            match input {
                Input::Keyboard if indices.contains(&index) => self.press(' '),
                Input::Pointer if indices.contains(&index) => {
                    self.point_at(&format!("{STEP} label:nth-of-type({})", index + 1));
                }
                _ => {}
            }
            if input == Input::Keyboard && index < last {
                self.press('\t');
            }
        }
        self.save_screenshot("guess");
        self.submit(input);
    }

    fn submit(&mut self, input: Input) {
        match input {
            Input::Keyboard => self.press('\r'),
            Input::Pointer => self.point_at(&format!("{STEP} form button")),
        }
    }

    /// Returns the indices of the candidates that the solution names, and those of the others.
    fn split_candidates(&mut self, solution: &str) -> (Vec<usize>, Vec<usize>) {
        let queried: Vec<&str> = between(solution, "(", ")").split([',', ' ']).collect();
        let names =
            self.evaluate(&format!("[...document.querySelectorAll('{STEP} label')].map(label => label.innerText)"));
        let names: Vec<String> = serde_json::from_value(names).expect("the names should be texts");
        (0..names.len()).partition(|index| queried.contains(&names[*index].as_str()))
    }

    /// Checks the feedback in the current step, and that the page is no wider than the screen.
    #[track_caller]
    fn assert_feedback(&mut self, grade: &str, expected: &str) {
        assert_contains(&self.text(&format!("{STEP} .answer.{grade}")), expected);
        assert_eq!(self.evaluate("document.documentElement.scrollWidth > visualViewport.width + 1"), false);
    }
}

/// Answers the first quiz of one page and the first guess of another, rightly and wrongly, in every way.
pub(super) fn answer_on_all_devices(browser: &mut Browser, quiz_page: &Path, guess_page: &Path) {
    for (device, input) in [(LAPTOP, Input::Keyboard), (LAPTOP, Input::Pointer), (PHONE, Input::Pointer)] {
        browser.emulate(device);

        browser.open(quiz_page);
        let solution = browser.go_to_question("number");
        let digits: String = between(&solution, "answer is ", ".").chars().take_while(char::is_ascii_digit).collect();
        let correct: usize = digits.parse().expect("the solution should be a number");
        browser.answer_quiz(correct, input);
        browser.assert_feedback("right", &format!("Yes, {correct}."));
        browser.save_screenshot("quiz-right");

        browser.open(quiz_page);
        browser.go_to_question("number");
        browser.answer_quiz(correct * 2 + 5, input);
        browser.assert_feedback("wrong", &format!("No, the answer is {correct}"));
        browser.save_screenshot("quiz-wrong");

        browser.open(guess_page);
        let solution = browser.go_to_question("checkbox");
        let (mut marks, decoys) = browser.split_candidates(&solution);
        browser.answer_guess(&marks, input);
        browser.assert_feedback("right", &format!("3 of 3 right. {solution}"));
        browser.save_screenshot("guess-right");

        browser.open(guess_page);
        browser.go_to_question("checkbox");
        marks[0] = decoys[0];
        browser.answer_guess(&marks, input);
        browser.assert_feedback("wrong", "2 of 3 right.");
        browser.save_screenshot("guess-wrong");
    }
}

mod slow {
    use super::*;

    #[test]
    #[ignore = "starts a browser: cargo test -- --ignored slow::"]
    fn questions_can_be_answered_in_a_browser() {
        let lecture = Lecture::new(SCRIPT);
        let Some(mut browser) = Browser::start(lecture.dir.path()) else { return };
        lecture.export_script();
        let page = lecture.dir.path().join("lecture.html");

        answer_on_all_devices(&mut browser, &page, &page);

        // A prediction gets its feedback only after the lookup.
        browser.emulate(LAPTOP);
        browser.open(&page);
        browser.answer_quiz(57, Input::Keyboard);
        browser.assert_feedback("close", "Close! The answer is 60");
        browser.answer_quiz(40, Input::Keyboard);
        assert_lacks(&browser.text(STEP), "lookup took");

        // An incomplete guess is not accepted.
        browser.answer_guess(&[0], Input::Pointer);
        assert_contains(&browser.text(STEP), "1 of 3 marked");

        browser.evaluate("show(steps.length)");
        browser.assert_feedback("wrong", "No, the lookup took");
        assert_contains(&browser.text(STEP), "Your answer: 40");

        browser.disable_scripts();
        browser.open(&page);
        let text = browser.text("main");
        assert_contains(&text, "The end.");
        assert_lacks(&text, "The answer is");
        assert_lacks(&text, "The lookup queried");
        browser.save_screenshot("no-script");
        browser.point_at("summary");
        assert_contains(&browser.text("main"), "The answer is 60");
    }
}
