//! Prints the results of commands, and keeps them for `expect`.

use super::{PendingCommand, Runner};
use crate::{
    headless::{
        details, mdns_warning,
        printer::{ResultFormat, Stream},
    },
    script::expect::{CheckedResult, chosen_value},
    stderr::print_message,
};
use kadscope_engine::{
    command::Destination,
    dht::QueryId,
    event::{CommandId, CommandReply, Event, ReplyDetail, Warning, verdict::OutcomeCode},
    format::{escape, format_exact_duration},
    session::{CommandOutcome, Progress, value_files},
    state::{Query, State, notices::NoticeKind},
};

impl Runner {
    /// Prints the result of a command that has finished.
    pub(super) fn on_progress(&mut self, progress: Option<Progress>) {
        let Some(Progress::Ended(outcome)) = progress else { return };
        // A command that has timed out is no longer pending, and has already been reported.
        let Some(command) = self.run_state.pending.remove(&outcome.command_id) else { return };

        let query = match &outcome.notice {
            NoticeKind::QueryFinished { query, .. } => {
                self.warn_once_about_mdns(*query);
                self.with_state(|state| state.queries.get(*query).cloned())
            }
            NoticeKind::CommandResult(CommandReply { detail: Some(ReplyDetail::NodeSelected(node_index)), .. }) => {
                self.run_state.pending_node_index = Some(*node_index);
                None
            }
            NoticeKind::Stepped { request_count, .. } => {
                self.run_state.step_request_count = Some(*request_count);
                None
            }
            _ => None,
        };

        // The value is written first, because the result must not claim success if that fails.
        let saved = query.as_ref().zip(command.destination.as_ref()).and_then(|(query, to)| self.save_value(query, to));
        let mut lines = vec![self.demo.borrow().render_for_script(&outcome.headline)];
        lines.extend(self.format_details(&outcome, &command, query.as_ref()));
        let mut code = outcome.code;
        let is_json = self.printer.format == ResultFormat::Json;
        match saved {
            Some(Ok(message)) => {
                if is_json {
                    print_message(&escape(&message));
                }
                lines.push(format!("  {message}"));
            }
            Some(Err(message)) => {
                if is_json {
                    // The lookup has already been reported as a success.
                    self.commands.hub.emit(Event::Notice { warning: Warning::Recorded(message.clone()) });
                }
                lines.insert(0, message);
                code = OutcomeCode::Failed;
            }
            None => {}
        }

        if code == OutcomeCode::Ok {
            self.printer.success(command.stream(), &lines.join("\n"));
            if query.is_some() {
                self.warn_once_about_refusal();
            }
        } else {
            self.printer.failure(command.stream(), &lines.join("\n"));
        }

        // `expect` finds a demo node by its ID too.
        lines.push(outcome.headline.to_string());
        lines.extend(outcome.values.iter().map(|value| String::from_utf8_lossy(value).into_owned()));
        let result =
            CheckedResult { outcome: code, output: lines.join("\n"), value: query.as_ref().and_then(chosen_value) };
        self.run_state.last_result.on_result(outcome.command_id, result);

        match (command.prediction, query) {
            (Some(prediction), Some(query)) => self.reveal_prediction(&prediction, &query),
            // The command was refused, so the next query answers the quiz.
            (Some(prediction), None) => self.run_state.prediction = Some(prediction),
            (None, _) => {}
        }
    }

    pub(super) fn on_timeout(&mut self, command_id: CommandId) {
        let Some(command) = self.run_state.pending.remove(&command_id) else { return };

        let limit = format_exact_duration(self.command_timeout.unwrap_or_default());
        let mut message = format!("{}: not finished within {limit}", command.line);
        if self.attachment.is_some() {
            let is_paused = self.with_state(|state| state.paused.is_some());
            message += if is_paused { "; queries are paused until `resume`" } else { "; the node keeps running it" };
        }
        // A timeout writes no event, so with `--json`, only standard error can tell of it.
        let stream = if self.printer.format == ResultFormat::Json { Stream::Stderr } else { command.stream() };
        self.printer.failure(stream, &message);
        self.run_state
            .last_result
            .on_result(command_id, CheckedResult { outcome: OutcomeCode::TimedOut, output: message, value: None });
    }

    fn format_details(&self, outcome: &CommandOutcome, command: &PendingCommand, query: Option<&Query>) -> Vec<String> {
        self.with_view(|view| {
            let mut lines = details::format_peers(outcome, view);
            if let Some(key) = &command.asked_key
                && outcome.code == OutcomeCode::Ok
            {
                lines.extend(details::format_asked_value(view.state, key));
            }
            if let Some(query) = query {
                if command.destination.is_none() {
                    lines.extend(details::format_whole_values(query));
                }
                lines.extend(details::format_whole_key(query, view.state));
            }
            lines
        })
    }

    /// Writes the value of `get --output`. Returns `None` if the lookup has failed.
    fn save_value(&self, query: &Query, destination: &Destination) -> Option<Result<String, String>> {
        let value = value_files::found_value(query)?;
        Some(match destination {
            Destination::File(path) => value_files::save(query, value, path),
            Destination::Stdout => {
                self.printer.write_value(value).map(|()| value_files::describe_saved(query, value, "standard output"))
            }
        })
    }

    /// The node of a script is usually part of a test. A node in another process was started to find such peers.
    fn warn_once_about_mdns(&mut self, query: QueryId) {
        if self.attachment.is_none()
            && !self.run_state.has_warned_about_mdns
            && let Some(warning) = self.with_state(|state| mdns_warning::warning_for_query(state, query))
        {
            self.run_state.has_warned_about_mdns = true;
            print_message(&warning);
        }
    }

    /// The peer that was left out may hold another value. There is no advice, because a `dial` would merge a healthy
    /// group with a visitor.
    fn warn_once_about_refusal(&mut self) {
        if !self.run_state.has_warned_about_refusal && self.with_state(State::is_refused_by_other_home) {
            self.run_state.has_warned_about_refusal = true;
            print_message("A node of another network refused this one, and was not asked.");
        }
    }
}
