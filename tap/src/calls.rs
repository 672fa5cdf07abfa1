//! kad's methods that start queries, with the line of the program that calls them. A method of `Tap` is found before the
//! one of kad that it derefs to, so the program stays as it is.

use std::{num::NonZeroUsize, panic::Location};

use libp2p::{
    PeerId,
    kad::{
        KBucketKey, NoKnownPeers, QueryId, Quorum, Record, RecordKey,
        store::{self, RecordStore},
    },
};

use crate::Tap;

impl<S: RecordStore + Send + 'static> Tap<S> {
    /// As in kad.
    #[track_caller]
    pub fn get_closest_peers<K>(&mut self, key: K) -> QueryId
    where
        K: Into<KBucketKey<K>> + Into<Vec<u8>> + Clone,
    {
        let id = self.kad.get_closest_peers(key);
        self.called(id, None, Location::caller())
    }

    /// As in kad.
    #[track_caller]
    pub fn get_n_closest_peers<K>(&mut self, key: K, num_results: NonZeroUsize) -> QueryId
    where
        K: Into<KBucketKey<K>> + Into<Vec<u8>> + Clone,
    {
        let id = self.kad.get_n_closest_peers(key, num_results);
        self.called(id, None, Location::caller())
    }

    /// As in kad.
    #[track_caller]
    pub fn get_record(&mut self, key: RecordKey) -> QueryId {
        if let Some(reporter) = &mut self.reporter {
            reporter.before_get(self.kad.store_mut(), &key);
        }
        let id = self.kad.get_record(key);
        self.called(id, None, Location::caller())
    }

    /// As in kad.
    ///
    /// # Errors
    /// Returns why the store refuses the record.
    #[track_caller]
    pub fn put_record(&mut self, record: Record, quorum: Quorum) -> Result<QueryId, store::Error> {
        let id = self.kad.put_record(record, quorum)?;
        Ok(self.called(id, Some(quorum), Location::caller()))
    }

    /// As in kad.
    #[track_caller]
    pub fn put_record_to<I>(&mut self, record: Record, peers: I, quorum: Quorum) -> QueryId
    where
        I: ExactSizeIterator<Item = PeerId>,
    {
        let id = self.kad.put_record_to(record, peers, quorum);
        self.called(id, Some(quorum), Location::caller())
    }

    /// As in kad.
    ///
    /// # Errors
    /// Returns an error if the routing table is empty.
    #[track_caller]
    pub fn bootstrap(&mut self) -> Result<QueryId, NoKnownPeers> {
        let id = self.kad.bootstrap()?;
        Ok(self.called(id, None, Location::caller()))
    }

    /// As in kad.
    ///
    /// # Errors
    /// Returns why the store refuses the provider record.
    #[track_caller]
    pub fn start_providing(&mut self, key: RecordKey) -> Result<QueryId, store::Error> {
        let id = self.kad.start_providing(key)?;
        Ok(self.called(id, None, Location::caller()))
    }

    /// As in kad.
    #[track_caller]
    pub fn get_providers(&mut self, key: RecordKey) -> QueryId {
        let id = self.kad.get_providers(key);
        self.called(id, None, Location::caller())
    }
}
