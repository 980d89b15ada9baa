//! What a Logos chain tells the program of `[chain_driver]`: the content of its genesis block, and its keys.

use std::{collections::BTreeMap, sync::Arc};

use parking_lot::Mutex;
use serde::Deserialize;
use serde_json::{Value, json};
use trellis_apps::ChainProgram;
use trellis_sessions::{Encoded, ProgramDriver, StepResult};

use super::{LogosApp, generated::Generated, genesis::Genesis};

/// The genesis blocks that a driver has made, by their content. All nodes must get the same one, even if it has a random nonce.
#[derive(Default)]
pub(super) struct GenesisBlocks(Mutex<BTreeMap<String, StepResult<String>>>);

#[derive(Deserialize)]
struct Made {
    block: Encoded,
}

impl GenesisBlocks {
    /// The YAML of `genesis` on the chain `chain_id`, whose other settings are in `deployment`.
    pub(super) fn get(
        &self,
        program: &ChainProgram,
        genesis: &Genesis,
        chain_id: &str,
        deployment: impl FnOnce() -> StepResult<String>,
    ) -> StepResult<String> {
        let outputs = genesis.outputs.iter();
        let outputs = outputs.map(|note| json!({"owner": note.pk, "value": note.value}));
        let providers = genesis.providers_with_outputs();
        let providers = providers.map(|(provider, output)| provider.for_driver(output));
        let mut operation = json!({
            "op": "genesis",
            // Files that are only read for their settings belong to no cluster.
            "chain_id": if chain_id.is_empty() { "sample" } else { chain_id },
            "time_unix_ms": u64::from(genesis.unix_seconds) * 1000,
            "outputs": outputs.collect::<Value>(),
            "providers": providers.collect::<Value>(),
        });
        let mut blocks = self.0.lock();
        let block = blocks.entry(operation.to_string()).or_insert_with(|| {
            operation["deployment"] = deployment()?.into();
            let made: Made = program.ask_before_start(&operation, r#"{"block": "YAML"}"#)?;
            Ok(made.block.0)
        });
        block.clone()
    }
}

/// `program` as the driver of the chain of `app`.
pub(super) fn with_keys(
    program: ChainProgram,
    app: LogosApp,
    generated: Arc<Generated>,
) -> ProgramDriver {
    let deployments = Mutex::new(BTreeMap::new());
    ProgramDriver::new(program, move |cluster, node, inputs| {
        let mut deployments = deployments.lock();
        let deployment = deployments
            .entry(node.kind.clone())
            .or_insert_with(|| app.for_kind(node.kind.as_ref()).deployment(cluster).ok());
        let owners = inputs.iter().map(|input| input.owner.as_str());
        let keys: BTreeMap<_, _> = owners
            .map(|owner| (owner, generated.keys.secret(owner)))
            .collect();
        let own = generated.node_key(node.name());
        Ok(json!({
            "deployment": deployment,
            "keys": keys,
            "node_key": {"public": hex::encode(own.public), "secret": hex::encode(own.secret)},
        }))
    })
}
