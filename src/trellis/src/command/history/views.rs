//! The views in the store of a record, which the projection node of Trellis 0.0.1 wrote.

use std::{io, path::Path};

use serde_json::{Map, Value};

use super::mdbx::{Entry, Snapshot};

/// Each view, and the member that orders its rows by time. Other rows are in the order of their ids.
const VIEWS: [(&str, Option<&str>); 6] = [
    ("leader_history", Some("from_ms")),
    ("node_uptime", None),
    ("heads", None),
    ("reorgs", Some("at_ms")),
    ("sync_lag", None),
    ("record", None),
];

/// All rows of the store in `file`, by view. It takes no lock, so no file changes.
pub(super) fn read(file: &Path) -> io::Result<Map<String, Value>> {
    let store = Snapshot::open(file)?;
    let mut views = Map::new();
    for (view, time) in VIEWS {
        let mut rows = rows(&store, view)?;
        if let Some(time) = time {
            rows.sort_by_key(|row| row.get(time).and_then(Value::as_u64));
        }
        views.insert(view.to_owned(), rows.into());
    }
    Ok(views)
}

/// The rows of the served generation of `view`, each with its `id`.
fn rows(store: &Snapshot, view: &str) -> io::Result<Vec<Map<String, Value>>> {
    let mut generations = table(store, "a")?.into_iter();
    let Some((_, generations)) = generations.find(|(key, _)| key == view.as_bytes()) else {
        return Ok(Vec::new());
    };
    let served = &serde_json::from_slice::<Value>(&generations)?["served"];
    let entries = table(store, &format!("v|{view}@{served}"))?;
    entries.iter().map(row).collect()
}

fn row((key, value): &Entry) -> io::Result<Map<String, Value>> {
    let key = String::from_utf8_lossy(key);
    // The key begins with the only tenant, which is the run.
    let id = key.split_once(':').map_or(&*key, |(_, id)| id);
    let id = id.replace("%3A", ":").replace("%25", "%");
    let mut entry: Map<String, Value> = serde_json::from_slice(value)?;
    let mut row: Map<String, Value> =
        serde_json::from_value(entry.remove("v").unwrap_or_default())?;
    row.insert("id".to_owned(), id.into());
    Ok(row)
}

/// Tables were reused after a rebuild: the table `d` maps the name in the file to the current one.
fn table(store: &Snapshot, name: &str) -> io::Result<Vec<Entry>> {
    let (directory, name) = (store.entries(b"d")?, name.as_bytes());
    match directory.iter().find(|(_, current)| current == name) {
        Some((stored, _)) => store.entries(stored),
        None if directory.iter().any(|(stored, _)| stored == name) => Ok(Vec::new()),
        None => store.entries(name),
    }
}
