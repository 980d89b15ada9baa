//! The handle of the fold thread: its settings, its messages, and how it is started and stopped.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    panic::{AssertUnwindSafe, catch_unwind},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
        mpsc,
    },
    thread,
    time::Duration,
};

use readable::panic_text;
use tokio::sync::{Notify, OwnedSemaphorePermit, oneshot, watch};

use super::{
    FoldWorker, OpenBatch,
    commit::Committer,
    decode::Tenancy,
    feeds::{Feed, Feeds},
};
use crate::{
    manifest::Projection,
    metrics::Metrics,
    node::{NodeStatus, Role},
    shards::ShardSet,
    storage::ViewStore,
    stream::{Delivery, StreamState},
    types::{ViewTable, ViewType},
};

/// The settings of the fold thread.
#[derive(Debug, Clone)]
pub(crate) struct FoldOptions {
    pub(crate) tenancy: Tenancy,
    /// The source, as written in checkpoints.
    pub(crate) source: String,
    pub(crate) batch_events_max: usize,
    pub(crate) batch_delay: Duration,
    /// For cached views.
    pub(crate) memory_max: usize,
    pub(crate) quarantine_events_max: usize,
}

/// A generation of views that the node keeps.
#[derive(Clone)]
pub(crate) struct Assignment {
    pub(crate) projection: Projection,
    pub(crate) role: Role,
    pub(crate) shards: ShardSet,
    /// The first event to read.
    pub(crate) from: u64,
    /// Events before this one may be missing.
    pub(crate) gap: u64,
    /// Events that are skipped if they cannot be applied.
    pub(crate) dropped: Arc<BTreeSet<u64>>,
}

/// Events of one feed, or the message that there are none up to a sequence.
pub(crate) struct Chunk {
    pub(crate) feed: u64,
    pub(crate) events: Vec<Delivery>,
    /// The sequence and time of the last message of the stream, if all events up to it have been received.
    pub(crate) end: Option<(u64, i128)>,
    pub(crate) pending: u64,
    /// Room in the queue, until the chunk is folded.
    pub(crate) _room: Option<OwnedSemaphorePermit>,
}

/// Messages to the fold thread.
pub(crate) enum Input {
    Chunk(Chunk),
    /// All generations that the node keeps from now on.
    Assign(Vec<Assignment>),
    /// Reassign the feeds for this state of the stream, and reply with all of them.
    Attach(StreamState, oneshot::Sender<Vec<Feed>>),
    /// A feed has ended.
    Detach(u64),
    /// The pending plan of this type is in the bucket. It is removed from the store before any later assignment is written.
    PlanPublished(ViewType),
    Committed,
    /// The clearing with this number has ended.
    Cleared(ViewTable, u64),
    /// The committer has given up, because the store has failed, or is full while the node stops.
    GivenUp,
    /// Commit the folded events, and end.
    Stop,
}

/// Sends messages to the fold thread.
#[derive(Clone)]
pub(crate) struct FoldHandle {
    inputs: mpsc::Sender<Input>,
    is_stopping: Arc<AtomicBool>,
}

impl FoldHandle {
    /// Starts the fold thread and the committer. Both end after [`Input::Stop`]; then `committed` is closed.
    pub(crate) fn start(
        store: Arc<ViewStore>,
        options: FoldOptions,
        metrics: Arc<Metrics>,
        status: watch::Sender<NodeStatus>,
        committed: watch::Sender<u64>,
        wake: Arc<Notify>,
    ) -> Self {
        let (inputs, received) = mpsc::channel();
        let (jobs, taken) = mpsc::channel();
        let is_stopping = Arc::default();
        let committer = Committer {
            is_stopping: Arc::clone(&is_stopping),
            store: Arc::clone(&store),
            inputs: inputs.clone(),
            committed,
            status: status.clone(),
            metrics: Arc::clone(&metrics),
        };
        let worker = FoldWorker {
            store,
            options,
            metrics,
            status: status.clone(),
            wake,
            jobs,
            waiting: VecDeque::new(),
            generations: BTreeMap::new(),
            feeds: Feeds::default(),
            open: OpenBatch::default(),
            batch: 1,
            is_writing: false,
            clearings: 0,
        };
        let handle = Self {
            inputs,
            is_stopping,
        };
        handle.spawn("commit", status.clone(), move || committer.run(&taken));
        handle.spawn("fold", status, move || worker.run(&received));
        handle
    }

    /// Starts a thread. Its panic fails the node, because the views would never advance again.
    fn spawn(
        &self,
        name: &'static str,
        status: watch::Sender<NodeStatus>,
        run: impl FnOnce() + Send + 'static,
    ) {
        let handle = self.clone();
        let thread = thread::Builder::new().name(name.to_owned()).spawn(move || {
            if let Err(panic) = catch_unwind(AssertUnwindSafe(run)) {
                let text = panic_text(&*panic);
                let reason = format!("the {name} thread panicked: {text}");
                status.send_modify(|status| status.fail(reason));
                // The fold thread may be waiting for the committer.
                handle.send(Input::GivenUp);
            }
        });
        thread.expect("the system can start a thread");
    }

    /// Commits the folded events, and ends both threads. If the store cannot be written, they end without the commit.
    pub(crate) fn stop(&self) {
        self.is_stopping.store(true, Ordering::Relaxed);
        self.send(Input::Stop);
    }

    /// Sends `input`. After the thread has ended it is lost, like all events that were not committed.
    pub(crate) fn send(&self, input: Input) {
        let _ = self.inputs.send(input);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_of_a_thread_fails_the_node() {
        let (inputs, received) = mpsc::channel();
        let handle = FoldHandle {
            inputs,
            is_stopping: Arc::default(),
        };
        let status = watch::Sender::new(NodeStatus::default());
        handle.spawn("commit", status.clone(), || panic!("a bug"));
        drop(handle);
        assert!(matches!(received.recv(), Ok(Input::GivenUp)));
        let failed = status.borrow().failed.clone();
        assert_eq!(failed.unwrap(), "the commit thread panicked: a bug");
    }
}
