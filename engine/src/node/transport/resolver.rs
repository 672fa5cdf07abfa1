//! Resolves the DNS name in an address to the addresses that it stands for.

use std::{
    fs,
    net::IpAddr,
    time::{Duration, SystemTime},
};

use futures::{
    FutureExt as _, Stream, StreamExt as _,
    future::BoxFuture,
    stream::{self, FuturesUnordered},
};
use hickory_resolver::{
    TokioResolver,
    config::{ResolveHosts, ResolverConfig},
    net::{NetError, runtime::TokioRuntimeProvider},
    proto::rr::{RData, RecordType},
};
use libp2p::{Multiaddr, multiaddr::Protocol};
use tokio::time::{Instant, sleep_until};

use super::{is_loopback, system_resolver};
use crate::dht::Failure;

/// The limit on DNS queries per address, which ends cycles of names. It is the same as libp2p's.
const MAX_LOOKUPS: usize = 32;
/// How long [`look_up_name`] waits for further answers. A chain of slow names could take minutes.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(10);
/// The files that configure name resolution. They do not exist on systems that keep these settings elsewhere.
const CONFIG_FILES: [&str; 2] = ["/etc/resolv.conf", "/etc/hosts"];

/// The result of one DNS query.
type Answer = Result<Vec<Multiaddr>, Failure>;

/// Returns whether `address` starts with a DNS name.
pub(in crate::node) fn is_dns_name(address: &Multiaddr) -> bool {
    matches!(
        address.iter().next(),
        Some(Protocol::Dns(_) | Protocol::Dns4(_) | Protocol::Dns6(_) | Protocol::Dnsaddr(_))
    )
}

/// Returns all addresses that the name at the start of `address` stands for, which is at least one.
pub(in crate::node) async fn look_up_name(address: &Multiaddr) -> Result<Vec<Multiaddr>, Failure> {
    look_up_with(Resolver::new(), address).await
}

/// Resolves a name of this machine as others would. The hosts file often maps it to a loopback address.
pub(in crate::node) async fn look_up_own_name(address: &Multiaddr) -> Result<Vec<Multiaddr>, Failure> {
    let addresses = look_up_name(address).await?;
    if !addresses.iter().any(is_loopback) {
        return Ok(addresses);
    }
    Ok(look_up_with(Resolver::with_hosts_file(ResolveHosts::Never), address).await.unwrap_or(addresses))
}

async fn look_up_with(resolver: Resolver, address: &Multiaddr) -> Result<Vec<Multiaddr>, Failure> {
    let deadline = Instant::now() + LOOKUP_TIMEOUT;
    let answers: Vec<Answer> = resolver.resolve(address).take_until(sleep_until(deadline)).collect().await;
    let addresses: Vec<Multiaddr> = answers.iter().flatten().flatten().map(remove_plain_host).collect();
    if !addresses.is_empty() {
        Ok(addresses)
    } else if answers.contains(&Err(Failure::NameServers)) || Instant::now() >= deadline {
        Err(Failure::NameServers)
    } else {
        Err(Failure::NoSuchName)
    }
}

/// A resolver with the settings that the system had when it was created. Clones share a cache.
///
/// If the system has no name server, only the names in its hosts file resolve. There is deliberately no fallback to a
/// public server.
#[derive(Clone)]
pub(super) struct Resolver {
    client: Option<TokioResolver>,
    config_versions: [Option<FileVersion>; 2],
}

/// The metadata by which a change to a file is detected.
#[derive(Clone, PartialEq, Eq)]
struct FileVersion {
    modified: SystemTime,
    len: u64,
}

impl FileVersion {
    fn read(path: &str) -> Option<Self> {
        let metadata = fs::metadata(path).ok()?;
        Some(Self { modified: metadata.modified().ok()?, len: metadata.len() })
    }
}

impl Resolver {
    pub(super) fn new() -> Self {
        Self::with_hosts_file(ResolveHosts::Auto)
    }

    fn with_hosts_file(setting: ResolveHosts) -> Self {
        let config_versions = CONFIG_FILES.map(FileVersion::read);
        let mut builder = TokioResolver::builder_tokio().unwrap_or_else(|_| {
            TokioResolver::builder_with_config(ResolverConfig::default(), TokioRuntimeProvider::default())
        });
        builder.options_mut().use_hosts_file = setting;
        Self { client: builder.build().ok(), config_versions }
    }

    /// Returns whether the system's settings have changed, for example after switching Wi-Fi networks.
    pub(super) fn is_outdated(&self) -> bool {
        self.config_versions != CONFIG_FILES.map(FileVersion::read)
    }

    /// Follows a name and the names that it refers to. The queries run concurrently, and each yields its addresses as
    /// soon as it has them, so that a slow one holds up no other.
    pub(super) fn resolve(&self, address: &Multiaddr) -> impl Stream<Item = Answer> + Send + use<> {
        let mut resolution = Resolution {
            resolver: self.clone(),
            queries: FuturesUnordered::new(),
            query_count: 0,
            fallbacks: Vec::new(),
            has_address: false,
        };
        resolution.follow(address);
        stream::unfold(resolution, |mut resolution| async move {
            if resolution.queries.is_empty() && !resolution.has_address {
                resolution.queries.extend(resolution.fallbacks.drain(..));
            }
            let mut answer = resolution.queries.next().await?;
            if let Ok(addresses) = &mut answer {
                for name in addresses.extract_if(.., |address| is_dns_name(address)) {
                    resolution.follow(&name);
                }
                resolution.has_address |= !addresses.is_empty();
            }
            Some((answer, resolution))
        })
    }

    /// Looks up the records of one type for `name`, which is the name at the start of `address`.
    async fn query(self, name: String, kind: RecordType, address: Multiaddr) -> Answer {
        if let Ok(ip) = name.parse::<IpAddr>() {
            return if kind == record_type(ip) { Ok(vec![replace_name(&address, &name, ip)]) } else { Ok(Vec::new()) };
        }

        let client = self.client.ok_or(Failure::NameServers)?;
        let lookup = client.lookup(name.as_str(), kind).await.map_err(|error| classify(&error))?;
        let records = lookup.answers().iter().filter(|record| record.record_type() == kind);
        Ok(records.filter_map(|record| parse_record(&record.data, &name, &address)).collect())
    }
}

/// The running queries for one address.
struct Resolution {
    resolver: Resolver,
    queries: FuturesUnordered<BoxFuture<'static, Answer>>,
    query_count: usize,
    /// The queries to the system's resolver, which start only if all others end without an address.
    fallbacks: Vec<BoxFuture<'static, Answer>>,
    has_address: bool,
}

impl Resolution {
    fn follow(&mut self, address: &Multiaddr) {
        let (name, kinds): (String, &[RecordType]) = match address.iter().next() {
            Some(Protocol::Dns(name)) => (name.into_owned(), &[RecordType::A, RecordType::AAAA]),
            Some(Protocol::Dns4(name)) => (name.into_owned(), &[RecordType::A]),
            Some(Protocol::Dns6(name)) => (name.into_owned(), &[RecordType::AAAA]),
            Some(Protocol::Dnsaddr(name)) => (format!("_dnsaddr.{name}"), &[RecordType::TXT]),
            _ => return,
        };
        if kinds != [RecordType::TXT] && self.query_count < MAX_LOOKUPS {
            self.fallbacks.push(query_system(name.clone(), kinds, address.clone()).boxed());
        }
        for kind in kinds.iter().take(MAX_LOOKUPS - self.query_count) {
            self.query_count += 1;
            self.queries.push(self.resolver.clone().query(name.clone(), *kind, address.clone()).boxed());
        }
    }
}

async fn query_system(name: String, kinds: &[RecordType], address: Multiaddr) -> Answer {
    let mut ips = system_resolver::look_up(name.clone()).await;
    ips.retain(|ip| kinds.contains(&record_type(*ip)));
    Ok(ips.into_iter().map(|ip| replace_name(&address, &name, ip)).collect())
}

fn record_type(ip: IpAddr) -> RecordType {
    if ip.is_ipv4() { RecordType::A } else { RecordType::AAAA }
}

fn classify(error: &NetError) -> Failure {
    match error {
        // The name is malformed.
        NetError::Proto(_) => Failure::NoSuchName,
        _ if error.is_no_records_found() => Failure::NoSuchName,
        _ => Failure::NameServers,
    }
}

/// Returns what `address` becomes with this record of its `name`. The address in a TXT record counts only if it ends
/// like `address`, which is usually with a peer ID.
fn parse_record(data: &RData, name: &str, address: &Multiaddr) -> Option<Multiaddr> {
    match data {
        RData::A(ip) => Some(replace_name(address, name, ip.0.into())),
        RData::AAAA(ip) => Some(replace_name(address, name, ip.0.into())),
        RData::TXT(record) => {
            // DNS splits a text of more than 255 bytes into several strings.
            let text = String::from_utf8(record.txt_data.concat()).ok()?;
            let found: Multiaddr = text.strip_prefix("dnsaddr=")?.parse().ok()?;
            let suffix: Multiaddr = address.iter().skip(1).collect();
            found.ends_with(&suffix).then_some(found)
        }
        _ => None,
    }
}

/// Replaces the host name in `address` with `ip`. WebSocket keeps the name in `/sni`, for the `Host` header and to
/// verify the certificate.
fn replace_name(address: &Multiaddr, name: &str, ip: IpAddr) -> Multiaddr {
    let has_sni = address.iter().any(|part| matches!(part, Protocol::Sni(_)));
    let rest = address.iter().skip(1).flat_map(|part| match part {
        Protocol::Wss(path) => vec![Protocol::Tls, Protocol::Sni(name.into()), Protocol::Ws(path)],
        Protocol::Ws(path) if !has_sni => vec![Protocol::Sni(name.into()), Protocol::Ws(path)],
        other => vec![other],
    });
    rest.fold(Multiaddr::from(ip), Multiaddr::with)
}

/// Removes `/sni` from a plain WebSocket address. Only this node's transport understands it there.
fn remove_plain_host(address: &Multiaddr) -> Multiaddr {
    let is_secure = address.iter().any(|part| part == Protocol::Tls);
    address.iter().filter(|part| is_secure || !matches!(part, Protocol::Sni(_))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn websocket_keeps_the_name() {
        for (suffix, dialed, listed) in [
            ("/tcp/1", "/tcp/1", "/tcp/1"),
            ("/udp/1/quic-v1", "/udp/1/quic-v1", "/udp/1/quic-v1"),
            ("/tcp/1/ws", "/tcp/1/sni/dht/ws", "/tcp/1/ws"),
            ("/tcp/1/wss", "/tcp/1/tls/sni/dht/ws", "/tcp/1/tls/sni/dht/ws"),
            ("/tcp/1/tls/ws", "/tcp/1/tls/sni/dht/ws", "/tcp/1/tls/sni/dht/ws"),
            ("/tcp/1/tls/sni/other/ws", "/tcp/1/tls/sni/other/ws", "/tcp/1/tls/sni/other/ws"),
        ] {
            let address = format!("/dns4/dht{suffix}").parse().expect("valid multiaddr");
            let replaced = replace_name(&address, "dht", [10, 0, 0, 2].into());
            assert_eq!(replaced.to_string(), format!("/ip4/10.0.0.2{dialed}"));
            assert_eq!(remove_plain_host(&replaced).to_string(), format!("/ip4/10.0.0.2{listed}"));
        }
    }
}
