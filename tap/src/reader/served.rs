//! Reports the requests of other peers together with kad's responses.

use libp2p::{
    PeerId,
    kad::{self, InboundRequest, store::RecordStore},
};

use super::{
    Reader, Report, ToHandler,
    translate::{Asked, reply},
};
use crate::{Direction, Key, Phase, Reply, Rpc, RpcKind};

impl Reader {
    /// Handles a request of a peer after kad did.
    pub(crate) fn on_request(&mut self, store: &impl RecordStore, peer: PeerId, request: Asked) {
        let Asked { kind, key, provider } = request;
        if kind != RpcKind::AddProvider {
            return self.asking.push_back((peer, kind, key));
        }
        // It has no response, so only the store shows the result, or an event of kad.
        let is_stored = |record: &kad::ProviderRecord| record.provider == peer;
        let reply = if provider != Some(peer) {
            Reply::Ignored
        } else if !self.reads_store {
            return self.announcing.push_back((peer, key));
        } else if store.providers(&key.bytes().to_vec().into()).iter().any(is_stored) {
            Reply::Stored
        } else {
            Reply::Refused
        };
        self.served(peer, kind, key, reply);
    }

    /// Reports kad's response with the oldest pending request: kad responds in order.
    pub(super) fn on_request_event(&mut self, request: &InboundRequest) {
        if let InboundRequest::AddProvider { record } = request {
            let reply = if record.is_some() { Reply::Passed } else { Reply::Stored };
            if let Some((peer, key)) = self.announcing.pop_front() {
                self.served(peer, RpcKind::AddProvider, key, reply);
            }
            return;
        }
        let Some(reply) = reply(request) else { return };
        self.is_put_reported = matches!(request, InboundRequest::PutRecord { .. });
        if let Some((peer, kind, key)) = self.asking.pop_front() {
            self.served(peer, kind, key, reply);
        }
    }

    /// Reports the announcements for which kad had no event: the store refused them.
    pub(super) fn refuse_announcements(&mut self) {
        for (peer, key) in std::mem::take(&mut self.announcing) {
            self.served(peer, RpcKind::AddProvider, key, Reply::Refused);
        }
    }

    /// Handles kad's response to a `PUT_VALUE`. An event came before it, unless kad refused or ignored the value.
    pub(super) fn on_response_sent(&mut self, peer: PeerId, event: &ToHandler) {
        let reply = match event {
            ToHandler::Reset(_) => Reply::Refused,
            ToHandler::PutRecordRes { .. } => Reply::Ignored,
            _ => return,
        };
        if !std::mem::take(&mut self.is_put_reported)
            && let Some((_, kind, key)) = self.asking.pop_front()
        {
            self.served(peer, kind, key, reply);
        }
    }

    fn served(&mut self, peer: PeerId, kind: RpcKind, key: Key, reply: Reply) {
        let (direction, phase) = (Direction::In, Phase::Asked { after_dial: false });
        let (key, reply) = (Some(key), Some(reply));
        let rpc = Rpc { direction, kind, phase, peer, key, query: None, late: false, reply };
        self.reports.push(Report::Rpc { id: None, rpc });
    }
}
