//! Messages that describe routing table changes.

use kadscope_tap::{Change, ChangeCause, RoutingChange};

/// Describes a routing table change in one line.
///
/// `peer` is the display name of the affected peer. `incumbent` names the bucket entry that was probed or evicted.
/// `is_departure` says that the peer turned out to have left, or was removed for being unreachable.
pub fn describe_routing_change(
    routing_change: &RoutingChange,
    peer: &str,
    incumbent: Option<&str>,
    is_departure: bool,
) -> String {
    let RoutingChange { cpl, change, cause, .. } = *routing_change;
    let incumbent = incumbent.unwrap_or("the least recently connected peer");
    let insertion_reason = match cause {
        Some(ChangeCause::ItConnected) => ": it connected to this node",
        Some(ChangeCause::WasDialed) => ": this node connected to it",
        Some(ChangeCause::Announced) => ": announced by mDNS",
        Some(ChangeCause::Added) => ": added by a command or at startup",
        Some(ChangeCause::Room) => ": was pending until a slot became free",
        _ => "",
    };

    match (change, cause) {
        (Change::Inserted, _) => format!("+ {peer} added to bucket {cpl}{insertion_reason}"),
        (Change::Pending, Some(ChangeCause::Probe(_))) => {
            format!("… {peer} pending for bucket {cpl}: full; dialing {incumbent}, the least recently connected peer")
        }
        (Change::Pending, _) => format!("… {peer} pending for bucket {cpl}: full"),
        (Change::Full, Some(ChangeCause::Answered(_))) => {
            format!("~ {peer} not added to bucket {cpl}: {incumbent} is still responding")
        }
        (Change::Full, Some(ChangeCause::AnotherWaits)) => {
            format!("· {peer} not added to bucket {cpl}: full, another peer pending")
        }
        (Change::Full, Some(ChangeCause::AllConnected)) => {
            format!("· {peer} not added to bucket {cpl}: full of connected peers")
        }
        (Change::Full, Some(ChangeCause::NotConnected)) => {
            format!("· {peer} not added to bucket {cpl}: full, and only connected peers can be pending")
        }
        (Change::Full, _) => format!("· {peer} not added to bucket {cpl}: full"),
        (Change::Evicted(_), _) => {
            format!("- {incumbent} evicted from bucket {cpl}: no response; {peer} takes its place")
        }
        (Change::Removed, _) if is_departure => format!("- {peer} removed: left"),
        (Change::Removed, Some(ChangeCause::NoServer)) => format!("- {peer} removed: no longer speaks this protocol"),
        (Change::Removed, Some(ChangeCause::Forgotten)) => format!("- {peer} removed by `forget`"),
        (Change::Removed, Some(ChangeCause::Stopped)) => format!("- {peer} removed: no longer reachable"),
        (Change::Removed, _) => format!("- {peer} removed"),
        (Change::Lost, _) if is_departure => format!("× {peer} unreachable"),
        (Change::Lost, _) => format!("× {peer} unreachable, but kept in bucket {cpl}"),
        (Change::Back, _) => format!("● {peer} reachable again in bucket {cpl}"),
        (Change::Updated, _) => format!("{peer} updated in bucket {cpl}"),
    }
}
