//! The chain driver that an application file names: its operations and their results.

use std::{
    fmt::Write as _,
    sync::{Arc, OnceLock},
};

use serde::{Deserialize, de::DeserializeOwned};
use serde_json::{Value, json};
use trellis_apps::{ChainDriverError, ChainProgram};
use trellis_chain::{Owner, TxId};
use trellis_domain::NodeHandle;
use trellis_macros::async_trait;

use super::{ChainDriver, Encoded, Input, Unsigned, audit::SigningAudit};
use crate::{
    StepError, StepResult,
    chain::{AccountRef, BuiltTransaction, ChainFeature, ChainSession, Defect, FeeByInputs},
};

/// Gives the JSON object that a binding adds to an operation, from the id of the cluster, the node and the inputs.
type Fields = dyn Fn(&str, &NodeHandle, &[Input]) -> StepResult<Value> + Send + Sync;

/// The program of `[chain_driver]`, for one cluster.
pub struct ProgramDriver {
    program: ChainProgram,
    fields: Box<Fields>,
    audit: Arc<SigningAudit>,
    /// The id of the cluster, once that runs.
    cluster: OnceLock<String>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Fees {
    Flat(u64),
    /// For one input, for two, and so on.
    ByInputs(Vec<u64>),
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Signed {
    #[serde(deserialize_with = "in_any_notation")]
    id: TxId,
    transaction: Encoded,
}

fn in_any_notation<'de, D: serde::Deserializer<'de>>(deserializer: D) -> Result<TxId, D::Error> {
    TxId::from_text(&String::deserialize(deserializer)?).map_err(serde::de::Error::custom)
}

/// Why the steps that need `feature` cannot use this driver.
pub fn driver_lacks(program: &ChainProgram, feature: ChainFeature) -> Option<String> {
    let table = program.table();
    let (key, condition) = match feature {
        ChainFeature::Inscriptions if !table.has_inscriptions => {
            ("inscriptions", "the driver signs them")
        }
        ChainFeature::ExactFees if !table.has_exact_fees => (
            "exact_fees",
            "the fee of the driver is the lowest that nodes accept",
        ),
        _ => return None,
    };
    Some(format!(
        "its [chain_driver] table has no `{key} = true`; add that if {condition}"
    ))
}

/// The name by which a driver knows `account`.
pub(in crate::chain) fn account_name(account: &AccountRef) -> String {
    match account {
        AccountRef::Index(index) => format!("account-{index}"),
        AccountRef::Node(node) => format!("node-{node}"),
        AccountRef::Sponsor => "sponsor".to_owned(),
    }
}

impl ProgramDriver {
    /// `fields` gives the JSON object that is added to each operation, from the id of the cluster, the node and the inputs.
    pub fn new(
        program: ChainProgram,
        fields: impl Fn(&str, &NodeHandle, &[Input]) -> StepResult<Value> + Send + Sync + 'static,
    ) -> Self {
        Self {
            program,
            fields: Box::new(fields),
            audit: Arc::default(),
            cluster: OnceLock::new(),
        }
    }

    pub(in crate::chain) async fn owner(
        &self,
        account: &AccountRef,
        node: &NodeHandle,
    ) -> StepResult<Owner> {
        let operation = json!({"op": "owner", "account": account_name(account)});
        self.ask(
            node,
            operation,
            &[],
            "an address or a public key, as a string",
        )
        .await
    }

    /// Fails the scenario if the driver gave the `signed` transaction another id than the node did.
    pub(in crate::chain) fn confirm_id(&self, signed: &str, of_node: TxId) {
        if let Err(error) = self.audit.check_id(signed, of_node) {
            self.audit.fail(error);
        }
    }

    async fn ask<T: DeserializeOwned>(
        &self,
        node: &NodeHandle,
        mut operation: Value,
        inputs: &[Input],
        expected: &str,
    ) -> StepResult<T> {
        let cluster = self.cluster.get().map_or("", String::as_str);
        let fields = (self.fields)(cluster, node, inputs)?;
        if let (Value::Object(all), Value::Object(more)) = (&mut operation, fields) {
            all.extend(more);
        }
        let result = self.program.ask(node, operation, expected).await;
        result.map_err(|error| match error {
            ChainDriverError::Broken(_) => self.audit.fail(error.into()),
            ChainDriverError::Unknown(_) => error.into(),
        })
    }

    async fn build(
        &self,
        node: &NodeHandle,
        transaction: Unsigned,
        defect: Option<&str>,
    ) -> StepResult<BuiltTransaction> {
        let inputs = transaction.inputs.iter().map(|input| {
            json!({
                "id": input.id.as_str(),
                "value": input.value,
                "owner": input.owner.as_str(),
                "account": input.account.as_ref().map(account_name),
            })
        });
        let outputs = transaction.outputs.iter();
        let outputs =
            outputs.map(|(owner, value)| json!({"owner": owner.as_str(), "value": value}));
        let mut operation = json!({
            "op": "sign",
            "inputs": inputs.collect::<Value>(),
            "outputs": outputs.collect::<Value>(),
            "fee": transaction.fee,
            "inscription": transaction.inscription.as_deref().map(hex),
        });
        if let Some(defect) = defect {
            // As a mere field of `sign`, a driver could overlook it, and the node would be blamed for a valid transaction.
            operation["op"] = "forge".into();
            operation["defect"] = defect.into();
        }
        let expected = r#"{"id": 64 HEXADECIMAL DIGITS, "transaction": STRING OR JSON OBJECT}"#;
        let signed: Signed = self
            .ask(node, operation, &transaction.inputs, expected)
            .await?;
        Ok(transaction.into_built(signed.id, signed.transaction.0, 0))
    }
}

#[async_trait]
impl ChainDriver for ProgramDriver {
    async fn fee(
        &self,
        node: &NodeHandle,
        outputs: usize,
        inscribed: Option<usize>,
        epochs: u32,
    ) -> StepResult<FeeByInputs> {
        let operation =
            json!({"op": "fee", "outputs": outputs, "inscribed": inscribed, "epochs": epochs});
        let expected = "a whole number, or a list with the fees for 1, 2 and more inputs";
        let fees = match self.ask(node, operation, &[], expected).await? {
            Fees::Flat(fee) => vec![fee],
            Fees::ByInputs(fees) => fees,
        };
        if fees.is_empty() {
            let text = format!(
                "the chain driver answered the operation \"fee\" with []; expected {expected}"
            );
            return Err(self.audit.fail(StepError::mistake(text)));
        }
        Ok(Box::new(move |inputs| fee_for(&fees, inputs)))
    }

    async fn sign(&self, node: &NodeHandle, transaction: Unsigned) -> StepResult<BuiltTransaction> {
        let payers = transaction.payers();
        let built = self.build(node, transaction, None).await?;
        self.audit.add_payment(&built, payers)?;
        Ok(built)
    }

    async fn forge(
        &self,
        node: &NodeHandle,
        transaction: Unsigned,
        defect: Defect,
    ) -> StepResult<BuiltTransaction> {
        let name = match defect {
            Defect::Unbalanced => "unbalanced",
            Defect::BadSignature => "bad_signature",
            Defect::UnknownInput => "unknown_input",
            Defect::NoInputs => "no_inputs",
        };
        let forged = self.build(node, transaction.clone(), Some(name)).await?;
        if defect == Defect::BadSignature
            && self.build(node, transaction, None).await?.signed == forged.signed
        {
            return Err(self.audit.fail(StepError::mistake(
                "the chain driver gave the same transaction for \"forge\" as for \"sign\"; for the defect \"bad_signature\" it must sign with another key",
            )));
        }
        // Under a wrong id, it would never seem to be included.
        self.audit.add(&forged)?;
        Ok(forged)
    }

    fn smallest_output(&self) -> u64 {
        self.program.table().smallest_output.max(1)
    }

    fn attach(&self, session: &ChainSession) {
        self.cluster
            .get_or_init(|| session.cluster().id().to_owned());
        self.audit.attach(session);
    }
}

/// Beyond the end of `fees`, each input costs as much as the last one in the list.
fn fee_for(fees: &[u64], inputs: usize) -> u64 {
    let listed = &fees[..inputs.max(1).min(fees.len())];
    let unlisted = inputs.saturating_sub(fees.len()) as u64;
    match *listed {
        [] => 0,
        [only] => only,
        [.., before, last] => {
            last.saturating_add(last.saturating_sub(before).saturating_mul(unlisted))
        }
    }
}

fn hex(bytes: &[u8]) -> String {
    let mut digits = String::new();
    for byte in bytes {
        write!(digits, "{byte:02x}").expect("a String takes any text");
    }
    digits
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_of_fees_continues_with_its_last_step() {
        let fees = |list: &[u64]| [0, 1, 2, 3, 5].map(|inputs| fee_for(list, inputs));
        assert_eq!(fees(&[7]), [7; 5]);
        assert_eq!(fees(&[10, 30, 33]), [10, 10, 30, 33, 39]);
        assert_eq!(fee_for(&[0, u64::MAX], 9), u64::MAX);
    }
}
