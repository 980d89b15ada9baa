//! The stores that earlier releases wrote, with their stream; see `tests/stored/README.md`.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::TcpListener,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
    time::Duration,
};

use projection::{
    manifest::ProjectionManifest,
    node::{Node, NodeStatus},
    quarantine::Fault,
    settings::Settings,
    storage::ViewStore,
};
use serde_json::{Value, json};
use signet_libmdbx::{Environment, WriteFlags};
use tempfile::{TempDir, tempdir};
use tokio::time::{sleep, timeout};

use crate::{
    nats::{self, Nats},
    node::WITHIN,
};

pub(crate) const FORMAT_2: &str = "format-2";
/// The group of the sample of format 2. The other tests use `other`, which has no bucket.
const GROUP: &str = "sample";

/// Stored views as `{type} {key} {bytes}`.
pub(crate) type Views = BTreeSet<String>;

/// A server with the 60 events of the samples, and the bucket of format 2.
pub(crate) struct Server {
    pub(crate) nats: Nats,
    _folder: TempDir,
}

impl Server {
    pub(crate) fn start() -> Option<Self> {
        let Some(program) = nats::servers().into_iter().find(|it| it.is_file()) else {
            nats::skip_without_process();
            return None;
        };
        let folder = tempdir().unwrap();
        unpack("nats", folder.path());
        unpack("bucket", folder.path());
        Some(Self {
            nats: Nats::start_with(&program, &["-sd", folder.path().to_str().unwrap()]),
            _folder: folder,
        })
    }

    /// Removes all events.
    pub(crate) async fn purge(&self) {
        let stream = self.nats.context().await.get_stream("EVENTS").await;
        assert_eq!(stream.unwrap().purge().await.unwrap().purged, 60);
    }

    /// Publishes the events 61 to 80.
    pub(crate) async fn publish_later(&self) {
        let context = self.nats.context().await;
        for line in fs::read_to_string(file("later.txt")).unwrap().lines() {
            let (subject, event) = line.split_once(' ').unwrap();
            let sent = context.publish(subject.to_owned(), event.to_owned().into());
            sent.await.unwrap().await.unwrap();
        }
    }

    pub(crate) async fn bucket(&self, group: &str) -> async_nats::jetstream::kv::Store {
        self.nats
            .context()
            .await
            .get_key_value(group)
            .await
            .unwrap()
    }
}

/// A copy of a store, with the settings of its node.
pub(crate) struct Sample {
    pub(crate) folder: TempDir,
    pub(crate) settings: Value,
    _silent: TcpListener,
}

impl Sample {
    /// Without a `server`, the node gets an address that does not answer.
    pub(crate) fn new(name: &str, server: Option<&Server>) -> Self {
        let (folder, silent) = (
            tempdir().unwrap(),
            TcpListener::bind("127.0.0.1:0").unwrap(),
        );
        let unreachable = format!("nats://{}", silent.local_addr().unwrap());
        let path = folder.path().join("views");
        unpack(name, &path);
        let by_subject = name.starts_with("redb-shards");
        let settings = json!({
            "nats_url": server.map_or(unreachable, |server| server.nats.url()),
            "stream": "EVENTS",
            "subjects": if by_subject { vec!["events.*.>"] } else { vec![] },
            "group": if name == FORMAT_2 { GROUP } else { "other" },
            "node": name,
            "storage_path": path,
            "storage_bytes_max": "64MiB",
            "manifest": file(if name == "mdbx" { "rolled-back.yaml" } else { "manifest.yaml" }),
            "multi_tenant": true,
            "query_tokens": {"north": "north", "south": "south"},
            "keep_old": "1000000h",
        });
        Self {
            folder,
            settings,
            _silent: silent,
        }
    }

    pub(crate) fn path(&self) -> PathBuf {
        self.settings["storage_path"].as_str().unwrap().into()
    }

    /// Replaces the folder of a shard by that of another sample.
    pub(crate) fn take_shard(&self, shard: u32, from: &str) {
        let (other, name) = (Self::new(from, None), format!("shard-{shard}"));
        let _ = fs::remove_dir_all(self.path().join(&name));
        fs::rename(other.path().join(&name), self.path().join(name)).unwrap();
    }

    pub(crate) fn settings_file(&self) -> PathBuf {
        let file = self.folder.path().join("settings.json");
        fs::write(&file, self.settings.to_string()).unwrap();
        file
    }

    pub(crate) async fn try_start(&self) -> Result<Arc<Node>, String> {
        let settings = Settings::load(Some(&self.settings_file()), &BTreeMap::new()).unwrap();
        let manifest = ProjectionManifest::load(&settings.manifest).unwrap();
        let started = Node::start(&settings, manifest).await;
        started.map_err(|error| readable::in_one_line(&error))
    }

    pub(crate) async fn start(&self) -> Arc<Node> {
        self.try_start().await.unwrap()
    }

    /// Asserts that the node does not start, says `wanted`, and changes nothing.
    pub(crate) async fn assert_refused(&self, wanted: &str) {
        let before = contents(&self.path());
        let error = self.try_start().await.err().expect("the store is refused");
        assert!(error.contains(wanted), "{error}");
        assert!(contents(&self.path()) == before, "the store has changed");
    }

    /// Asserts that each of the `original` files is in its place, or in the folder for replaced files.
    pub(crate) fn assert_kept(&self, original: &BTreeMap<PathBuf, Vec<u8>>) {
        let now = contents(&self.path());
        for (path, bytes) in original {
            let name = path.file_name().unwrap();
            let kept = ["format-1", "format-2"].map(|it| self.path().join(it).join(name));
            let mut places = kept.iter().chain([path]);
            assert!(
                places.any(|it| now.get(it) == Some(bytes)),
                "{} is lost",
                path.display()
            );
        }
    }

    /// Changes one entry of the MDBX store in `folder`.
    pub(crate) fn edit(
        &self,
        folder: &str,
        table: &str,
        key: &str,
        edit: impl FnOnce(&str) -> String,
    ) {
        let mut builder = Environment::builder();
        let environment = builder
            .set_max_dbs(64)
            .open(&self.path().join(folder))
            .unwrap();
        let transaction = environment.begin_rw_unsync().unwrap();
        let table = transaction.open_db(Some(table)).unwrap();
        let value: Vec<u8> = transaction
            .get(table.dbi(), key.as_bytes())
            .unwrap()
            .unwrap();
        let value = edit(str::from_utf8(&value).unwrap());
        transaction
            .put(table, key, value, WriteFlags::UPSERT)
            .unwrap();
        transaction.commit().unwrap();
    }
}

pub(crate) fn file(name: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../tests/stored/projection-store");
    let files = ["1", "2", "3"].map(|it| root.join(it).join(name));
    files.into_iter().find(|it| it.exists()).expect(name)
}

fn unpack(name: &str, folder: &Path) {
    fs::create_dir_all(folder).unwrap();
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(file(&format!("{name}.tar.gz")));
    assert!(tar.arg("-C").arg(folder).status().unwrap().success());
}

/// The rows that the earlier release answered at event `sequence`, each with its type and tenant.
pub(crate) fn rows(name: &str, sequence: u64) -> Vec<[String; 3]> {
    let text = fs::read_to_string(file(&format!("answers/{name}-{sequence}.txt"))).unwrap();
    let rows = text.lines().map(|line| {
        let mut parts = line.splitn(3, ' ');
        [(); 3].map(|()| parts.next().unwrap().to_owned())
    });
    rows.collect()
}

/// The same as stored views. Each view has the bytes that it has in the answer.
pub(crate) fn answered(name: &str, sequence: u64) -> Views {
    /// The hash of `account.yaml` in both releases.
    const PROGRAM: &str = "9c4303b589dac257";
    let views = rows(name, sequence).into_iter().map(|[view_type, tenant, text]| {
        let row: Value = serde_json::from_str(&text).unwrap();
        let id = row["id"].as_str().unwrap().replace('%', "%25").replace(':', "%3A");
        let view = row["view"].to_string();
        assert!(text.contains(&view), "{text}");
        let (last, applied) = (&row["last_seq"], &row["applied"]);
        format!(r#"{view_type} {tenant}:{id} {{"v":{view},"s":{last},"n":{applied},"p":"{PROGRAM}"}}"#)
    });
    let views: Views = views.collect();
    assert!(views.len() >= 26, "{views:?}");
    views
}

/// The served views of a store.
pub(crate) fn served(store: &ViewStore) -> Views {
    let (snapshot, mut views) = (store.snapshot().unwrap(), Views::new());
    for view_type in ["account", "lenient", "strict"] {
        let Some(table) = snapshot.served(&view_type.into()).unwrap() else {
            continue;
        };
        for entry in snapshot.entries(&table, &[]).unwrap() {
            let (key, bytes) = entry.unwrap();
            let [key, bytes] = [&key[..], &bytes].map(|it| str::from_utf8(it).unwrap());
            views.insert(format!("{view_type} {key} {bytes}"));
        }
    }
    views
}

/// The quarantine of the served generation: sequence, key of the view, and fault.
pub(crate) fn quarantine(store: &ViewStore, view_type: &str) -> Vec<(u64, String, Fault)> {
    let snapshot = store.snapshot().unwrap();
    let table = snapshot.served(&view_type.into()).unwrap().unwrap();
    let records = snapshot.records(&table).unwrap().into_iter();
    records
        .map(|(key, it)| (key.sequence, key.in_table, it.fault))
        .collect()
}

pub(crate) async fn until(node: &Node, goal: impl FnMut(&NodeStatus) -> bool) {
    let mut status = node.status();
    let is_reached = timeout(WITHIN, status.wait_for(goal)).await.is_ok();
    assert!(is_reached, "{:#?}", *node.status().borrow());
}

/// Waits until the served views of all `nodes` together are exactly `wanted`.
pub(crate) async fn until_served(nodes: &[&Node], wanted: &Views) {
    let all = || {
        nodes
            .iter()
            .flat_map(|node| served(&node.store()))
            .collect::<Views>()
    };
    let waiting = async {
        while all() != *wanted {
            sleep(Duration::from_millis(20)).await;
        }
    };
    let _ = timeout(WITHIN, waiting).await;
    assert_eq!(all(), *wanted);
}

/// Stops the node and closes its store.
pub(crate) async fn stop(node: Arc<Node>) {
    node.stop().await;
}

/// All files but the lock file of MDBX, which even readers write.
pub(crate) fn contents(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    if path.is_file() {
        return [(path.to_owned(), fs::read(path).unwrap())].into();
    }
    let paths = fs::read_dir(path).unwrap().map(|it| it.unwrap().path());
    let paths = paths.filter(|path| !path.ends_with("mdbx.lck"));
    paths.flat_map(|path| contents(&path)).collect()
}
