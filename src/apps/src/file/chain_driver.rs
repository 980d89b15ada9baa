//! The `[chain_driver]` table.

use std::time::Duration;

use trellis_requests::Request;

/// The entry of `values` that gets the genesis block of a driver.
pub const GENESIS_VALUE: &str = "genesis";

/// The `[chain_driver]` table.
#[derive(Debug, Clone)]
pub struct ChainDriverTable {
    pub(crate) command: Request,
    pub(crate) start_within: Duration,
    pub(crate) answer_within: Duration,
    /// Whether the driver answers `genesis`.
    pub makes_genesis: bool,
    /// Whether it signs transactions that write bytes into the chain.
    pub has_inscriptions: bool,
    /// Whether its fee is the lowest that nodes accept.
    pub has_exact_fees: bool,
    /// Change below this value is added to the fee.
    pub smallest_output: u64,
}
