//! Power loss, crash points, slow and failing syncs, and wrong clocks for unmodified programs, without root.
//!
//! A [`Supervisor`] is a process that traces the processes of one node with `ptrace`.
//! It is not their parent, and it outlives their kills and restarts.
//! All calls block.
//! For a node in a container it runs in a second one; see [`ContainerRole`].
//!
//! It needs x86-64 and Linux 5.6; [`check`] tells whether it works here.
//! A traced node cannot be debugged, and gains no privileges from set-user-id programs.

#![cfg_attr(
    not(target_os = "linux"),
    allow(dead_code, reason = "the tracer uses the rest")
)]

// In the harness.
#[cfg(target_os = "linux")]
mod check;
#[cfg_attr(not(target_os = "linux"), path = "no_launch.rs")]
mod launch;
mod platform;
mod supervisor;

// On both sides.
#[cfg(target_os = "linux")]
mod attach;
#[cfg(target_os = "linux")]
mod container;
mod error;
#[cfg(target_os = "linux")]
mod filter;
mod model;
mod past;
mod protocol;
mod states;
#[cfg(target_os = "linux")]
mod sys;

// In the supervisor's process.
#[cfg(target_os = "linux")]
mod abi;
#[cfg(target_os = "linux")]
mod attributes;
#[cfg(target_os = "linux")]
mod boot;
#[cfg(target_os = "linux")]
mod clock;
#[cfg(target_os = "linux")]
mod disk;
#[cfg(target_os = "linux")]
mod notification;
#[cfg(target_os = "linux")]
mod points;
#[cfg(target_os = "linux")]
mod recorder;
#[cfg(target_os = "linux")]
mod restart;
#[cfg(target_os = "linux")]
mod roles;
#[cfg(target_os = "linux")]
mod serve;
#[cfg(target_os = "linux")]
mod syncs;
#[cfg(target_os = "linux")]
mod tracee;
#[cfg(target_os = "linux")]
mod tracer;

#[cfg(target_os = "linux")]
pub use container::ContainerRole;
pub use error::SupervisorError;
pub use model::{
    BlindSpots, CallCount, ClockReport, CommandScope, CrashPoint, FileCall, Loss, PointAction,
    Scope, Syncs, Undone, UndoneFile, UnsyncedRanges,
};
pub use past::PastCalls;
pub use platform::check;
pub use states::{
    Aftermath, Crossing, FileChange, FileContent, Moment, OutsideChanges, Recorded, Recording,
    Restored, State,
};
pub use supervisor::Supervisor;
pub use supervisor::states::States;
