//! Lists all addresses behind a DNS name. A dial to the name would stop at the first one that responds.

use std::net::IpAddr;

use hickory_resolver::{
    TokioResolver,
    config::{LookupIpStrategy, ResolverConfig},
    net::runtime::TokioRuntimeProvider,
};
use libp2p::{Multiaddr, multiaddr::Protocol};

use super::dnsaddr;

/// Returns whether `address` starts with a DNS name.
pub(in crate::node) fn is_dns_name(address: &Multiaddr) -> bool {
    matches!(
        address.iter().next(),
        Some(Protocol::Dns(_) | Protocol::Dns4(_) | Protocol::Dns6(_) | Protocol::Dnsaddr(_))
    )
}

/// Returns the addresses that the name at the start of `address` stands for, or none if the lookup fails.
pub(in crate::node) async fn look_up_name(address: &Multiaddr) -> Vec<Multiaddr> {
    // A new resolver has the system's current settings and an empty cache. Without a name server, it can still resolve
    // the names in the hosts file.
    let mut builder = TokioResolver::builder_tokio().unwrap_or_else(|_| {
        TokioResolver::builder_with_config(ResolverConfig::default(), TokioRuntimeProvider::default())
    });
    let (name, strategy) = match address.iter().next() {
        Some(Protocol::Dns(name) | Protocol::Dnsaddr(name)) => (name, LookupIpStrategy::Ipv4AndIpv6),
        Some(Protocol::Dns4(name)) => (name, LookupIpStrategy::Ipv4Only),
        Some(Protocol::Dns6(name)) => (name, LookupIpStrategy::Ipv6Only),
        _ => return Vec::new(),
    };
    builder.options_mut().ip_strategy = strategy;
    let Ok(resolver) = builder.build() else { return Vec::new() };

    if dnsaddr::dnsaddr_name(address).is_some() {
        return dnsaddr::resolve_all(resolver, address.clone()).await;
    }
    let Ok(lookup) = resolver.lookup_ip(name.as_ref()).await else { return Vec::new() };
    lookup.iter().map(|ip| replace_name(address, &name, ip)).collect()
}

/// Replaces the host name in `address` with `ip`. Secure WebSocket keeps the name, to verify the certificate.
fn replace_name(address: &Multiaddr, name: &str, ip: IpAddr) -> Multiaddr {
    let has_sni = address.iter().any(|part| matches!(part, Protocol::Sni(_)));
    let rest = address.iter().skip(1).flat_map(|part| match part {
        Protocol::Wss(path) => vec![Protocol::Tls, Protocol::Sni(name.into()), Protocol::Ws(path)],
        Protocol::Tls if !has_sni => vec![Protocol::Tls, Protocol::Sni(name.into())],
        other => vec![other],
    });
    rest.fold(Multiaddr::from(ip), Multiaddr::with)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_secure_websocket_keeps_the_name() {
        for (suffix, expected) in [
            ("/tcp/1", "/tcp/1"),
            ("/udp/1/quic-v1", "/udp/1/quic-v1"),
            ("/tcp/1/wss", "/tcp/1/tls/sni/dht/ws"),
            ("/tcp/1/tls/ws", "/tcp/1/tls/sni/dht/ws"),
            ("/tcp/1/tls/sni/other/ws", "/tcp/1/tls/sni/other/ws"),
        ] {
            let address = format!("/dns4/dht{suffix}").parse().expect("valid multiaddr");
            let replaced = replace_name(&address, "dht", [10, 0, 0, 2].into());
            assert_eq!(replaced.to_string(), format!("/ip4/10.0.0.2{expected}"));
        }
    }
}
