//! Phrases that break the network, disks, files or the application itself, one by one or at random.

mod damage;
mod declared;
mod disks;
pub(crate) mod network;
mod random;
