//! Ready-made workloads.

pub(crate) mod aim;
mod delivery;
mod history;
mod inscriptions;
mod mining;
mod naming;
mod reads;
pub(crate) mod requests;
mod schedule;
mod sender;
mod sending;
mod tally;
pub(crate) mod thread;
mod transfers;
mod writes;

pub use history::{Clients, ConsistentLogs, Isolated, Linearizable, NothingDoubled, Shows};
pub use inscriptions::Inscriptions;
pub use mining::keep_mining;
pub use reads::Reads;
pub use requests::Requests;
pub use tally::LoadOutcome;
pub use transfers::Transfers;
pub use writes::Writes;
