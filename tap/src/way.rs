//! How an address is reached: over a transport that kadscope supports, or only in another way.

use std::fmt;

use libp2p::{Multiaddr, multiaddr::Protocol};

crate::enum_with_words! {
    pub enum Way(word, text) as "a way to reach a peer" or Other {
        /// Over TCP, QUIC, WebSocket or memory: all that kadscope supports.
        Spoken = "spoken" => "over TCP, QUIC or WebSocket",
        /// Through another peer (circuit relay).
        Relay = "relay" => "through a relay",
        /// Only in recordings from before kadscope supported it.
        WebSocket = "websocket" => "over WebSocket",
        WebTransport = "webtransport" => "over WebTransport",
        /// Direct, or set up through a relay.
        WebRtc = "webrtc" => "over WebRTC",
        /// QUIC draft 29.
        OldQuic = "old_quic" => "over QUIC draft 29",
        /// UDP without QUIC.
        Udp = "udp" => "over UDP without QUIC",
        /// TLS, HTTP or HTTPS.
        Http = "http" => "over HTTP or TLS",
        /// Tor, I2P or similar.
        Overlay = "overlay" => "through Tor or a similar network",
        /// The address has no port.
        NoPort = "no_port" => "at an address without a port",
        /// The address has no host: only a peer ID, an unspecified IP address, or nothing.
        NoPlace = "no_place" => "at an address without a port",
        /// TCP or QUIC followed by further parts, e.g. `/noise`, which transports do not accept.
        Extra = "extra" => "at an address with extra parts after its port",
        Other = "other" => "over another protocol",
    }
}

impl Way {
    #[must_use]
    pub fn of(address: &Multiaddr) -> Self {
        use Protocol as P;
        let has = |is: fn(P) -> bool| address.iter().any(is);
        // the later part decides: a relay or an upper protocol comes after what carries it
        if has(|part| matches!(part, P::P2pCircuit)) {
            Self::Relay
        } else if has(|part| matches!(part, P::WebTransport)) {
            Self::WebTransport
        } else if has(|part| matches!(part, P::WebRTC | P::WebRTCDirect | P::P2pWebRtcDirect | P::P2pWebRtcStar)) {
            Self::WebRtc
        } else if has(|part| matches!(part, P::Quic)) {
            Self::OldQuic
        } else if has(|part| matches!(part, P::Http | P::Https | P::Tls)) && !has(|part| matches!(part, P::Ws(_))) {
            Self::Http
        } else if has(|part| matches!(part, P::Onion(..) | P::Onion3(_) | P::Garlic64(_) | P::Garlic32(_))) {
            Self::Overlay
        } else if has(|part| matches!(part, P::Memory(_) | P::Dnsaddr(_))) {
            Self::Spoken // for a /dnsaddr, the addresses that it resolves to decide
        } else if has(|part| matches!(part, P::Sctp(_) | P::Dccp(_) | P::Udt | P::Utp | P::Unix(_))) {
            Self::Other
        } else if !has(|part| is_place(&part)) {
            Self::NoPlace
        } else if has(|part| matches!(part, P::Tcp(1..))) || has(|part| matches!(part, P::QuicV1)) {
            let last = address.iter().filter(|part| !matches!(part, P::P2p(_))).last();
            if matches!(last, Some(P::Tcp(_) | P::QuicV1 | P::Ws(_) | P::Wss(_))) { Self::Spoken } else { Self::Extra }
        } else if has(|part| matches!(part, P::Udp(1..))) {
            Self::Udp
        } else {
            Self::NoPort
        }
    }
}

fn is_place(part: &Protocol) -> bool {
    match part {
        Protocol::Ip4(ip) => !ip.is_unspecified(),
        Protocol::Ip6(ip) => !ip.is_unspecified(),
        Protocol::Dns(_) | Protocol::Dns4(_) | Protocol::Dns6(_) => true,
        _ => false,
    }
}

/// Completes "reachable …".
impl fmt::Display for Way {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ID: &str = "12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp";

    #[test]
    fn address_has_expected_way() {
        for (address, way) in [
            ("/ip4/1.2.3.4/tcp/4001", Way::Spoken),
            ("/ip6/::1/udp/4001/quic-v1", Way::Spoken),
            ("/dns4/example.com/tcp/4001", Way::Spoken),
            ("/dnsaddr/bootstrap.libp2p.io", Way::Spoken),
            ("/memory/7", Way::Spoken),
            ("/ip6zone/eth0/ip6/fe80::1/tcp/4001", Way::Spoken), // dialed: the system refuses it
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
            let parsed = address.replace("ID", ID).parse().unwrap_or_else(|error| panic!("{address}: {error}"));
            assert_eq!(Way::of(&parsed), way, "{address}");
        }
        assert_eq!(Way::of(&Multiaddr::empty()), Way::NoPlace);
    }
}
