//! Network faults without root: the faults as data, and a user-space router that applies them to the packets of unmodified programs.
//!
//! Suggested reading order: [`NetworkFault`] and [`NetworkState`] (the data), [`NetworkControl`] (the port to backends), `shaper` and `router` (the fate of a packet), [`LocalNetwork`] (processes in [`Namespaces`]), [`HelperNetwork`] (containers and pods).
//!
//! Other systems than Linux have only the data and the port. All `unsafe` code is in `sys`.

#![cfg_attr(
    not(target_os = "linux"),
    allow(dead_code, reason = "the router uses the rest")
)]

mod control;
mod counters;
mod fault;
mod ports;
mod relay;
mod rule;
mod tunnel;

pub use control::{NetworkControl, NetworkError};
pub use counters::{Counters, LinkCounters};
pub use fault::{Impairment, InvalidFault, NetworkFault, NetworkState};
pub use ports::NamedPort;
pub use relay::connect_past_relay;
pub use rule::{Loss, Rate, Rule};
pub use tunnel::Tunnel;

#[cfg(target_os = "linux")]
mod activation;
#[cfg(target_os = "linux")]
mod batches;
#[cfg(target_os = "linux")]
mod disk;
#[cfg(target_os = "linux")]
mod frame;
#[cfg(target_os = "linux")]
mod helper;
#[cfg(target_os = "linux")]
mod helpers;
#[cfg(target_os = "linux")]
mod keeper;
#[cfg(target_os = "linux")]
mod local;
#[cfg(target_os = "linux")]
mod namespaces;
#[cfg(target_os = "linux")]
mod netlink;
#[cfg(target_os = "linux")]
mod roles;
#[cfg(target_os = "linux")]
mod router;
#[cfg(target_os = "linux")]
mod shaper;
#[cfg(target_os = "linux")]
mod sys;

#[cfg(target_os = "linux")]
pub use sys::batch_datagrams;
#[cfg(target_os = "linux")]
pub use {
    disk::Disk,
    helpers::{HelperMode, HelperNetwork, HelperStream},
    local::{Host, LocalNetwork},
    namespaces::Namespaces,
};
