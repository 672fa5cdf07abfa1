//! The log of a service. It has keys and outcomes but no values, because a journal has more readers than the node.

use crate::stderr;
use kadscope_engine::{
    command::command_for_line,
    dht::name::display_key,
    event::{DataWarning, Warning},
    format::escape_unsafe_chars,
    session::ObservedState,
    state::{
        State,
        notices::{Notice, NoticeKind},
    },
};

/// Returns whether a line is a `put`, or may be a mistyped one.
pub(super) fn may_have_value(line: &str) -> bool {
    command_for_line(line).is_none_or(|command| command.name == "put")
}

/// Writes each notice to standard error once.
#[derive(Default)]
pub(super) struct NoticeLogger {
    /// The last notice other than a discovery, as it was logged. It can still gain peers.
    last_logged: Option<Notice>,
    next_number: u64,
}

impl NoticeLogger {
    pub(super) fn log_new(&mut self, observed: &ObservedState) {
        let notices = observed.read(|state| self.new_notices(state));
        for notice in &notices {
            for line in self.format_lines(notice) {
                stderr::log(notice.kind.tone().symbol(), &escape_unsafe_chars(&line));
            }
            if let NoticeKind::Listening(address) = &notice.kind {
                stderr::log("✓", &format!("full address {address}/p2p/{}", observed.read(|state| state.session.peer)));
            }
        }
        self.mark_logged(notices);
    }

    fn mark_logged(&mut self, notices: Vec<Notice>) {
        for notice in notices {
            self.next_number = self.next_number.max(notice.number + 1);
            if !matches!(notice.kind, NoticeKind::PeerDiscovered(_)) {
                self.last_logged = Some(notice);
            }
        }
    }

    /// Returns the notices that have not been logged or have changed since, oldest first.
    fn new_notices(&self, state: &State) -> Vec<Notice> {
        let oldest = self.last_logged.as_ref().map_or(0, |last| last.number);
        let recent = state.notices.newest_first().take_while(|notice| notice.number >= oldest);
        let candidates = recent.chain(state.notices.withdrawn().rev());
        let mut notices: Vec<_> = candidates.filter(|notice| self.is_new(notice)).cloned().collect();
        notices.reverse();
        notices
    }

    fn is_new(&self, notice: &Notice) -> bool {
        let has_changed = |last: &Notice| notice.number == last.number && notice.kind != last.kind;
        notice.number >= self.next_number || self.last_logged.as_ref().is_some_and(has_changed)
    }

    /// Formats the part of a notice that has not been logged yet.
    ///
    /// On the screen, peers that are lost or return together share a line. Here, each peer gets its own line, so that
    /// the log names all of them.
    fn format_lines(&self, notice: &Notice) -> Vec<String> {
        // Peers are only ever appended to a notice, so those that were logged come first.
        let logged_version = self.last_logged.as_ref().filter(|last| last.number == notice.number);
        let logged_peers = match logged_version.map(|last| &last.kind) {
            Some(NoticeKind::PeersLost { peers, .. } | NoticeKind::PeersReconnected { peers }) => peers.len(),
            _ => 0,
        };

        match &notice.kind {
            NoticeKind::PeersLost { peers, failure } => peers
                .iter()
                .skip(logged_peers)
                .map(|peer| NoticeKind::PeersLost { peers: vec![peer.clone()], failure: failure.clone() }.text())
                .collect(),
            NoticeKind::PeersReconnected { peers } => peers
                .iter()
                .skip(logged_peers)
                .map(|peer| NoticeKind::PeersReconnected { peers: vec![peer.clone()] }.text())
                .collect(),
            NoticeKind::CommandEntered(line) if may_have_value(line) => {
                vec![format!("{} …", line.split_whitespace().next().unwrap_or_default())]
            }
            NoticeKind::Warning(Warning::CommandWaits(_)) => Vec::new(),
            NoticeKind::Warning(Warning::Data(DataWarning::Outdated { key, .. })) => vec![format!(
                "{} is not republished: peers have a newer value from this node than the data directory has. To see \
                 both, attach and run `log`",
                display_key(key)
            )],
            other => vec![other.message().without_values()],
        }
    }
}

#[cfg(test)]
mod tests {
    use kadscope_engine::dht::{Failure, PeerId, SessionInfo, Timestamp, short_id};

    use super::*;

    #[test]
    fn loss_is_logged_although_it_joins_a_notice_before_a_discovery() {
        let mut state = State::new(SessionInfo::new(PeerId::random()));
        let mut logger = NoticeLogger::default();
        for peer in [(); 3].map(|()| (PeerId::random(), None)) {
            let lost = NoticeKind::PeersLost { peers: vec![peer.clone()], failure: Failure::Refused };
            for kind in [NoticeKind::PeerDiscovered(peer), lost] {
                state.notices.add(kind.clone(), Timestamp::default());
                let notices = logger.new_notices(&state);
                let lines: Vec<String> = notices.iter().flat_map(|notice| logger.format_lines(notice)).collect();
                assert_eq!(lines, [kind.text()]);
                logger.mark_logged(notices);
            }
        }
    }

    #[test]
    fn visitor_is_logged_although_the_screen_has_already_dropped_it() {
        let mut state = State::new(SessionInfo::new(PeerId::random()));
        let mut logger = NoticeLogger::default();
        for peer in [(); 3].map(|()| PeerId::random()) {
            let visit = [
                NoticeKind::PeerDiscovered((peer, None)),
                NoticeKind::PeersLost { peers: vec![(peer, None)], failure: Failure::Refused },
            ];
            for kind in visit.clone() {
                state.notices.add(kind, Timestamp::default());
            }
            state.notices.forget_visit(peer);

            let notices = logger.new_notices(&state);
            let lines: Vec<String> = notices.iter().flat_map(|notice| logger.format_lines(notice)).collect();
            assert_eq!(lines, visit.map(|kind| kind.text()));
            logger.mark_logged(notices);
        }
    }

    #[test]
    fn each_lost_peer_has_one_line() {
        let peers: Vec<_> = (0..30).map(|_| (PeerId::random(), None)).collect();
        let lost_notice = |count: usize| {
            let kind = NoticeKind::PeersLost { peers: peers[..count].to_vec(), failure: Failure::Refused };
            Notice { number: 7, kind, at: Timestamp::default() }
        };

        let mut logger = NoticeLogger::default();
        let mut lines = Vec::new();
        for count in [1, 12, 30] {
            lines.extend(logger.format_lines(&lost_notice(count)));
            logger.last_logged = Some(lost_notice(count));
        }

        assert_eq!(lines.len(), 30);
        for (line, (peer, _)) in lines.iter().zip(&peers) {
            assert!(line.starts_with(&format!("lost {}", short_id(peer))), "{line}");
        }
    }
}
