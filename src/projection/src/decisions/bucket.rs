//! The key-value bucket of a group: followed by a watcher, and written by compare-and-set.
//!
//! The key `format` has the version of its entries; a bucket without it has version 1. A node neither writes to nor follows a bucket of another version.
//! Nor does it use a bucket whose key `source` names other events than it reads.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use async_nats::jetstream::{
    context::KeyValueErrorKind,
    kv::{self, Operation, Store, UpdateErrorKind},
    stream::{Config, DiscardPolicy},
};
use bytes::Bytes;
use futures::StreamExt;
use serde::Serialize;
use tokio::{sync::watch, time::sleep};

use super::source::GroupSource;
use crate::{
    settings::Settings,
    stream::{StreamClient, StreamError},
};

const FORMAT_KEY: &str = "format";
/// The version of the entries.
const FORMAT: &[u8] = b"1";
const SOURCE_KEY: &str = "source";

/// The entries of the bucket by their keys.
pub(crate) type Entries = BTreeMap<String, Entry>;

/// One entry of the bucket.
#[derive(Debug, Clone)]
pub(crate) struct Entry {
    pub(crate) value: Bytes,
    pub(crate) revision: u64,
    /// When the watcher received it, by the clock of this node.
    pub(crate) seen: Instant,
}

/// The bucket of a group. Clones share the watcher.
#[derive(Clone)]
pub(crate) struct Bucket {
    stream: StreamClient,
    name: String,
    /// What this node reads, and so what its group must read.
    source: GroupSource,
    entries: watch::Sender<Entries>,
    /// When the bucket was created that was opened last, in nanoseconds since 1970.
    created: watch::Sender<i128>,
    /// Why the bucket that was opened last cannot be used.
    refusal: watch::Sender<Option<String>>,
}

impl Bucket {
    pub(crate) fn new(stream: StreamClient, settings: &Settings) -> Self {
        Self {
            stream,
            name: settings.group.clone(),
            source: GroupSource::new(settings),
            entries: watch::Sender::default(),
            created: watch::Sender::default(),
            refusal: watch::Sender::default(),
        }
    }

    /// The entries that the watcher has received or this node has written.
    pub(crate) fn entries(&self) -> watch::Receiver<Entries> {
        self.entries.subscribe()
    }

    /// The reason and the remedy, if the bucket has another format or another source.
    pub(crate) fn refusal(&self) -> Option<String> {
        let entries = self.entries.borrow();
        let value = |key| entries.get(key).map(|entry: &Entry| &entry.value);
        value(FORMAT_KEY)
            .and_then(|format| self.refuse_format(format))
            .or_else(|| self.refuse_source(value(SOURCE_KEY)?))
            .or_else(|| self.refusal.borrow().clone())
    }

    fn refuse_format(&self, format: &[u8]) -> Option<String> {
        (format != FORMAT).then(|| {
            format!(
                "the bucket {} has the unsupported format {}; run the release that wrote it, or set another group",
                self.name,
                String::from_utf8_lossy(format)
            )
        })
    }

    fn refuse_source(&self, recorded: &[u8]) -> Option<String> {
        let recorded = match serde_json::from_slice::<GroupSource>(recorded) {
            Ok(recorded) if recorded == self.source => return None,
            Ok(recorded) => recorded.to_string(),
            Err(_) => String::from_utf8_lossy(recorded).into_owned(),
        };
        Some(format!(
            "the group {} reads {recorded}, but this node is set to read {}; if this is a separate deployment, set another group; to change what the whole group reads, update the settings of its nodes, and send projection rebuild to one of them",
            self.name, self.source
        ))
    }

    /// Why the source of the group keeps this node out. Records the source if the bucket has none.
    async fn check_source(&self, store: &Store) -> Result<Option<String>, StreamError> {
        loop {
            let entry = store.entry(SOURCE_KEY).await;
            let revision =
                match entry.map_err(|error| StreamError::server("return a key", error))? {
                    Some(entry) if entry.operation == Operation::Put => {
                        return Ok(self.refuse_source(&entry.value));
                    }
                    deleted => deleted.map_or(0, |entry| entry.revision),
                };
            let source = match self.initial_source(store).await {
                Err(missing @ StreamError::Missing { .. }) => return Ok(Some(missing.to_string())),
                source => source?,
            };
            match store.update(SOURCE_KEY, encode(&source), revision).await {
                Ok(_) => return Ok(self.refuse_source(&encode(&source))),
                // Another node was first, so its source counts.
                Err(error) if error.kind() == UpdateErrorKind::WrongLastRevision => {}
                Err(error) => return Err(StreamError::server("store a key", error)),
            }
        }
    }

    /// The source for a bucket that has none: that of its members, or else that of this node.
    async fn initial_source(&self, store: &Store) -> Result<GroupSource, StreamError> {
        if store.stream.cached_info().state.messages > 0 {
            let mut in_use = GroupSource::find_in_use(&self.stream.context, store).await;
            if !in_use.contains(&self.source)
                && let Some(source) = in_use.pop()
            {
                return Ok(source);
            }
        }
        // A misspelt stream must not reserve the group.
        self.stream.stream().await?;
        Ok(self.source.clone())
    }

    /// Makes the source of this node that of the group, if the bucket has its announcement `key`.
    ///
    /// A node of another deployment was never let in, so it has no announcement and changes
    /// nothing.
    pub(crate) async fn change_source(&self, key: &str) -> Result<(), StreamError> {
        let store = self.open_unchecked().await?;
        let format = get(&store, FORMAT_KEY).await?;
        let is_known_format = format.is_none_or(|format| format == FORMAT);
        if is_known_format && get(&store, key).await?.is_some() {
            self.stream.stream().await?;
            let stored = store.put(SOURCE_KEY, encode(&self.source)).await;
            stored.map_err(|error| StreamError::server("store a key", error))?;
            tracing::info!(source = %self.source, "changed what the group reads");
        }
        Ok(())
    }

    /// Refuses a bucket of another format or another source, and adds the markers that it lacks.
    async fn check(&self, store: &Store) -> Result<(), StreamError> {
        let found = get(store, FORMAT_KEY).await?;
        let refusal = match found.as_ref().and_then(|format| self.refuse_format(format)) {
            None => self.check_source(store).await?,
            refusal => refusal,
        };
        self.refusal.send_replace(refusal.clone());
        if let Some(refusal) = refusal {
            return Err(StreamError::server("provide a usable bucket", refusal));
        }
        if found.is_none() {
            // Another node may be first, and a bucket without the marker is valid.
            let _ = store.update(FORMAT_KEY, FORMAT.into(), 0).await;
        }
        Ok(())
    }

    /// Follows the bucket until the future is dropped, and creates it if there is none.
    pub(crate) async fn follow(&self) {
        const RETRY_INTERVAL: Duration = Duration::from_millis(500);
        loop {
            if let Err(error) = Box::pin(self.follow_once()).await {
                tracing::debug!(%error, bucket = self.name, "cannot follow the bucket");
            }
            sleep(RETRY_INTERVAL).await;
        }
    }

    /// Follows the bucket until the watcher ends, or another bucket of that name has taken its place. The watcher would wait there for revisions that are above those of the old one.
    async fn follow_once(&self) -> Result<(), StreamError> {
        let failed = |error| StreamError::server("watch the bucket", error);
        let store = self.open().await?;
        let followed = created(&store);
        let last = store.stream.cached_info().state.last_sequence;
        let mut latest = self.created.subscribe();
        let mut changes = store.watch_with_history(">").await.map_err(failed)?;
        // The stored entries are published together: with only some of the nodes, shards would move.
        let mut stored = Some(Entries::new());
        loop {
            let changed = tokio::select! {
                changed = changes.next() => changed,
                _ = latest.wait_for(|created| *created != followed) => return Ok(()),
            };
            let Some(changed) = changed else {
                return Ok(());
            };
            let changed = changed.map_err(|error| StreamError::server("deliver a key", error))?;
            // The pending count cannot be used: servers before 2.10 miscount it.
            let is_complete = changed.revision >= last;
            match &mut stored {
                Some(entries) => apply(entries, changed),
                None => self.entries.send_modify(|entries| apply(entries, changed)),
            }
            if let Some(entries) = stored.take_if(|_| is_complete) {
                self.entries.send_replace(entries);
            }
        }
    }

    async fn open(&self) -> Result<Store, StreamError> {
        let store = self.open_unchecked().await?;
        Box::pin(self.check(&store)).await?;
        Ok(store)
    }

    async fn open_unchecked(&self) -> Result<Store, StreamError> {
        let store = match self.stream.context.get_key_value(&self.name).await {
            Ok(store) => store,
            Err(error) if error.kind() == KeyValueErrorKind::GetBucket => self.create().await?,
            Err(error) => return Err(StreamError::server("open the bucket", error)),
        };
        let created = created(&store);
        self.created
            .send_if_modified(|known| std::mem::replace(known, created) != created);
        Ok(store)
    }

    /// Creates the stream of the bucket. The call of the client library cannot be used, because it does not understand the account information of servers before 2.10.
    async fn create(&self) -> Result<Store, StreamError> {
        let name = &self.name;
        let config = Config {
            name: format!("KV_{name}"),
            description: Some("nodes and decisions of a projection group".to_owned()),
            subjects: vec![format!("$KV.{name}.>")],
            max_messages_per_subject: 1,
            discard: DiscardPolicy::New,
            allow_rollup: true,
            deny_delete: true,
            allow_direct: true,
            ..Config::default()
        };
        let created = self.stream.context.create_stream(config).await;
        // Another node may have created it first, or an operator with more replicas.
        match (self.stream.context.get_key_value(name).await, created) {
            (Ok(store), _) => Ok(store),
            (Err(_), Err(error)) => Err(StreamError::server("create the bucket", error)),
            (Err(error), Ok(_)) => Err(StreamError::server("open the bucket", error)),
        }
    }

    /// Writes `value` unconditionally.
    pub(crate) async fn put(&self, key: &str, value: &impl Serialize) -> Result<(), StreamError> {
        let store = self.open().await?;
        let put = store.put(key, encode(value)).await;
        put.map(drop)
            .map_err(|error| StreamError::server("store a key", error))
    }

    /// Writes `value` if the key still has `revision`, which is 0 for a new key. Returns `false` if another node has changed it.
    pub(crate) async fn update(
        &self,
        key: &str,
        value: &impl Serialize,
        revision: u64,
    ) -> Result<bool, StreamError> {
        let store = self.open().await?;
        let value = encode(value);
        let updated = store.update(key, value.clone(), revision).await;
        let revision = match updated {
            Ok(revision) => revision,
            Err(error) if error.kind() == UpdateErrorKind::WrongLastRevision => return Ok(false),
            Err(error) => return Err(StreamError::server("store a key", error)),
        };
        // The watcher may be late, and the next decision is based on this one.
        self.entries
            .send_modify(|entries| put(entries, key, value, revision));
        Ok(true)
    }

    /// Removes the key without a delete marker, since those of old nodes would accumulate.
    pub(crate) async fn remove(&self, key: &str) -> Result<(), StreamError> {
        let stream = self.open().await?.stream;
        let subject = format!("$KV.{}.{key}", self.name);
        let purged = stream.purge().filter(subject).await;
        purged.map_err(|error| StreamError::server("remove a key", error))?;
        self.entries.send_modify(|entries| {
            entries.remove(key);
        });
        Ok(())
    }
}

async fn get(store: &Store, key: &str) -> Result<Option<Bytes>, StreamError> {
    let value = store.get(key).await;
    value.map_err(|error| StreamError::server("return a key", error))
}

fn created(store: &Store) -> i128 {
    store.stream.cached_info().created.unix_timestamp_nanos()
}

fn apply(entries: &mut Entries, changed: kv::Entry) {
    match changed.operation {
        Operation::Put => put(entries, &changed.key, changed.value, changed.revision),
        Operation::Delete | Operation::Purge => drop(entries.remove(&changed.key)),
    }
}

/// Stores a value unless a later one is known: the watcher may lag behind the writes of this node.
fn put(entries: &mut Entries, key: &str, value: Bytes, revision: u64) {
    let known = entries.get(key);
    if known.is_none_or(|known| known.revision < revision) {
        let entry = Entry {
            value,
            revision,
            seen: Instant::now(),
        };
        entries.insert(key.to_owned(), entry);
    }
}

fn encode(value: &impl Serialize) -> Bytes {
    let bytes = serde_json::to_vec(value);
    bytes.expect("plans and members are always JSON").into()
}
