//! The parameter types for the kinds of nodes.

use std::{fmt, str::FromStr};

use cucumber::Parameter;
use trellis_domain::{KindCounts, KindCountsError, KindName, NameError};

use crate::parameter;

parameter!(KindRef, KindList);

/// A kind of node from the application file, with or without quotes, such as `sentinel` or `"new"`.
#[derive(Debug, Clone, PartialEq, Eq, Parameter)]
#[param(name = "node_kind", regex = "\"[^\"]*\"|[a-z][a-z0-9_-]*")]
pub struct KindRef(pub KindName);

/// How many nodes of each kind, such as `3 old` or `2 api, 1 worker and 1 proxy`.
#[derive(Debug, Clone, PartialEq, Eq, Parameter)]
#[param(
    name = "node_kinds",
    regex = "\\d+ [a-z][a-z0-9_-]*(?:(?:, and|,| and) \\d+ [a-z][a-z0-9_-]*)*"
)]
pub struct KindList(pub KindCounts);

impl FromStr for KindRef {
    type Err = NameError;

    fn from_str(text: &str) -> Result<Self, NameError> {
        text.trim_matches('"').parse().map(Self)
    }
}

impl fmt::Display for KindRef {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for KindList {
    type Err = KindCountsError;

    fn from_str(text: &str) -> Result<Self, KindCountsError> {
        text.parse().map(Self)
    }
}
