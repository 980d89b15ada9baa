//! Network faults without root: the faults as data, and a user-space router that applies them to the packets of unmodified programs.
//!
//! Suggested reading order: [`NetworkFault`] and [`NetworkState`] (the data), [`NetworkControl`] (the port to backends), `shaper` and `router` (the fate of a packet), [`LocalNetwork`] (processes in [`Namespaces`]), [`HelperNetwork`] (containers and pods).
//!
//! Linux only. All `unsafe` code is in `sys`.

mod activation;
mod batches;
mod control;
mod counters;
mod disk;
mod fault;
mod frame;
mod helper;
mod helpers;
mod keeper;
mod local;
mod namespaces;
mod netlink;
mod relay;
mod router;
mod rule;
mod shaper;
mod sys;

pub use control::{NetworkControl, NetworkError};
pub use counters::{Counters, LinkCounters};
pub use disk::Disk;
pub use fault::{Impairment, InvalidFault, NetworkFault, NetworkState};
pub use helpers::{HelperMode, HelperNetwork, HelperStream};
pub use local::{Host, LocalNetwork};
pub use namespaces::Namespaces;
pub use relay::connect_past_relay;
pub use rule::{Loss, Rate, Rule};
#[doc(hidden)]
pub use sys::batch_datagrams;
