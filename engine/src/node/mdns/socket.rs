//! The mDNS socket: receives on every IPv4 interface, and sends responses.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr, UdpSocket},
    time::Duration,
};

use futures::StreamExt as _;
use if_watch::{IfEvent, IpNet, Ipv4Net, tokio::IfWatcher};
use socket2::{Domain, Protocol, SockRef, Socket, Type};
use tokio::{sync::mpsc, time::sleep};

use super::packet::{self, Packet};
use crate::dht::in_words;

/// The multicast group (RFC 6762, section 3).
const GROUP: Ipv4Addr = Ipv4Addr::new(224, 0, 0, 251);
const PORT: u16 = 5353;
/// The largest message (RFC 6762, section 17).
const MAX_PACKET: usize = 9_000;
/// The pause after a socket error.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Received messages that may wait; in a flood the system drops the rest.
const MAX_WAITING: usize = 64;
/// Responses that may wait: at most one per interface and second.
const MAX_UNSENT: usize = 8;

/// The address of the interface to send on, and the message.
pub(super) type Datagram = (Ipv4Addr, Vec<u8>);

/// An event on the socket.
#[derive(Debug)]
pub(super) enum MdnsInput {
    /// An interface came up, and messages on it are received.
    Up(Ipv4Net),
    /// The interface with this address went down.
    Down(Ipv4Addr),
    /// A message, with the sender's address.
    Packet(Ipv4Addr, Packet),
    /// Messages cannot be received on the interface `at`. If `at` is none, new interfaces are no longer noticed.
    /// `reason` is the system's.
    Deaf { at: Option<Ipv4Net>, reason: String },
}

/// Listens until the receiver is dropped. Returns the events, and where to send responses.
pub(super) fn listen() -> io::Result<(mpsc::Receiver<MdnsInput>, mpsc::Sender<Datagram>)> {
    let (socket, interfaces) = (open()?, IfWatcher::new()?);
    let (inputs, receiver) = mpsc::channel(MAX_WAITING);
    let (sender, answers) = mpsc::channel(MAX_UNSENT);
    tokio::spawn(MdnsSocket { socket, interfaces, inputs, answers }.listen());
    Ok((receiver, sender))
}

/// Sends a message to the group on the interface with this address.
async fn send((from, message): Datagram) -> io::Result<()> {
    let socket = tokio::net::UdpSocket::bind((from, 0)).await?;
    socket.send_to(&message, (GROUP, PORT)).await.map(drop)
}

/// Opens the socket; the port is shared with all other mDNS programs.
fn open() -> io::Result<tokio::net::UdpSocket> {
    let socket = Socket::new(Domain::IPV4, Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_reuse_address(true)?;
    #[cfg(unix)]
    socket.set_reuse_port(true)?;
    socket.set_nonblocking(true)?;
    socket.bind(&SocketAddr::from((Ipv4Addr::UNSPECIFIED, PORT)).into())?;
    tokio::net::UdpSocket::from_std(UdpSocket::from(socket))
}

struct MdnsSocket {
    socket: tokio::net::UdpSocket,
    interfaces: IfWatcher,
    inputs: mpsc::Sender<MdnsInput>,
    answers: mpsc::Receiver<Datagram>,
}

impl MdnsSocket {
    async fn listen(mut self) {
        let mut bytes = vec![0; MAX_PACKET];
        let mut is_watching = true;
        loop {
            let input = tokio::select! {
                change = self.interfaces.select_next_some(), if is_watching => match change {
                    Ok(change) => self.interface(change),
                    Err(error) => {
                        is_watching = false; // the error would repeat without end
                        Some(MdnsInput::Deaf { at: None, reason: in_words(&error) })
                    }
                },
                came = self.socket.recv_from(&mut bytes) => if let Ok((size, from)) = came {
                    heard(&bytes[..size], from)
                } else {
                    sleep(RETRY_DELAY).await; // an interface went down, and may come back
                    None
                },
                Some(answer) = self.answers.recv() => {
                    let _ = send(answer).await; // the interface may be gone
                    None
                }
                () = self.inputs.closed() => return,
            };
            if let Some(input) = input
                && self.inputs.send(input).await.is_err()
            {
                return;
            }
        }
    }

    fn interface(&self, change: IfEvent) -> Option<MdnsInput> {
        match change {
            IfEvent::Up(IpNet::V4(net)) if !net.addr().is_loopback() => {
                match SockRef::from(&self.socket).join_multicast_v4(&GROUP, &net.addr()) {
                    Err(error) if error.kind() != io::ErrorKind::AddrInUse => {
                        Some(MdnsInput::Deaf { at: Some(net), reason: in_words(&error) })
                    }
                    _ => Some(MdnsInput::Up(net)), // in use: joined through another address of the same interface
                }
            }
            IfEvent::Down(IpNet::V4(net)) => Some(MdnsInput::Down(net.addr())),
            IfEvent::Up(_) | IfEvent::Down(_) => None,
        }
    }
}

fn heard(bytes: &[u8], from: SocketAddr) -> Option<MdnsInput> {
    let IpAddr::V4(from) = from.ip() else { return None };
    packet::read(bytes).map(|packet| MdnsInput::Packet(from, packet))
}
