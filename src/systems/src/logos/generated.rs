//! What the binding generates for one cluster, if the templates ask for it: keys, peer ids, and a genesis block.

use std::{
    collections::BTreeSet,
    time::{SystemTime, UNIX_EPOCH},
};

use trellis_apps::{AppFile, FileApp};
use trellis_domain::NodeName;
use trellis_sessions::{
    StepError, StepResult,
    chain::{AccountRef, ChainOptions},
};

use super::{
    blend::{self, Provider},
    costs::Costs,
    driver::GenesisBlocks,
    genesis::{self, Genesis},
    keys::{self, ChainKeys, Holder, KeyPair, KeySupply, NodeKey},
    mantle::{Bytes32, Note, Prices},
    program::setting,
};

/// In the shared settings of a chain, the keys follow the deployment file after this text.
const KEYS_FOLLOW: &str = "\n# keys: ";

/// The keys and the genesis block of a cluster.
pub(super) struct Generated {
    pub(super) keys: ChainKeys,
    /// `None` if the deployment file has its own.
    pub(super) genesis: Option<Genesis>,
    /// Its encodings, if a driver makes them.
    pub(super) blocks: GenesisBlocks,
    /// The outputs that do not fit into it, by transfer.
    pub(super) paid_later: Vec<Vec<Note>>,
    /// The Ed25519 keys of the nodes derive from it.
    seed: Bytes32,
}

/// The deployment file in the shared settings of a chain, and the keys after it.
pub(super) fn split(settings: &str) -> (&str, Option<&str>) {
    let parts = settings.rsplit_once(KEYS_FOLLOW);
    parts.map_or((settings, None), |(deployment, keys)| {
        (deployment, Some(keys))
    })
}

impl Generated {
    pub(super) fn new(
        file: &AppFile,
        supply: &KeySupply,
        options: &ChainOptions,
        genesis_time: SystemTime,
        costs: Costs,
    ) -> StepResult<Self> {
        let existing = options.existing_deployment.as_deref();
        let makes_genesis = genesis::is_generated(file) && existing.is_none();
        if makes_genesis && options.joins_existing {
            return Err(StepError::mistake(
                "cannot join an existing network: the application file generates a genesis block; give it the file of the network, with \"deployment.yaml\" = { from = \"FILE\" } in [files]",
            ));
        }
        let seed = keys::random();
        let count = options
            .blend_providers
            .filter(|_| blend::is_declared_by_trellis(file));
        let providers = options.nodes.iter().take(count.unwrap_or_default());
        let providers: Vec<_> = providers
            .map(|it| Provider::new(it.clone(), NodeKey::derive(&seed, it).public))
            .collect();
        let funds = makes_genesis.then(|| {
            let prices = setting::<Prices>(file, Prices::OF_GENESIS)?.with_costs(costs);
            genesis::funds(options, &providers, prices, costs.min_stake)
        });
        let funds = funds.transpose()?;
        let keys = if let Some(keys) = existing.and_then(|it| split(it).1) {
            ChainKeys::read(keys)?
        } else {
            let users = options.resources.iter();
            let users = users.map(|it| AccountRef::Index(it.account_index));
            let nodes = options.nodes.iter().cloned().map(AccountRef::Node);
            let accounts = users.chain(nodes).map(|account| Holder::of(&account));
            let funded = funds
                .iter()
                .flat_map(|it| it.in_genesis.iter().chain(it.later.iter().flatten()))
                .map(|(holder, _)| holder.clone());
            supply.assign(file, accounts.chain(funded).collect::<BTreeSet<_>>())?
        };
        let notes = |funds: &Vec<(Holder, u64)>| -> StepResult<Vec<Note>> {
            let note = |(holder, value): &(_, u64)| {
                Ok(Note {
                    value: *value,
                    pk: keys.public(holder)?,
                })
            };
            funds.iter().map(note).collect()
        };
        let paid_later = funds
            .iter()
            .flat_map(|it| &it.later)
            .map(notes)
            .collect::<StepResult<_>>()?;
        let genesis = funds.map(|funds| {
            let seconds = genesis_time.duration_since(UNIX_EPOCH)?.as_secs();
            // Rounded up, so that a chain never begins earlier than it was asked to.
            let seconds = seconds + u64::from(options.begins_in.is_some());
            StepResult::Ok(Genesis {
                outputs: notes(&funds.in_genesis)?,
                unix_seconds: seconds.try_into()?,
                providers,
            })
        });
        Ok(Self {
            genesis: genesis.transpose()?,
            blocks: GenesisBlocks::default(),
            paid_later,
            keys,
            seed,
        })
    }

    pub(super) fn node_key(&self, node: &NodeName) -> NodeKey {
        NodeKey::derive(&self.seed, node)
    }

    /// `file` with the values of the deployment file.
    pub(super) fn for_chain(&self, file: FileApp, chain_id: &str) -> StepResult<FileApp> {
        match &self.genesis {
            Some(genesis) => genesis.apply(file, chain_id),
            None => Ok(file),
        }
    }

    /// `file` with the values of the configuration of `node`.
    pub(super) fn for_node(&self, file: FileApp, node: &NodeName) -> StepResult<FileApp> {
        let funding = Holder::of(&AccountRef::Node(node.clone()));
        let funding = self.keys.public(&funding)?;
        let (keys, own) = (self.keys.of_node(node), self.node_key(node));
        // Steps see these values too.
        readable::conceal(&hex::encode(own.secret));
        keys.iter().for_each(KeyPair::conceal);
        Ok(file
            .with_value("leader_key", &keys[0].public)
            .with_value("funding_key", funding)
            .with_value(keys::KEYS, keys)
            .with_value("node_key", hex::encode(own.secret))
            .with_value("node_key_id", hex::encode(own.public)))
    }

    /// The settings with which another cluster continues the chain of `deployment`.
    pub(super) fn shared_settings(&self, deployment: &str) -> Option<String> {
        let keys = serde_json::to_string(&self.keys).ok()?;
        Some(format!("{deployment}{KEYS_FOLLOW}{keys}"))
    }
}
