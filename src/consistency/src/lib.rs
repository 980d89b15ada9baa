//! Histories of clients, and their checkers. This crate does no I/O.
//!
//! A [`History`] has every [`Operation`] with its interval and its [`Outcome`]. Its clients are of one [`ClientKind`]:
//!
//! | operations on | checked by |
//! | --- | --- |
//! | single keys | [`History::violations`], for linearizability |
//! | lists, in transactions | [`History::check_transactions`], for an [`Isolation`] |
//! | logs | [`History::log_violations`] |
//! | queues | [`History::queue_violations`] |
//!
//! [`History::lost_writes`] checks that final reads show all acknowledged writes, which linearizability and isolation do not imply.
//! [`History::gap`] tells whether a history has enough operations for a pass to mean anything.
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
mod jepsen;
mod judge;
mod kinds;
mod linearizable;
mod logs;
mod lost;
mod operation;
mod queues;
mod series;
mod transactions;
mod violation;

pub use coverage::{Counts, Gap};
pub use file::FormatError;
pub use history::{History, OPERATIONS_MAX, Ticket};
pub use jepsen::{InitialValue, import_edn};
pub use judge::{Claim, Found, Judgement};
pub use kinds::CLIENT_KINDS;
pub use logs::Offset;
pub use lost::Losses;
pub use operation::{Action, ClientKind, FaultSpan, ListAction, Operation, Outcome};
pub use queues::Undelivered;
pub use series::Interval;
pub use transactions::{Isolation, IsolationReport};
pub use violation::{Anomaly, Violation};
