//! Joins the lines of a new connection to those of the one before. A node repeats its last minutes to each connection, so
//! nothing is missing after a short interruption.

use std::time::Duration;

use serde::Deserialize;
use serde_json::Value;

use super::line::timestamp;
use crate::dht::Timestamp;

/// How the lines of a new connection continue those before.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Continuation {
    /// There were none.
    First,
    /// Nothing is missing.
    Whole,
    /// The lines of this time are missing.
    Gap(Duration),
    /// The node was started again.
    Restarted,
}

/// The end of the lines so far.
#[derive(Default)]
pub struct Seam {
    /// The peer ID and the start of the node.
    session: Option<(Value, Value)>,
    latest: Timestamp,
    /// The number of lines with that time.
    at_latest: usize,
    /// The last line before the interruption, by time and number, until the repetition is over.
    repeats_to: Option<(Timestamp, usize)>,
}

#[derive(Deserialize)]
struct Head {
    t: f64,
    #[serde(default)]
    peer: Value,
    #[serde(default)]
    started: Value,
}

impl Seam {
    /// Returns the time of the last line.
    pub fn latest(&self) -> Timestamp {
        self.latest
    }

    /// Begins with the first line of a new connection, which identifies the node.
    pub fn join(&mut self, first: &[u8]) -> Continuation {
        let head: Option<Head> = serde_json::from_slice(first).ok();
        let begin = head.as_ref().map(|head| timestamp(head.t)).unwrap_or_default();
        let session = head.map(|head| (head.peer, head.started));
        let before = std::mem::replace(&mut self.session, session);
        let not_repeated = self.repeats_to.take().map_or(0, |(_, count)| count); // the connection was lost before
        if before.is_none() {
            return Continuation::First;
        }
        if before != self.session {
            (self.latest, self.at_latest) = (Timestamp::default(), 0);
            return Continuation::Restarted;
        }
        if begin > self.latest {
            return Continuation::Gap(begin.since(self.latest));
        }
        self.repeats_to = Some((self.latest, std::mem::take(&mut self.at_latest) + not_repeated));
        Continuation::Whole
    }

    /// Returns whether this line is not a repetition.
    pub fn is_new(&mut self, line: &[u8]) -> bool {
        let Ok(at) = serde_json::from_slice::<Head>(line).map(|head| timestamp(head.t)) else { return true };
        if let Some((latest, count)) = &mut self.repeats_to {
            if at < *latest {
                return false;
            }
            if at == *latest && *count > 0 {
                *count -= 1;
                self.at_latest += 1;
                return false;
            }
            self.repeats_to = None;
        }
        if at > self.latest {
            (self.latest, self.at_latest) = (at, 0);
        }
        self.at_latest += usize::from(at == self.latest);
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SESSION: &str = r#"{"t":1,"event":"session","peer":"a","started":"x"}"#;

    fn line(t: f64, name: &str) -> String {
        format!(r#"{{"t":{t},"event":"{name}"}}"#)
    }

    /// Returns what a new connection with these lines adds.
    fn added(seam: &mut Seam, lines: &[String]) -> (Continuation, Vec<String>) {
        let joint = seam.join(lines[0].as_bytes());
        (joint, lines.iter().filter(|line| seam.is_new(line.as_bytes())).cloned().collect())
    }

    #[test]
    fn repeated_lines_are_left_out() {
        let all: Vec<String> = [SESSION.to_owned()]
            .into_iter()
            .chain([(1.0, "a"), (2.0, "b"), (2.0, "c"), (2.0, "d"), (3.5, "e")].map(|(t, name)| line(t, name)))
            .collect();
        for cut in 1..all.len() {
            let mut seam = Seam::default();
            assert_eq!(added(&mut seam, &all[..cut]), (Continuation::First, all[..cut].to_vec()));
            assert_eq!(added(&mut seam, &all), (Continuation::Whole, all[cut..].to_vec()), "cut at {cut}");
            assert_eq!(added(&mut seam, &all), (Continuation::Whole, Vec::new()), "again");
            for second in 1..cut {
                let mut seam = Seam::default();
                added(&mut seam, &all[..cut]);
                assert_eq!(added(&mut seam, &all[..second]).1, Vec::<String>::new());
                assert_eq!(added(&mut seam, &all).1, all[cut..], "cut at {cut}, then at {second}");
            }
        }
    }

    #[test]
    fn gap_differs_from_restart() {
        let mut seam = Seam::default();
        added(&mut seam, &[SESSION.to_owned(), line(2.0, "a")]);
        let later = SESSION.replace("\"t\":1", "\"t\":62");
        let (joint, lines) = added(&mut seam, &[later.clone(), line(63.0, "b")]);
        assert_eq!((joint, lines.len()), (Continuation::Gap(Duration::from_secs(60)), 2));
        assert_eq!(added(&mut seam, &[SESSION.to_owned()]), (Continuation::Whole, Vec::new()));
        let restarted = SESSION.replace('x', "y");
        let (joint, lines) = added(&mut seam, &[restarted, line(1.5, "c")]);
        assert_eq!(
            (joint, lines.len()),
            (Continuation::Restarted, 2),
            "the restart is reported, even if no line was new before"
        );
    }
}
