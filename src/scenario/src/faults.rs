//! Faults of a scenario: two schedulers, the arbiter that gives each fault its nodes, and the function that causes it.

pub(crate) mod arbiter;
mod cause;
mod kinds;
mod periodic;
mod seeded;
mod variant;

pub use kinds::FaultKind;
pub use periodic::{Faults, Kills, NetworkFaults, Pauses, Restarts};
pub use seeded::{RandomFaults, RecordedRound, Schedule, Scope};
