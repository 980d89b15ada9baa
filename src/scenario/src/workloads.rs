//! Ready-made workloads.

pub(crate) mod aim;
mod delivery;
pub(crate) mod history;
mod inscriptions;
mod mining;
mod reads;
pub(crate) mod requests;
mod schedule;
mod sender;
pub(crate) mod thread;
mod transfers;
mod writes;

pub use history::{Clients, ConsistentLogs, Isolated, Linearizable, NothingDoubled, Shows};
pub use inscriptions::Inscriptions;
pub use mining::keep_mining;
pub use reads::Reads;
pub use requests::Requests;
pub use transfers::Transfers;
pub use writes::Writes;

/// How long a node may take to answer.
pub(crate) const ANSWER_WITHIN: std::time::Duration = std::time::Duration::from_secs(10);
