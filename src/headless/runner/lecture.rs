//! The commands with which a lecture asks its audience: `quiz` and `guess`.

use tokio::time::{Instant, sleep};

use super::{PendingCommand, Runner, STATE_POLL_INTERVAL};
use crate::{
    headless::printer::Stream,
    report::SessionView,
    script::guess::{Guess, GuessError},
    script::variables,
};
use kadscope_engine::{
    command::{Command, NodeCommand, ScriptVariable},
    dht::{PeerId, STEP_TIMEOUT},
    event::CommandReply,
    state::Query,
};

/// How the user responded to a quiz question.
enum QuizAnswer {
    /// The script is not a lecture, so the question was not asked.
    NotAsked,
    Skipped,
    Number(usize),
}

/// A quiz about a query that has not ended yet.
pub(super) struct Prediction {
    variable: ScriptVariable,
    given: Option<usize>,
}

impl Runner {
    /// Asks a quiz question if the script is a lecture. Returns the text that reveals the correct answer.
    pub(super) async fn run_quiz(&mut self, variable: ScriptVariable, question: &str) -> String {
        let question = self.fill_placeholders(question);
        let answer = self.read_quiz_answer(&question).await;
        if variable.is_prediction() {
            let given = if let QuizAnswer::Number(number) = answer { Some(number) } else { None };
            self.run_state.prediction = Some(Prediction { variable, given });
            return format!("{question} The answer follows the next query.");
        }

        let record = self.run_state.last_record.as_ref();
        self.with_view(|SessionView { state, demo, .. }| match answer {
            QuizAnswer::Number(number) => variables::quiz_feedback(Some(number), variable, state, demo, record),
            QuizAnswer::Skipped => variables::quiz_feedback(None, variable, state, demo, record),
            QuizAnswer::NotAsked => format!("{question} {}", variables::evaluate(variable, state, demo, record)),
        })
    }

    /// Prints the answer to a prediction about a query that has ended.
    pub(super) fn reveal_prediction(&mut self, prediction: &Prediction, query: &Query) {
        let feedback = variables::prediction_feedback(prediction.given, query);
        self.printer.print(Stream::Stdout, &format!("\n{feedback}"));
        // With --json and in recordings, only events are kept.
        self.commands.run_local(format!("quiz {}", prediction.variable.word()), || CommandReply::ok(feedback));
    }

    async fn read_quiz_answer(&mut self, question: &str) -> QuizAnswer {
        if self.quiz_answers.is_some() {
            self.printer
                .print(Stream::Stdout, &format!("\n{question}\nType a number, or just press Enter to see the answer."));
        }

        while let Some(answers) = &mut self.quiz_answers {
            let line = match answers.recv().await {
                Some(Ok(line)) if !line.trim().is_empty() => line,
                _ => return QuizAnswer::Skipped,
            };
            match line.trim().parse() {
                Ok(number) => return QuizAnswer::Number(number),
                Err(_) => self
                    .printer
                    .print(Stream::Stdout, "Expected a number, such as 12. To see the answer, just press Enter."),
            }
        }
        QuizAnswer::NotAsked
    }

    /// Compares `peers` with the peers that the newest query contacts next, and advances the query by one step.
    pub(super) async fn run_guess(&mut self, peers: &[PeerId]) -> Result<String, String> {
        let guess = match self.wait_for_next_step().await {
            Ok(guess) => guess.with_peers(peers),
            Err(reason @ GuessError::NoNextRequest) if peers.is_empty() => return Ok(reason.to_string()),
            Err(reason) => return Err(reason.to_string()),
        };

        let step = Command::Node(NodeCommand::Step { steps: 1 });
        let line = step.to_string();
        let command_id = self.commands.submit(line.clone(), step)?;
        self.run_state.pending.insert(command_id, PendingCommand::new(line));
        self.wait_for_command(command_id).await;

        if peers.is_empty() {
            return Ok(guess.describe_step(&self.demo.borrow()));
        }
        let message = guess.format_result(|peer| self.demo.borrow().short_name(peer));
        if guess.is_all_correct() { Ok(message) } else { Err(message) }
    }

    /// Waits until the newest query has received all outstanding responses, which determines its next step.
    async fn wait_for_next_step(&mut self) -> Result<Guess, GuessError> {
        let started_at = Instant::now();
        loop {
            let guess = self.with_view(|SessionView { state, now, .. }| {
                let newest_query = state.queries.running().max_by_key(|query| query.id);
                Guess::new(state, newest_query, now)
            });
            match guess {
                Err(GuessError::ResponsesPending(_)) if started_at.elapsed() < STEP_TIMEOUT => {
                    sleep(STATE_POLL_INTERVAL).await;
                }
                guess => return guess,
            }
        }
    }
}
