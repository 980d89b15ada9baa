//! Kinds of nodes, such as data nodes and sentinels, or two versions of a program.

use std::{collections::BTreeMap, fmt, str::FromStr};

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::{KindName, NodeName};

/// The kinds of those nodes of a cluster that have one.
pub type NodeKinds = BTreeMap<NodeName, KindName>;

/// The number of nodes of each kind, written `2 data and 3 sentinel`. The nodes are numbered in this order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct KindCounts(Vec<(usize, KindName)>);

/// A text that is not a [`KindCounts`].
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("{0:?} is not a number above 0 with a kind; write them as in \"2 data and 3 sentinel\"")]
pub struct KindCountsError(String);

impl KindCounts {
    /// The number of all nodes.
    pub fn nodes(&self) -> usize {
        let counts = self.0.iter().map(|(count, _)| *count);
        counts.fold(0, usize::saturating_add)
    }

    /// The kinds.
    pub fn kinds(&self) -> impl Iterator<Item = &KindName> {
        self.0.iter().map(|(_, kind)| kind)
    }

    /// The kind of each of `nodes`, in their order.
    pub fn assign(&self, nodes: impl IntoIterator<Item = NodeName>) -> NodeKinds {
        nodes.into_iter().zip(self.of_each_node()).collect()
    }

    /// The kind of the first node, of the second one, and so on.
    #[doc(hidden)]
    pub fn of_each_node(&self) -> impl Iterator<Item = KindName> {
        let counts = self.0.iter();
        counts.flat_map(|(count, kind)| std::iter::repeat_n(kind.clone(), *count))
    }
}

impl FromStr for KindCounts {
    type Err = KindCountsError;

    fn from_str(text: &str) -> Result<Self, KindCountsError> {
        let text = text.replace(", and ", ",").replace(" and ", ",");
        let entry = |part: &str| {
            let (count, kind) = part.trim().split_once(' ')?;
            let count = count.parse().ok().filter(|count| *count > 0)?;
            Some((count, kind.trim().parse().ok()?))
        };
        let parts = text.split(',');
        let entries =
            parts.map(|part| entry(part).ok_or_else(|| KindCountsError(part.trim().to_owned())));
        entries.collect::<Result<_, _>>().map(Self)
    }
}

impl fmt::Display for KindCounts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = self.0.iter().map(|(count, kind)| format!("{count} {kind}"));
        f.write_str(&readable::joined(entries, " and "))
    }
}

impl TryFrom<String> for KindCounts {
    type Error = KindCountsError;

    fn try_from(text: String) -> Result<Self, KindCountsError> {
        text.parse()
    }
}

impl From<KindCounts> for String {
    fn from(counts: KindCounts) -> Self {
        counts.to_string()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nodes_get_their_kinds_in_order() {
        let counts: KindCounts = "1 b, 2 a, and 1 b".parse().unwrap();
        let names = (1..=counts.nodes()).map(|n| format!("N{n}").parse().unwrap());
        let kinds = counts.assign(names);
        let kinds: Vec<&str> = kinds.values().map(KindName::as_str).collect();
        assert_eq!(kinds, ["b", "a", "a", "b"]);
        assert_eq!(counts.to_string().parse(), Ok(counts));
    }

    #[test]
    fn a_count_needs_a_kind_and_a_node() {
        for text in ["", "3", "data", "0 data", "1 data,", "2 data nodes", "-1 a"] {
            assert!(text.parse::<KindCounts>().is_err(), "{text:?}");
        }
    }
}
