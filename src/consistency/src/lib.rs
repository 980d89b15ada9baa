//! Histories of key-value clients, and their checkers. This crate does no I/O.
//!
//! A [`History`] has every [`Operation`] with its interval and its [`Outcome`].
//! [`History::violations`] checks that it is linearizable, and [`History::lost_writes`] that final reads show all acknowledged writes; neither implies the other.
//! [`History::gap`] tells whether it has enough operations for a pass to mean anything.
//!
//! ```
//! use trellis_consistency::{Action, Anomaly, History, Operation, Outcome};
//!
//! let mut history = History::default();
//! let write = Action::Write { value: "a".into() };
//! history.push(&Operation::new("NODE_1", "key", write, 10).ended(Outcome::Ok, 20));
//! let read = Action::Read { value: None };
//! history.push(&Operation::new("NODE_2", "key", read, 30).ended(Outcome::Ok, 40));
//! assert_eq!(history.violations()[0].anomaly, Anomaly::StaleRead);
//! ```

mod coverage;
mod file;
mod history;
mod linearizable;
mod lost;
mod operation;
mod violation;

pub use coverage::{Counts, Gap};
pub use file::{FORMAT_VERSION, FormatError};
pub use history::{History, Ticket};
pub use operation::{Action, FaultSpan, Operation, Outcome};
pub use violation::{Anomaly, Violation};
