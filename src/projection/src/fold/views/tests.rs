//! Tests of the cache.

use serde_json::{Value, json};

use super::*;
use crate::storage::ViewStore;

fn key(id: u64) -> ViewKey {
    ViewKey::new("".into(), "account".into(), id.to_string().into()).unwrap()
}

fn stored(view: Value) -> StoredView {
    StoredView {
        view,
        last_seq: 1,
        applied: 1,
        program: "p".into(),
    }
}

#[test]
fn uncommitted_views_are_never_evicted() {
    let folder = tempfile::tempdir().unwrap();
    let store = ViewStore::open(folder.path(), 1 << 20).unwrap();
    let mut reader = store.reader();
    let table = ViewTable::new(&"account".into(), 1);
    let mut views = Views::default();
    for batch in 1..=3 {
        for id in 0..100 {
            let at = views
                .find(key(batch * 100 + id), &table, &mut reader)
                .unwrap();
            views.set(at, Some(stored(json!({ "id": id }))), batch);
        }
        if batch < 3 {
            views.close(|_, view| assert!(view.is_some()));
        }
    }
    // The second batch is being written, and the third one is open.
    views.evict(1);
    assert_eq!((views.entries.len(), views.changed()), (200, 100));
    for id in 200..400 {
        let at = views.find(key(id), &table, &mut reader).unwrap();
        assert!(views.view(at).is_some(), "{id}");
    }
    assert_eq!(views.entries.len(), 200);
    views.close(|_, _| {});
    views.evict(3);
    assert_eq!(views.bytes, 0);
}
