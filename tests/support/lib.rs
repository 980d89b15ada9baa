//! Steps that test Trellis itself, and shared code for tests of several crates.

mod chain_faucet;
#[path = "../contract/src/copy_program.rs"]
mod copy_program;
mod falsify;
pub mod long_chain;
pub mod machine;
pub mod port_conflict;
pub mod prometheus;
mod signallable;
pub mod signals;
mod skip;
pub mod sleeper;
pub mod steps;
pub mod test_folder;
pub mod trellis_command;

pub use copy_program::copy_program;
pub use signallable::signallable;
