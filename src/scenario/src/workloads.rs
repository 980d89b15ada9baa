//! Ready-made workloads.

mod faults;
mod mining;
mod reads;
mod requests;
mod transfers;
mod writes;

pub use faults::{Faults, Kills, Pauses, Restarts};
pub use mining::keep_mining;
pub use reads::Reads;
pub use requests::Requests;
pub use transfers::Transfers;
pub use writes::Writes;
