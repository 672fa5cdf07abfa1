//! Resolves the DNS name in an address to the addresses that it stands for.

use std::{
    fs,
    net::IpAddr,
    pin::pin,
    time::{Duration, SystemTime},
};

use futures::{
    FutureExt as _, Stream, StreamExt as _,
    stream::{self, BoxStream, FuturesUnordered, SelectAll},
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

/// When the system's resolver is asked if hickory has neither failed nor found an address, and how long it may take.
#[derive(Clone, Copy)]
struct Fallback {
    after: Duration,
    timeout: Duration,
}

impl Fallback {
    /// The system waits five seconds for a silent name server before it tries the next.
    const EARLY: Self = Self { after: Duration::from_secs(1), timeout: Duration::from_secs(8) };
    /// For this machine's own name, the system would beat a slow name server with a local address.
    const LAST_RESORT: Self = Self { after: LOOKUP_TIMEOUT, timeout: Duration::from_secs(4) };
}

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
    let addresses = look_up_with(Resolver::with(ResolveHosts::Auto, Fallback::LAST_RESORT), address).await?;
    if !addresses.iter().any(is_loopback) {
        return Ok(addresses);
    }
    Ok(look_up_with(Resolver::with(ResolveHosts::Never, Fallback::LAST_RESORT), address).await.unwrap_or(addresses))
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
    fallback: Fallback,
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
        Self::with(ResolveHosts::Auto, Fallback::EARLY)
    }

    fn with(hosts_file: ResolveHosts, fallback: Fallback) -> Self {
        let config_versions = CONFIG_FILES.map(FileVersion::read);
        let mut builder = TokioResolver::builder_tokio().unwrap_or_else(|_| {
            TokioResolver::builder_with_config(ResolverConfig::default(), TokioRuntimeProvider::default())
        });
        builder.options_mut().use_hosts_file = hosts_file;
        Self { client: builder.build().ok(), fallback, config_versions }
    }

    /// Returns whether the system's settings have changed, for example after switching Wi-Fi networks.
    pub(super) fn is_outdated(&self) -> bool {
        self.config_versions != CONFIG_FILES.map(FileVersion::read)
    }

    /// Follows a name and the names that it refers to. The queries run concurrently, and each yields its addresses as
    /// soon as it has them, so that a slow one holds up no other.
    pub(super) fn resolve(&self, address: &Multiaddr) -> impl Stream<Item = Answer> + Send + use<> {
        let mut resolution = Resolution { resolver: self.clone(), queries: SelectAll::new(), query_count: 0 };
        resolution.follow(address);
        stream::unfold(resolution, |mut resolution| async move {
            let mut answer = resolution.queries.next().await?;
            if let Ok(addresses) = &mut answer {
                for name in addresses.extract_if(.., |address| is_dns_name(address)) {
                    resolution.follow(&name);
                }
            }
            Some((answer, resolution))
        })
    }

    /// Returns the answers of hickory or of the system, whichever is the first to find addresses.
    async fn query_host(self, name: String, kinds: &[RecordType], address: Multiaddr) -> BoxStream<'static, Answer> {
        let mut queries: FuturesUnordered<_> =
            kinds.iter().map(|kind| self.clone().query(name.clone(), *kind, address.clone())).collect();
        let mut system = pin!(query_system(name, kinds, address, self.fallback.timeout));
        let mut is_system_done = false;
        let mut answers: Vec<Answer> = Vec::new();
        let fallback_at = Instant::now() + self.fallback.after;

        while !answers.iter().any(has_addresses) {
            let has_failed = queries.is_empty();
            let fall_back = async {
                if !has_failed {
                    sleep_until(fallback_at).await;
                }
                system.as_mut().await
            };
            tokio::select! {
                Some(answer) = queries.next() => answers.push(answer),
                answer = fall_back, if !is_system_done => {
                    is_system_done = true;
                    if has_addresses(&answer) {
                        return stream::iter([answer]).boxed();
                    }
                }
                else => break,
            }
        }
        stream::iter(answers).chain(queries).boxed()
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
    queries: SelectAll<BoxStream<'static, Answer>>,
    query_count: usize,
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
        let kinds = &kinds[..kinds.len().min(MAX_LOOKUPS - self.query_count)];
        self.query_count += kinds.len();
        let resolver = self.resolver.clone();
        self.queries.push(match kinds {
            [] => return,
            [RecordType::TXT] => resolver.query(name, RecordType::TXT, address.clone()).into_stream().boxed(),
            _ => resolver.query_host(name, kinds, address.clone()).flatten_stream().boxed(),
        });
    }
}

fn has_addresses(answer: &Answer) -> bool {
    answer.as_ref().is_ok_and(|addresses| !addresses.is_empty())
}

async fn query_system(name: String, kinds: &[RecordType], address: Multiaddr, limit: Duration) -> Answer {
    let mut ips = system_resolver::look_up(name.clone(), limit).await;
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
