//! The mDNS socket, which receives messages on every IPv4 interface and sends responses. On loopback, which libp2p-mdns
//! skips, for a [`Probe`] and for [`ExtraQueries`], it also sends queries.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket},
    time::Duration,
};

use futures::StreamExt as _;
use if_watch::{IfEvent, IpNet, Ipv4Net, tokio::IfWatcher};
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep},
};

use super::{
    MIN_RESPONSE_INTERVAL,
    extra_queries::ExtraQueries,
    packet::{self, Packet},
    probe::Probe,
};
use crate::{
    dht::{MDNS_QUERY_INTERVALS, leads_to_other_machines, plain_error_message},
    node::timing::sleep_until_some,
};

/// The mDNS multicast group (RFC 6762, section 3).
const MULTICAST_GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 251);
const MDNS_PORT: u16 = 5353;
const LOOPBACK: Ipv4Net = Ipv4Net::new_assert(Ipv4Addr::LOCALHOST, 8);
/// The maximum size of a message in bytes (RFC 6762, section 17).
const MAX_PACKET_SIZE: usize = 9_000;
/// How long to wait after a receive error.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The number of received messages that can be queued. During a flood, the OS drops the rest.
const EVENT_QUEUE_SIZE: usize = 64;
/// The number of responses that can be queued. Any of them serves all queries on its interface.
const RESPONSE_QUEUE_SIZE: usize = 8;

/// A message to send to the multicast group.
#[derive(Debug)]
pub(super) struct Datagram {
    /// The address of the interface to send it on.
    pub(super) interface: Ipv4Addr,
    pub(super) payload: Vec<u8>,
}

#[derive(Debug)]
pub(super) enum SocketEvent {
    /// An interface came up, and the socket is receiving messages on it.
    InterfaceUp(Ipv4Net),
    /// The interface with this address went down.
    InterfaceDown(Ipv4Addr),
    /// Whether this machine hears its own packets only on loopback has changed.
    Blocked(bool),
    /// A message arrived from the given address.
    Packet(Ipv4Addr, Packet),
    /// Messages cannot be received on `network` or, if that is `None`, new interfaces are no longer detected. `reason`
    /// describes the OS error.
    ListenFailed { network: Option<Ipv4Net>, reason: String },
}

/// What decides whether loopback is used, apart from a [`Probe`].
#[derive(Clone, Copy, Default)]
pub(super) struct Connectivity {
    pub(super) may_use_loopback: bool,
    pub(super) is_offline: bool,
}

/// The channels to the socket task. The task stops when `event_rx` is dropped.
pub(super) struct SocketHandle {
    pub(super) event_rx: mpsc::Receiver<SocketEvent>,
    pub(super) response_tx: mpsc::Sender<Datagram>,
    pub(super) connectivity_tx: mpsc::UnboundedSender<Connectivity>,
}

/// Opens the socket, and spawns a task that serves it.
pub(super) fn spawn() -> io::Result<SocketHandle> {
    let socket = bind_shared()?;
    let interface_watcher = IfWatcher::new()?;
    let (event_tx, event_rx) = mpsc::channel(EVENT_QUEUE_SIZE);
    let (response_tx, response_rx) = mpsc::channel(RESPONSE_QUEUE_SIZE);
    let (connectivity_tx, connectivity_rx) = mpsc::unbounded_channel();

    let task = SocketTask {
        socket,
        interface_watcher,
        event_tx,
        response_rx,
        connectivity_rx,
        connectivity: Connectivity::default(),
        extra_queries: ExtraQueries::default(),
        probe: None,
        loopback_query: None,
    };
    tokio::spawn(task.run());
    Ok(SocketHandle { event_rx, response_tx, connectivity_tx })
}

/// Binds the mDNS port in a way that lets other mDNS programs use it too.
fn bind_shared() -> io::Result<tokio::net::UdpSocket> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_reuse_address(true)?;
    #[cfg(unix)]
    socket.set_reuse_port(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&SocketAddr::from((Ipv4Addr::UNSPECIFIED, MDNS_PORT)).into())?;
    tokio::net::UdpSocket::from_std(UdpSocket::from(socket))
}

async fn send(datagram: Datagram) -> io::Result<()> {
    let socket = tokio::net::UdpSocket::bind((datagram.interface, 0)).await?;
    if datagram.interface.is_loopback() {
        SockRef::from(&socket).set_multicast_if_v4(&datagram.interface)?;
    }
    socket.send_to(&datagram.payload, (MULTICAST_GROUP, MDNS_PORT)).await?;
    Ok(())
}

/// An error says little, because macOS has the same one for a missing permission and for the interface of a VPN.
async fn send_query(interface: Ipv4Addr) {
    if let Some(payload) = packet::encode_query() {
        let _ = send(Datagram { interface, payload }).await;
    }
}

struct SocketTask {
    socket: tokio::net::UdpSocket,
    interface_watcher: IfWatcher,
    event_tx: mpsc::Sender<SocketEvent>,
    response_rx: mpsc::Receiver<Datagram>,
    connectivity_rx: mpsc::UnboundedReceiver<Connectivity>,
    connectivity: Connectivity,
    extra_queries: ExtraQueries,
    /// Runs from the moment that the machine is online until it hears itself.
    probe: Option<Probe>,
    /// The next query on loopback, or `None` while that interface is not used.
    loopback_query: Option<ScheduledQuery>,
}

#[derive(Clone, Copy)]
struct ScheduledQuery {
    due: Instant,
    /// The pause before the query after this one.
    pause: Duration,
}

impl SocketTask {
    async fn run(mut self) {
        let mut buffer = vec![0; MAX_PACKET_SIZE];
        let mut is_watching = true;

        loop {
            let was_online = self.is_online();
            let was_blocked = self.is_blocked();
            let event = tokio::select! {
                change = self.interface_watcher.select_next_some(), if is_watching => match change {
                    Ok(change) => self.on_interface_change(change),
                    Err(error) => {
                        // The watcher would return the same error forever.
                        is_watching = false;
                        Some(SocketEvent::ListenFailed { network: None, reason: plain_error_message(&error) })
                    }
                },
                received = self.socket.recv_from(&mut buffer) => {
                    if let Ok((len, sender)) = received {
                        self.on_datagram(&buffer[..len], sender)
                    } else {
                        // An interface went down, and may come back.
                        sleep(RETRY_DELAY).await;
                        None
                    }
                }
                Some(response) = self.response_rx.recv() => {
                    // The interface may have gone away in the meantime.
                    let _ = send(response).await;
                    None
                }
                Some(connectivity) = self.connectivity_rx.recv() => {
                    self.connectivity = connectivity;
                    None
                }
                () = sleep_until_some(self.probe.map(Probe::due)) => {
                    self.send_probe().await;
                    None
                }
                () = sleep_until_some(self.extra_queries.due()) => {
                    for interface in self.extra_queries.take_due(Instant::now()) {
                        send_query(interface).await;
                    }
                    None
                }
                () = sleep_until_some(self.loopback_query.map(|query| query.due)) => {
                    self.query_loopback().await;
                    None
                }
                () = self.event_tx.closed() => return,
            };

            if self.is_online() != was_online {
                self.probe = self.is_online().then(|| Probe::new(Instant::now()));
            }
            let blocked = (self.is_blocked() != was_blocked).then_some(SocketEvent::Blocked(!was_blocked));
            for event in [event, self.update_loopback(), blocked].into_iter().flatten() {
                if self.event_tx.send(event).await.is_err() {
                    return;
                }
            }
        }
    }

    fn is_online(&self) -> bool {
        !self.connectivity.is_offline && self.extra_queries.interfaces().next().is_some()
    }

    fn is_blocked(&self) -> bool {
        self.probe.is_some_and(Probe::is_blocked)
    }

    async fn send_probe(&mut self) {
        for interface in self.extra_queries.interfaces() {
            send_query(interface).await;
        }
        if let Some(probe) = &mut self.probe {
            probe.on_query_sent(Instant::now());
        }
    }

    fn on_interface_change(&mut self, change: IfEvent) -> Option<SocketEvent> {
        match change {
            IfEvent::Up(IpNet::V4(network)) if leads_to_other_machines(network.addr().into()) => {
                Some(self.join_group(network))
            }
            IfEvent::Down(IpNet::V4(network)) => {
                self.extra_queries.remove_interface(network.addr());
                Some(SocketEvent::InterfaceDown(network.addr()))
            }
            IfEvent::Up(_) | IfEvent::Down(_) => None,
        }
    }

    fn join_group(&mut self, network: Ipv4Net) -> SocketEvent {
        match SockRef::from(&self.socket).join_multicast_v4(&MULTICAST_GROUP, &network.addr()) {
            // `AddrInUse` only means that the group was already joined through another address of this interface.
            Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
                SocketEvent::ListenFailed { network: Some(network), reason: plain_error_message(&error) }
            }
            _ => {
                self.extra_queries.add_interface(network, Instant::now());
                SocketEvent::InterfaceUp(network)
            }
        }
    }

    fn update_loopback(&mut self) -> Option<SocketEvent> {
        let is_wanted = self.connectivity.may_use_loopback && (self.connectivity.is_offline || self.is_blocked());
        match self.loopback_query {
            None if is_wanted => self.join_loopback(),
            Some(_) if !is_wanted => Some(self.leave_loopback()),
            _ => None,
        }
    }

    /// Not every system has multicast on loopback, so a failure is not worth a warning.
    fn join_loopback(&mut self) -> Option<SocketEvent> {
        self.socket.join_multicast_v4(MULTICAST_GROUP, LOOPBACK.addr()).ok()?;
        // A peer that has just responded may skip the first query, so the second follows as soon as it can respond.
        self.loopback_query = Some(ScheduledQuery { due: Instant::now(), pause: MIN_RESPONSE_INTERVAL });
        Some(SocketEvent::InterfaceUp(LOOPBACK))
    }

    fn leave_loopback(&mut self) -> SocketEvent {
        let _ = self.socket.leave_multicast_v4(MULTICAST_GROUP, LOOPBACK.addr());
        self.loopback_query = None;
        SocketEvent::InterfaceDown(LOOPBACK.addr())
    }

    async fn query_loopback(&mut self) {
        if let Some(query) = &mut self.loopback_query {
            query.due = Instant::now() + query.pause;
            query.pause = MDNS_QUERY_INTERVALS.start.min(query.pause * 2);
            send_query(LOOPBACK.addr()).await;
        }
    }

    fn on_datagram(&mut self, bytes: &[u8], sender: SocketAddr) -> Option<SocketEvent> {
        let IpAddr::V4(sender) = sender.ip() else { return None };
        // Linux delivers the messages of every interface on which any socket has joined the group.
        if sender.is_loopback() && self.loopback_query.is_none() {
            return None;
        }
        let packet = packet::parse(bytes)?;
        if packet == Packet::Query {
            self.extra_queries.on_query_heard(sender, Instant::now());
        }
        if self.extra_queries.interfaces().any(|interface| interface == sender) {
            self.probe = None;
        }
        Some(SocketEvent::Packet(sender, packet))
    }
}
