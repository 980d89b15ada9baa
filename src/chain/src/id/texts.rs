//! Ids in notations other than 64 hexadecimal digits, such as Base58.
//!
//! Such an id is the hash of its text, so that all ids can be copied and compared as 32 bytes. The text is kept for requests and messages.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::RwLock;
use sha2::{Digest as _, Sha256};

use super::IdError;

const BYTES_MAX: usize = 256;
/// A short id may be a counter, whose beginning would say nothing.
const WHOLE_CHARS_MAX: usize = 20;
const SHORT_CHARS: usize = 8;

static TEXTS: RwLock<BTreeMap<[u8; 32], Arc<str>>> = RwLock::new(BTreeMap::new());

/// The text of the id with these bytes; `None` for an id of 64 hexadecimal digits.
pub fn text_of(bytes: &[u8; 32]) -> Option<Arc<str>> {
    let texts = TEXTS.read();
    texts.get(bytes).cloned()
}

pub(super) fn hash(text: &str) -> Result<[u8; 32], IdError> {
    let has_gap = text.contains(|it: char| it.is_whitespace() || it.is_control());
    if has_gap || !(1..=BYTES_MAX).contains(&text.len()) {
        return Err(IdError::new(text, "an id: one word of at most 256 bytes"));
    }
    // Without the prefix, a text would be the same id as its own SHA-256 in hexadecimal digits.
    let hash = Sha256::new_with_prefix("id as text:").chain_update(text);
    Ok(hash.finalize().into())
}

/// The hash of `text`, from which [`text_of`] leads back to it.
pub(super) fn keep(text: &str) -> Result<[u8; 32], IdError> {
    let bytes = hash(text)?;
    let mut texts = TEXTS.write();
    texts.entry(bytes).or_insert_with(|| text.into());
    Ok(bytes)
}

pub(super) fn shortened(text: &str) -> String {
    if text.chars().count() <= WHOLE_CHARS_MAX {
        return text.to_owned();
    }
    text.chars().take(SHORT_CHARS).collect()
}
