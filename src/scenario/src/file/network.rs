//! The workload `network` of scenario files.

use std::{collections::BTreeSet, ops::Range, time::Duration};

use schemars::JsonSchema;
use serde::Deserialize;
use trellis_domain::NodeName;
use trellis_network::{Impairment, Loss, NetworkFault, Rate};
use trellis_settings::deserialize_duration;

use crate::{Faults, NetworkFaults, ScenarioBuilder};

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub(super) struct NetworkTable {
    fault: FaultName,
    #[serde(deserialize_with = "super::tables::interval")]
    #[schemars(with = "String")]
    every: Range<Duration>,
    #[serde(deserialize_with = "super::duration")]
    #[schemars(with = "String")]
    lasting: Duration,
    #[serde(default)]
    sparing: Vec<String>,
    #[schemars(with = "Option<String>")]
    node: Option<NodeName>,
    #[schemars(with = "Option<String>")]
    from: Option<NodeName>,
    #[schemars(with = "Option<String>")]
    to: Option<NodeName>,
    #[schemars(with = "Option<Vec<Vec<String>>>")]
    groups: Option<Vec<BTreeSet<NodeName>>>,
    #[serde(default, deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    delay: Option<Duration>,
    #[serde(default, deserialize_with = "deserialize_duration")]
    #[schemars(with = "Option<String>")]
    jitter: Option<Duration>,
    percent: Option<f64>,
    #[schemars(with = "Option<String>")]
    rate: Option<Rate>,
}

#[derive(Debug, Clone, Copy, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
enum FaultName {
    Isolate,
    Partition,
    Cut,
    Delay,
    Loss,
    Rate,
}

impl NetworkTable {
    pub(super) fn add_to(mut self, mut scenario: ScenarioBuilder) -> ScenarioBuilder {
        let workload = self.take_workload();
        match workload.and_then(|it| self.check_taken().map(|()| it)) {
            Ok(workload) => return scenario.workload(workload.sparing(self.sparing)),
            Err(mistake) => {
                let fault = format!("{:?}", self.fault).to_lowercase();
                let mistake = format!("the network fault {fault:?}: {mistake}");
                scenario.mistakes.push(mistake);
            }
        }
        scenario
    }

    /// The workload. The keys that it uses are taken out of the table.
    fn take_workload(&mut self) -> Result<Faults, String> {
        let (every, lasting) = (self.every.clone(), self.lasting);
        let repeating = |fault| NetworkFaults::repeating(every.clone(), lasting, fault);
        let impairment = match self.fault {
            FaultName::Isolate if let Some(node) = self.node.take() => {
                return Ok(repeating(NetworkFault::Isolate(node)));
            }
            FaultName::Isolate => return Ok(NetworkFaults::isolations(every, lasting)),
            FaultName::Partition if let Some(groups) = self.groups.take() => {
                return Ok(repeating(NetworkFault::Partition(groups)));
            }
            FaultName::Partition => return Ok(NetworkFaults::partitions(every, lasting)),
            FaultName::Cut => {
                let (from, to) = (take(&mut self.from, "from")?, take(&mut self.to, "to")?);
                return Ok(repeating(NetworkFault::Cut { from, to }));
            }
            FaultName::Delay => Impairment::Delay {
                delay: take(&mut self.delay, "delay")?,
                jitter: self.jitter.take().unwrap_or_default(),
            },
            FaultName::Loss => {
                let loss = Loss::from_percent(take(&mut self.percent, "percent")?);
                Impairment::Loss(loss.map_err(|error| error.to_string())?)
            }
            FaultName::Rate => Impairment::Rate(take(&mut self.rate, "rate")?),
        };
        Ok(match self.node.take() {
            Some(node) => repeating(NetworkFault::Impair(node, impairment)),
            None => NetworkFaults::impairments(every, lasting, impairment),
        })
    }

    /// Refuses a key of another fault.
    fn check_taken(&self) -> Result<(), String> {
        let keys = [
            ("node", self.node.is_some()),
            ("from", self.from.is_some()),
            ("to", self.to.is_some()),
            ("groups", self.groups.is_some()),
            ("delay", self.delay.is_some()),
            ("jitter", self.jitter.is_some()),
            ("percent", self.percent.is_some()),
            ("rate", self.rate.is_some()),
        ];
        match keys.into_iter().find(|(_, is_left)| *is_left) {
            Some((key, _)) => Err(format!("it has no key `{key}`; remove that")),
            None => Ok(()),
        }
    }
}

fn take<T>(value: &mut Option<T>, key: &str) -> Result<T, String> {
    value.take().ok_or_else(|| format!("missing key `{key}`"))
}
