//! Records the result of a dial for each address. A swarm reports them only once all addresses have failed.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use futures::{FutureExt as _, future::BoxFuture};
use kadscope_tap::reason;
use libp2p::{
    Multiaddr, Transport as _,
    core::transport::{DialOpts, ListenerId, TransportError, TransportEvent},
    swarm::DialError,
};
use parking_lot::Mutex;

use super::{Connection, SharedTransport, Transport};
use crate::{
    dht::Failure,
    event::{AddressReport, DialStatus},
};

/// The latest result for each address of one peer. Clones share their contents.
#[derive(Clone, Default)]
pub(in crate::node) struct DialLog(Arc<Mutex<Vec<AddressReport>>>);

impl DialLog {
    pub(in crate::node) fn new(reports: Vec<AddressReport>) -> Self {
        Self(Arc::new(Mutex::new(reports)))
    }

    /// Wraps a transport, so that the start and the failure of each dial are recorded.
    pub(in crate::node) fn wrap(&self, transport: SharedTransport<Connection>) -> Transport {
        LoggedTransport { inner: transport, log: self.clone() }.boxed()
    }

    pub(in crate::node) fn record(&self, report: AddressReport) {
        let mut reports = self.0.lock();
        match reports.iter_mut().find(|known| known.address == report.address) {
            Some(known) => *known = report,
            None => reports.push(report),
        }
    }

    pub(in crate::node) fn get(&self, address: &Multiaddr) -> Option<AddressReport> {
        self.0.lock().iter().find(|report| report.address == *address).cloned()
    }

    /// Records a timeout for those of `addresses` that are still being dialed.
    pub(in crate::node) fn time_out(&self, addresses: &[Multiaddr]) {
        for report in self.0.lock().iter_mut() {
            if report.status == DialStatus::Pending && addresses.contains(&report.address) {
                *report = AddressReport::from_failure(report.address.clone(), Failure::TimedOut);
            }
        }
    }

    /// Returns the results. Dials that are still running count as canceled.
    pub(in crate::node) fn finish(self) -> Vec<AddressReport> {
        let mut reports = std::mem::take(&mut *self.0.lock());
        for report in reports.iter_mut().filter(|report| report.status == DialStatus::Pending) {
            report.status = DialStatus::Canceled;
        }
        reports
    }

    /// Records an error, and hands it back.
    fn record_error(&self, address: Multiaddr, error: TransportError<io::Error>) -> TransportError<io::Error> {
        // The tap classifies only whole dials.
        let error = DialError::Transport(vec![(address.clone(), error)]);
        self.record(AddressReport::from_failure(address, reason::from_dial_error(&error)));
        let DialError::Transport(mut attempts) = error else { unreachable!("the error was built above") };
        attempts.swap_remove(0).1
    }
}

/// Returns the result for each address of a failed dial.
pub(in crate::node) fn failed_addresses(error: DialError) -> Vec<AddressReport> {
    let log = DialLog::default();
    if let DialError::Transport(attempts) = error {
        for (address, error) in attempts {
            log.record_error(address, error);
        }
    }
    log.finish()
}

struct LoggedTransport {
    inner: SharedTransport<Connection>,
    log: DialLog,
}

impl libp2p::Transport for LoggedTransport {
    type Output = Connection;
    type Error = io::Error;
    type ListenerUpgrade = <Transport as libp2p::Transport>::ListenerUpgrade;
    type Dial = BoxFuture<'static, io::Result<Connection>>;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<io::Error>> {
        self.inner.listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.inner.remove_listener(id)
    }

    fn dial(&mut self, address: Multiaddr, opts: DialOpts) -> Result<Self::Dial, TransportError<io::Error>> {
        let log = self.log.clone();
        let dial = self.inner.dial(address.clone(), opts).map_err(|error| log.record_error(address.clone(), error))?;

        // libp2p creates all dials at once, but runs only eight at a time.
        let logged = async move {
            log.record(AddressReport::new(address.clone(), DialStatus::Pending));
            dial.await.map_err(|error| match log.record_error(address, TransportError::Other(error)) {
                TransportError::Other(error) => error,
                TransportError::MultiaddrNotSupported(_) => unreachable!("the error is handed back unchanged"),
            })
        };
        Ok(logged.boxed())
    }

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        Pin::new(&mut self.get_mut().inner).poll(cx)
    }
}
