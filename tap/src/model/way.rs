//! Classifies addresses by the transport that is needed to reach them.

use std::fmt;

use libp2p::{Multiaddr, multiaddr::Protocol};

crate::enum_with_words! {
    /// The transport that an address requires, or the reason why it cannot be dialed at all.
    pub enum Way(word, text) as "a way to reach a peer" or Other {
        /// A transport that kadscope supports: TCP, QUIC, WebSocket or memory.
        Spoken = "spoken" => "over TCP, QUIC or WebSocket",
        /// A circuit relay through another peer.
        Relay = "relay" => "through a relay",
        /// This appears only in old recordings. WebSocket addresses are otherwise classified as [`Way::Spoken`].
        WebSocket = "websocket" => "over WebSocket",
        WebTransport = "webtransport" => "over WebTransport",
        /// WebRTC, either direct or negotiated through a relay.
        WebRtc = "webrtc" => "over WebRTC",
        /// QUIC draft 29.
        OldQuic = "old_quic" => "over QUIC draft 29",
        /// UDP without QUIC.
        Udp = "udp" => "over UDP without QUIC",
        /// TLS, HTTP or HTTPS.
        Http = "http" => "over HTTP or TLS",
        /// An overlay network such as Tor or I2P.
        Overlay = "overlay" => "through Tor or a similar network",
        /// The address has no port.
        NoPort = "no_port" => "at an address without a port",
        /// The address has no host. It is empty, is just a peer ID, or has an unspecified IP address.
        NoPlace = "no_place" => "at an address without a host",
        /// TCP or QUIC, followed by a component such as `/noise` that transports do not accept.
        Extra = "extra" => "at an address with extra components after the port",
        Other = "other" => "over another protocol",
    }
}

impl Way {
    /// Classifies an address.
    #[must_use]
    pub fn from_address(address: &Multiaddr) -> Self {
        let contains = |predicate: fn(&Protocol) -> bool| address.iter().any(|part| predicate(&part));

        // A relay or an upper-layer protocol comes after the transport that carries it and takes precedence, so those
        // are checked first.
        if contains(|part| matches!(part, Protocol::P2pCircuit)) {
            Self::Relay
        } else if contains(|part| matches!(part, Protocol::WebTransport)) {
            Self::WebTransport
        } else if contains(is_webrtc) {
            Self::WebRtc
        } else if contains(|part| matches!(part, Protocol::Quic)) {
            Self::OldQuic
        } else if contains(is_http_or_tls) && !contains(|part| matches!(part, Protocol::Ws(_))) {
            Self::Http
        } else if contains(is_overlay) {
            Self::Overlay
        } else if contains(|part| matches!(part, Protocol::Memory(_) | Protocol::Dnsaddr(_))) {
            // Whether a /dnsaddr is usable depends on the addresses that it resolves to.
            Self::Spoken
        } else if contains(is_other_transport) {
            Self::Other
        } else if !contains(is_host) {
            Self::NoPlace
        } else if contains(|part| matches!(part, Protocol::Tcp(1..) | Protocol::QuicV1)) {
            if ends_with_supported_transport(address) { Self::Spoken } else { Self::Extra }
        } else if contains(|part| matches!(part, Protocol::Udp(1..))) {
            Self::Udp
        } else {
            Self::NoPort
        }
    }
}

/// Returns whether the last component of `address`, not counting peer IDs, is a supported transport.
fn ends_with_supported_transport(address: &Multiaddr) -> bool {
    let last = address.iter().filter(|part| !matches!(part, Protocol::P2p(_))).last();
    matches!(last, Some(Protocol::Tcp(_) | Protocol::QuicV1 | Protocol::Ws(_) | Protocol::Wss(_)))
}

fn is_webrtc(part: &Protocol) -> bool {
    matches!(part, Protocol::WebRTC | Protocol::WebRTCDirect | Protocol::P2pWebRtcDirect | Protocol::P2pWebRtcStar)
}

fn is_http_or_tls(part: &Protocol) -> bool {
    matches!(part, Protocol::Http | Protocol::Https | Protocol::Tls)
}

fn is_overlay(part: &Protocol) -> bool {
    matches!(part, Protocol::Onion(..) | Protocol::Onion3(_) | Protocol::Garlic64(_) | Protocol::Garlic32(_))
}

fn is_other_transport(part: &Protocol) -> bool {
    matches!(part, Protocol::Sctp(_) | Protocol::Dccp(_) | Protocol::Udt | Protocol::Utp | Protocol::Unix(_))
}

fn is_host(part: &Protocol) -> bool {
    match part {
        Protocol::Ip4(ip) => !ip.is_unspecified(),
        Protocol::Ip6(ip) => !ip.is_unspecified(),
        Protocol::Dns(_) | Protocol::Dns4(_) | Protocol::Dns6(_) => true,
        _ => false,
    }
}

/// Writes a phrase that can follow the word "reachable", such as "through a relay".
impl fmt::Display for Way {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER_ID: &str = "12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp";

    #[test]
    fn addresses_are_classified_by_transport() {
        for (address, expected) in [
            ("/ip4/1.2.3.4/tcp/4001", Way::Spoken),
            ("/ip6/::1/udp/4001/quic-v1", Way::Spoken),
            ("/dns4/example.com/tcp/4001", Way::Spoken),
            ("/dnsaddr/bootstrap.libp2p.io", Way::Spoken),
            ("/memory/7", Way::Spoken),
            ("/ip6zone/eth0/ip6/fe80::1/tcp/4001", Way::Spoken), // This is dialed, and the OS rejects it.
            ("/ip4/1.2.3.4/tcp/4001/p2p/ID/p2p-circuit", Way::Relay),
            ("/ip4/1.2.3.4/tcp/443/wss/p2p/ID/p2p-circuit/webrtc/p2p/ID", Way::Relay),
            ("/ip4/1.2.3.4/tcp/4001/ws", Way::Spoken),
            ("/dns4/example.com/tcp/443/wss", Way::Spoken),
            ("/dns4/example.com/tcp/443/tls/ws", Way::Spoken),
            ("/dns4/example.com/tcp/443/tls/sni/example.com/ws", Way::Spoken),
            ("/ip4/1.2.3.4/ws", Way::NoPort),
            ("/ip4/1.2.3.4/udp/4001/quic-v1/webtransport", Way::WebTransport),
            ("/ip4/1.2.3.4/udp/4001/webrtc-direct", Way::WebRtc),
            ("/ip4/1.2.3.4/udp/4001/quic", Way::OldQuic),
            ("/ip4/1.2.3.4/udp/4001", Way::Udp),
            ("/ip4/1.2.3.4/tcp/80/http", Way::Http),
            ("/onion3/vww6ybal4bd7szmgncyruucpgfkqahzddi37ktceo3ah7ngmcopnpyyd:1234", Way::Overlay),
            ("/ip4/1.2.3.4", Way::NoPort),
            ("/dns/example.com", Way::NoPort),
            ("/p2p/ID", Way::NoPlace),
            ("/ip4/0.0.0.0/tcp/4001", Way::NoPlace),
            ("/ip4/1.2.3.4/tcp/0", Way::NoPort),
            ("/ip4/1.2.3.4/tcp/4001/noise", Way::Extra),
            ("/ip4/1.2.3.4/udp/4001/quic-v1/noise/p2p/ID", Way::Extra),
            ("/ip4/1.2.3.4/tcp/4001/p2p/ID", Way::Spoken),
            ("/ip4/1.2.3.4/sctp/4001", Way::Other),
            ("/unix/%2Ftmp%2Fsocket", Way::Other),
        ] {
            let parsed = address.replace("ID", PEER_ID).parse().unwrap_or_else(|error| panic!("{address}: {error}"));
            assert_eq!(Way::from_address(&parsed), expected, "{address}");
        }
        assert_eq!(Way::from_address(&Multiaddr::empty()), Way::NoPlace);
        assert_eq!(Way::NoPlace.text(), "at an address without a host");
    }
}
