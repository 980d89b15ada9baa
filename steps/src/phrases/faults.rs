//! Phrases that break the network, disks, files, clocks or the application itself, one by one or at random.

mod clocks;
mod crash_points;
mod damage;
mod declared;
mod disks;
pub(crate) mod network;
mod power;
mod random;
pub(crate) mod victims;
