//! Steps about Trellis itself: the harness as a child process, foreign clusters, and the programs of cfgsync.

mod cfgsync;
mod child;
pub mod foreign;
mod hang;
mod interrupt;
mod programs;
mod self_test;
mod undeclared;

pub use programs::Programs;
