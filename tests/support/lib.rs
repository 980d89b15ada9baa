//! Bindings between the fixtures and the steps, and shared code for tests of several crates.

pub mod bitcoin;
pub mod bitcoin_wallets;
mod chain_faucet;
pub mod devchain;
pub mod etcd_kv;
mod falsify;
pub mod logos;
pub mod machine;
pub mod openraft;
pub mod port_conflict;
pub mod signals;
pub mod sleeper;
pub mod steps;
pub mod test_folder;
pub mod trellis_command;
