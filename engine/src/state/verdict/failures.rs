//! Failed requests of a query: how many, and why; and why no peer responded.

use std::fmt::Write as _;

use super::no_peers;
use crate::{
    dht::{Failure, clause, peers, tail, times, verdict::Code},
    state::{
        Query, State, Status,
        lookup::{Hop, Stage, Storing},
        most_frequent,
    },
};

/// Failed requests. Those to clients and to servers of another DHT are counted separately, since they cannot be
/// answered.
pub(super) struct Failures {
    pub(super) count: u32,
    clients: u32,
    /// The most frequent failure, if any is known, and its count; `None` if all requests failed this way.
    most: Option<(Failure, Option<usize>)>,
}

impl Failures {
    pub(super) fn of<'a>(count: u32, failures: impl Iterator<Item = &'a Failure>) -> Self {
        let (clients, others): (Vec<_>, Vec<_>) = failures.partition(|failure| **failure == Failure::NoProtocol);
        let clients = u32::try_from(clients.len()).unwrap_or(u32::MAX).min(count);
        let (count, known) = (count - clients, others.len());
        let most = most_frequent(others.into_iter().map(|failure| (failure, 1))).into_iter().next();
        let is_always = |times| times == known && known == count as usize;
        let most = most.map(|(failure, times)| (failure.clone(), (!is_always(times)).then_some(times)));
        Self { count, clients, most }
    }

    /// Returns whether this program's limit of open files is the main reason.
    pub(super) fn are_for_lack_of_files(&self) -> bool {
        matches!(self.most, Some((Failure::OpenFiles(_), _)))
    }

    /// Returns, for example, `3 failed (timed out), 1 does not serve this DHT`; `None` if there are none.
    fn text(&self) -> Option<String> {
        let failed = (self.count > 0).then(|| format!("{} failed{}", self.count, self.reason()));
        let clients = match self.clients {
            0 => return failed,
            1 => "1 does not serve this DHT".to_owned(),
            n => format!("{n} do not serve this DHT"),
        };
        Some(failed.map_or(clients.clone(), |failed| format!("{failed}, {clients}")))
    }

    /// Returns the same text as the continuation of a list.
    pub(super) fn listed(&self) -> String {
        self.text().map(|text| format!(", {text}")).unwrap_or_default()
    }

    /// Returns the most frequent failure in parentheses, with its count if other requests failed in other ways.
    pub(super) fn reason(&self) -> String {
        match &self.most {
            None => String::new(),
            Some((most, None)) => format!(" ({})", clause(&most.to_string())),
            Some((most, Some(times))) => format!(" ({times} of them: {})", clause(&most.to_string())),
        }
    }
}

/// Returns the requests of a query that failed before its end.
pub(super) fn failures(query: &Query) -> Failures {
    let has_failed = |hop: &&Hop| (hop.stage == Stage::Failed && !hop.late) || hop.store == Some(Storing::Failed);
    Failures::of(query.failed, query.hops().filter(has_failed).filter_map(|hop| hop.failure.as_ref()))
}

/// Returns a sentence if a query timed out, else an empty text.
pub(super) fn overtime(query: &Query) -> &'static str {
    match query.outcome.timed_out {
        false => "",
        true if query.lookups.len() > 1 || query.stores > 0 => ". The query timed out (60 s per phase, 80 s in total)",
        true => ". The query timed out after 60 s",
    }
}

/// Returns why no peer responded, and what to do.
pub(super) fn no_response(query: &Query, state: &State) -> (Code, String) {
    if query.asked == 0 {
        return (Code::NoneQueried, no_peers::to_query(query, state));
    }
    let is_repeated = query.lookups.len() != 1; // a bootstrap queries the same peers repeatedly
    let mut text = if is_repeated {
        format!("No response to {}", times(query.asked as usize, "request"))
    } else {
        format!("No response from {}", peers(query.asked as usize))
    };
    let failures = failures(query);
    if let Some((failure @ Failure::OpenFiles(_), _)) = &failures.most {
        return (Code::OpenFiles, format!("Nothing sent: {failure}"));
    }
    if let Some(why) = not_dialable(query, state).filter(|_| query.asked == 1) {
        return (if query.outcome.timed_out { Code::TimedOut } else { Code::NoAnswer }, format!("{text}: {why}"));
    }
    if let Some(failed) = failures.text() {
        let _ = write!(text, ": {failed}");
    }
    if query.outcome.timed_out {
        return (Code::TimedOut, text + overtime(query));
    }
    if state.session.program.is_some() {
        return (Code::NoAnswer, text); // it takes no commands from here
    }
    let which = if query.asked == 1 { "it" } else { "one of them" };
    let advice = match failures.most {
        _ if failures.clients == query.asked => {
            "Clients do not respond, and servers need the same --protocol".to_owned()
        }
        Some((Failure::WrongIdentity(_), _)) => "Use the peer ID found there, or `forget` the old one".to_owned(),
        Some((Failure::NameServers | Failure::NoSuchName | Failure::NoTransport(_) | Failure::LinkLocal, _)) => {
            return (Code::NoAnswer, text);
        }
        _ if are_connected(query, state) => {
            format!("Still connected: `ping` {which} to check whether it responds at all")
        }
        _ => format!("`dial` {which} to check whether it is reachable"),
    };
    (Code::NoAnswer, format!("{text}. {advice}"))
}

/// Names a peer whose dial failed because it is behind a router. A peer that refuses the connection was reached: it has stopped.
pub(super) fn not_dialable(query: &Query, state: &State) -> Option<String> {
    let has_failed = |hop: &&Hop| {
        let is_lost = matches!(hop.failure, None | Some(Failure::TimedOut | Failure::Unreachable));
        // If no peer responded, kad has given up on all, even if `is_waiting`: its timeout starts before `asked`.
        let is_given_up = query.finished.is_some_and(|end| query.answered == 0 || !hop.is_waiting(end));
        is_lost && hop.sent.is_none() && hop.asked.is_some() && is_given_up
    };
    let peer = query
        .hops()
        .filter(has_failed)
        .filter_map(|hop| state.peers.get(&hop.peer))
        .find(|peer| peer.is_behind_router())?;
    let what = "can connect to others, but cannot be dialed, as in WSL or behind a router: `dial` this node from there";
    state.session.program.is_none().then(|| format!("{} {what}", tail(&peer.id)))
}

/// Returns whether this node is connected to all queried peers.
fn are_connected(query: &Query, state: &State) -> bool {
    let mut asked = query.hops().filter(|hop| hop.stage != Stage::Heard);
    asked.all(|hop| state.peers.get(&hop.peer).is_some_and(|peer| peer.status == Status::Connected))
}
