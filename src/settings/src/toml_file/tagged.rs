//! Locates an error in a list of tables whose key `type` selects the other keys.
//!
//! Serde copies such a table before it reads it, and the copy has no positions. So the culprit is the key that causes the same error alone.

use std::ops::Range;

use serde::de::DeserializeOwned;
use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

const TAG: &str = "type";

/// The key, if there is one, and the position that cause `message` in the top-level list `path` of `text`.
pub(super) fn locate<T: DeserializeOwned>(
    text: &str,
    path: &str,
    message: &str,
) -> Option<(Option<String>, Range<usize>)> {
    let mut document = DeTable::parse(text).ok()?;
    let (list, tables) = document.get_mut().remove_entry(path)?;
    let fails_with = |table: DeTable<'_>| {
        let table = Spanned::new(0..0, DeValue::Table(table));
        let only = DeValue::Array([table].into_iter().collect());
        let mut document = document.clone();
        let root = document.get_mut();
        root.insert(list.clone(), Spanned::new(0..0, only));
        let error = T::deserialize(toml::Deserializer::from(document)).err();
        error.is_some_and(|error| error.message() == message)
    };
    let (table, heading) = tables.get_ref().as_array()?.iter().find_map(|table| {
        let keys = table.get_ref().as_table()?;
        fails_with(keys.clone()).then(|| (keys, table.span()))
    })?;
    if message.starts_with("missing field") {
        return Some((None, heading));
    }
    let tag = table.get_key_value(TAG)?;
    let mut keys = std::iter::once(tag).chain(table);
    let culprit = keys.find(|entry| {
        let entries = [tag, *entry].map(|(key, value)| (key.clone(), value.clone()));
        fails_with(entries.into_iter().collect())
    });
    Some(match culprit {
        Some((key, _)) if message.starts_with("unknown field") => (None, key.span()),
        Some((key, value)) => (Some(key.get_ref().to_string()), value.span()),
        None => (None, heading),
    })
}
