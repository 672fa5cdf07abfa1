//! The contents of `mdns`, for both its page and its text.

use super::SessionView;
use kadscope_engine::{
    dht::{PeerId, Timestamp},
    event::format_mdns_counts,
    format::{format_age, format_ago},
    state::{
        DemoNetwork, State,
        peers::mdns::{MDNS_INACTIVE_MESSAGE, ReceivedAnnouncement},
    },
};

/// The interfaces that mDNS uses, and the messages that it has received.
pub struct MdnsList {
    /// Why no other machine can be discovered.
    pub problem: Option<String>,
    pub interfaces: Vec<Entry>,
    pub announcements: Vec<AnnouncedPeer>,
    pub ignored: Vec<Entry>,
}

pub struct Entry {
    pub label: String,
    pub text: String,
}

pub struct AnnouncedPeer {
    pub peer: PeerId,
    pub has_expired: bool,
    pub text: String,
}

impl MdnsList {
    /// Returns `None` if mDNS is off. `peer_name` names the senders of ignored messages.
    pub fn new(state: &State, now: Timestamp, peer_name: impl Fn(&PeerId) -> String) -> Option<Self> {
        if !state.session.mdns {
            return None;
        }

        let problem = if state.mdns.interfaces.is_empty()
            && let Some(hint) = state.explain_ipv6_only()
        {
            Some(format!("mDNS is not active on any network. {hint}."))
        } else if let Some(hint) = state.explain_blocked_mdns().or_else(|| state.explain_local_mdns()) {
            Some(format!("{hint}."))
        } else {
            state.mdns.interfaces.is_empty().then(|| MDNS_INACTIVE_MESSAGE.to_owned())
        };
        let interfaces = state.mdns.interfaces.iter().chain(&state.mdns.loopback).map(|interface| Entry {
            label: format!("{}/{}", interface.address, interface.prefix),
            text: format_mdns_counts(interface),
        });
        let announcements = state.mdns.announcements.iter().map(|(peer, announcement)| AnnouncedPeer {
            peer: *peer,
            has_expired: announcement.expires_at <= now,
            text: describe_announcement(announcement, now),
        });
        let ignored = state.mdns.ignored.iter().map(|(message, at)| {
            let sender = message.peer.map_or_default(|peer| format!(" ({})", peer_name(&peer)));
            Entry {
                label: format!("{}{sender}", message.from),
                text: format!("{}, {}", message.reason, format_ago(*at, now)),
            }
        });
        Some(Self {
            problem,
            interfaces: interfaces.collect(),
            announcements: announcements.collect(),
            ignored: ignored.collect(),
        })
    }
}

/// Says where and when a peer announced itself, and when that expires.
pub fn describe_announcement(announcement: &ReceivedAnnouncement, now: Timestamp) -> String {
    let expiry = match format_age(now, announcement.expires_at) {
        Some(remaining) => format!("expires in {remaining}"),
        None if announcement.expires_at > now => "expires now".to_owned(),
        None => "expired".to_owned(),
    };
    let problem = announcement.unusable.map_or_default(|reason| format!(": {reason}"));
    format!("from {}, {}, {expiry}{problem}", announcement.sender, format_ago(announcement.received_at, now))
}

/// Says how to get mDNS in this kind of session.
pub(crate) fn off_message(state: &State, demo: &DemoNetwork) -> String {
    if let Some(reason) = state.mdns_off_reason {
        return format!("{reason}.");
    }
    if demo.exists() {
        return "mDNS is off in a demo. With --tcp, guests can join with the --peer that `id` shows.".to_owned();
    }
    let advice = if state.session.program.is_some() {
        "start a node with `kadscope`. This program does not report its own mDNS"
    } else {
        "start a regular node with --mdns (with --data, also --move-data). The local network then gets its values. \
         mDNS is off with `inspect`, on a public --network, and with --no-mdns, which the configuration file can also set"
    };
    format!("mDNS is off: to enable it, {advice}.")
}

pub(super) fn format(SessionView { state, demo, now, .. }: SessionView) -> String {
    let Some(list) = MdnsList::new(state, now, PeerId::to_string) else { return off_message(state, demo) };
    let format_entry = |entry: &Entry| format!("{}: {}", entry.label, entry.text);

    let mut lines = Vec::from_iter(list.problem);
    lines.extend(list.interfaces.iter().map(format_entry));
    lines.extend(list.announcements.iter().map(|announced| format!("{} {}", announced.peer, announced.text)));
    lines.extend(list.ignored.iter().map(format_entry));
    lines.join("\n")
}
