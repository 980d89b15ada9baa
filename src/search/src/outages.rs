//! Crashes of all nodes. No seed has them, so a search with seeds begins with these trials.

use std::fmt;

use serde::{Deserialize, Serialize};
use trellis_scenario::FaultKind;

use crate::{
    scenario::{Faults, cuts_power},
    subject::System,
};

pub(crate) const VICTIM: &str = "the victim node";
pub(crate) const LAG: &str = "I kill nodes until every majority needs the victim";
pub(crate) const KILL_ALL: &str = "I kill all nodes";
pub(crate) const START_VICTIM_FIRST: &str =
    "I start the stopped nodes, the victim and the lagging ones first";

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) struct Outage {
    /// Whether the nodes lose power, and are not only killed.
    pub(crate) cuts_power: bool,
    /// The node on whose disk the cluster depends afterwards, because the others lag or return late.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    victim: Option<String>,
}

impl Outage {
    /// Those that these `kinds` of faults cover, the harshest first.
    pub(crate) fn all(kinds: &[FaultKind], system: &System) -> Vec<Self> {
        let mut endings = Vec::new();
        endings.extend(cuts_power(kinds).then_some(true));
        endings.extend(kinds.contains(&FaultKind::Kills).then_some(false));
        let mut victims = vec![None];
        if system.can_lag() {
            victims.extend(system.victims().into_iter().map(Some));
        }
        let of_victim = |victim: Option<String>| {
            endings.iter().map(move |cuts_power| Self {
                cuts_power: *cuts_power,
                victim: victim.clone(),
            })
        };
        let all = victims.into_iter().flat_map(of_victim);
        all.filter(|_| system.nodes.len() > 1).collect()
    }

    /// The same without lagging nodes.
    pub(crate) fn simpler(&self) -> Vec<Self> {
        let plain = Self {
            victim: None,
            ..self.clone()
        };
        self.victim.iter().map(|_| plain.clone()).collect()
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.cuts_power {
            "all nodes lose power"
        } else {
            "all nodes are killed"
        })?;
        let mut victim = self.victim.iter();
        victim.try_for_each(|it| write!(f, ", and {it} returns first with a lagging peer"))
    }
}

impl Faults for Outage {
    fn steps(&self, _: usize) -> String {
        let crash = if self.cuts_power {
            "I cut the power of all nodes"
        } else {
            KILL_ALL
        };
        // The background work gets a moment, as it does before the first fault of a seed.
        let wait = "When the cluster runs for 1 s";
        match &self.victim {
            None => format!("{wait}\nAnd {crash}\nAnd I start the stopped nodes"),
            Some(victim) => format!(
                "{wait}\nAnd I choose {victim} as the victim\nAnd {LAG}\nAnd {crash}\nAnd {START_VICTIM_FIRST}"
            ),
        }
    }

    fn count(&self) -> usize {
        1
    }

    fn summary(&self) -> String {
        self.to_string()
    }
}
