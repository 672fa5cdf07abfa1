//! Drops expired records, and counts the time that the machine was suspended against their TTLs.

use std::time::{Duration, Instant, SystemTime};

use kadscope_tap::stored;
use libp2p::kad::{ProviderRecord, Record, store::RecordStore as _};

use super::{Store, StoreChange, describe_record};
use crate::{
    dht::{NodeEvent, RecordOrigin, StoredProvider, StoredRecord},
    time_of_day,
};

impl Store {
    /// Drops all expired records. kad drops a record only when it is requested, so they would fill the store.
    pub(in crate::node) fn drop_expired(&mut self, now: Instant) {
        if self.next_expiry.is_none_or(|expiry| expiry > now) {
            return;
        }

        let values = self.memory.records().filter(|record| record.is_expired(now));
        for key in values.map(|record| record.key.clone()).collect::<Vec<_>>() {
            self.remove(&key);
        }
        for record in self.provider_records().filter(|record| record.is_expired(now)).collect::<Vec<_>>() {
            self.remove_provider(&record.key, &record.provider);
        }

        let values = self.memory.records().filter_map(|record| record.expires);
        self.next_expiry = values.chain(self.provider_records().filter_map(|record| record.expires)).min();
    }

    pub(super) fn track_expiry(&mut self, expires: Option<Instant>) {
        self.next_expiry = self.next_expiry.into_iter().chain(expires).min();
    }

    /// Corrects all expiry times if the machine has been suspended since the last call.
    pub(in crate::node) fn count_suspended_time(&mut self) {
        let Some(upkeep) = &mut self.upkeep else { return };
        if let Some(suspend) = upkeep.suspend_detector.check() {
            self.advance_clock(suspend.aging);
            self.queue_for_upkeep(StoreChange::Suspended(suspend.missed));
        }
    }

    /// Returns the time to which the lifetimes of records refer if they are saved now.
    pub(in crate::node) fn expiry_clock(&self) -> SystemTime {
        self.upkeep.as_ref().map_or_else(time_of_day::now, |upkeep| upkeep.suspend_detector.expiry_clock())
    }

    /// Keeps the records from expiring when a clock is corrected that is now behind their last save.
    pub(in crate::node) fn continue_clock_from(&mut self, saved_at: SystemTime) {
        if let Some(upkeep) = &mut self.upkeep {
            upkeep.suspend_detector.continue_from(saved_at);
        }
    }

    fn advance_clock(&mut self, missed: Duration) {
        let now = Instant::now();
        let correct = |expires: Option<Instant>| expires.map(|time| time.checked_sub(missed).unwrap_or(now));
        let how = Some(RecordOrigin::Held);

        for info in self.value_infos.values_mut() {
            info.published_expiry = correct(info.published_expiry);
        }
        let values = self.memory.records().filter(|record| record.expires.is_some());
        for record in values.map(std::borrow::Cow::into_owned).collect::<Vec<_>>() {
            let record = Record { expires: correct(record.expires), ..record };
            let stored = StoredRecord { how, ..describe_record(&record, self.sender_of(&record.key)) };
            self.events.push(NodeEvent::RecordStored(Box::new(stored)));
            // Replacing a record needs no room, and cannot fail.
            let _ = self.memory.put(record);
        }
        for record in self.provider_records().filter(|record| record.expires.is_some()).collect::<Vec<_>>() {
            let record = ProviderRecord { expires: correct(record.expires), ..record };
            let stored = StoredProvider { how, ..stored::from_provider_record(&record, Some(record.provider)) };
            self.events.push(NodeEvent::ProviderAdded(Box::new(stored)));
            let _ = self.memory.add_provider(record);
        }

        self.next_expiry = correct(self.next_expiry);
        self.has_changed = true;
    }
}
