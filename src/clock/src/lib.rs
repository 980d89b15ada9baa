//! The clock of verdicts. It counts *watched time*: the time of tokio, without the stalls of the harness.
//!
//! When a machine freezes, Trellis cannot know whether its nodes ran meanwhile. So an interval has two lengths, and a verdict must hold for both:
//!
//! - "It held for so long" and "it was too late" need the length without stalls, which [`Instant`], [`sleep`] and [`timeout`] count.
//! - "It was in time" needs the length with stalls. A [`Deadline`] says when the two disagree.
//!
//! Each tokio runtime has its own clock, which has no stalls before [`start_heartbeat`].
//! It pauses with tokio's time, and `tokio::time::advance` is then a stall.

mod deadline;
mod epoch;
mod instant;
mod stalls;
#[cfg(test)]
mod tests;
mod timers;

pub use deadline::{Deadline, Stalled, check_holding, check_polling};
pub use epoch::Epoch;
pub use instant::Instant;
pub use stalls::start_heartbeat;
pub use timers::{Elapsed, sleep, sleep_until, timeout, timeout_at};
