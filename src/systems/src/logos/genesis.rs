//! The genesis block of a Logos chain, as values for a template or for the deployment file of a release.

use std::collections::BTreeMap;

use serde_json::Value;
use trellis_apps::{AppFile, FileApp};
use trellis_sessions::{StepError, StepResult, chain::ChainOptions, genesis_funds};

use super::{
    blend::{self, Provider},
    keys::Holder,
    mantle::{Note, OUTPUTS_MAX, Op, Prices, decode, hash, note_id, transaction_hash},
    release,
};

/// The value by which a template asks for a generated genesis block.
const OUTPUTS: &str = "genesis_outputs";
/// All stakes are this many times all other funds. Every node has the keys of those, and would lead in the same slots.
const STAKE_FACTOR: u64 = 10;
/// The most outputs of the genesis block and of the transfers after it.
const FUNDED_MAX: usize = 10_000;
/// Those transfers pay this many times the fee at the genesis prices.
const FEE_MARGIN: u64 = 4;

/// The notes at the start of a chain, and its time.
pub(super) struct Genesis {
    pub(super) outputs: Vec<Note>,
    pub(super) unix_seconds: u32,
    /// Each locks one of the last outputs, in their order.
    pub(super) providers: Vec<Provider>,
}

/// Whether `file` leaves the genesis block to Trellis.
pub(super) fn is_generated(file: &AppFile) -> bool {
    file.uses_value(OUTPUTS) || release::has_deployment(file)
}

/// How many outputs remain for wallets, after the stake and the funds of each node.
pub(super) fn outputs_left(nodes: usize) -> u64 {
    OUTPUTS_MAX.saturating_sub(nodes.saturating_mul(2)) as u64
}

/// The holder and the value of each note that a scenario asks for.
pub(super) struct Funds {
    pub(super) in_genesis: Vec<(Holder, u64)>,
    /// Those that do not fit. Each list is one transfer, out of the note of its [`Holder::reserve`].
    pub(super) later: Vec<Vec<(Holder, u64)>>,
}

pub(super) fn funds(
    options: &ChainOptions,
    providers: &[Provider],
    prices: Prices,
    min_stake: u64,
) -> StepResult<Funds> {
    let rows: Vec<_> = genesis_funds(options).collect();
    let stakers = options.nodes.len() as u64;
    let count = rows
        .iter()
        .fold(stakers + providers.len() as u64, |sum, row| {
            sum.saturating_add(row.1)
        });
    let count = usize::try_from(count).unwrap_or(usize::MAX);
    // Each transfer takes the place of one output.
    let transfers = count.saturating_sub(OUTPUTS_MAX).div_ceil(OUTPUTS_MAX - 1);
    let room = OUTPUTS_MAX
        .checked_sub(options.nodes.len() + providers.len() + transfers)
        .filter(|_| count <= FUNDED_MAX);
    let room = room.ok_or_else(|| StepError::mistake(format!("a Logos chain begins with at most {FUNDED_MAX} outputs, and with the stakes of its nodes among the first {OUTPUTS_MAX}; this one needs {count}; use fewer and larger ones")))?;
    let total = rows.iter().try_fold(0_u64, |sum, (_, count, value)| {
        sum.checked_add(count.checked_mul(*value)?)
    });
    let locked = if providers.is_empty() { 0 } else { min_stake };
    let stake = total.and_then(|total| free_stake(total, stakers, locked));
    let stake = stake.ok_or_else(|| {
        StepError::mistake("the funds and stakes of the genesis block do not fit in 64 bits")
    })?;
    let notes = rows.iter().filter(|(.., value)| *value > 0);
    let notes = notes
        .flat_map(|(account, count, value)| (0..*count).map(|_| (Holder::of(account), *value)));
    let stakes = options.nodes.iter();
    let stakes = stakes.map(|node| {
        // With the locked notes, all nodes own the same.
        let is_provider = providers.iter().any(|it| it.node == *node);
        let value = if is_provider { stake } else { stake + locked };
        (Holder::stake(node), value)
    });
    let locked = providers.iter().map(|it| (Holder::stake(&it.node), locked));
    // The wallets of the nodes are the last, and stay in the block.
    let notes: Vec<_> = notes.collect();
    let (later, notes) = notes.split_at(notes.len().saturating_sub(room));
    let later: Vec<Vec<_>> = later.chunks(OUTPUTS_MAX).map(<[_]>::to_vec).collect();
    let reserves = later.iter().enumerate().map(|(index, notes)| {
        let fee = prices.fee(1, notes.len(), None).saturating_mul(FEE_MARGIN);
        let value = notes.iter().map(|it| it.1).fold(fee, u64::saturating_add);
        (Holder::reserve(index), value)
    });
    Ok(Funds {
        in_genesis: stakes
            .chain(notes.iter().cloned())
            .chain(reserves)
            .chain(locked)
            .collect(),
        later,
    })
}

/// The stake of each node beside a `locked` note, in a chain with these other `funds`; `None` if the sum of all is too large.
fn free_stake(funds: u64, nodes: u64, locked: u64) -> Option<u64> {
    // Far more than the locked note, so that a provider leads about as often whether or not that counts as stake.
    let least = locked.checked_mul(STAKE_FACTOR)?;
    let stake = (funds.checked_mul(STAKE_FACTOR)? / nodes.max(1)).max(least);
    let all = stake.checked_add(locked)?.checked_mul(nodes)?;
    all.checked_add(funds).map(|_| stake)
}

impl Genesis {
    /// `file` with the values of the genesis block of the chain `chain_id`.
    pub(super) fn apply(&self, file: FileApp, chain_id: &str) -> StepResult<FileApp> {
        let inscription = hex::encode(self.inscription(chain_id)?);
        Ok(file
            .with_value(OUTPUTS, &self.outputs)
            .with_value("genesis_inscription", inscription)
            .with_value("genesis_body_root", self.body_root(chain_id)?))
    }

    /// The overrides that make it the genesis block of a deployment file.
    ///
    /// They replace the whole transaction, since its declarations of Blend providers refer to its outputs.
    pub(super) fn overrides(
        &self,
        chain_id: &str,
        note_field: &str,
    ) -> StepResult<BTreeMap<String, String>> {
        let ops: Value = self
            .ops(chain_id, note_field)?
            .iter()
            .map(Op::to_json)
            .collect();
        let [short, long] = [64, 128].map(|digits| format!("'{}'", "0".repeat(digits)));
        let zk = format!("{{pi_a: {short}, pi_b: {long}, pi_c: {short}}}");
        let declared = format!(", !ZkAndEd25519Sigs {{zk_sig: {zk}, ed25519_sig: {long}}}")
            .repeat(self.providers.len());
        let proofs = format!("[!ZkSig {zk}, !Ed25519Sig {long}{declared}]");
        let transactions = format!("[{{mantle_tx: {{ops: {ops}}}, ops_proofs: {proofs}}}]");
        let root = format!("'{}'", self.body_root(chain_id)?);
        let values = [("header.body_root", root), ("transactions", transactions)];
        let path = |(key, value)| (format!("cryptarchia.genesis_block.{key}"), value);
        Ok(values.map(path).into())
    }

    /// Each provider, with the index of the output that it locks.
    pub(super) fn providers_with_outputs(&self) -> impl Iterator<Item = (&Provider, usize)> {
        let first = self.outputs.len() - self.providers.len();
        self.providers.iter().zip(first..)
    }

    fn inscription(&self, chain_id: &str) -> StepResult<Vec<u8>> {
        let length = [u8::try_from(chain_id.len())?];
        let time = self.unix_seconds.to_le_bytes();
        Ok([&length, chain_id.as_bytes(), &time, &[0; 32]].concat())
    }

    /// The operations of its only transaction.
    fn ops(&self, chain_id: &str, note_field: &str) -> StepResult<Vec<Op>> {
        let mut ops = vec![
            Op::Transfer {
                inputs: Vec::new(),
                outputs: self.outputs.clone(),
            },
            Op::Inscription {
                channel: [0; 32],
                content: self.inscription(chain_id)?,
                signer: [0; 32],
            },
        ];
        for (provider, index) in self.providers_with_outputs() {
            let note = &self.outputs[index];
            let (owner, id) = (decode(&note.pk)?, note_id(&ops[0], index, note)?);
            ops.push(provider.declaration(owner, id, note_field));
        }
        Ok(ops)
    }

    fn body_root(&self, chain_id: &str) -> StepResult<String> {
        let transaction = transaction_hash(&self.ops(chain_id, blend::NOTE_FIELDS[0])?)?;
        Ok(hex::encode(hash(&[b"BODY_ROOT_V1", &[0], &transaction])))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_body_root_matches_the_reference_vector() {
        let pk = format!("01{}", "00".repeat(31));
        let genesis = Genesis {
            outputs: vec![Note { value: 1000, pk }],
            unix_seconds: 1_800_000_000,
            providers: Vec::new(),
        };
        assert_eq!(
            genesis.body_root("test").unwrap(),
            "803eba3cefb943b8bd685bbd5254ef8885560604ffa82fcd0bba8e39d9ebf0ab"
        );
    }
}
