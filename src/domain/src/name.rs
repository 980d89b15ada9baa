//! Names: one newtype for each kind of name.

use std::{cmp::Ordering, fmt, str::FromStr, sync::Arc};

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The maximum length of a name in bytes. Folder names and labels are made from names.
const NAME_BYTES_MAX: usize = 63;

/// A text that is not a valid name.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum NameError {
    /// An empty text.
    #[error("a {kind} cannot be empty")]
    Empty {
        /// The kind of name.
        kind: &'static str,
    },
    /// A text of more than 63 bytes.
    #[error("{kind} {name:?} is {length} bytes long; at most {NAME_BYTES_MAX} are allowed")]
    TooLong {
        /// The kind of name.
        kind: &'static str,
        /// The rejected text.
        name: String,
        /// Its length in bytes.
        length: usize,
    },
    /// A character that is not allowed in a folder name or label.
    #[error(
        "{kind} {name:?} contains {found:?}; use letters, digits, '_', '-' and '.', and begin with a letter or digit"
    )]
    BadCharacter {
        /// The kind of name.
        kind: &'static str,
        /// The rejected text.
        name: String,
        /// The first invalid character.
        found: char,
    },
}

fn check(kind: &'static str, text: &str) -> Result<Arc<str>, NameError> {
    let Some(first) = text.chars().next() else {
        return Err(NameError::Empty { kind });
    };
    let bad = if first.is_ascii_alphanumeric() {
        text.chars()
            .find(|c| !c.is_ascii_alphanumeric() && !matches!(c, '_' | '-' | '.'))
    } else {
        Some(first)
    };
    if let Some(found) = bad {
        return Err(NameError::BadCharacter {
            kind,
            name: text.to_owned(),
            found,
        });
    }
    if text.len() > NAME_BYTES_MAX {
        return Err(NameError::TooLong {
            kind,
            name: text.to_owned(),
            length: text.len(),
        });
    }
    Ok(text.into())
}

/// Compares numbers by value and other text by its bytes; equal texts by all their bytes.
fn natural(left: &str, right: &str) -> Ordering {
    if left == right {
        return Ordering::Equal;
    }
    let (mut a, mut b) = (left.as_bytes(), right.as_bytes());
    while let (Some(x), Some(y)) = (a.first(), b.first()) {
        let order = if x.is_ascii_digit() && y.is_ascii_digit() {
            let (run_a, run_b) = (take_number(&mut a), take_number(&mut b));
            run_a.len().cmp(&run_b.len()).then_with(|| run_a.cmp(run_b))
        } else {
            (a, b) = (&a[1..], &b[1..]);
            x.cmp(y)
        };
        if order.is_ne() {
            return order;
        }
    }
    a.len().cmp(&b.len()).then_with(|| left.cmp(right))
}

/// Removes the leading digits from `text` and returns them without leading zeros.
fn take_number<'a>(text: &mut &'a [u8]) -> &'a [u8] {
    let end = text
        .iter()
        .position(|c| !c.is_ascii_digit())
        .unwrap_or(text.len());
    let (digits, rest) = text.split_at(end);
    *text = rest;
    let zeros = digits.iter().take_while(|c| **c == b'0').count();
    &digits[zeros..]
}

macro_rules! name {
    ($(#[$doc:meta])* $type:ident, $kind:literal) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[serde(try_from = "String", into = "String")]
        pub struct $type(Arc<str>);

        impl $type {
            /// The name as text.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        /// Natural order: `NODE_2` before `NODE_10`.
        impl Ord for $type {
            fn cmp(&self, other: &Self) -> Ordering {
                natural(&self.0, &other.0)
            }
        }

        impl PartialOrd for $type {
            fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                Some(self.cmp(other))
            }
        }

        impl FromStr for $type {
            type Err = NameError;

            fn from_str(text: &str) -> Result<Self, NameError> {
                check($kind, text).map(Self)
            }
        }

        impl TryFrom<String> for $type {
            type Error = NameError;

            fn try_from(text: String) -> Result<Self, NameError> {
                text.parse()
            }
        }

        impl From<$type> for String {
            fn from(name: $type) -> Self {
                name.0.as_ref().to_owned()
            }
        }

        impl fmt::Display for $type {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }
    };
}

name!(
    /// The name of a node in a feature, such as `NODE_1`.
    NodeName,
    "node name"
);
name!(
    /// The name of an application, such as `openraft-kv`.
    AppName,
    "application name"
);
name!(
    /// The name of an endpoint of a node, such as `http` or `p2p`.
    EndpointName,
    "endpoint name"
);
name!(
    /// The name of a kind of node, such as `sentinel`.
    KindName,
    "kind name"
);
name!(
    /// The name of a cluster that `trellis up` started, such as `demo`.
    ClusterName,
    "cluster name"
);
name!(
    /// The id of one run of the harness; labels everything that the run owns.
    RunId,
    "run id"
);

/// The id of a node on its own network, as the node reports it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct PeerId(Arc<str>);

impl PeerId {
    /// Accepts any text.
    pub fn new(id: impl Into<Arc<str>>) -> Self {
        Self(id.into())
    }

    /// The id as text.
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for PeerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_a_valid_folder_name() {
        for bad in ["", ".", "..", "-x", "a/b", "a b", "a\0", "ä"] {
            assert!(bad.parse::<NodeName>().is_err(), "{bad:?} was accepted");
        }
        assert_eq!("NODE_1".parse::<NodeName>().unwrap().as_str(), "NODE_1");
        assert!("a".repeat(NAME_BYTES_MAX).parse::<NodeName>().is_ok());
        assert!("a".repeat(NAME_BYTES_MAX + 1).parse::<NodeName>().is_err());
    }

    #[test]
    fn names_sort_in_natural_order() {
        let mut names: Vec<NodeName> = ["NODE_10", "NODE_2", "NODE_1", "NODE_02", "A", "NODE"]
            .map(|n| n.parse().unwrap())
            .into();
        names.sort();
        let sorted: Vec<&str> = names.iter().map(NodeName::as_str).collect();
        assert_eq!(
            sorted,
            ["A", "NODE", "NODE_1", "NODE_02", "NODE_2", "NODE_10"]
        );
    }

    #[test]
    fn an_error_names_the_invalid_character() {
        let error = "NODE/1".parse::<NodeName>().unwrap_err().to_string();
        assert!(
            error.starts_with("node name \"NODE/1\" contains '/'"),
            "{error}"
        );
    }
}
