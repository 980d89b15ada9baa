//! Phrases that break the network or the disks, one by one or at random.

mod disks;
pub(crate) mod network;
mod random;
