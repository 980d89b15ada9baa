//! The four kinds of failure.

use std::fmt;

use serde::{Deserialize, Serialize};

/// What a failure says about the system under test. No kind is a pass.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum VerdictKind {
    /// The evidence shows that the system broke a claim.
    Violation,
    /// The machine, a backend or Trellis could not do its part.
    Environment,
    /// A feature, an application file or a driver is wrong.
    Mistake,
    /// There is too little evidence either way. A kind of a later release is read as this one.
    #[serde(other)]
    Inconclusive,
}

impl VerdictKind {
    /// The kind of a claim that was not shown to be true.
    pub fn of_unmet(is_refuted: bool) -> Self {
        if is_refuted {
            Self::Violation
        } else {
            Self::Inconclusive
        }
    }

    /// The kind of several failures together. `None` stands for a failure of the user's own code, which need not have one.
    pub fn of_all(kinds: impl IntoIterator<Item = Option<Self>>) -> Option<Self> {
        let rank = |kind: &Option<Self>| match kind {
            Some(Self::Violation) => 0,
            // It may be a violation, which no other kind must hide.
            None => 1,
            Some(Self::Mistake) => 2,
            Some(Self::Environment) => 3,
            // Each of the others can explain a lack of evidence.
            Some(Self::Inconclusive) => 4,
        };
        kinds.into_iter().min_by_key(rank).flatten()
    }

    /// What it means, in a few words.
    pub fn meaning(self) -> &'static str {
        match self {
            Self::Violation => "the system broke a claim",
            Self::Environment => "the machine, a backend or Trellis could not do its part",
            Self::Mistake => "a feature, an application file or a driver is wrong",
            Self::Inconclusive => "too little evidence either way",
        }
    }
}

/// Its name in events and reports.
impl fmt::Display for VerdictKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.serialize(f)
    }
}

#[cfg(test)]
mod tests {
    use super::VerdictKind::{self, Environment, Inconclusive, Mistake, Violation};

    #[test]
    fn the_kind_of_several_failures_does_not_depend_on_their_order() {
        let ranked = [
            Some(Violation),
            None,
            Some(Mistake),
            Some(Environment),
            Some(Inconclusive),
        ];
        for (index, &higher) in ranked.iter().enumerate() {
            for &lower in &ranked[index..] {
                assert_eq!(VerdictKind::of_all([higher, lower]), higher);
                assert_eq!(VerdictKind::of_all([lower, higher]), higher);
            }
        }
    }
}
