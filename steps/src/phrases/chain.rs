//! Chain steps: phrases about nodes that keep one chain, for every application with a [`ChainApp`](trellis_sessions::chain::ChainApp).

mod branches;
mod declared;
mod epochs;
mod faucet;
mod genesis;
mod ledgers;
mod manual_control;
mod mining;
mod network;
mod nodes;
mod public;
mod starting;
mod transactions;
mod wallets;
mod workloads;

use trellis_harness::world::{TrellisWorld, records};
use trellis_sessions::{StepResult, chain::ChainSession};

pub(crate) use starting::await_online;

/// The chain, with the silence that earlier steps allow its invariants.
fn chain_for_invariant(world: &TrellisWorld) -> StepResult<ChainSession> {
    let (chain, allowed) = (world.chain()?, world.attempt.steps.silence_max);
    Ok(allowed.map_or_else(|| chain.clone(), |it| chain.with_silence_max(it)))
}
