//! Ids of blocks, transactions, outputs and owners, the same for all kinds of nodes.

mod texts;

use std::{fmt, str::FromStr, sync::Arc};

use serde::{Deserialize, Deserializer, de::Error as _};
use thiserror::Error;

pub use self::texts::text_of;

/// A text that is not an id.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{text:?} is not {expected}")]
pub struct IdError {
    text: String,
    expected: &'static str,
}

impl IdError {
    fn new(text: &str, expected: &'static str) -> Self {
        let text = text.chars().take(80).collect();
        Self { text, expected }
    }
}

/// A map by id whose clones share their structure. The default hash function would take a third of the time of a change.
pub(crate) type IdMap<K, V> =
    rpds::HashTrieMap<K, V, archery::ArcTK, foldhash::quality::RandomState>;

fn from_hex(text: &str) -> Option<[u8; 32]> {
    let mut bytes = [0; 32];
    hex::decode_to_slice(text.trim_prefix("0x"), &mut bytes).ok()?;
    Some(bytes)
}

/// The id of a block: 32 bytes in the order in which nodes show them, or [a text in another notation](BlockId::from_text).
///
/// ```
/// use trellis_chain::BlockId;
///
/// let id: BlockId = format!("0x{}", "AB".repeat(32)).parse()?;
/// assert_eq!(id.to_string(), "ab".repeat(32));
/// assert_eq!(id.short(), "abababab");
/// # Ok::<_, trellis_chain::IdError>(())
/// ```
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct BlockId([u8; 32]);

/// The id of a transaction: 32 bytes in the order in which nodes show them, or [a text in another notation](TxId::from_text).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TxId([u8; 32]);

macro_rules! id_of_32_bytes {
    ($id:ident) => {
        impl $id {
            /// The id with these bytes.
            pub const fn from_bytes(bytes: [u8; 32]) -> Self {
                Self(bytes)
            }

            /// The id that a node writes as `text`, in any notation.
            ///
            /// 64 hexadecimal digits are read in either case, and with or without `0x`. Any other id is displayed exactly as it was given.
            ///
            /// # Errors
            /// A text that is empty, has more than 256 bytes, or has white space.
            pub fn from_text(text: &str) -> Result<Self, IdError> {
                from_hex(text)
                    .map_or_else(|| texts::keep(text), Ok)
                    .map(Self)
            }

            /// The bytes of the id, or the hash of one in another notation.
            pub const fn as_bytes(&self) -> &[u8; 32] {
                &self.0
            }

            /// The first eight digits after the zeros that proof of work puts in front, or the beginning of an id in another notation.
            pub fn short(&self) -> String {
                if let Some(text) = text_of(&self.0) {
                    return texts::shortened(&text);
                }
                let zeros = self.0.iter().take_while(|byte| **byte == 0).count();
                let from = 2 * zeros.min(28);
                self.to_string()[from..from + 8].to_owned()
            }
        }

        impl FromStr for $id {
            type Err = IdError;

            fn from_str(text: &str) -> Result<Self, IdError> {
                let invalid = || IdError::new(text, "an id of 64 hexadecimal digits");
                from_hex(text).map(Self).ok_or_else(invalid)
            }
        }

        impl fmt::Display for $id {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match text_of(&self.0) {
                    Some(text) => f.write_str(&text),
                    None => self.0.iter().try_for_each(|byte| write!(f, "{byte:02x}")),
                }
            }
        }

        impl fmt::Debug for $id {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}({})", stringify!($id), self.short())
            }
        }

        impl<'de> Deserialize<'de> for $id {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                let text = String::deserialize(deserializer)?;
                text.parse().map_err(D::Error::custom)
            }
        }
    };
}

id_of_32_bytes!(BlockId);
id_of_32_bytes!(TxId);

impl TxId {
    /// As [`TxId::from_text`], for the lists of blocks and mempools. Their ids are only compared, so their texts take no memory.
    #[doc(hidden)]
    pub fn listed(text: &str) -> Result<Self, IdError> {
        from_hex(text)
            .map_or_else(|| texts::hash(text), Ok)
            .map(Self)
    }
}

/// The id of one output of a transaction: a note id in hexadecimal digits, or `txid:index`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
pub struct OutputId(Arc<str>);

/// The owner of an output: a public key or an address.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
pub struct Owner(Arc<str>);

macro_rules! shared_text {
    ($text:ident) => {
        impl $text {
            /// The text as nodes write it.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl<T: Into<Arc<str>>> From<T> for $text {
            fn from(text: T) -> Self {
                Self(text.into())
            }
        }

        impl fmt::Display for $text {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }
    };
}

shared_text!(OutputId);
shared_text!(Owner);

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_are_parsed_in_either_case_and_with_or_without_prefix() {
        let text = "00ff".repeat(16);
        let plain: BlockId = text.parse().unwrap();
        let prefixed: BlockId = format!("0x{}", text.to_uppercase()).parse().unwrap();

        assert_eq!(plain, prefixed);
        assert_eq!(plain.to_string(), text);
    }

    #[test]
    fn invalid_ids_are_refused() {
        for invalid in ["ab".to_owned(), "zz".repeat(32), "é".repeat(32)] {
            let error = invalid.parse::<TxId>().unwrap_err().to_string();
            assert!(error.ends_with("is not an id of 64 hexadecimal digits"));
        }
    }

    #[test]
    fn an_id_in_another_notation_keeps_its_text() {
        let base58 = "4vJ9JU1bJJE96FWSJKvHsmmFADCg4gpZQff4P3bkLKi";
        for (text, short) in [(base58, "4vJ9JU1b"), ("0xAB", "0xAB"), ("a/b+c=", "a/b+c=")] {
            let id = TxId::from_text(text).unwrap();
            assert_eq!((&*id.to_string(), &*id.short()), (text, short));
            assert_eq!(TxId::listed(text), Ok(id));
        }
        assert_ne!(TxId::from_text("Ab"), TxId::from_text("ab"));
        let digits = format!("0x{}", "AB".repeat(32));
        assert_eq!(TxId::from_text(&digits), digits.parse());
        for invalid in ["", "not found", &"a".repeat(257)] {
            BlockId::from_text(invalid).unwrap_err();
        }
    }

    #[test]
    fn the_short_form_skips_leading_zeros() {
        let worked: BlockId = format!("{}1234567890", "0".repeat(54)).parse().unwrap();
        let zero = BlockId::from_bytes([0; 32]);

        assert_eq!(worked.short(), "12345678");
        assert_eq!(zero.short(), "00000000");
    }
}
