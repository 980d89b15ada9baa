//! Faults of a scenario: their kinds, two schedulers, and the function that causes one.

mod cause;
mod kinds;
mod periodic;
mod seeded;
mod variant;

pub use kinds::FaultKind;
pub use periodic::{Faults, Kills, NetworkFaults, Pauses, Restarts};
pub use seeded::{RandomFaults, RecordedRound, Schedule, Scope};
