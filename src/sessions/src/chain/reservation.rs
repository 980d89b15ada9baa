//! Reservations: coins that other code spends, and that Trellis therefore leaves alone.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use trellis_chain::{OutputId, Transaction, TxId};

use super::{ChainSession, WalletView};
use crate::{Needs, StepResult};

/// Coins that count as encumbered until a block spends them, or until they are [released](ChainSession::release_coins).
///
/// Dropping it does not release them, since their transaction usually outlives the step that has sent it.
#[derive(Debug)]
#[non_exhaustive]
pub struct Reservation {
    /// The id and the value of each coin.
    pub coins: Vec<(OutputId, u64)>,
    /// Stands for their transaction, whose id is not known before it is signed.
    placeholder: TxId,
}

impl ChainSession {
    /// Reserves the fewest coins of `wallet` that are worth at least `value`. Like a payment, it waits for pending change.
    ///
    /// # Errors
    /// Insufficient funds, with the last balance.
    pub async fn reserve_coins(&self, wallet: &WalletView, value: u64) -> StepResult<Reservation> {
        let _selecting = self.selecting().await;
        let within = self.included_within();
        let needed = |_| u128::from(value);
        let goal = format!("coins of {}", wallet.wallet.name);
        let seen = || self.describe_wallet(wallet);
        let coins = self.coins(wallet, &needed, within);
        let coins = self
            .waiter()
            .supervised(Needs::AnyNode, &goal, within, seen, coins)
            .await??;
        Ok(self.reserve_chosen_coins(coins))
    }

    /// Reserves coins that the caller has chosen, as some SDKs do by themselves.
    pub fn reserve_chosen_coins(&self, coins: Vec<(OutputId, u64)>) -> Reservation {
        static COUNT: AtomicU64 = AtomicU64::new(0);
        let mut bytes = [0xfd; 32];
        bytes[..8].copy_from_slice(&COUNT.fetch_add(1, Relaxed).to_be_bytes());
        let placeholder = TxId::from_bytes(bytes);
        self.state().spent.add(Transaction {
            id: placeholder,
            inputs: coins.iter().map(|(id, _)| id.clone()).collect(),
            outputs: Vec::new(),
        });
        Reservation { coins, placeholder }
    }

    /// Makes reserved coins available again, because no transaction will spend them.
    pub fn release_coins(&self, reservation: &Reservation) {
        self.give_up(&reservation.placeholder);
    }
}
