//! Conflicting spends: each node gets another payment out of the same coin.
//!
//! That needs no knowledge of the network. Whatever splits it, each side has a spend that the other must drop when they meet again.

use std::{collections::VecDeque, time::Duration};

use trellis_clock::timeout;

use crate::{Context, StepError, StepResult, chain::WalletView};

const EVERY: Duration = Duration::from_secs(1);
/// The limit of one round. A paused node never answers.
const ROUND_WITHIN: Duration = Duration::from_secs(3);
/// After so many rounds a coin is used again if it is still there, since all its payments may be lost.
const ROUNDS_KEPT: usize = 8;

/// # Errors
/// No node has accepted any payment.
pub(super) async fn spend_until_stopped(
    context: &Context,
    wallet: &WalletView,
    value: u64,
) -> StepResult {
    let (chain, mut rounds) = (context.chain()?, VecDeque::new());
    let (mut spent, mut contested, mut last_error) = (0, 0, None);
    loop {
        let mut built = Vec::new();
        let round = chain.spend_on_each_node(wallet, value, EVERY, &mut built);
        match timeout(ROUND_WITHIN, round).await {
            Ok(Ok(accepted)) => {
                spent += usize::from(accepted > 0);
                contested += usize::from(accepted > 1);
            }
            Ok(Err(error)) => last_error = Some(error),
            Err(_) => {}
        }
        rounds.push_back(built);
        let old = rounds.drain(..rounds.len().saturating_sub(ROUNDS_KEPT));
        old.flatten().for_each(|it| chain.give_up(&it));
        if !context.pause(EVERY).await {
            break;
        }
    }
    let name = &wallet.wallet.name;
    context.note(format!(
        "conflicting spends of {name}: {spent} accepted, {contested} of them by several nodes"
    ));
    let problem = format!("no conflicting spend of {name} was accepted");
    match last_error {
        _ if spent > 0 => Ok(()),
        Some(error) => Err(error.within(problem)),
        None => Err(StepError::inconclusive(problem)),
    }
}
