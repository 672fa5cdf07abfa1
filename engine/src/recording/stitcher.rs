//! Stitches together the lines received over successive connections to a node.
//!
//! A node repeats its last few minutes to every new connection, so that nothing is lost in a short interruption. The
//! lines that had already been received have to be filtered out.

use std::{mem, time::Duration};

use serde::Deserialize;
use serde_json::Value;

use super::line::timestamp_from_secs;
use crate::dht::Timestamp;

/// How the lines of a new connection relate to those received before.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Continuation {
    /// No lines were received before.
    First,
    /// The new lines overlap the old ones, so nothing is missing.
    Contiguous,
    /// The lines of a period of this length are missing.
    Gap(Duration),
    /// The node has been restarted in the meantime.
    Restarted,
}

/// Remembers how far the received lines reach, and recognizes those that are repeated after a reconnect.
#[derive(Default)]
pub struct LineStitcher {
    session: Option<SessionIdentity>,
    latest: Timestamp,
    /// The number of lines received with the timestamp `latest`.
    lines_at_latest: usize,
    /// The end of the repeated lines, until the new connection has passed it.
    overlap: Option<Overlap>,
}

/// Identifies one run of a node.
#[derive(PartialEq)]
struct SessionIdentity {
    peer: Value,
    started: Value,
}

/// The last line that was received before an interruption. Several lines can share a timestamp, so they are counted.
struct Overlap {
    end: Timestamp,
    /// The number of lines with the timestamp `end` that have yet to be repeated.
    lines_left_at_end: usize,
}

/// The fields of a line that are needed for stitching.
#[derive(Deserialize)]
struct LineHeader {
    #[serde(rename = "t")]
    seconds: f64,
    #[serde(default)]
    peer: Value,
    #[serde(default)]
    started: Value,
}

impl LineStitcher {
    /// Returns the time of the last line received.
    pub fn latest(&self) -> Timestamp {
        self.latest
    }

    /// Starts a new connection, given its first line, which identifies the node.
    pub fn on_connect(&mut self, first_line: &[u8]) -> Continuation {
        let header: Option<LineHeader> = serde_json::from_slice(first_line).ok();
        let start = header.as_ref().map_or_default(|header| timestamp_from_secs(header.seconds));
        let session = header.map(|header| SessionIdentity { peer: header.peer, started: header.started });
        let previous_session = mem::replace(&mut self.session, session);

        // The previous connection may have been lost before it got through all repeated lines.
        let lines_not_repeated = self.overlap.take().map_or(0, |overlap| overlap.lines_left_at_end);

        if previous_session.is_none() {
            return Continuation::First;
        }
        if previous_session != self.session {
            self.latest = Timestamp::default();
            self.lines_at_latest = 0;
            return Continuation::Restarted;
        }
        if start > self.latest {
            return Continuation::Gap(start.since(self.latest));
        }

        self.overlap = Some(Overlap { end: self.latest, lines_left_at_end: self.lines_at_latest + lines_not_repeated });
        self.lines_at_latest = 0;
        Continuation::Contiguous
    }

    /// Registers a received line. Returns `false` if it repeats a line from an earlier connection.
    pub fn accept_line(&mut self, line: &[u8]) -> bool {
        let Ok(header) = serde_json::from_slice::<LineHeader>(line) else { return true };
        let at = timestamp_from_secs(header.seconds);

        if let Some(overlap) = &mut self.overlap {
            if at < overlap.end {
                return false;
            }
            if at == overlap.end && overlap.lines_left_at_end > 0 {
                overlap.lines_left_at_end -= 1;
                self.lines_at_latest += 1;
                return false;
            }
            self.overlap = None;
        }

        if at > self.latest {
            self.latest = at;
            self.lines_at_latest = 0;
        }
        if at == self.latest {
            self.lines_at_latest += 1;
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SESSION: &str = r#"{"t":1,"event":"session","peer":"a","started":"x"}"#;

    fn line(seconds: f64, name: &str) -> String {
        format!(r#"{{"t":{seconds},"event":"{name}"}}"#)
    }

    /// Simulates a connection that delivers `lines`, and returns those that are new.
    fn connect(seam: &mut LineStitcher, lines: &[String]) -> (Continuation, Vec<String>) {
        let continuation = seam.on_connect(lines[0].as_bytes());
        let mut new_lines = Vec::new();
        for line in lines {
            if seam.accept_line(line.as_bytes()) {
                new_lines.push(line.clone());
            }
        }
        (continuation, new_lines)
    }

    #[test]
    fn repeated_lines_are_skipped() {
        let all = [SESSION.to_owned(), line(1.0, "a"), line(2.0, "b"), line(2.0, "c"), line(2.0, "d"), line(3.5, "e")];
        for cut in 1..all.len() {
            let mut seam = LineStitcher::default();
            assert_eq!(connect(&mut seam, &all[..cut]), (Continuation::First, all[..cut].to_vec()));
            assert_eq!(connect(&mut seam, &all), (Continuation::Contiguous, all[cut..].to_vec()), "cut at {cut}");
            assert_eq!(
                connect(&mut seam, &all),
                (Continuation::Contiguous, Vec::new()),
                "a third connection adds nothing"
            );

            for second_cut in 1..cut {
                let mut seam = LineStitcher::default();
                connect(&mut seam, &all[..cut]);
                assert_eq!(connect(&mut seam, &all[..second_cut]).1, Vec::<String>::new());
                assert_eq!(connect(&mut seam, &all).1, all[cut..], "cut at {cut}, then at {second_cut}");
            }
        }
    }

    #[test]
    fn gap_differs_from_restart() {
        let mut seam = LineStitcher::default();
        connect(&mut seam, &[SESSION.to_owned(), line(2.0, "a")]);

        let later = SESSION.replace("\"t\":1", "\"t\":62");
        let (continuation, lines) = connect(&mut seam, &[later.clone(), line(63.0, "b")]);
        assert_eq!(continuation, Continuation::Gap(Duration::from_secs(60)));
        assert_eq!(lines.len(), 2);

        assert_eq!(connect(&mut seam, &[SESSION.to_owned()]), (Continuation::Contiguous, Vec::new()));

        let restarted = SESSION.replace('x', "y");
        let (continuation, lines) = connect(&mut seam, &[restarted, line(1.5, "c")]);
        assert_eq!(continuation, Continuation::Restarted, "the restart is reported, even if no line was new before");
        assert_eq!(lines.len(), 2);
    }
}
