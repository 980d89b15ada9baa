//! Tests of the store. Those that kill processes are in `tests/projection/kills.rs`.

use std::{iter, sync::mpsc, time::Duration};

use serde_json::json;

use super::*;
use crate::types::{StoredView, TenantScope};

const BYTES_MAX: usize = 64 << 20;

fn table(generation: u32) -> ViewTable {
    ViewTable::new(&"account".into(), generation)
}

fn key(tenant: &str, id: &str) -> ViewKey {
    ViewKey::new(tenant.into(), "account".into(), id.into()).unwrap()
}

fn checkpoint(shards: ShardSet, sequence: u64) -> Checkpoint {
    Checkpoint {
        shards,
        sequence,
        published: Some(1),
        stream_created: 7,
        source: "EVENTS".to_owned(),
        program: "p".to_owned(),
        complete: true,
    }
}

fn view(number: u64) -> Vec<u8> {
    let view = StoredView {
        view: json!({ "number": number }),
        last_seq: number,
        applied: 1,
        program: "p".into(),
    };
    view.encode()
}

fn ids(
    store: &ViewStore,
    table: &ViewTable,
    shards: ShardSet,
    tenant: &str,
    from: &str,
) -> Vec<String> {
    let scope = TenantScope::new(&tenant.into());
    let snapshot = store.snapshot().unwrap();
    let views = snapshot.scan(table, shards, &scope, from).unwrap();
    views.map(|view| view.unwrap().0.to_string()).collect()
}

#[test]
fn views_are_scanned_by_tenant_and_shard_in_id_order() {
    let folder = tempfile::tempdir().unwrap();
    let store = ViewStore::open(folder.path(), BYTES_MAX).unwrap();
    let mut part = Part::new(table(1), vec![checkpoint(ShardSet::ALL, 3)]);
    for (tenant, id) in [
        ("b", "2"),
        ("a", "1"),
        ("b", "1"),
        ("b:c", "1"),
        ("b", "3:x"),
    ] {
        part.put(&key(tenant, id), Some(view(1)));
    }
    let mut other = Part::new(table(2), vec![checkpoint(ShardSet::ALL, 3)]);
    other.put(&key("b", "0"), Some(view(1)));
    store.commit(&mut [part, other]).unwrap();
    assert_eq!(
        ids(&store, &table(1), ShardSet::ALL, "b", ""),
        ["1", "2", "3:x"]
    );
    assert_eq!(
        ids(&store, &table(1), ShardSet::ALL, "b", "2"),
        ["2", "3:x"]
    );
    assert_eq!(ids(&store, &table(2), ShardSet::ALL, "b", ""), ["0"]);
    let shard: ShardSet = [ShardId::of(&key("b", "2"))].into_iter().collect();
    assert_eq!(ids(&store, &table(1), shard, "b", ""), ["2"]);
    let snapshot = store.snapshot().unwrap();
    assert_eq!(snapshot.tables().unwrap(), [table(1), table(2)]);
    assert_eq!(snapshot.checkpoint(&table(1), shard).unwrap(), Some(3));
    assert_eq!(snapshot.checkpoint(&table(3), shard).unwrap(), None);
}

#[test]
fn clearing_removes_the_views_of_its_shards_only() {
    let folder = tempfile::tempdir().unwrap();
    let store = ViewStore::open(folder.path(), BYTES_MAX).unwrap();
    let keys: Vec<_> = (0..500).map(|id| key("", &format!("{id:03}"))).collect();
    for generation in [1, 2] {
        let mut part = Part::new(table(generation), vec![checkpoint(ShardSet::ALL, 3)]);
        for key in &keys {
            part.put(key, Some(view(1)));
        }
        store.commit(&mut [part]).unwrap();
    }
    let surplus: ShardSet = ShardSet::ALL.iter().take(20).collect();
    let mut clearing = Clearing::new(table(1), surplus);
    while store.clear(&mut clearing, 64).unwrap() {}
    let left = keys
        .iter()
        .filter(|key| !surplus.contains(ShardId::of(key)));
    let left: Vec<_> = left.map(|key| key.id().to_string()).collect();
    assert_eq!(ids(&store, &table(1), ShardSet::ALL, "", ""), left);
    assert_eq!(ids(&store, &table(2), ShardSet::ALL, "", "").len(), 500);
}

#[test]
fn a_second_process_is_refused_and_the_store_is_unchanged() {
    let folder = tempfile::tempdir().unwrap();
    let store = ViewStore::open(folder.path(), BYTES_MAX).unwrap();
    let second = ViewStore::open(folder.path(), BYTES_MAX).err();
    std::assert_matches!(second, Some(StorageError::Locked(_)));
    assert_eq!(
        store.snapshot().unwrap().served(&"account".into()).unwrap(),
        None
    );
    store.serve(&table(2)).unwrap();
    let id = store.id().to_owned();
    drop(store);
    let store = ViewStore::open(folder.path(), BYTES_MAX).unwrap();
    let served = store.snapshot().unwrap().served(&"account".into()).unwrap();
    assert_eq!((store.id(), served), (&*id, Some(table(2))));
}

/// MDBX ended the process when it was asked for its size while another thread changed pages.
#[test]
fn the_store_can_be_read_while_another_thread_writes() {
    let folder = tempfile::tempdir().unwrap();
    let store = ViewStore::open(folder.path(), BYTES_MAX).unwrap();
    std::thread::scope(|scope| {
        let writing = scope.spawn(|| {
            for number in 0..200 {
                let mut part = Part::new(table(1), vec![checkpoint(ShardSet::ALL, number)]);
                for id in 0..50 {
                    part.put(&key("", &format!("{}", id * 37 % 50)), Some(view(number)));
                }
                store.commit(&mut [part]).unwrap();
            }
        });
        while !writing.is_finished() {
            assert!(store.used_bytes() > 0);
            let snapshot = store.snapshot().unwrap();
            let sequence = snapshot.checkpoint(&table(1), ShardSet::ALL).unwrap();
            for (_, bytes) in snapshot
                .entries(&table(1), b"")
                .unwrap()
                .map(Result::unwrap)
            {
                let view = StoredView::decode(&bytes).unwrap();
                assert_eq!(Some(view.last_seq), sequence);
            }
        }
    });
}

#[test]
fn a_full_store_reports_it_and_continues_with_more_room() {
    let folder = tempfile::tempdir().unwrap();
    let store = ViewStore::open(folder.path(), 4 << 20).unwrap();
    let large = |sequence: u64| {
        let mut part = Part::new(table(1), vec![checkpoint(ShardSet::ALL, sequence)]);
        part.put(&key("", &sequence.to_string()), Some(vec![b' '; 100_000]));
        [part]
    };
    let mut last = 0;
    let error = loop {
        match store.commit(&mut large(last + 1)) {
            Ok(()) => last += 1,
            Err(error) => break error,
        }
        assert!(last < 1_000, "the store never became full");
    };
    std::assert_matches!(error, StorageError::Full(_));
    drop(store);
    let store = ViewStore::open(folder.path(), BYTES_MAX).unwrap();
    let found = store
        .snapshot()
        .unwrap()
        .checkpoint(&table(1), ShardSet::ALL);
    assert_eq!(found.unwrap(), Some(last));
    store.commit(&mut large(last + 1)).unwrap();
}

#[test]
fn a_failed_read_is_repeated_once_on_a_new_snapshot() {
    let folder = tempfile::tempdir().unwrap();
    let store = ViewStore::open(folder.path(), BYTES_MAX).unwrap();
    let commit = |bytes: Vec<u8>| {
        let mut part = Part::new(table(1), vec![checkpoint(ShardSet::ALL, 1)]);
        part.put(&key("", "a"), Some(bytes));
        store.commit(&mut [part]).unwrap();
    };
    let read_view = |snapshot: &Snapshot| snapshot.view(&table(1), &key("", "a"));
    commit(b"damaged".to_vec());
    let mut reader = store.reader();
    let mut attempts = 0;
    let failed = reader.read(|snapshot| {
        attempts += 1;
        read_view(snapshot)
    });
    assert!(failed.is_err());
    assert_eq!(attempts, 2);

    // The snapshot of the reader still has the damaged view.
    commit(view(7));
    assert_eq!(reader.read(read_view).unwrap().unwrap().last_seq, 7);
}

#[test]
fn a_read_waits_while_all_snapshot_slots_are_taken() {
    let folder = tempfile::tempdir().unwrap();
    let store = ViewStore::open(folder.path(), BYTES_MAX).unwrap();
    let (sender, results) = mpsc::channel();
    std::thread::scope(|scope| {
        let snapshots: Vec<_> = iter::from_fn(|| store.snapshot().ok()).collect();
        scope.spawn(|| sender.send(store.reader().read(Snapshot::tables).is_ok()));
        assert!(results.recv_timeout(Duration::from_millis(100)).is_err());
        drop(snapshots);
        assert_eq!(results.recv(), Ok(true));
    });
}
