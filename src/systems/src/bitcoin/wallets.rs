//! Wallets of Bitcoin-family nodes. The wallet of an account is on its home node.

use serde::Deserialize;
use serde_json::json;
use trellis_chain::{OutputId, Owner, Transaction, TxId};
use trellis_domain::NodeHandle;
use trellis_macros::async_trait;
use trellis_sessions::{
    StepError, StepResult,
    chain::{AccountRef, BuiltTransaction, ChainWallets, Defect},
};

use super::BitcoinApp;
use crate::bitcoin::rpc::{BitcoinRpc, RawTransaction};

/// The fee of each transaction; enough for the largest that nodes relay.
const FEE: u64 = 100_000;
/// The minimum value of an output that nodes relay. Less change is added to the fee.
const DUST: u64 = 10_000;
/// The prefix of an owner that is a script instead of an address.
const SCRIPT: &str = "script:";
/// The digits of the lock time, which follows the witnesses.
const LOCK_TIME_DIGITS: usize = 8;

/// The wallets of the nodes.
pub(crate) struct BitcoinWallets(pub(super) BitcoinApp);

impl BitcoinWallets {
    /// The wallet of `account` at `node`; it is loaded or created if necessary.
    async fn wallet(&self, account: &AccountRef, node: &NodeHandle) -> StepResult<BitcoinRpc> {
        let name = match account {
            AccountRef::Index(index) => format!("account-{index}"),
            AccountRef::Node(node) => format!("node-{node}"),
            AccountRef::Sponsor => {
                return Err(StepError::mistake("this chain has no sponsored fees"));
            }
        };
        let source = self.0.source(node)?;
        Ok(source.rpc().open_wallet(&name).await?)
    }
}

#[async_trait]
impl ChainWallets for BitcoinWallets {
    async fn owner(&self, account: &AccountRef, node: &NodeHandle) -> StepResult<Owner> {
        let wallet = self.wallet(account, node).await?;
        // With this address type, signatures do not change the id of a transaction.
        let address: String = wallet.call("getnewaddress", json!(["", "bech32"])).await?;
        Ok(Owner::from(address))
    }

    async fn pay(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        outputs: &[(Owner, u64)],
        _: &[(OutputId, u64)],
    ) -> StepResult<BuiltTransaction> {
        let wallet = self.wallet(from, node).await?;
        let available = sum(coins.iter().map(|(_, value)| *value))?;
        let paid = sum(outputs.iter().map(|(_, value)| *value))?;
        let change = paid
            .checked_add(FEE)
            .and_then(|cost| available.checked_sub(cost));
        let change = change.ok_or_else(|| {
            StepError::mistake(format!(
                "the coins are worth {available}, but {paid} and a fee of {FEE} are needed"
            ))
        })?;
        let mut made = scripts(&wallet, outputs).await?;
        if change >= DUST {
            made.push((script_of_coins(&wallet, coins).await?, change));
        }
        let spent: Vec<OutputId> = coins.iter().map(|(id, _)| id.clone()).collect();
        let signed = sign(&wallet, &unsigned(&spent, &made)?).await?;
        if !signed.complete {
            let text = format!("{} has no wallet with the keys of {from:?}", node.name());
            return Err(StepError::mistake(text));
        }
        let fee = if change >= DUST { FEE } else { FEE + change };
        built(&wallet, signed.hex, fee).await
    }

    async fn inscribe(
        &self,
        _: &AccountRef,
        _: &NodeHandle,
        _: &[(OutputId, u64)],
        _: Vec<u8>,
        _: &[(OutputId, u64)],
    ) -> StepResult<BuiltTransaction> {
        Err(StepError::mistake("this chain has no inscriptions"))
    }

    async fn defective(
        &self,
        from: &AccountRef,
        node: &NodeHandle,
        coins: &[(OutputId, u64)],
        to: &Owner,
        defect: Defect,
    ) -> StepResult<BuiltTransaction> {
        let wallet = self.wallet(from, node).await?;
        let (spent, value) = match (defect, coins.first()) {
            (Defect::UnknownInput, _) | (_, None) => {
                let unknown = TxId::from_bytes([1; 32]);
                (OutputId::from(format!("{unknown}:0")), DUST)
            }
            (Defect::Unbalanced, Some((id, value))) => (id.clone(), value * 2),
            (_, Some((id, value))) => (id.clone(), value.saturating_sub(FEE)),
        };
        let made = scripts(&wallet, &[(to.clone(), value)]).await?;
        let unsigned = unsigned(&[spent], &made)?;
        let mut hex = sign(&wallet, &unsigned).await?.hex;
        if defect == Defect::BadSignature {
            hex = with_another_key(&hex);
        }
        built(&wallet, hex, 0).await
    }

    fn fee_max(&self, _: usize, _: usize) -> u64 {
        FEE
    }
}

fn sum(mut values: impl Iterator<Item = u64>) -> StepResult<u64> {
    let sum = values.try_fold(0u64, u64::checked_add);
    sum.ok_or_else(|| StepError::mistake("the sum of the outputs does not fit in 64 bits"))
}

/// `validateaddress`.
#[derive(Deserialize)]
struct Validated {
    #[serde(rename = "scriptPubKey")]
    script: String,
}

/// The scripts of the owners, with their values.
async fn scripts(node: &BitcoinRpc, outputs: &[(Owner, u64)]) -> StepResult<Vec<(String, u64)>> {
    let mut scripts = Vec::with_capacity(outputs.len());
    let mut last: Option<(&Owner, String)> = None;
    for (owner, value) in outputs {
        let script = match &last {
            Some((known, script)) if *known == owner => script.clone(),
            _ => script(node, owner).await?,
        };
        last = Some((owner, script.clone()));
        scripts.push((script, *value));
    }
    Ok(scripts)
}

async fn script(node: &BitcoinRpc, owner: &Owner) -> StepResult<String> {
    if let Some(hex) = owner.as_str().strip_prefix(SCRIPT) {
        return Ok(hex.to_owned());
    }
    let call = node.call::<Validated>("validateaddress", json!([owner.as_str()]));
    let validated = call.await;
    Ok(validated
        .map_err(|error| StepError::from(error).within(format!("{owner} is not an address")))?
        .script)
}

/// `gettxout`.
#[derive(Deserialize)]
struct UnspentOutput {
    #[serde(rename = "scriptPubKey")]
    script: ScriptHex,
}

#[derive(Deserialize)]
struct ScriptHex {
    hex: String,
}

/// The owner of the first coin, who receives the change.
async fn script_of_coins(node: &BitcoinRpc, coins: &[(OutputId, u64)]) -> StepResult<String> {
    let Some((coin, _)) = coins.first() else {
        return Err(StepError::mistake("a payment needs coins"));
    };
    let (txid, index) = outpoint(coin)?;
    // Include outputs of pending transactions.
    let params = json!([txid.to_string(), index, true]);
    let found: Option<UnspentOutput> = node.call("gettxout", params).await?;
    match found {
        Some(output) => Ok(output.script.hex),
        None => Err(StepError::inconclusive(format!(
            "{coin} cannot be spent at {}: it does not exist or is spent",
            node.name()
        ))),
    }
}

fn outpoint(output: &OutputId) -> StepResult<(TxId, u32)> {
    let text = output.to_string();
    let parts = text.rsplit_once(':');
    let (txid, index) = parts
        .ok_or_else(|| StepError::mistake(format!("{text} is not an output of this chain")))?;
    Ok((txid.parse()?, index.parse()?))
}

/// An unsigned transaction in hexadecimal digits. Built here, because the node's own call rejects duplicate addresses.
fn unsigned(spent: &[OutputId], made: &[(String, u64)]) -> StepResult<String> {
    let mut bytes = 2u32.to_le_bytes().to_vec();
    bytes.extend(count(spent.len())?);
    for output in spent {
        let (txid, index) = outpoint(output)?;
        // Ids are displayed in reverse byte order.
        bytes.extend(txid.as_bytes().iter().rev());
        bytes.extend(index.to_le_bytes());
        bytes.push(0);
        bytes.extend(u32::MAX.to_le_bytes());
    }
    bytes.extend(count(made.len())?);
    let mut digits = hex::encode(bytes);
    for (script, value) in made {
        digits += &hex::encode(value.to_le_bytes());
        digits += &hex::encode(count(script.len() / 2)?);
        digits += script;
    }
    Ok(digits + &"0".repeat(LOCK_TIME_DIGITS))
}

/// A count in the variable length of the wire format.
fn count(count: usize) -> StepResult<Vec<u8>> {
    if count < 0xfd {
        return Ok(vec![u8::try_from(count)?]);
    }
    let mut bytes = vec![0xfd];
    bytes.extend(u16::try_from(count)?.to_le_bytes());
    Ok(bytes)
}

/// `signrawtransactionwithwallet`.
#[derive(Deserialize)]
struct Signed {
    hex: String,
    complete: bool,
}

async fn sign(wallet: &BitcoinRpc, unsigned: &str) -> StepResult<Signed> {
    let signed = wallet.call("signrawtransactionwithwallet", json!([unsigned]));
    Ok(signed.await?)
}

/// Replaces the key of a signed transaction: the last byte of the last witness.
fn with_another_key(hex: &str) -> String {
    let at = hex.len() - LOCK_TIME_DIGITS - 1;
    let digit = if hex.as_bytes()[at] == b'0' { "1" } else { "0" };
    format!("{}{digit}{}", &hex[..at], &hex[at + 1..])
}

async fn built(node: &BitcoinRpc, hex: String, fee: u64) -> StepResult<BuiltTransaction> {
    let decoded: RawTransaction = node.call("decoderawtransaction", json!([hex])).await?;
    Ok(BuiltTransaction {
        signed: hex,
        effect: Transaction::from(&decoded),
        fee,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unsigned_transaction_has_the_wire_format() {
        let spent = OutputId::from(format!("{}01:2", "00".repeat(31)));
        let hex = unsigned(&[spent], &[("0014ff".to_owned(), 5)]).unwrap();
        let expected = [
            "02000000",
            "01",
            "01",
            &"00".repeat(31),
            "02000000",
            "00",
            "ffffffff",
            "01",
            "0500000000000000",
            "03",
            "0014ff",
            "00000000",
        ];
        assert_eq!(hex, expected.concat());
        assert_eq!(count(300).unwrap(), [0xfd, 44, 1]);
    }

    #[test]
    fn only_the_key_is_changed() {
        assert_eq!(with_another_key("02ab00000000"), "02a000000000");
        assert_eq!(with_another_key("02a000000000"), "02a100000000");
    }
}
