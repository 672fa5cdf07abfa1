//! What the panes show of a node, as Prometheus text. It is written from the state at each request, so that a node costs
//! nothing more between them. No label has a text of a peer: each distinct one would be a time series of its own.

mod server;

pub use server::{Listener, NotServed};

use std::{collections::BTreeMap, fmt, sync::Arc};

use parking_lot::Mutex;
use prometheus_client::{
    collector::Collector,
    encoding::{DescriptorEncoder, EncodeLabelValue, NoLabelSet, text::encode_registry},
    metrics::MetricType::{self, Counter, Gauge},
    registry::Registry,
};
use tokio::sync::watch;

use kadscope_engine::{
    dht::{Direction, Failure, PeerId, RpcKind},
    session::Observed,
    state::{RequestLog, State},
};

/// The metrics of the node that the session started with.
struct Metrics(Registry);

impl Metrics {
    fn new(observed: Observed) -> Self {
        let state = observed.borrow().clone();
        let peer = state.borrow().session.peer;
        let mut registry = Registry::with_prefix("kadscope");
        registry.register_collector(Box::new(FirstNode { observed, peer, state: Mutex::new(state) }));
        Self(registry)
    }

    /// Returns the metrics in Prometheus' own text format, which has no mark at its end.
    fn text(&self) -> String {
        let mut text = String::new();
        encode_registry(&mut text, &self.0).expect("a string takes all");
        text
    }
}

#[derive(Debug)]
struct FirstNode {
    observed: Observed,
    peer: PeerId,
    /// Its latest state: that of a demo node can be another one after `be`.
    state: Mutex<watch::Receiver<Arc<State>>>,
}

impl Collector for FirstNode {
    fn encode(&self, mut encoder: DescriptorEncoder) -> fmt::Result {
        let shown = self.observed.borrow().clone();
        let mut state = self.state.lock();
        let is_first = shown.borrow().session.peer == self.peer;
        if is_first {
            *state = shown;
        }
        write(&mut encoder, &state.borrow())
    }
}

fn write(to: &mut DescriptorEncoder, state: &State) -> fmt::Result {
    write_requests(to, &state.requests)?;
    let cpls = (0..state.buckets.depth()).map(|cpl| {
        let entries = state.buckets.get(cpl).map_or(0, |bucket| bucket.entries.len());
        ([("cpl", cpl.to_string())], entries as u64)
    });
    let help = "Peers in the routing table by common prefix length";
    write_family(to, Gauge, "routing_table_peers", help, cpls)?;
    let [values, providers] = state.records.counts();
    let lost = state.peers.iter().filter(|peer| peer.lost.is_some()).count();
    for (name, help, count) in [
        ("records", "Values in the store", values),
        ("provider_records", "Provider records in the store", providers),
        ("connected_peers", "Peers with a connection", state.peers.connected_count()),
        ("lost_peers", "Servers that responded earlier and cannot be reached", lost),
    ] {
        to.encode_descriptor(name, help, None, Gauge)?.encode_gauge(&count)?;
    }
    Ok(())
}

fn write_requests(to: &mut DescriptorEncoder, log: &RequestLog) -> fmt::Result {
    let ways = [("in", Direction::In), ("out", Direction::Out)];
    let totals = ways.into_iter().flat_map(|(word, way)| {
        RpcKind::ALL.map(|kind| ([("direction", word), ("kind", kind.word())], log.total(way, kind)))
    });
    write_family(to, Counter, "requests_total", "Requests received (in) and sent (out)", totals)?;
    let attempts = RpcKind::ALL.map(|kind| ([("kind", kind.word())], log.attempts(kind)));
    let help = "Requests sent, and those whose peer could not be dialed";
    write_family(to, Counter, "request_attempts_total", help, attempts.into_iter())?;
    // All known codes are there from the start: Prometheus does not see a counter increase that begins above 0.
    let mut failures: BTreeMap<&str, u64> = Failure::samples().map(|failure| (failure.code(), 0)).into();
    failures.extend(log.failures());
    let failures = failures.into_iter().map(|(code, count)| ([("code", code)], count));
    write_family(
        to,
        Counter,
        "request_failures_total",
        "Requests that failed, or whose peer could not be dialed",
        failures,
    )?;

    let help = "Time from sending a request to its response";
    let mut family = to.encode_descriptor("request_duration_seconds", help, None, MetricType::Histogram)?;
    let has_response = |kind: &RpcKind| *kind != RpcKind::AddProvider;
    for kind in RpcKind::ALL.into_iter().filter(has_response) {
        let times = log.round_trips(kind);
        let seconds = times.buckets().map(|(bound, count)| (bound.map_or(f64::INFINITY, |at| at.as_secs_f64()), count));
        let (sum, buckets) = (times.sum().as_secs_f64(), seconds.collect::<Vec<_>>());
        let labels = [("kind", kind.word())];
        family.encode_family(&labels)?.encode_histogram::<NoLabelSet>(sum, times.count(), &buckets, None)?;
    }
    Ok(())
}

/// Writes a metric with one value per set of labels. Counters are encoded as gauges, too: the encoder for counters follows
/// `OpenMetrics`, where the `_total` of a name is missing in its description, so that Prometheus' format would not know it.
fn write_family<const N: usize, Label: EncodeLabelValue>(
    to: &mut DescriptorEncoder,
    kind: MetricType,
    name: &str,
    help: &str,
    values: impl Iterator<Item = ([(&'static str, Label); N], u64)>,
) -> fmt::Result {
    let mut family = to.encode_descriptor(name, help, None, kind)?;
    for (labels, value) in values {
        family.encode_family(&labels)?.encode_gauge(&value)?;
    }
    Ok(())
}
