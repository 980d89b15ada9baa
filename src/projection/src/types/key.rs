//! Keys: composing, parsing and escaping, in one place.
//!
//! Parts are joined by `:`. Within a part, `:` is written `%3A` and `%` is written `%25`, and nothing else is escaped.
//! So no two views share a key, and the prefix of a tenant contains no key of another tenant.

use std::{
    borrow::Cow,
    fmt,
    hash::{Hash, Hasher},
};

use thiserror::Error;

use super::{TenantId, ViewId, ViewType};

/// The longest key that is composed. MDBX takes 2,022 bytes at its page size; the rest is reserved for prefixes.
pub const KEY_BYTES_MAX: usize = 1_900;

/// Why a key cannot be composed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum KeyError {
    /// The id is empty.
    #[error("the view id is empty")]
    EmptyId,
    /// The type is empty.
    #[error("the view type is empty")]
    EmptyType,
    /// The key is too long for a store.
    #[error("the key has {bytes} bytes, more than {KEY_BYTES_MAX}")]
    TooLong {
        /// Its length.
        bytes: usize,
    },
}

/// Names one view: `view:{tenant}:{type}:{id}`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ViewKey {
    tenant: TenantId,
    view_type: ViewType,
    id: ViewId,
}

impl ViewKey {
    /// The key of the view `id`.
    ///
    /// # Errors
    /// An empty type or id, or parts that are too long together.
    pub fn new(tenant: TenantId, view_type: ViewType, id: ViewId) -> Result<Self, KeyError> {
        if view_type.as_str().is_empty() {
            return Err(KeyError::EmptyType);
        }
        if id.as_str().is_empty() {
            return Err(KeyError::EmptyId);
        }
        let parts = [tenant.as_str(), view_type.as_str(), id.as_str()];
        let bytes = "view:::".len() + parts.map(escaped_len).iter().sum::<usize>();
        if bytes > KEY_BYTES_MAX {
            return Err(KeyError::TooLong { bytes });
        }
        Ok(Self {
            tenant,
            view_type,
            id,
        })
    }

    /// The tenant.
    pub fn tenant(&self) -> &TenantId {
        &self.tenant
    }

    /// The type of the view.
    pub fn view_type(&self) -> &ViewType {
        &self.view_type
    }

    /// The id of the view.
    pub fn id(&self) -> &ViewId {
        &self.id
    }

    /// Reverses [`ViewKey::in_table`].
    pub(crate) fn from_table(view_type: &ViewType, in_table: &str) -> Option<Self> {
        let (tenant, id) = in_table.split_once(':')?;
        let tenant = unescape(tenant)?.into();
        Self::new(tenant, view_type.clone(), unescape(id)?.into()).ok()
    }

    /// The key within the table of its type: `{tenant}:{id}`.
    pub(crate) fn in_table(&self) -> String {
        let tenant = escape(self.tenant.as_str());
        [&*tenant, ":", &*escape(self.id.as_str())].concat()
    }
}

/// Without the type, which keys that are compared have in common.
impl Hash for ViewKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.id.hash(state);
        self.tenant.hash(state);
    }
}

impl fmt::Display for ViewKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let tenant = escape(self.tenant.as_str());
        let view_type = escape(self.view_type.as_str());
        let id = escape(self.id.as_str());
        write!(f, "view:{tenant}:{view_type}:{id}")
    }
}

/// The views of one tenant, the only range that a scan can be opened on.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TenantScope {
    pub(crate) prefix: String,
}

impl TenantScope {
    /// The views of `tenant`.
    pub fn new(tenant: &TenantId) -> Self {
        Self {
            prefix: format!("{}:", escape(tenant.as_str())),
        }
    }

    /// The id in a key; `None` if the key belongs to another tenant.
    pub(crate) fn id_of(&self, in_table: &[u8]) -> Option<ViewId> {
        let rest = std::str::from_utf8(in_table)
            .ok()?
            .strip_prefix(&self.prefix)?;
        Some(unescape(rest)?.into())
    }
}

/// `text` as a part of a key.
pub(crate) fn escape(text: &str) -> Cow<'_, str> {
    if text.contains([':', '%']) {
        text.replace('%', "%25").replace(':', "%3A").into()
    } else {
        text.into()
    }
}

fn escaped_len(text: &str) -> usize {
    let escaped = text.bytes().filter(|byte| matches!(byte, b':' | b'%'));
    text.len() + 2 * escaped.count()
}

/// Reverses [`escape`]; `None` if `part` is not the result of it.
pub(crate) fn unescape(part: &str) -> Option<String> {
    let mut pieces = part.split('%');
    let mut text = pieces.next()?.to_owned();
    for piece in pieces {
        // One spelling for one text: `%3a` is refused, or two keys would name one view.
        let (sign, rest) = match piece.get(..2)? {
            "3A" => (':', &piece[2..]),
            "25" => ('%', &piece[2..]),
            _ => return None,
        };
        text.push(sign);
        text.push_str(rest);
    }
    Some(text)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Text that often has the characters that could break keys.
    fn hostile() -> impl Strategy<Value = String> {
        let piece = prop_oneof![
            Just(":".to_owned()),
            Just("%".to_owned()),
            Just("%3A".to_owned()),
            Just("%25".to_owned()),
            Just("@".to_owned()),
            Just("\0".to_owned()),
            "[a-c]{0,2}",
            "\\PC{0,2}",
        ];
        proptest::collection::vec(piece, 0..5).prop_map(|pieces| pieces.concat())
    }

    fn key() -> impl Strategy<Value = ViewKey> {
        (hostile(), hostile(), hostile()).prop_filter_map("empty", |(tenant, kind, id)| {
            ViewKey::new(tenant.into(), kind.into(), id.into()).ok()
        })
    }

    proptest! {
        #[test]
        fn a_view_key_is_read_back_as_it_was_composed(key in key()) {
            prop_assert_eq!(ViewKey::from_table(key.view_type(), &key.in_table()), Some(key));
        }

        #[test]
        fn no_two_tuples_share_a_key(one in key(), other in key()) {
            prop_assert_eq!(one == other, one.to_string() == other.to_string());
        }

        #[test]
        fn no_tenants_prefix_contains_the_key_of_another(tenant in hostile(), key in key()) {
            let tenant = TenantId::from(tenant);
            let scope = TenantScope::new(&tenant);
            let within = key.in_table().starts_with(&scope.prefix);
            prop_assert_eq!(within, &tenant == key.tenant());
            prop_assert_eq!(scope.id_of(key.in_table().as_bytes()).is_some(), within);
        }

        #[test]
        fn the_length_of_a_key_is_known_before_it_is_written(key in key()) {
            let bytes = key.to_string().len();
            let parts = [key.tenant.as_str(), key.view_type.as_str(), key.id.as_str()];
            prop_assert_eq!(bytes, 7 + parts.map(escaped_len).iter().sum::<usize>());
        }
    }

    #[test]
    fn escaping_separates_ambiguous_keys() {
        let of_a = ViewKey::new("a".into(), "b".into(), "c:1".into()).unwrap();
        let of_ab = ViewKey::new("a:b".into(), "c".into(), "1".into()).unwrap();
        assert_eq!(of_a.to_string(), "view:a:b:c%3A1");
        assert_eq!(of_ab.to_string(), "view:a%3Ab:c:1");
    }

    #[test]
    fn empty_and_oversized_keys_are_refused() {
        let long = "x".repeat(KEY_BYTES_MAX);
        let key = |kind: &str, id: &str| ViewKey::new(TenantId::default(), kind.into(), id.into());
        assert_eq!(key("account", ""), Err(KeyError::EmptyId));
        assert_eq!(key("", "1"), Err(KeyError::EmptyType));
        std::assert_matches!(key("account", &long), Err(KeyError::TooLong { bytes }) if bytes > KEY_BYTES_MAX);
    }
}
