//! Features against simulated nodes, in paused time, through the real check, dispatcher and phrases.
//!
//! `play` runs a scenario against a `system`, which `backend` presents as a cluster.
//! `worlds` draws scenarios and systems from seeds. The other modules test one rule each with chosen ones.

mod backend;
mod edges;
mod histories;
mod latency;
mod outages;
mod periods;
mod play;
mod products;
mod recoveries;
mod responses;
mod runtime;
mod shared_store;
mod spelling;
mod stores;
mod system;
mod unreadable;
mod victims;
mod web;
mod windows;
mod worlds;

// Nothing else names the crate with the phrases, so it would not be linked.
use trellis_steps as _;
