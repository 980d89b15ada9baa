//! Quantifiers, such as `every node`, and their evaluation while some nodes do not answer.

use std::{fmt, str::FromStr};

use trellis_domain::{KindName, NodeName};

/// The nodes that must meet a condition.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Quantifier {
    /// `every node`
    Every,
    /// `no node`
    No,
    /// `exactly 2 nodes`
    Exactly(usize),
    /// `at least 2 nodes`
    AtLeast(usize),
    /// `at most 2 nodes`
    AtMost(usize),
    /// `a majority of the nodes`: of all nodes of the cluster, stopped ones included.
    Majority,
    /// One node, by its name.
    Node(NodeName),
}

/// The number of nodes for each result of a condition.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    /// Nodes that meet it.
    pub(crate) yes: usize,
    /// Nodes that do not.
    pub(crate) no: usize,
    /// Nodes that did not answer.
    pub(crate) unknown: usize,
    /// All nodes of the cluster, stopped ones included.
    pub(crate) cluster: usize,
}

impl Quantifier {
    /// Splits `every sentinel node` into `every node` and the kind.
    pub fn split_kind(text: &str) -> (String, Option<KindName>) {
        let mut words: Vec<&str> = text.split(' ').collect();
        let position = match words[..] {
            ["every" | "no", _, "node"] => 1,
            ["exactly", _, _, "node" | "nodes"] => 2,
            ["at", "least" | "most", _, _, "node" | "nodes"] => 3,
            ["a", "majority", "of", "the", _, "nodes"] => 4,
            _ => return (text.to_owned(), None),
        };
        match words.remove(position).parse() {
            Ok(kind) => (words.join(" "), Some(kind)),
            Err(_) => (text.to_owned(), None),
        }
    }

    /// Whether the claim holds; `None` if that depends on nodes that did not answer.
    pub(crate) fn evaluate(&self, tally: Tally) -> Option<bool> {
        let polled = tally.yes + tally.no + tally.unknown;
        let mut possible = (tally.yes..=tally.yes + tally.unknown)
            .map(|count| self.holds(count, polled, tally.cluster));
        let first = possible.next()?;
        possible.all(|other| other == first).then_some(first)
    }

    /// Whether the claim holds if `count` of the `polled` nodes meet the condition.
    fn holds(&self, count: usize, polled: usize, cluster: usize) -> bool {
        match self {
            // An empty cluster must not pass.
            Self::Every | Self::Node(_) => polled > 0 && count == polled,
            Self::No => count == 0,
            Self::Exactly(wanted) => count == *wanted,
            Self::AtLeast(wanted) => count >= *wanted,
            Self::AtMost(wanted) => count <= *wanted,
            Self::Majority => 2 * count > cluster,
        }
    }

    /// Whether the claim is for `node`.
    pub(crate) fn concerns(&self, node: &NodeName) -> bool {
        !matches!(self, Self::Node(name) if name != node)
    }

    /// Rejects quantifiers with which a wait would pass before anything has happened.
    ///
    /// # Errors
    /// A quantifier that would pass at once, with advice.
    pub fn check_awaitable(&self) -> Result<(), String> {
        let instead = match self {
            Self::No | Self::AtMost(0) => "to wait for an end, write `exactly 0 nodes`",
            Self::AtLeast(0) => return Err(format!("`{self}` is always true")),
            Self::AtMost(_) => "to wait for a number, write `exactly`",
            _ => return Ok(()),
        };
        Err(format!(
            "`{self} .. within` would pass at once; {instead}, and for something that must never happen `for 10 seconds, {self} ..`"
        ))
    }
}

impl FromStr for Quantifier {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let number = |text: &str| {
            let number = text.split(' ').next().unwrap_or_default();
            number
                .parse()
                .map_err(|_| format!("{text:?} has no number"))
        };
        Ok(match text {
            "every node" => Self::Every,
            "no node" => Self::No,
            "a majority of the nodes" => Self::Majority,
            _ if let Some(rest) = text.strip_prefix("exactly ") => Self::Exactly(number(rest)?),
            _ if let Some(rest) = text.strip_prefix("at least ") => Self::AtLeast(number(rest)?),
            _ if let Some(rest) = text.strip_prefix("at most ") => Self::AtMost(number(rest)?),
            _ => {
                let name = text.trim_prefix("node ").trim_matches('"').parse();
                Self::Node(name.map_err(|error| format!("{error}"))?)
            }
        })
    }
}

impl fmt::Display for Quantifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nodes = |count: &usize| if *count == 1 { "node" } else { "nodes" };
        match self {
            Self::Every => f.write_str("every node"),
            Self::No => f.write_str("no node"),
            Self::Exactly(count) => write!(f, "exactly {count} {}", nodes(count)),
            Self::AtLeast(count) => write!(f, "at least {count} {}", nodes(count)),
            Self::AtMost(count) => write!(f, "at most {count} {}", nodes(count)),
            Self::Majority => f.write_str("a majority of the nodes"),
            Self::Node(name) => name.fmt(f),
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn quantifiers() -> impl Strategy<Value = Quantifier> {
        prop_oneof![
            Just(Quantifier::Every),
            Just(Quantifier::No),
            Just(Quantifier::Majority),
            (0..5_usize).prop_map(Quantifier::Exactly),
            (0..5_usize).prop_map(Quantifier::AtLeast),
            (0..5_usize).prop_map(Quantifier::AtMost),
        ]
    }

    proptest! {
        #[test]
        fn a_verdict_holds_for_all_possible_missing_answers(
            quantifier in quantifiers(),
            seen in prop::collection::vec(prop::option::of(any::<bool>()), 0..5),
            stopped in 0..3_usize,
        ) {
            let cluster = seen.len() + stopped;
            let tally = |answers: &[Option<bool>]| {
                let count = |wanted| answers.iter().filter(|answer| **answer == wanted).count();
                Tally { yes: count(Some(true)), no: count(Some(false)), unknown: count(None), cluster }
            };
            let verdict = quantifier.evaluate(tally(&seen));
            let silent = seen.iter().filter(|answer| answer.is_none()).count();
            let mut verdicts = Vec::new();
            for said in 0..1_u32 << silent {
                let mut bits = (0..silent).map(|bit| said >> bit & 1 == 1);
                let complete: Vec<_> = seen.iter().map(|answer| answer.or_else(|| bits.next())).collect();
                verdicts.push(quantifier.evaluate(tally(&complete)).expect("all have answered"));
            }
            let agreed = verdicts.iter().all(|other| *other == verdicts[0]).then_some(verdicts[0]);
            prop_assert_eq!(verdict, agreed);
        }

        #[test]
        fn quantifiers_round_trip_through_text(quantifier in quantifiers()) {
            prop_assert_eq!(quantifier.to_string().parse(), Ok(quantifier));
        }
    }

    #[test]
    fn every_node_is_false_without_nodes() {
        assert_eq!(Quantifier::Every.evaluate(Tally::default()), Some(false));
    }

    #[test]
    fn a_majority_counts_stopped_nodes() {
        let two_of_five = Tally {
            yes: 2,
            cluster: 5,
            ..Tally::default()
        };
        assert_eq!(Quantifier::Majority.evaluate(two_of_five), Some(false));
    }

    #[test]
    fn a_majority_is_more_than_half() {
        for (yes, cluster, expected) in [(1, 2, false), (3, 5, true), (4, 7, true)] {
            let tally = Tally {
                yes,
                cluster,
                ..Tally::default()
            };
            assert_eq!(Quantifier::Majority.evaluate(tally), Some(expected));
        }
    }

    #[test]
    fn only_a_name_excludes_other_nodes() {
        let node = "NODE_1".parse().unwrap();
        for (text, expected) in [
            ("NODE_1", true),
            ("NODE_2", false),
            ("at most 1 node", true),
        ] {
            let quantifier: Quantifier = text.parse().unwrap();
            assert_eq!(quantifier.concerns(&node), expected, "{text}");
            assert_eq!(quantifier.to_string(), text);
        }
    }

    #[test]
    fn trivially_true_quantifiers_cannot_be_awaited() {
        for (quantifier, is_valid) in [
            ("no node", false),
            ("at most 1 node", false),
            ("at least 0 nodes", false),
            ("exactly 0 nodes", true),
            ("NODE_1", true),
        ] {
            let quantifier: Quantifier = quantifier.parse().unwrap();
            assert_eq!(
                quantifier.check_awaitable().is_ok(),
                is_valid,
                "{quantifier}"
            );
        }
    }
}
