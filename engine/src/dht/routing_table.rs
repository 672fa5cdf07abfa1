//! Sentences about changes in the routing table.

use super::{Change, ChangeCause, RoutingChange};

pub fn table_change(what: &RoutingChange, who: &str, other: Option<&str>) -> String {
    let RoutingChange { cpl, change, cause, .. } = *what;
    let other = other.unwrap_or("the least recently connected peer");
    let why = match cause {
        Some(ChangeCause::ItConnected) => ": it connected to this node",
        Some(ChangeCause::WasDialed) => ": this node connected to it",
        Some(ChangeCause::Announced) => ": announced by mDNS",
        Some(ChangeCause::Added) => ": added by a command or at the start",
        Some(ChangeCause::Room) => ": was pending until a place became free",
        _ => "",
    };
    match (change, cause) {
        (Change::Inserted, _) => format!("+ {who} added to bucket {cpl}{why}"),
        (Change::Pending, Some(ChangeCause::Probe(_))) => {
            format!("… {who} pending for bucket {cpl}: full; dialing {other}, the least recently connected peer")
        }
        (Change::Pending, _) => format!("… {who} pending for bucket {cpl}: full"),
        (Change::Full, Some(ChangeCause::Answered(_))) => {
            format!("~ {who} not added to bucket {cpl}: {other} responded and stays")
        }
        (Change::Full, Some(ChangeCause::AnotherWaits)) => {
            format!("· {who} not added to bucket {cpl}: full, another is pending")
        }
        (Change::Full, Some(ChangeCause::AllConnected)) => {
            format!("· {who} not added to bucket {cpl}: full of connected peers")
        }
        (Change::Full, Some(ChangeCause::NotConnected)) => {
            format!("· {who} not added to bucket {cpl}: full, and only connected peers can be pending")
        }
        (Change::Full, _) => format!("· {who} not added to bucket {cpl}: full"),
        (Change::Evicted(_), _) => format!("- {other} evicted from bucket {cpl}: no response; {who} takes its place"),
        (Change::Removed, Some(ChangeCause::NoServer)) => format!("- {who} removed: no longer speaks this protocol"),
        (Change::Removed, Some(ChangeCause::Forgotten)) => format!("- {who} removed by `forget`"),
        (Change::Removed, Some(ChangeCause::Stopped)) => format!("- {who} removed: no longer reachable"),
        (Change::Removed, _) => format!("- {who} removed"),
        (Change::Lost, _) => format!("× {who} unreachable, but kept in bucket {cpl}"),
        (Change::Back, _) => format!("● {who} reachable again in bucket {cpl}"),
        (Change::Updated, _) => format!("{who} updated in bucket {cpl}"),
    }
}
