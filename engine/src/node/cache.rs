//! Saves the records that this node holds for others and the peers that it knows, and restores them at startup.
//!
//! The files are written by another thread. The event loop passes the records to that thread in small batches, so a
//! large store neither stalls the node nor is copied as a whole.

use std::{
    io::{self, ErrorKind},
    iter, mem,
    time::{Duration, Instant},
};

use libp2p::kad::RecordKey;
use tokio::{
    sync::mpsc::{self, OwnedPermit},
    task::{JoinHandle, spawn_blocking},
    time::sleep_until,
};

use super::{Config, Error, context::Context, peers::Peers};
use crate::{
    data::{
        SharedDataDir,
        cache::{CacheFile, HeldContents, HeldRecord, SavedPeer, SavedTombstone},
        log::{self, Change, LatestChanges, Log},
    },
    event::{DataWarning, RecordKind, Warning},
};

/// The time between two saves. A crash loses less than a minute of peers and providers, even if
/// a save takes almost as long.
const SAVE_INTERVAL: Duration = Duration::from_secs(20);
/// The number of keys whose records are copied in one turn of the event loop.
const BATCH_SIZE: usize = 256;
/// The number of batches that may wait for the writing thread.
const MAX_QUEUED_BATCHES: usize = 4;

/// The state of the files in the data directory that belong to this node's network.
pub(super) struct Cache {
    data: SharedDataDir,
    records_file: CacheFile<HeldRecord>,
    tombstones_file: CacheFile<SavedTombstone>,
    peers_file: CacheFile<SavedPeer>,
    /// The peers that were last written.
    saved_peers: Vec<SavedPeer>,
    /// Whether the files must be written even if nothing has changed, because the last read or write failed.
    is_stale: bool,
    /// Whether the user has been told about a problem, and no save has succeeded since.
    has_warned: bool,
    /// Whether a change from before the last save is in neither the snapshot nor the log.
    has_unsaved_change: bool,
    next_save_at: tokio::time::Instant,
    running_save: Option<Save>,
}

/// A save in progress.
struct Save {
    started_at: Instant,
    /// The keys whose records have not been passed to the writing thread yet.
    keys: Vec<(RecordKind, RecordKey)>,
    /// The channel to the writing thread, or `None` once it has received everything.
    batches: Option<mpsc::Sender<Batch>>,
    writer: JoinHandle<SaveResults>,
}

/// What has become of each part of a save. A part that was not written is `None`.
#[derive(Default)]
pub(super) struct SaveResults {
    peers: Option<Result<(), DataWarning>>,
    records: Option<Result<(), DataWarning>>,
}

/// A message to the writing thread. If the channel closes before `End`, the old file is kept.
pub(super) enum Batch {
    Records(Vec<HeldRecord>),
    End,
}

/// A reason to call [`Cache::on_event`].
pub(super) enum CacheEvent {
    SaveDue,
    WriterReady(OwnedPermit<Batch>),
    SaveFinished(SaveResults),
}

impl Cache {
    /// Returns `None` if the node has no data directory.
    pub(super) fn new(config: &Config) -> Option<Self> {
        let data = config.data.clone()?;
        let records_file = data.lock().held_records_file();
        let tombstones_file = data.lock().tombstones_file();
        let peers_file = data.lock().peers_file();
        Some(Self {
            data,
            records_file,
            tombstones_file,
            peers_file,
            saved_peers: Vec::new(),
            is_stale: false,
            has_warned: false,
            has_unsaved_change: false,
            next_save_at: tokio::time::Instant::now() + SAVE_INTERVAL,
            running_save: None,
        })
    }

    /// Adds the saved records to the store, which must already have this node's own, and returns the saved peers.
    pub(super) fn restore(&mut self, ctx: &mut Context) -> Vec<SavedPeer> {
        let store = ctx.kad().store_mut();
        let mut values = LatestChanges::default();
        let tombstones_result = self.tombstones_file.read(|tombstone, age| store.restore_tombstone(&tombstone, age));
        let records_result = self.records_file.read(|record, age| match record.contents {
            HeldContents::Value { .. } => values.apply(Change::Stored(record), age),
            HeldContents::Provider(_) => store.restore(record, age),
        });
        let peers_result = self.peers_file.read(|peer, _| self.saved_peers.push(peer));

        let log = self.data.lock().received_log();
        let mut warnings = log.replay(&mut values);
        warnings.extend([records_result, tombstones_result, peers_result].into_iter().filter_map(Result::err));
        if let Some(saved_at) = values.logged_at.max(self.records_file.saved_at()) {
            store.continue_clock_from(saved_at);
        }
        let mut expired_count = 0;
        for (change, age) in values.into_values() {
            match change {
                Change::Stored(record) => {
                    expired_count += usize::from(record.expires_in <= age);
                    store.restore(record, age);
                }
                Change::Dropped(tombstone) => store.restore_tombstone(&tombstone, age),
            }
        }
        if expired_count > 0 {
            warnings.push(DataWarning::Expired { count: expired_count });
        }

        self.is_stale = log.exists() || !warnings.is_empty();
        if self.is_stale {
            self.next_save_at = tokio::time::Instant::now();
        }
        store.start_logging(log);
        for warning in warnings {
            ctx.warn(Warning::Data(warning));
        }
        self.saved_peers.clone()
    }

    /// Reports a failure of the log, and brings the next save forward if the log has grown large.
    pub(super) fn check_log(&mut self, ctx: &mut Context) {
        let Some(log) = ctx.kad().store_mut().log_mut() else { return };
        if log.needs_snapshot() {
            self.is_stale = true;
            self.next_save_at = tokio::time::Instant::now();
        }
        if let Some(warning) = log.take_failure() {
            self.warn_once(ctx, warning);
        }
    }

    /// Waits until a save is due, or can continue. This method is cancel safe.
    pub(super) async fn next_event(&mut self) -> CacheEvent {
        let Some(save) = &mut self.running_save else {
            sleep_until(self.next_save_at).await;
            return CacheEvent::SaveDue;
        };

        // The writing thread closes the channel early if it fails.
        if let Some(batches) = &save.batches
            && let Ok(permit) = batches.clone().reserve_owned().await
        {
            return CacheEvent::WriterReady(permit);
        }
        // The task fails only if the runtime is shutting down, or after a panic, which has been reported.
        CacheEvent::SaveFinished((&mut save.writer).await.unwrap_or_default())
    }

    pub(super) fn on_event(&mut self, ctx: &mut Context, peers: &mut Peers, event: CacheEvent) {
        match event {
            CacheEvent::SaveDue => self.start_save(ctx, peers),
            CacheEvent::WriterReady(permit) => self.send_batch(ctx, permit),
            CacheEvent::SaveFinished(results) => self.on_save_finished(ctx, results),
        }
    }

    /// Saves everything before the node stops. Returns an error if a change is lost.
    pub(super) async fn save_all(&mut self, ctx: &mut Context, peers: &mut Peers) -> Result<(), Error> {
        self.check_log(ctx);
        // A running save may lack the latest changes, so it is abandoned.
        if let Some(Save { batches, writer, .. }) = self.running_save.take() {
            drop(batches);
            let _ = writer.await;
        }

        // Even unchanged records are written, because the clock may have been corrected since the last save.
        self.is_stale = true;
        self.start_save(ctx, peers);
        while self.running_save.is_some() {
            let event = self.next_event().await;
            self.on_event(ctx, peers, event);
        }
        if self.has_unsaved_change { Err(Error::Unsaved) } else { Ok(()) }
    }

    /// Starts to write the files whose contents have changed.
    fn start_save(&mut self, ctx: &mut Context, peers: &mut Peers) {
        self.next_save_at = tokio::time::Instant::now() + SAVE_INTERVAL;
        ctx.kad().store_mut().count_suspended_time();
        let known_peers = peers.peers_to_remember(ctx);
        let writes_peers = self.is_stale || known_peers != self.saved_peers;
        let writes_records = ctx.kad().store_mut().take_has_changed() || self.is_stale;
        if !writes_peers && !writes_records {
            return;
        }
        self.saved_peers.clone_from(&known_peers);
        self.has_unsaved_change |= ctx.kad().store_mut().take_has_unlogged_change();

        let (sender, receiver) = mpsc::channel(MAX_QUEUED_BATCHES);
        let records_file = self.records_file.clone();
        let tombstones_file = self.tombstones_file.clone();
        let tombstones = ctx.kad().store_mut().saved_tombstones();
        let peers_file = self.peers_file.clone();
        let old_log = if writes_records { ctx.kad().store_mut().log_mut().map(Log::rotate) } else { None };
        let data = self.data.clone();
        let saved_at = ctx.kad().store_mut().expiry_clock();
        let writer = spawn_blocking(move || {
            // The directory must stay locked while this thread writes to it.
            let _data = data;
            SaveResults {
                peers: writes_peers.then(|| peers_file.write(saved_at, known_peers.into_iter().map(Ok))),
                records: old_log.map(|old_log| {
                    records_file.write(saved_at, receive_records(receiver))?;
                    tombstones_file.write(saved_at, tombstones.into_iter().map(Ok))?;
                    log::retire(&old_log)
                }),
            }
        });

        let keys = if writes_records { ctx.kad().store_mut().held_keys() } else { Vec::new() };
        let batches = writes_records.then_some(sender);
        self.running_save = Some(Save { started_at: Instant::now(), keys, batches, writer });
    }

    fn send_batch(&mut self, ctx: &mut Context, permit: OwnedPermit<Batch>) {
        let Some(save) = &mut self.running_save else { return };
        if save.keys.is_empty() {
            permit.send(Batch::End);
            save.batches = None;
            return;
        }

        let store = ctx.kad().store_mut();
        let keys = save.keys.split_off(save.keys.len().saturating_sub(BATCH_SIZE));
        let records = keys.iter().flat_map(|(kind, key)| store.held_records(*kind, key, save.started_at));
        permit.send(Batch::Records(records.collect()));
    }

    fn on_save_finished(&mut self, ctx: &mut Context, results: SaveResults) {
        self.running_save = None;
        let mut result = Ok(());
        if let Some((log, written)) = ctx.kad().store_mut().log_mut().zip(results.records) {
            result = log.on_snapshot_finished(written);
            self.has_unsaved_change &= result.is_err();
        }
        let result = result.and(results.peers.unwrap_or(Ok(())));
        self.is_stale = result.is_err();
        match result {
            Ok(()) => self.has_warned = false,
            Err(warning) => self.warn_once(ctx, warning),
        }
    }

    fn warn_once(&mut self, ctx: &mut Context, warning: DataWarning) {
        if !mem::replace(&mut self.has_warned, true) {
            ctx.warn(Warning::Data(warning));
        }
    }
}

/// Yields the records of all batches, and then an error if the save was abandoned. This blocks the thread.
fn receive_records(mut batches: mpsc::Receiver<Batch>) -> impl Iterator<Item = io::Result<HeldRecord>> {
    let mut batch = Vec::new().into_iter();
    iter::from_fn(move || {
        loop {
            if let Some(record) = batch.next() {
                return Some(Ok(record));
            }
            match batches.blocking_recv() {
                Some(Batch::Records(records)) => batch = records.into_iter(),
                Some(Batch::End) => return None,
                None => return Some(Err(ErrorKind::Interrupted.into())),
            }
        }
    })
}
