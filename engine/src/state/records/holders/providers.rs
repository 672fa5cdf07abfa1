//! Who provides a key. Every view takes that from [`State::providers`].
//!
//! A provider has announced that it has the content. The holders of its record only point to it.

use std::collections::{BTreeMap, BTreeSet};

use super::{Oracle, Subject};
use crate::{
    dht::{Key, PeerId, Timestamp},
    event::RecordKind,
    state::{Peer, State, demo::LifecycleState},
};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Provision {
    /// Nothing is known that contradicts the announcement.
    Active,
    /// The provider has stopped or left, or cannot be reached.
    Gone,
    /// The provider no longer announces the key. That is known only of nodes whose stores are known.
    Withdrawn,
}

/// The nodes that have announced a key, including this one.
#[derive(Clone, Debug, Default)]
pub struct Providers(BTreeMap<PeerId, Provision>);

impl Providers {
    pub fn all(&self) -> impl Iterator<Item = PeerId> {
        self.0.keys().copied()
    }

    pub fn with(&self, provision: Provision) -> impl Iterator<Item = PeerId> {
        self.0.iter().filter(move |(_, other)| **other == provision).map(|(peer, _)| *peer)
    }

    pub(super) fn get(&self, peer: &PeerId) -> Option<Provision> {
        self.0.get(peer).copied()
    }

    pub fn is_active(&self, peer: &PeerId) -> bool {
        self.0.get(peer) == Some(&Provision::Active)
    }

    /// Returns the provider that every record points to, unless there are several or none.
    pub fn only(&self) -> Option<PeerId> {
        self.all().next().filter(|_| self.0.len() == 1)
    }
}

impl State {
    pub fn providers(&self, key: &Key, oracle: Oracle, now: Timestamp) -> Providers {
        let log = self.record_log(Subject::new(RecordKind::Provider, key), now);
        let stored = self.records.with_key(key).filter(|record| !record.is_expired(now));
        let mut announcers: BTreeSet<PeerId> = stored.filter_map(|record| record.identity.provider()).collect();
        let has_own_record = announcers.contains(&self.session.peer) || self.program.is_store_unreadable;

        let named_lately = log.providers.iter().filter(|(_, at)| now.since(**at) <= self.session.record_ttl);
        announcers.extend(named_lately.map(|(peer, _)| *peer));
        match oracle {
            Oracle::Demo(demo) => announcers.extend(demo.providers(key)),
            Oracle::Own(own) => announcers.extend(own.providers(key)),
            Oracle::None | Oracle::RecordedDemo(_) => {}
        }

        let provision = |peer: PeerId| match (peer == self.session.peer, has_own_record) {
            (true, true) => Provision::Active,
            (true, false) => Provision::Withdrawn,
            (false, _) => self.judge_provider(key, &peer, oracle),
        };
        Providers(announcers.into_iter().map(|peer| (peer, provision(peer))).collect())
    }

    fn judge_provider(&self, key: &Key, peer: &PeerId, oracle: Oracle) -> Provision {
        if let Oracle::Demo(demo) | Oracle::RecordedDemo(demo) = oracle
            && let Some(index) = demo.index_of(peer)
        {
            // A provider holds its own record for as long as it announces the key.
            let has_withdrawn = if matches!(oracle, Oracle::Demo(_)) {
                demo.provider_holders(key, peer).all(|holder| holder != index)
            } else {
                demo.has_reported_holders(RecordKind::Provider, key)
                    && demo.holders(RecordKind::Provider, key).all(|holder| holder != index)
            };
            return match demo.nodes[index].state {
                LifecycleState::Running if has_withdrawn => Provision::Withdrawn,
                LifecycleState::Running => Provision::Active,
                _ => Provision::Gone,
            };
        }
        if let Oracle::Own(own) = oracle
            && let Some(node) = own.get(peer)
        {
            return node.provision(key);
        }
        if self.peers.get(peer).is_some_and(Peer::is_gone) { Provision::Gone } else { Provision::Active }
    }
}
