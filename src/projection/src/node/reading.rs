//! Reading: the subscriptions of a node, one task each.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::{sync::Semaphore, task::JoinSet, time::sleep};
use tokio_util::sync::CancellationToken;

use super::{Node, NodeState};
use crate::{
    fold::{Chunk, Feed, Input},
    stream::{StreamError, Subscription},
};

/// How many events are sent to the fold thread at once: few enough to stay in the caches of the processor until they are folded.
const CHUNK_EVENTS: usize = 1_000;
/// The limit for events that wait for the fold thread. Reading further ahead only takes CPU time from it.
const QUEUE_BYTES_MAX: u32 = 4 << 20;
/// How long after its last event a feed checks whether the stream has grown by other subjects.
const IDLE: Duration = Duration::from_secs(5);

/// The running feeds. Each ends when its token is cancelled.
#[derive(Default)]
pub(super) struct Readers {
    tokens: BTreeMap<u64, CancellationToken>,
    tasks: JoinSet<(u64, Result<(), StreamError>)>,
}

impl Readers {
    /// Starts and stops readers, so that exactly `feeds` are read.
    pub(super) fn read(&mut self, node: &Arc<Node>, feeds: Vec<Feed>) {
        self.tokens.retain(|id, stop| {
            let stays = feeds.iter().any(|feed| feed.id == *id);
            if !stays {
                stop.cancel();
            }
            stays
        });
        for feed in feeds {
            if self.tokens.contains_key(&feed.id) {
                continue;
            }
            let stop = CancellationToken::new();
            self.tokens.insert(feed.id, stop.clone());
            let node = Arc::clone(node);
            self.tasks.spawn(async move {
                let id = feed.id;
                tokio::select! {
                    ended = node.read(feed) => (id, ended),
                    () = stop.cancelled() => (id, Ok(())),
                }
            });
        }
    }

    /// Waits for a feed to end. Returns its error, unless it was replaced.
    pub(super) async fn ended(&mut self) -> Option<(u64, StreamError)> {
        let ended = self.tasks.join_next().await?;
        let (id, ended) = ended.expect("a reader does not panic");
        self.tokens.remove(&id);
        ended.err().map(|error| (id, error))
    }

    /// Waits until all readers have ended, as they do when the node stops.
    pub(super) async fn end(mut self) {
        while self.tasks.join_next().await.is_some() {}
    }

    pub(super) fn is_empty(&self) -> bool {
        self.tasks.is_empty()
    }
}

impl Node {
    /// The name of the consumer: no two nodes share one.
    fn durable(&self) -> String {
        let Self { settings, .. } = self;
        format!("{}-{}-{}", settings.group, settings.node, self.id())
    }

    async fn read(&self, feed: Feed) -> Result<(), StreamError> {
        let durable = feed.is_live.then(|| self.durable());
        // The server is much faster for a consumer that acknowledges nothing.
        let mut is_catching_up = feed.is_live && self.stream.is_far_behind(feed.from).await?;
        let subscribe = |from, durable| self.stream.subscribe(from, feed.created, durable);
        let first = durable.as_deref().filter(|_| !is_catching_up);
        let mut subscription = subscribe(feed.from, first).await?;
        if feed.is_live {
            self.status
                .send_modify(|status| status.state = NodeState::Running);
        }
        self.send_progress(&feed, None, subscription.pending);
        let queue_bytes = u32::try_from(self.settings.memory_max / 8)
            .map_or(QUEUE_BYTES_MAX, |bytes| bytes.min(QUEUE_BYTES_MAX));
        let room = Arc::new(Semaphore::new(queue_bytes as usize));
        let mut committed = self.committed.clone();
        loop {
            if is_catching_up && subscription.pending == 0 {
                is_catching_up = false;
                subscription = subscribe(subscription.next_sequence(), durable.as_deref()).await?;
            }
            tokio::select! {
                biased;
                () = self.stop.cancelled() => break,
                changed = committed.changed(), if feed.is_live => {
                    if changed.is_err() {
                        break;
                    }
                    let through = *committed.borrow_and_update();
                    subscription.acknowledge(through).await;
                }
                received = subscription.receive(CHUNK_EVENTS) => {
                    let bytes: usize = received.events.iter().map(|event| event.payload.len()).sum();
                    let bytes = u32::try_from(bytes).unwrap_or(u32::MAX).min(queue_bytes);
                    let room = Arc::clone(&room).acquire_many_owned(bytes).await;
                    let room = room.expect("the queue is never closed");
                    let events = received.events;
                    if let Some(last) = events.last() {
                        let (end, pending) = ((last.sequence, last.published), last.pending);
                        self.fold.send(Input::Chunk(Chunk {
                            feed: feed.id,
                            events,
                            end: Some(end),
                            pending,
                            _room: Some(room),
                        }));
                    }
                    if let Some(error) = received.ended {
                        return Err(error);
                    }
                }
                () = sleep(IDLE) => {
                    if let Some(end) = subscription.end_of_stream().await? {
                        self.send_progress(&feed, Some(end), 0);
                    }
                }
            }
        }
        if feed.is_live {
            self.acknowledge_all(subscription).await;
        }
        Ok(())
    }

    fn send_progress(&self, feed: &Feed, end: Option<(u64, i128)>, pending: u64) {
        self.fold.send(Input::Chunk(Chunk {
            feed: feed.id,
            events: Vec::new(),
            end,
            pending,
            _room: None,
        }));
    }

    /// Acknowledges the last commits while the node stops.
    async fn acknowledge_all(&self, mut subscription: Subscription) {
        let mut committed = self.committed.clone();
        // Closed when the last batch is in the store.
        while committed.changed().await.is_ok() {}
        let through = *committed.borrow();
        subscription.acknowledge(through).await;
        self.stream.flush().await;
    }
}
