//! A store of format 3 opens whole, and opening a store of format 1 without a node leaves it intact; see `tests/stored/README.md`.

mod bucket;

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
};

use projection::{
    manifest::ProjectionManifest,
    quarantine::Fault,
    settings::Settings,
    shards::ShardSet,
    storage::{StorageError, ViewStore},
    types::{ViewKey, ViewTable},
};
use rustix::fs::{FlockOperation, fcntl_lock};
use serde_json::{Value, json};
use signet_libmdbx::{DatabaseFlags, Environment, WriteFlags};
use tempfile::{TempDir, tempdir};

use crate::node::Node;

const PROGRAM: &str = env!("CARGO_BIN_EXE_projection");
const BYTES_MAX: usize = 64 << 20;

#[test]
fn every_setting_is_read_from_a_file_and_from_variables() {
    let file = sample("settings.yaml");
    let settings = Settings::load(Some(&file), &BTreeMap::new()).unwrap();
    assert_eq!(settings.storage_bytes_max, BYTES_MAX);
    assert_eq!(settings.keep_old.as_secs(), 7200);
    let text = fs::read_to_string(file).unwrap().replace(['[', ']'], "");
    let variables = text.lines().map(|line| {
        let (key, value) = line.split_once(": ").unwrap();
        (format!("PROJECTION_{}", key.to_uppercase()), value.into())
    });
    let same = Settings::load(None, &variables.collect()).unwrap();
    assert_eq!(format!("{same:?}"), format!("{settings:?}"));
}

#[test]
fn the_store_has_its_views_checkpoints_and_quarantine() {
    assert_content_of_format_3(store_of_format_3().path());
}

#[test]
fn a_node_serves_the_stored_views_without_the_stream() {
    let (folder, store) = (tempdir().unwrap(), store_of_format_3());
    let text = fs::read_to_string(sample("settings.yaml")).unwrap();
    let mut settings: Value = serde_saphyr::from_str(&text).unwrap();
    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    settings["nats_url"] = json!(format!("nats://{}", silent.local_addr().unwrap()));
    settings["storage_path"] = json!(store.path());
    settings["manifest"] = json!(sample("manifest.yaml"));
    let node = Node::start(Path::new(PROGRAM), folder.path(), settings);
    let query = ["query", "account", "--token=south-token"];
    let view = node.until(Path::new(PROGRAM), &query, "a-1");
    let view: Value = serde_json::from_str(&view).unwrap();
    assert_eq!(view["view"], json!({"balance": 100, "last": "Deposited"}));
}

#[test]
fn an_mdbx_store_of_format_1_is_refused() {
    for shard in ["", "shard-3"] {
        let folder = tempdir().unwrap();
        add_mdbx_of_format_1(&folder.path().join(shard));
        assert_refused_untouched(folder.path());
        // A backup may have only the data file.
        fs::remove_file(folder.path().join(shard).join("owner.lock")).unwrap();
        assert_refused_untouched(folder.path());
    }
}

#[test]
fn a_redb_store_of_format_1_is_refused() {
    for shard in ["", "shard-3"] {
        let folder = tempdir().unwrap();
        add_redb_of_format_1(&folder.path().join(shard));
        assert_refused_untouched(folder.path());
    }
}

#[test]
fn a_store_of_format_1_that_was_only_stamped_3_is_refused() {
    for add in [add_mdbx_of_format_1, add_redb_of_format_1] {
        for shard in ["", "shard-3"] {
            let folder = tempdir().unwrap();
            drop(ViewStore::open(folder.path(), BYTES_MAX).unwrap());
            add(&folder.path().join(shard));
            assert_refused_untouched(folder.path());
        }
    }
}

#[test]
fn views_that_were_stored_beside_format_1_still_open() {
    for add in [add_mdbx_of_format_1, add_redb_of_format_1] {
        for shard in ["", "shard-3"] {
            let folder = store_of_format_3();
            add(&folder.path().join(shard));
            assert_content_of_format_3(folder.path());
        }
    }
}

#[test]
fn leftovers_without_data_are_not_a_store_of_format_1() {
    let folder = tempdir().unwrap();
    fs::write(folder.path().join("owner.lock"), "").unwrap();
    fs::write(folder.path().join("mdbx.dat"), "").unwrap();
    fs::create_dir(folder.path().join("shard-0")).unwrap();
    for _ in 0..2 {
        await_closed(folder.path());
        let _open = ViewStore::open(folder.path(), BYTES_MAX).unwrap();
        let second = ViewStore::open(folder.path(), BYTES_MAX).err();
        std::assert_matches!(second, Some(StorageError::Locked(_)));
    }
}

/// A child that another test is starting has copies of the descriptors of a closed store, and with them its locks.
/// MDBX waits for these by itself, unless the child also has those of a refused attempt.
fn await_closed(folder: &Path) {
    for name in ["mdbx.dat", "mdbx.lck"] {
        if let Ok(file) = fs::File::options().write(true).open(folder.join(name)) {
            // No child inherits a lock of this kind.
            fcntl_lock(&file, FlockOperation::LockExclusive).unwrap();
        }
    }
}

fn sample(path: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    root.join("tests/stored/projection-store/3").join(path)
}

/// A writable copy of the store that a node made of `events.txt`.
fn store_of_format_3() -> TempDir {
    let folder = tempdir().unwrap();
    let bytes = fs::read(sample("views/mdbx.dat")).unwrap();
    fs::write(folder.path().join("mdbx.dat"), bytes).unwrap();
    folder
}

fn assert_content_of_format_3(folder: &Path) {
    let manifest = ProjectionManifest::load(&sample("manifest.yaml")).unwrap();
    let store = ViewStore::open(folder, BYTES_MAX).unwrap();
    let snapshot = store.snapshot().unwrap();
    for (name, generation, id, view, faults) in [
        (
            "account",
            1,
            "a-1",
            json!({"balance": 12, "last": "Deposited"}),
            &[
                (4, Fault::Contract),
                (5, Fault::Waiting),
                (6, Fault::Decode),
            ][..],
        ),
        (
            "total",
            2,
            "all",
            json!({"amount": 13}),
            &[(4, Fault::Contract), (6, Fault::Decode)],
        ),
    ] {
        let table = snapshot.served(&name.into()).unwrap().unwrap();
        assert_eq!(table, ViewTable::new(&name.into(), generation));
        assert_eq!(snapshot.checkpoint(&table, ShardSet::ALL).unwrap(), Some(6));
        let key = ViewKey::new("north".into(), name.into(), id.into()).unwrap();
        assert_eq!(snapshot.view(&table, &key).unwrap().unwrap().view, view);
        let records = snapshot.records(&table).unwrap().into_iter();
        let found: Vec<_> = records.map(|(key, it)| (key.sequence, it.fault)).collect();
        assert_eq!(found, faults);
        // With another hash, the node would build the views again.
        let program = &manifest.find(name).unwrap().program;
        assert_eq!(
            snapshot.checkpoints(&table).unwrap()[0].program,
            program.hash()
        );
    }
}

/// Creates the tables of format 1, with placeholder content.
fn add_mdbx_of_format_1(folder: &Path) {
    add_owner_lock(folder);
    let environment = Environment::builder().set_max_dbs(16).open(folder).unwrap();
    let transaction = environment.begin_rw_unsync().unwrap();
    for name in ["d", "c", "m", "a", "s", "v|account@1"] {
        let table = transaction.create_db(Some(name), DatabaseFlags::empty());
        transaction
            .put(table.unwrap(), b"key", b"{}", WriteFlags::UPSERT)
            .unwrap();
    }
    transaction.commit().unwrap();
}

fn add_redb_of_format_1(folder: &Path) {
    add_owner_lock(folder);
    fs::write(folder.join("views.redb"), "redb").unwrap();
}

fn add_owner_lock(folder: &Path) {
    fs::create_dir_all(folder).unwrap();
    fs::write(folder.join("owner.lock"), "").unwrap();
}

#[track_caller]
fn assert_refused_untouched(folder: &Path) {
    let before = contents(folder);
    let error = ViewStore::open(folder, BYTES_MAX).err();
    let error = error.expect("the store is refused").to_string();
    assert!(error.contains("unsupported store format 1"), "{error}");
    assert!(contents(folder) == before, "the store has changed");
}

/// All files but the lock file of MDBX, which even readers write.
fn contents(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    if path.is_file() {
        return [(path.to_owned(), fs::read(path).unwrap())].into();
    }
    let paths = fs::read_dir(path).unwrap().map(|it| it.unwrap().path());
    let paths = paths.filter(|path| !path.ends_with("mdbx.lck"));
    paths.flat_map(|path| contents(&path)).collect()
}
