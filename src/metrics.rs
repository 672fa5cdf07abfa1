//! Exposes the state of a node as Prometheus metrics.
//!
//! The metrics are computed from the state for each request, so they cost nothing between requests. No label contains
//! text from a peer, because each distinct value would create another time series.

mod server;

pub use server::{BindError, Listener};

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
    event::{Reachability, Traffic},
    session::ObservedState,
    state::{RequestLog, State, records::RecordCounts},
};

/// The metrics of the node that the session started with.
struct Metrics {
    registry: Registry,
}

impl Metrics {
    fn new(observed: ObservedState) -> Self {
        let mut registry = Registry::with_prefix("kadscope");
        registry.register_collector(Box::new(NodeCollector::new(observed)));
        Self { registry }
    }

    /// Renders the metrics in the Prometheus text format, which has no `# EOF` line at the end.
    fn render(&self) -> String {
        let mut text = String::new();
        encode_registry(&mut text, &self.registry).expect("writing to a string cannot fail");
        text
    }
}

/// Collects the metrics of one node, even if `be` selects another demo node later.
#[derive(Debug)]
struct NodeCollector {
    observed: ObservedState,
    peer: PeerId,
    /// The most recent state channel of the node. The channel can change when the node is selected again.
    state: Mutex<watch::Receiver<Arc<State>>>,
}

impl NodeCollector {
    /// Creates a collector for the node that is currently selected.
    fn new(observed: ObservedState) -> Self {
        let state = observed.current();
        let peer = state.borrow().session.peer;
        Self { observed, peer, state: Mutex::new(state) }
    }
}

impl Collector for NodeCollector {
    fn encode(&self, mut encoder: DescriptorEncoder) -> fmt::Result {
        let selected = self.observed.current();
        let mut state = self.state.lock();
        let is_selected = selected.borrow().session.peer == self.peer;
        if is_selected {
            *state = selected;
        }
        encode_state(&mut encoder, &state.borrow())
    }
}

fn encode_state(encoder: &mut DescriptorEncoder, state: &State) -> fmt::Result {
    encode_request_counts(encoder, &state.requests)?;
    encode_request_durations(encoder, &state.requests)?;
    if !state.session.is_demo() {
        encode_traffic(encoder, state.traffic.map_or_default(|report| report.totals))?;
    }

    let bucket_sizes = (0..state.buckets.depth()).map(|cpl| {
        let peer_count = state.buckets.get(cpl).map_or(0, |bucket| bucket.entries.len());
        ([("cpl", cpl.to_string())], peer_count as u64)
    });
    let help = "Peers in the routing table by common prefix length";
    encode_family(encoder, Gauge, "routing_table_peers", help, bucket_sizes)?;

    let verdicts = Reachability::ALL.map(|result| {
        let count = state.reachability.iter().filter(|check| check.result == result).count();
        ([("result", result.word())], count as u64)
    });
    let help = "Public addresses of this node by the result of the latest reachability check";
    encode_family(encoder, Gauge, "public_addresses", help, verdicts)?;

    let RecordCounts { values, providers } = state.records.counts();
    let lost_peers = state.peers.including_hidden().filter(|peer| peer.lost_at.is_some()).count();
    for (name, help, count) in [
        ("records", "Values in the store", values),
        ("provider_records", "Provider records in the store", providers),
        ("connected_peers", "Connected peers", state.peers.connected_count()),
        ("lost_peers", "Servers that responded earlier but are now unreachable", lost_peers),
    ] {
        encoder.encode_descriptor(name, help, None, Gauge)?.encode_gauge(&count)?;
    }
    Ok(())
}

fn encode_traffic(encoder: &mut DescriptorEncoder, traffic: Traffic) -> fmt::Result {
    for (name, help, bytes) in [
        ("received_bytes_total", "Bytes received in streams, without handshakes and encryption", traffic.bytes_in),
        ("sent_bytes_total", "Bytes sent in streams, without handshakes and encryption", traffic.bytes_out),
    ] {
        // See `encode_family` for why this is encoded like a gauge.
        encoder.encode_descriptor(name, help, None, Counter)?.encode_gauge(&bytes)?;
    }
    Ok(())
}

fn encode_request_counts(encoder: &mut DescriptorEncoder, requests: &RequestLog) -> fmt::Result {
    let directions = [("in", Direction::In), ("out", Direction::Out)];
    let totals = directions.into_iter().flat_map(|(label, direction)| {
        RpcKind::ALL.map(|kind| ([("direction", label), ("kind", kind.word())], requests.total(direction, kind)))
    });
    encode_family(encoder, Counter, "requests_total", "Requests received (in) and sent (out)", totals)?;

    let attempts = RpcKind::ALL.map(|kind| ([("kind", kind.word())], requests.sent_or_failed(kind)));
    let help = "Requests attempted, including dial failures";
    encode_family(encoder, Counter, "request_attempts_total", help, attempts)?;

    // Every known code starts at 0, because Prometheus misses the first increase of a counter that starts above 0.
    let mut failures_by_code: BTreeMap<&str, u64> = Failure::samples().map(|failure| (failure.code(), 0)).into();
    failures_by_code.extend(requests.failures());
    let failures = failures_by_code.into_iter().map(|(code, count)| ([("code", code)], count));
    let help = "Failed requests, including dial failures";
    encode_family(encoder, Counter, "request_failures_total", help, failures)
}

fn encode_request_durations(encoder: &mut DescriptorEncoder, requests: &RequestLog) -> fmt::Result {
    let help = "Time from sending a request to its response";
    let mut family = encoder.encode_descriptor("request_duration_seconds", help, None, MetricType::Histogram)?;

    // `ADD_PROVIDER` has no response.
    for kind in RpcKind::ALL.into_iter().filter(|&kind| kind != RpcKind::AddProvider) {
        let histogram = requests.round_trips(kind);
        let sum = histogram.sum().as_secs_f64();
        let buckets: Vec<_> = histogram
            .buckets()
            .map(|(upper_bound, count)| (upper_bound.map_or(f64::INFINITY, |bound| bound.as_secs_f64()), count))
            .collect();

        let labels = [("kind", kind.word())];
        family.encode_family(&labels)?.encode_histogram::<NoLabelSet>(sum, histogram.count(), &buckets, None)?;
    }
    Ok(())
}

/// Encodes a metric that has one value for each set of labels.
///
/// The values of counters are encoded like those of gauges. The encoder for counters follows `OpenMetrics`, which omits
/// the `_total` suffix in the descriptor, so a parser of the Prometheus format would not match descriptor and values.
/// The crate's `prometheus_text` has no such need, but spells the bound `le="1.0"` as `le="1"`, which would start a new
/// series in Prometheus 2.
fn encode_family<const N: usize, Label: EncodeLabelValue>(
    encoder: &mut DescriptorEncoder,
    metric_type: MetricType,
    name: &str,
    help: &str,
    samples: impl IntoIterator<Item = ([(&'static str, Label); N], u64)>,
) -> fmt::Result {
    let mut family = encoder.encode_descriptor(name, help, None, metric_type)?;
    for (labels, value) in samples {
        family.encode_family(&labels)?.encode_gauge(&value)?;
    }
    Ok(())
}
