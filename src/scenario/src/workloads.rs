//! Ready-made workloads.

mod delivery;
mod faults;
mod inscriptions;
mod mining;
mod network;
mod random;
mod reads;
mod requests;
mod schedule;
mod sender;
mod thread;
mod transfers;
mod writes;

pub use faults::{Faults, Kills, Pauses, Restarts};
pub use inscriptions::Inscriptions;
pub use mining::keep_mining;
pub use network::NetworkFaults;
pub use random::RandomFaults;
pub use reads::Reads;
pub use requests::Requests;
pub use transfers::Transfers;
pub use writes::Writes;

/// How long a node may take to answer.
const ANSWER_WITHIN: std::time::Duration = std::time::Duration::from_secs(10);
