//! Power loss, crash points, slow and failing syncs, and wrong clocks for unmodified programs, without root.
//!
//! A [`Supervisor`] is a process that traces the processes of one node with `ptrace`.
//! It is not their parent, and it outlives their kills and restarts.
//! All calls block.
//! For a node in a container it runs in a second one; see [`ContainerRole`].
//!
//! It needs x86-64 and Linux 5.6; [`check`] tells whether it works here.
//! A traced node cannot be debugged, and gains no privileges from set-user-id programs.

// In the harness.
mod check;
mod supervisor;

// On both sides.
mod attach;
mod container;
mod error;
mod filter;
mod model;
mod protocol;
mod sys;

// In the supervisor's process.
mod abi;
mod clock;
mod disk;
mod notification;
mod points;
mod restart;
mod serve;
mod syncs;
mod tracee;
mod tracer;

pub use check::check;
pub use container::ContainerRole;
pub use error::SupervisorError;
pub use model::{
    CallCount, ClockReport, CrashPoint, FileCall, Loss, PointAction, Scope, Syncs, Undone,
    UndoneFile,
};
pub use supervisor::Supervisor;
