//! Wraps the methods of kad that start a query, in order to record where the program calls them.
//!
//! Method resolution prefers these inherent methods to the ones reached through `Deref`, so the program does not need
//! to change its calls.

use std::{num::NonZeroUsize, panic::Location};

use libp2p::{
    PeerId,
    kad::{
        KBucketKey, NoKnownPeers, QueryId, Quorum, Record, RecordKey,
        store::{self, RecordStore},
    },
};

use crate::{Key, RpcKind, Tap, reporter::rejections::Rejection};

impl<S: RecordStore + Send + 'static> Tap<S> {
    /// Calls [`libp2p::kad::Behaviour::get_closest_peers`] and records the call site.
    #[track_caller]
    pub fn get_closest_peers<K>(&mut self, key: K) -> QueryId
    where
        K: Into<KBucketKey<K>> + Into<Vec<u8>> + Clone,
    {
        let id = self.kad.get_closest_peers(key);
        self.record_call_site(id, None);
        id
    }

    /// Calls [`libp2p::kad::Behaviour::get_n_closest_peers`] and records the call site.
    #[track_caller]
    pub fn get_n_closest_peers<K>(&mut self, key: K, num_results: NonZeroUsize) -> QueryId
    where
        K: Into<KBucketKey<K>> + Into<Vec<u8>> + Clone,
    {
        let id = self.kad.get_n_closest_peers(key, num_results);
        self.record_call_site(id, None);
        id
    }

    /// Calls [`libp2p::kad::Behaviour::get_record`] and records the call site.
    #[track_caller]
    pub fn get_record(&mut self, key: RecordKey) -> QueryId {
        if let Some(reporter) = &mut self.reporter {
            reporter.report_if_expired(self.kad.store_mut(), &key);
        }
        let id = self.kad.get_record(key);
        self.record_call_site(id, None);
        id
    }

    /// Calls [`libp2p::kad::Behaviour::put_record`] and records the call site.
    ///
    /// # Errors
    /// Returns an error if the local store rejects the record.
    #[track_caller]
    pub fn put_record(&mut self, record: Record, quorum: Quorum) -> Result<QueryId, store::Error> {
        let key = record.key.clone();
        let result = self.kad.put_record(record, quorum);
        match &result {
            Ok(id) => self.record_call_site(*id, Some(quorum)),
            Err(error) => self.record_rejection(&key, RpcKind::PutValue, error),
        }
        result
    }

    /// Calls [`libp2p::kad::Behaviour::put_record_to`] and records the call site.
    #[track_caller]
    pub fn put_record_to<I>(&mut self, record: Record, peers: I, quorum: Quorum) -> QueryId
    where
        I: ExactSizeIterator<Item = PeerId>,
    {
        let id = self.kad.put_record_to(record, peers, quorum);
        self.record_call_site(id, Some(quorum));
        id
    }

    /// Calls [`libp2p::kad::Behaviour::bootstrap`] and records the call site.
    ///
    /// # Errors
    /// Returns an error if the routing table is empty.
    #[track_caller]
    pub fn bootstrap(&mut self) -> Result<QueryId, NoKnownPeers> {
        let id = self.kad.bootstrap()?;
        self.record_call_site(id, None);
        Ok(id)
    }

    /// Calls [`libp2p::kad::Behaviour::start_providing`] and records the call site.
    ///
    /// # Errors
    /// Returns an error if the local store rejects the provider record.
    #[track_caller]
    pub fn start_providing(&mut self, key: RecordKey) -> Result<QueryId, store::Error> {
        let provided_key = key.clone();
        let result = self.kad.start_providing(key);
        match &result {
            Ok(id) => self.record_call_site(*id, None),
            Err(error) => self.record_rejection(&provided_key, RpcKind::AddProvider, error),
        }
        result
    }

    /// Calls [`libp2p::kad::Behaviour::get_providers`] and records the call site.
    #[track_caller]
    pub fn get_providers(&mut self, key: RecordKey) -> QueryId {
        let id = self.kad.get_providers(key);
        self.record_call_site(id, None);
        id
    }

    #[track_caller]
    fn record_rejection(&mut self, key: &RecordKey, kind: RpcKind, error: &store::Error) {
        if let Some(reporter) = &mut self.reporter {
            let key = Key::new(key.to_vec());
            reporter.on_call_rejected(Rejection { key, kind, error: error.clone(), location: Location::caller() });
        }
    }
}
