//! The TOML schema of the table `[chain_driver]`.

use std::time::Duration;

use schemars::JsonSchema;
use serde::Deserialize;
use trellis_settings::deserialize_duration;

use super::Text;

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(in crate::file) struct RawChainDriver {
    /// The command, such as "run python3 {{ app.dir }}/driver.py". It serves all nodes.
    pub(in crate::file) command: Text,
    /// Whether the driver makes the genesis block.
    #[serde(default)]
    pub(in crate::file) genesis: bool,
    /// Whether it signs transactions that write bytes into the chain.
    #[serde(default)]
    pub(in crate::file) inscriptions: bool,
    /// Whether its fee is the lowest that nodes accept.
    #[serde(default)]
    pub(in crate::file) exact_fees: bool,
    /// The lowest value of an output that nodes accept. Less change is added to the fee.
    #[serde(default)]
    pub(in crate::file) smallest_output: u64,
    /// The time limit of its first answer. The default is "30s".
    #[serde(default, deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    pub(in crate::file) start_within: Option<Duration>,
    /// The time limit of each later answer. The default is "10s".
    #[serde(default, deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    pub(in crate::file) answer_within: Option<Duration>,
}
