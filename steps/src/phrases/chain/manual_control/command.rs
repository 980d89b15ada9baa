//! The syntax of manual commands: `NAME, key value, key 'value'`.

use std::{fmt::Display, str::FromStr, time::Duration};

use trellis_domain::NodeName;
use trellis_harness::phrase::Amount;

use crate::phrases::chain::{
    wallets::{OutputState, Wallets},
    workloads::Cycle,
};

/// One line of a command file.
#[derive(Debug)]
pub(super) enum Command {
    /// A command with the same meaning as this step.
    Step(String),
    Verify {
        wallet: String,
        state: OutputState,
        outputs: Amount,
        value: Amount,
        within: Duration,
    },
    Balance(Wallets),
    ClearEncumbrances(Wallets),
    /// Runs a number of cycles.
    Continuous(Wallets, Cycle, usize),
    Stop,
}

impl FromStr for Command {
    type Err = String;

    fn from_str(line: &str) -> Result<Self, String> {
        let mut parts = line.split(',').map(str::trim);
        let name = parts.next().unwrap_or_default();
        let pairs = parts.filter(|part| !part.is_empty());
        let mut fields = Fields(
            pairs
                .map(|part| part.split_once(' ').unwrap_or((part, "")))
                .collect(),
        );
        let command = fields.command(name)?;
        match fields.0.first() {
            Some((key, _)) => Err(format!("unexpected field {key:?}")),
            None => Ok(command),
        }
    }
}

/// The keys and values that were not taken yet.
struct Fields<'a>(Vec<(&'a str, &'a str)>);

impl Fields<'_> {
    fn command(&mut self, name: &str) -> Result<Command, String> {
        Ok(match name {
            "COIN_SPLIT" => Command::Step(format!(
                "I do a coin split for {:?} of {} UTXOs valued at {} LGO tokens each",
                self.take::<String>("wallet")?,
                self.take::<u16>("outputs")?,
                self.take::<u64>("value")?
            )),
            "SEND" => Command::Step(format!(
                "I send {} transactions of {} LGO each from wallet {:?} to wallet {:?}",
                self.transactions()?,
                self.take::<u64>("value")?,
                self.take::<String>("from")?,
                self.take::<String>("to")?
            )),
            "VERIFY" => self.verify(Amount::Exactly)?,
            "VERIFY_MIN" => self.verify(Amount::AtLeast)?,
            "VERIFY_MAX" => self.verify(Amount::AtMost)?,
            "BALANCE" => Command::Balance(Wallets::Named(self.take("wallet")?)),
            "BALANCE_ALL_WALLETS" => Command::Balance(Wallets::All),
            "BALANCE_ALL_USER_WALLETS" | "BALANCE_USER_WALLETS" => Command::Balance(Wallets::User),
            "BALANCE_ALL_FUNDING_WALLETS" | "BALANCE_FUNDING_WALLETS" => {
                Command::Balance(Wallets::Funding)
            }
            "CLEAR_ENCUMBRANCES" => {
                Command::ClearEncumbrances(Wallets::Named(self.take("wallet")?))
            }
            "CLEAR_ENCUMBRANCES_ALL_WALLETS" => Command::ClearEncumbrances(Wallets::All),
            "CONTINUOUS_USER_WALLETS" | "CONTINUOUS_ROUND_ROBIN_USER_WALLETS" => {
                self.continuous(Wallets::User, true)?
            }
            "CONTINUOUS_FUNDING_WALLETS" => self.continuous(Wallets::Funding, true)?,
            "CONTINUOUS_NEXT_WALLET_USER_WALLETS" => self.continuous(Wallets::User, false)?,
            "COIN_SPLIT_ALL_USER_WALLETS" => Command::Step(format!(
                "I perform {} coin split transactions for each user wallet with {} outputs of {} LGO each",
                self.take::<usize>("splits_per_wallet")?,
                self.take::<u16>("outputs")?,
                self.take::<u64>("value")?
            )),
            "VERIFY_MIN_AVAILABLE_OUTPUTS_ALL_USER_WALLETS" => Command::Step(format!(
                "I verify each wallet has minimum {} outputs \"available\" in {} seconds",
                self.take::<usize>("min_outputs")?,
                self.take::<u32>("timeout_seconds")?
            )),
            "CREATE_SNAPSHOT_ALL_NODES" => Command::Step(format!(
                "I create a snapshot {:?} of all nodes",
                self.take::<String>("snapshot_name")?
            )),
            "CREATE_SNAPSHOT_NODE" => Command::Step(format!(
                "I create a snapshot {:?} of node \"{}\"",
                self.take::<String>("snapshot_name")?,
                self.take::<NodeName>("node_name")?
            )),
            "RESTART_NODE" => Command::Step(format!(
                "I restart node \"{}\"",
                self.take::<NodeName>("node_name")?
            )),
            "FAUCET_ALL_USER_WALLETS" => self.faucet("user")?,
            "FAUCET_ALL_FUNDING_WALLETS" => self.faucet("funding")?,
            "CRYPTARCHIA_INFO_ALL_NODES" => {
                Command::Step("I query cryptarchia info for all nodes".to_owned())
            }
            "WAIT_ALL_NODES_SYNCED_TO_CHAIN" => {
                Command::Step("I wait for all nodes to be synced to the chain".to_owned())
            }
            "STOP" => Command::Stop,
            _ => return Err(format!("unknown command {name:?}")),
        })
    }

    fn verify(&mut self, amount: fn(u128) -> Amount) -> Result<Command, String> {
        let (outputs, value) = (self.optional("outputs")?, self.optional("value")?);
        if outputs.or(value).is_none() {
            return Err("missing field \"outputs\" or \"value\"".to_owned());
        }
        Ok(Command::Verify {
            wallet: self.take("wallet")?,
            state: self.take("wallet_state_type")?,
            outputs: outputs.map_or(Amount::AtLeast(0), amount),
            value: value.map_or(Amount::AtLeast(0), amount),
            within: Duration::from_secs(self.take::<u32>("time_out")?.into()),
        })
    }

    fn continuous(&mut self, wallets: Wallets, splits: bool) -> Result<Command, String> {
        let mut split = || -> Result<_, String> {
            let outputs: u16 = self.take("coin_split_outputs")?;
            Ok((outputs.into(), self.take("coin_split_value")?))
        };
        let cycle = Cycle {
            split: splits.then(&mut split).transpose()?,
            payments: (self.transactions()?, self.take("value")?),
            headroom_epochs: self.optional("epochs_headroom")?.unwrap_or(0),
        };
        Ok(Command::Continuous(wallets, cycle, self.take("cycles")?))
    }

    fn faucet(&mut self, kind: &str) -> Result<Command, String> {
        let rounds: usize = self.take("rounds")?;
        Ok(Command::Step(format!(
            "I request {rounds} rounds of faucet funds for all {kind} wallets"
        )))
    }

    fn transactions(&mut self) -> Result<usize, String> {
        let earlier = self.optional("transactions")?;
        earlier.map_or_else(|| self.take("num_transactions"), Ok)
    }

    fn optional<T: FromStr<Err: Display>>(&mut self, key: &str) -> Result<Option<T>, String> {
        let is_there = self.0.iter().any(|(name, _)| *name == key);
        is_there.then(|| self.take(key)).transpose()
    }

    fn take<T: FromStr<Err: Display>>(&mut self, key: &str) -> Result<T, String> {
        let position = self.0.iter().position(|(name, _)| *name == key);
        let (_, value) = self
            .0
            .remove(position.ok_or_else(|| format!("missing field {key:?}"))?);
        let value = value.trim().trim_matches('\'');
        value
            .parse()
            .map_err(|error| format!("invalid {key} {value:?}: {error}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_line_names_its_problem() {
        for (line, problem) in [
            ("HALT", "unknown command \"HALT\""),
            ("SEND, value 1", "missing field \"num_transactions\""),
            ("VERIFY_MIN, wallet 'A'", "missing field \"outputs\" or"),
            ("BALANCE", "missing field \"wallet\""),
            (
                "BALANCE, wallet 'A', wallet 'B'",
                "unexpected field \"wallet\"",
            ),
            (
                "FAUCET_ALL_USER_WALLETS, rounds -1",
                "invalid rounds \"-1\"",
            ),
        ] {
            let error = line.parse::<Command>().unwrap_err();
            assert!(error.starts_with(problem), "{error}");
        }
    }
}
