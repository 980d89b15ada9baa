//! A group of nodes on a real server: in this process, or as processes that can be killed.
#![allow(dead_code, reason = "the benchmark uses a part of it")]

use std::{
    collections::BTreeMap,
    io::{BufRead, BufReader},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use async_nats::jetstream::{Context, stream::RetentionPolicy};
use projection::{
    manifest::ProjectionManifest,
    node::{Node, NodeStatus},
    settings::Settings,
    storage::ViewStore,
    types::ViewTable,
};
use tokio::{sync::watch, task::JoinHandle, time::timeout};

use crate::nats::{Nats, STREAM, servers, subject};

/// Far longer than anything here takes, so running out of it means that it does not happen.
pub(crate) const WITHIN: Duration = Duration::from_mins(2);

/// Balances by the aggregate, with the sequences that made them; and counts by event type, as views whose id is not an aggregate id.
pub(crate) const MANIFEST: &str = "projections:
- view_type: account
  poison: park-key
  program:
    language: dag/v1
    key: {event: aggregate_id}
    view:
      object:
        balance: {add: [{coalesce: [{view: balance}, 0]}, {event: payload.amount}]}
        applied: {append: {to: {view: applied}, value: {meta: stream_seq}, cap: 100000}}
- view_type: kind
  program:
    language: dag/v1
    key: {event: event_type}
    view: {object: {count: {add: [{coalesce: [{view: count}, 0]}, 1]}}}
";

/// The variable with the settings file that makes a child process run a node.
const CHILD: &str = "PROJECTION_TEST_NODE";
/// The line that such a node prints when it has committed something.
const COMMITTED: &str = "committed";

pub(crate) struct Group {
    pub(crate) nats: Nats,
    pub(crate) context: Context,
    pub(crate) folder: tempfile::TempDir,
}

impl Group {
    /// `None` where there is no server.
    pub(crate) async fn new() -> Option<Self> {
        Self::with(RetentionPolicy::Limits).await
    }

    pub(crate) async fn with(retention: RetentionPolicy) -> Option<Self> {
        let nats = Nats::start(&servers().into_iter().next()?);
        let context = nats.stream(retention).await;
        Some(Self {
            nats,
            context,
            folder: tempfile::tempdir().unwrap(),
        })
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// The settings of the node `name`, with more lines.
    pub(crate) fn settings(&self, name: &str, more: &str) -> PathBuf {
        let manifest = self.path("manifest.yaml");
        if !manifest.exists() {
            std::fs::write(&manifest, MANIFEST).unwrap();
        }
        let text = format!(
            "nats_url: {}\nstream: {stream}\ngroup: {stream}\nnode: {name}\nstorage_path: {}\nstorage_bytes_max: 1GiB\nmanifest: {}\n{more}\n",
            self.nats.url(),
            self.path(name).display(),
            manifest.display(),
            stream = *STREAM,
        );
        let file = self.path(&format!("{name}.yaml"));
        std::fs::write(&file, text).unwrap();
        file
    }

    /// A node in this process.
    pub(crate) async fn start(&self, name: &str, more: &str) -> Arc<Node> {
        start(&self.settings(name, more)).await
    }

    /// A node as a process of its own: the test `kills::child_process`.
    pub(crate) fn spawn(&self, name: &str, more: &str) -> Process {
        let log = std::fs::File::options()
            .create(true)
            .append(true)
            .open(self.path(&format!("{name}.log")));
        let log = log.unwrap();
        let child = Command::new(std::env::current_exe().unwrap())
            .args(["kills::child_process", "--exact", "--nocapture"])
            .env(CHILD, self.settings(name, more))
            .stdout(Stdio::piped())
            .stderr(log)
            .spawn();
        Process(child.unwrap())
    }

    /// Publishes the event `number` of one of a hundred accounts.
    pub(crate) async fn publish(&self, number: u64) -> u64 {
        publish(&self.context, number).await
    }

    /// Publishes one event for each account and JSON amount.
    pub(crate) async fn deposit(&self, deposits: &[(&str, &str)]) {
        for (account, amount) in deposits {
            let sent = self
                .context
                .publish(subject('x'), event(account, amount).into());
            sent.await.unwrap().await.unwrap();
        }
    }

    pub(crate) async fn publish_all(&self, numbers: std::ops::RangeInclusive<u64>) -> u64 {
        let mut last = 0;
        for number in numbers {
            last = self.publish(number).await;
        }
        last
    }

    /// The views of a node that reads the stream from its beginning.
    pub(crate) async fn clean_replay(&self, last: u64) -> BTreeMap<String, String> {
        let folder = tempfile::tempdir_in(self.folder.path()).unwrap();
        let mut settings = read(&self.settings("clean", ""));
        settings.group = format!("{}-{}", *STREAM, fastrand::u32(..));
        settings.storage_path = folder.path().to_owned();
        let node = start_with(&settings).await;
        until(&node, |status| status.has_reached(last)).await;
        let views = dump(&node.store());
        stop(node).await;
        let _ = self.context.delete_key_value(&settings.group).await;
        views
    }
}

pub(crate) async fn publish(context: &Context, number: u64) -> u64 {
    let event = event(&format!("a-{}", number % 101), "1");
    let sent = context.publish(subject('x'), event.into()).await.unwrap();
    sent.await.unwrap().sequence
}

/// An event of `account` whose amount is the JSON `amount`.
pub(crate) fn event(account: &str, amount: &str) -> String {
    format!(
        r#"{{"aggregate_id":"{account}","aggregate_type":"account","event_type":"Deposited","payload":{{"amount":{amount}}},"timestamp":"2026-01-01T00:00:00Z"}}"#
    )
}

pub(crate) fn read(file: &Path) -> Settings {
    Settings::load(Some(file), &BTreeMap::new()).unwrap()
}

pub(crate) async fn start(file: &Path) -> Arc<Node> {
    start_with(&read(file)).await
}

pub(crate) async fn start_with(settings: &Settings) -> Arc<Node> {
    let manifest = ProjectionManifest::load(&settings.manifest).unwrap();
    let begun = Instant::now();
    loop {
        match Node::start(settings, manifest.clone()).await {
            Ok(node) => return node,
            // The process before it has been killed, and the system has not noticed yet.
            Err(error) => assert!(begun.elapsed() < WITHIN, "{error}"),
        }
        tokio::time::sleep(Duration::from_millis(5)).await;
    }
}

/// Stops a node and closes its store.
pub(crate) async fn stop(node: Arc<Node>) {
    node.stop().await;
}

/// Waits until the status of `node` is as wanted.
pub(crate) async fn until(node: &Node, wanted: impl FnMut(&NodeStatus) -> bool) -> NodeStatus {
    let mut status: watch::Receiver<NodeStatus> = node.status();
    let waited = timeout(WITHIN, status.wait_for(wanted)).await;
    let found = waited.map(|status| status.expect("it runs").clone());
    found.unwrap_or_else(|_| panic!("timed out; last status: {:?}", node.status().borrow()))
}

/// Polls until there is a result.
pub(crate) async fn poll<T>(goal: &str, mut poll: impl AsyncFnMut() -> Option<T>) -> T {
    let begun = Instant::now();
    loop {
        if let Some(answer) = poll().await {
            return answer;
        }
        assert!(begun.elapsed() < WITHIN, "timed out waiting until {goal}");
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

pub(crate) fn table(view_type: &str, generation: u32) -> ViewTable {
    ViewTable::new(&view_type.into(), generation)
}

/// All bytes of all views of a generation.
pub(crate) fn dump_of(store: &ViewStore, table: &ViewTable) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
    for (key, value) in store
        .snapshot()
        .unwrap()
        .entries(table, b"")
        .unwrap()
        .map(Result::unwrap)
    {
        all.insert(format!("{} {}", table.view_type, text(&key)), text(&value));
    }
    all
}

/// All bytes of all views that are served.
pub(crate) fn dump(store: &ViewStore) -> BTreeMap<String, String> {
    let mut all = BTreeMap::new();
    for view_type in ["account", "kind"] {
        let served = store.snapshot().unwrap().served(&view_type.into()).unwrap();
        all.extend(served.map_or_default(|table| dump_of(store, &table)));
    }
    all
}

/// Runs a node, if this is a child process.
pub(crate) async fn run_child_node() {
    let Some(settings) = std::env::var_os(CHILD) else {
        return;
    };
    let node = start(Path::new(&settings)).await;
    let furthest = |status: &NodeStatus| {
        let checkpoints = status.generations.iter().map(|one| one.checkpoint);
        checkpoints.max().unwrap_or(0)
    };
    let stored = furthest(&node.status().borrow());
    until(&node, |status| furthest(status) > stored).await;
    println!("{COMMITTED}");
    // Until the process is killed.
    std::future::pending::<()>().await;
}

/// A process that is killed when it is dropped.
pub(crate) struct Process(Child);

impl Process {
    /// Waits until it has committed something since its start.
    pub(crate) fn has_committed(&mut self) {
        let printed = self.0.stdout.take().expect("it is called once");
        let mut lines = BufReader::new(printed).lines().map_while(Result::ok);
        assert!(lines.any(|line| line.contains(COMMITTED)), "it has ended");
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// How long the load waits after each event, to leave CPU time for the nodes.
const LOAD_PAUSE: Duration = Duration::from_millis(1);

/// A background publisher.
pub(crate) struct Load {
    stop: Arc<AtomicBool>,
    task: JoinHandle<u64>,
}

impl Load {
    pub(crate) fn start(group: &Group) -> Self {
        let (stop, context) = (Arc::new(AtomicBool::new(false)), group.context.clone());
        let stopping = Arc::clone(&stop);
        let task = tokio::spawn(async move {
            let mut number = 0;
            let mut last = 0;
            while !stopping.load(Ordering::Relaxed) {
                last = publish(&context, number).await;
                number += 1;
                tokio::time::sleep(LOAD_PAUSE).await;
            }
            last
        });
        Self { stop, task }
    }

    /// The last sequence.
    pub(crate) async fn end(self) -> u64 {
        self.stop.store(true, Ordering::Relaxed);
        self.task.await.unwrap()
    }
}
