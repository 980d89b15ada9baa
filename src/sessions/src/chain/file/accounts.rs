//! The accounts of a `[chain]` table with a driver, and their first funds.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use serde_json::json;
use trellis_apps::ChainProgram;
use trellis_chain::{Block, LedgerConfig, Output, Owner};
use trellis_domain::NodeHandle;
use trellis_macros::async_trait;

use super::genesis::Genesis;
use crate::{
    StepError, StepResult,
    chain::{
        AccountRef, ChainOptions,
        driver::{Accounts, ProgramDriver, account_name},
    },
};

/// The accounts of one cluster.
pub(super) struct FileAccounts {
    pub(super) driver: Arc<ProgramDriver>,
    pub(super) genesis: Option<Genesis>,
    /// Whether the chain has a genesis block of the driver that this cluster does not know.
    lacks_genesis: bool,
    /// By the names of the accounts.
    owners: Mutex<BTreeMap<String, Owner>>,
}

impl FileAccounts {
    pub(super) fn new(program: &ChainProgram, options: &ChainOptions) -> StepResult<Self> {
        let genesis = Genesis::of(program, options)?;
        let accounts = Self {
            driver: Arc::new(ProgramDriver::new(program.clone(), |_, _, _| Ok(json!({})))),
            lacks_genesis: program.table().makes_genesis && genesis.is_none(),
            genesis,
            owners: Mutex::default(),
        };
        for output in accounts.genesis.iter().flat_map(|it| &it.outputs) {
            let owner = accounts.assign(&output.account, output.owner.as_str().into())?;
            if owner.as_str() != output.owner {
                return Err(StepError::mistake(format!(
                    "the chain driver gave {} the owners {owner} and {} in the genesis block; an account has one owner",
                    output.account, output.owner
                )));
            }
        }
        Ok(accounts)
    }

    /// `None` if the first funds are unknown, since each balance could then be too low.
    pub(super) fn ledger(&self) -> Option<LedgerConfig> {
        let outputs = self.genesis.iter().flat_map(|it| &it.outputs);
        let outputs = outputs.map(|it| Output {
            id: Some(it.id.as_str().into()),
            owner: it.owner.as_str().into(),
            value: it.value,
            operation: 0,
        });
        (!self.lacks_genesis).then(|| LedgerConfig {
            genesis: outputs.collect(),
            output_id: None,
        })
    }

    /// Whether `owner` is that of the funding wallet of `node`.
    pub(super) fn is_wallet_of(&self, node: &NodeHandle, owner: &Owner) -> bool {
        let account = account_name(&AccountRef::Node(node.name().clone()));
        self.owners.lock().get(&account) == Some(owner)
    }

    /// Checks a block that was mined for `owner`. If blocks spell owners in another way, all wallets would look empty.
    pub(super) fn check_reward(&self, block: &Block, owner: &Owner) -> StepResult {
        let mints = block
            .transactions
            .iter()
            .flatten()
            .filter(|it| it.inputs.is_empty());
        let rewards: Vec<_> = mints
            .flat_map(|it| &it.outputs)
            .filter(|it| it.value > 0)
            .collect();
        // The block may be that of another node, which has just arrived.
        let is_known = |reward: &&Output| self.owners.lock().values().any(|it| *it == reward.owner);
        match rewards.first() {
            Some(reward) if !rewards.iter().any(is_known) => Err(StepError::inconclusive(format!(
                "block {} was mined for {:?}, but its reward belongs to {:?}; `chain.block` must spell owners as the chain driver does",
                block.id.short(),
                owner.as_str(),
                reward.owner.as_str()
            ))),
            _ => Ok(()),
        }
    }

    /// The owner of `account`, which becomes `owner` if it has none yet.
    fn assign(&self, account: &str, owner: Owner) -> StepResult<Owner> {
        let mut owners = self.owners.lock();
        if let Some(known) = owners.get(account) {
            return Ok(known.clone());
        }
        if let Some((other, _)) = owners.iter().find(|(_, known)| **known == owner) {
            return Err(StepError::mistake(format!(
                "the chain driver gave {other} and {account} the same owner {:?}; each account needs its own",
                owner.as_str()
            )));
        }
        owners.insert(account.to_owned(), owner.clone());
        Ok(owner)
    }
}

#[async_trait]
impl Accounts for FileAccounts {
    async fn owner_of(&self, account: &AccountRef, node: &NodeHandle) -> StepResult<Owner> {
        let name = account_name(account);
        let known = self.owners.lock().get(&name).cloned();
        match known {
            Some(owner) => Ok(owner),
            None => self.assign(&name, self.driver.owner(account, node).await?),
        }
    }
}
