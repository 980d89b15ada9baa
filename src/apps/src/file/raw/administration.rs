//! The TOML schema of `[faults.NAME]` and `[membership]`.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use trellis_settings::deserialize_duration;

use super::{RawRequest, Spanned};

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::file) struct RawFault {
    /// Causes the fault on a node.
    pub(in crate::file) inject: Spanned<RawRequest>,
    /// Ends it. Without this, the fault is over once it is confirmed.
    pub(in crate::file) heal: Option<Spanned<RawRequest>>,
    /// Succeeds once the fault has taken effect; it is repeated until then.
    pub(in crate::file) confirm: Option<Spanned<RawRequest>>,
    /// The time limit for injecting and confirming it, and that for healing it. The default is "30s".
    #[serde(default, deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    pub(in crate::file) within: Option<Duration>,
}

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::file) struct RawMembership {
    /// Tells the cluster about `member` before that node starts, for systems that need this.
    pub(in crate::file) announce: Option<Spanned<RawRequest>>,
    /// Makes the running `member` a voter. It is optional if `announce` does that.
    pub(in crate::file) add: Option<Spanned<RawRequest>>,
    /// Takes `member` out of the cluster.
    pub(in crate::file) remove: Spanned<RawRequest>,
    /// The time for which a change is tried and awaited. The default is "30s".
    #[serde(default, deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    pub(in crate::file) within: Option<Duration>,
}
