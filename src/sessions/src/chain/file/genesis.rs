//! The genesis block that a driver makes for a `[chain]` table.

use std::{
    collections::BTreeSet,
    iter,
    time::{SystemTime, UNIX_EPOCH},
};

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use trellis_apps::ChainProgram;

use crate::{
    StepError, StepResult,
    chain::{
        ChainOptions,
        driver::{Encoded, account_name},
    },
    genesis_funds,
};

/// The answer for more outputs might not fit into a line.
pub(super) const OUTPUTS_MAX: u64 = 10_000;

/// A genesis block and its outputs. Snapshots store it.
#[derive(Serialize, Deserialize)]
pub(super) struct Genesis {
    pub(super) block: String,
    pub(super) outputs: Vec<Funded>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Funded {
    pub(super) id: String,
    pub(super) account: String,
    pub(super) owner: String,
    pub(super) value: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Answer {
    block: Encoded,
    outputs: Vec<Created>,
}

#[derive(Deserialize)]
struct Created {
    id: String,
    owner: String,
}

impl Genesis {
    /// The genesis block of a chain with `options`; `None` if the driver makes none, or no node needs one.
    pub(super) fn of(program: &ChainProgram, options: &ChainOptions) -> StepResult<Option<Self>> {
        if !program.table().makes_genesis {
            return Ok(None);
        }
        if let Some(stored) = &options.existing_deployment {
            return Ok(Some(serde_json::from_str(stored)?));
        }
        if options.nodes.is_empty() {
            return Ok(None);
        }
        if options.joins_existing {
            return Err(StepError::mistake(
                "cannot join an existing network: the chain driver makes a new genesis block; remove `genesis = true`, and give the nodes that of the network",
            ));
        }
        Self::make(program, options).map(Some)
    }

    fn make(program: &ChainProgram, options: &ChainOptions) -> StepResult<Self> {
        let funds = funds(options)?;
        let outputs = funds
            .iter()
            .map(|(account, value)| json!({"account": account, "value": value}));
        let begins = SystemTime::now() + options.begins_in.unwrap_or_default();
        let operation = json!({
            "op": "genesis",
            "time_unix_ms": u64::try_from(begins.duration_since(UNIX_EPOCH)?.as_millis())?,
            "nodes": options.nodes.iter().map(ToString::to_string).collect::<Value>(),
            "outputs": outputs.collect::<Value>(),
        });
        let expected =
            r#"{"block": STRING OR JSON OBJECT, "outputs": [{"id": STRING, "owner": STRING}, ..]}"#;
        let answer: Answer = program.ask_before_start(&operation, expected)?;
        let ids: BTreeSet<&String> = answer.outputs.iter().map(|it| &it.id).collect();
        if answer.outputs.len() != funds.len() || ids.len() != funds.len() {
            return Err(StepError::mistake(format!(
                "the chain driver answered the operation \"genesis\" with {} outputs and {} different ids; expected {} of each, in the order of the operation",
                answer.outputs.len(),
                ids.len(),
                funds.len()
            )));
        }
        let outputs = iter::zip(answer.outputs, funds);
        let outputs = outputs.map(|(Created { id, owner }, (account, value))| Funded {
            id,
            account,
            owner,
            value,
        });
        Ok(Self {
            block: answer.block.0,
            outputs: outputs.collect(),
        })
    }
}

/// The account and the value of each output that a scenario asks for.
fn funds(options: &ChainOptions) -> StepResult<Vec<(String, u64)>> {
    let mut funds = Vec::new();
    for (account, count, value) in genesis_funds(options) {
        if count > OUTPUTS_MAX - funds.len() as u64 {
            return Err(StepError::mistake(format!(
                "a genesis block has at most {OUTPUTS_MAX} outputs; use fewer and larger ones"
            )));
        }
        if value > 0 {
            funds.extend((0..count).map(|_| (account_name(&account), value)));
        }
    }
    Ok(funds)
}
