//! The parameter type `{amount}`.

use std::{fmt, str::FromStr};

use cucumber::Parameter;

crate::parameter!(Amount);

/// A number or a limit: `exactly 3`, `3 or more` or `3 or less`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Parameter)]
#[param(name = "amount", regex = "\\d+ or more|\\d+ or less|exactly \\d+")]
pub enum Amount {
    /// This amount or more.
    AtLeast(u128),
    /// This amount or less.
    AtMost(u128),
    /// Exactly this amount.
    Exactly(u128),
}

impl Amount {
    /// Whether the number `found` is such an amount.
    pub fn holds(self, found: u128) -> bool {
        match self {
            Self::AtLeast(wanted) => found >= wanted,
            Self::AtMost(wanted) => found <= wanted,
            Self::Exactly(wanted) => found == wanted,
        }
    }
}

impl FromStr for Amount {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let number = |text: &str| {
            text.parse::<u128>()
                .map_err(|error| format!("{text:?} is not an amount: {error}"))
        };
        if let Some(exact) = text.strip_prefix("exactly ") {
            return number(exact).map(Self::Exactly);
        }
        if let Some(least) = text.strip_suffix(" or more") {
            return number(least).map(Self::AtLeast);
        }
        number(text.trim_end_matches(" or less")).map(Self::AtMost)
    }
}

impl fmt::Display for Amount {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AtLeast(wanted) => write!(f, "{wanted} or more"),
            Self::AtMost(wanted) => write!(f, "{wanted} or less"),
            Self::Exactly(wanted) => write!(f, "exactly {wanted}"),
        }
    }
}
