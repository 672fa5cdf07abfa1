//! Matches incoming requests with kad's responses, so that each pair can be reported as one event.

use std::mem;

use libp2p::{
    PeerId,
    kad::{InboundRequest, RecordKey, store::RecordStore},
};

use super::{
    Reader, Report, ToHandler,
    translate::{IncomingRequest, reply_to},
};
use crate::{Direction, Phase, Reply, Rpc, RpcKind};

impl Reader {
    /// Handles a request from another peer. This must be called after kad has seen the request.
    pub(crate) fn on_incoming_request(&mut self, store: &impl RecordStore, request: IncomingRequest) {
        if request.kind == RpcKind::AddProvider {
            self.on_announcement(store, request);
        } else {
            self.incoming_requests.push_back(request);
        }
    }

    /// Handles an `ADD_PROVIDER`. It has no response, so its result shows only in the store or in a later kad event.
    fn on_announcement(&mut self, store: &impl RecordStore, request: IncomingRequest) {
        if request.provider != Some(request.sender) {
            // kad accepts a provider record only from the provider itself.
            self.report_incoming(request, Reply::Ignored);
            return;
        }
        if !self.can_read_store {
            self.incoming_announcements.push_back(request);
            return;
        }

        let providers = store.providers(&RecordKey::new(&request.key.bytes()));
        let is_stored = providers.iter().any(|record| record.provider == request.sender);
        let reply = if is_stored { Reply::Stored } else { Reply::Refused };
        self.report_incoming(request, reply);
    }

    /// Handles the event that kad emits for a request it has processed. The event does not name the request, but kad
    /// processes requests in order, so it refers to the oldest one.
    pub(super) fn on_request_handled(&mut self, event: &InboundRequest) {
        if let InboundRequest::AddProvider { record } = event {
            // The event carries the record only if kad leaves it to the program to store.
            let reply = if record.is_some() { Reply::Passed } else { Reply::Stored };
            if let Some(request) = self.incoming_announcements.pop_front() {
                self.report_incoming(request, reply);
            }
            return;
        }

        let Some(reply) = reply_to(event) else { return };
        self.put_already_reported = matches!(event, InboundRequest::PutRecord { .. });
        if let Some(request) = self.incoming_requests.pop_front() {
            self.report_incoming(request, reply);
        }
    }

    /// Reports the remaining announcements as refused. kad emits no event when the store rejects a provider record.
    pub(super) fn report_refused_announcements(&mut self) {
        for request in mem::take(&mut self.incoming_announcements) {
            self.report_incoming(request, Reply::Refused);
        }
    }

    /// Handles kad's response to a `PUT_VALUE`. The response is preceded by an event, unless kad refused or ignored the
    /// value. Only those two cases are left to report here.
    pub(super) fn on_response_sent(&mut self, peer: PeerId, event: &ToHandler) {
        let reply = match event {
            ToHandler::Reset(_) => Reply::Refused,
            ToHandler::PutRecordRes { .. } => Reply::Ignored,
            _ => return,
        };
        if self.put_already_reported {
            self.put_already_reported = false;
            return;
        }
        if let Some(request) = self.incoming_requests.pop_front() {
            self.report_incoming(IncomingRequest { sender: peer, ..request }, reply);
        }
    }

    fn report_incoming(&mut self, request: IncomingRequest, reply: Reply) {
        let rpc = Rpc {
            direction: Direction::In,
            kind: request.kind,
            phase: Phase::Asked { after_dial: false },
            peer: request.sender,
            key: Some(request.key),
            query: None,
            late: false,
            reply: Some(reply),
        };
        self.reports.push(Report::Rpc { id: None, rpc });
    }
}
