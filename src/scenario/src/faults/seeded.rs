//! Random faults as data: a seed is expanded into a schedule before the first fault, so that it can be printed, repeated and shrunk.
//!
//! A schedule is a sequence of rounds. Each begins with a healthy cluster, injects one fault or two that overlap, and heals them.

mod inject;
mod reductions;
mod scope;
#[cfg(test)]
mod tests;
mod traffic;
mod workload;

use std::{collections::BTreeMap, fmt, ops::RangeInclusive, time::Duration};

use serde::{Deserialize, Serialize};
use trellis_domain::NodeName;

use super::{FaultKind, variant::Variant};
pub use inject::RecordedRound;
pub use scope::Scope;
pub use workload::RandomFaults;

/// The time before the first fault of a round.
const QUIET_MS: RangeInclusive<u64> = 1_000..=2_500;
/// The time from a fault to the second one of its round.
const OVERLAP_AFTER_MS: RangeInclusive<u64> = 500..=1_500;
/// The time from the last fault of a round to its end; mostly longer than an election.
const LASTING_MS: RangeInclusive<u64> = 1_000..=6_000;
/// The longest schedule.
const DURATION_MAX: Duration = Duration::from_hours(24);
/// How long a round whose victim is a role waits for a leader. Some systems take long to demote a second one.
const LEADER_WITHIN: Duration = Duration::from_mins(1);

/// The faults that a seed stands for. Its [`Display`](fmt::Display) form is the steps of a feature that inject the same faults.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash)]
pub struct Schedule {
    rounds: Vec<Round>,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Round {
    /// The number of its step or workload among the random faults of the scenario.
    source: usize,
    quiet_ms: u64,
    faults: Vec<Planned>,
    #[serde(default, skip_serializing_if = "Scope::is_default")]
    scope: Scope,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
struct Planned {
    kind: FaultKind,
    /// The victim, or one half of a split.
    nodes: Vec<NodeName>,
    /// The other end of the link of the victim. With a role, it has the other one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    peer: Option<NodeName>,
    /// The role that stands for the victim, if [`Round::role`] allows that.
    role: Option<Role>,
    /// The time until the next fault, or the end of the round.
    lasting_ms: u64,
    #[serde(default, skip_serializing_if = "Variant::is_default")]
    variant: Variant,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Role {
    Leader,
    Follower,
}

/// The nodes from which a schedule draws its victims, and the forms that its faults can take.
#[derive(Default)]
pub(crate) struct Victims {
    nodes: Vec<NodeName>,
    scope: Scope,
    roles: &'static [Role],
    /// The nodes whose files may be damaged. No system survives the loss of a majority.
    minority: Vec<NodeName>,
    variants: BTreeMap<FaultKind, Vec<Variant>>,
}

impl Schedule {
    /// Checks what does not depend on a cluster.
    ///
    /// # Errors
    /// No kind, or a duration beyond its limits.
    pub fn check(kinds: &[FaultKind], duration: Duration) -> Result<(), String> {
        if kinds.is_empty() {
            return Err("expected at least one kind of fault".to_owned());
        }
        if duration.is_zero() || duration > DURATION_MAX {
            return Err("random faults must last more than 0 seconds, and at most 24 hours".into());
        }
        Ok(())
    }

    /// Rounds whose waits take `duration`, and at least one for each of the `kinds`.
    pub(crate) fn expand(
        mut random: fastrand::Rng,
        source: usize,
        kinds: &[FaultKind],
        duration: Duration,
        victims: &Victims,
    ) -> Self {
        let (mut rounds, mut due, mut total) = (Vec::new(), Vec::new(), Duration::ZERO);
        while total < duration || rounds.len() < kinds.len() {
            if due.is_empty() {
                due = kinds.to_vec();
                random.shuffle(&mut due);
            }
            let first = due.pop().expect("there is a kind");
            let second = kinds[random.usize(..kinds.len())];
            let second = (random.u8(..3) == 0).then_some(second);
            let round = Round::draw(&mut random, source, first, second, victims);
            total += Duration::from_millis(round.duration_ms());
            rounds.push(round);
        }
        Self { rounds }
    }

    /// The number of faults.
    pub fn faults(&self) -> usize {
        self.rounds.iter().map(|round| round.faults.len()).sum()
    }

    /// The sum of its waits.
    pub fn duration(&self) -> Duration {
        Duration::from_millis(self.rounds.iter().map(Round::duration_ms).sum())
    }

    /// The part that belongs to the random faults with the number `source`.
    #[must_use]
    pub fn of_source(&self, source: usize) -> Self {
        let rounds = self.rounds.iter().filter(|round| round.source == source);
        Self {
            rounds: rounds.cloned().collect(),
        }
    }
}

impl Round {
    fn draw(
        random: &mut fastrand::Rng,
        source: usize,
        first: FaultKind,
        second: Option<FaultKind>,
        victims: &Victims,
    ) -> Self {
        let tenths = |random: &mut fastrand::Rng, range| random.u64(range) / 100 * 100;
        let mut nodes = victims.nodes.clone();
        random.shuffle(&mut nodes);
        if !first.suits_any_node() {
            nodes.retain(|node| !victims.scope.names(node));
        }
        if first == FaultKind::DamagedFiles {
            nodes.clone_from(&victims.minority);
            random.shuffle(&mut nodes);
        }
        // A member may be unable to start while a dependency is down, so the two faults do not overlap.
        let is_named = nodes.iter().take(2).any(|node| victims.scope.names(node));
        let victims_max = victims.scope.victims_max(victims.nodes.len());
        // A second partition may have no packet left to drop.
        let is_possible = |it: &FaultKind| {
            nodes.len().min(victims_max) > 1
                && !is_named
                && first.max(*it) > FaultKind::Partitions
                && !first.is_alone()
                && !it.is_alone()
        };
        let mut kinds = vec![first];
        kinds.extend(second.filter(is_possible));
        kinds.sort();
        let faults = kinds.iter().enumerate().map(|(index, kind)| {
            let splits = *kind == FaultKind::Partitions && nodes.len() >= 4 && random.u8(..3) == 0;
            let mut role = random.usize(..=victims.roles.len());
            if kind.has_peer() {
                // Two followers may exchange no packet.
                role = role.min(victims.roles.len().saturating_sub(1));
            }
            let half = 0..victims_max.min(nodes.len() / 2);
            let is_last = index + 1 == kinds.len();
            let lasting = if is_last {
                LASTING_MS
            } else {
                OVERLAP_AFTER_MS
            };
            Planned {
                kind: *kind,
                nodes: nodes[if splits { half } else { index..index + 1 }].to_vec(),
                peer: nodes.get(1).filter(|_| kind.has_peer()).cloned(),
                role: victims.roles.get(role).copied().filter(|_| !splits),
                lasting_ms: tenths(random, lasting),
                variant: (victims.variants.get(kind))
                    .and_then(|variants| random.choice(variants).cloned())
                    .unwrap_or_default(),
            }
        });
        Self {
            faults: faults.collect(),
            scope: victims.scope.clone(),
            source,
            quiet_ms: tenths(random, QUIET_MS),
        }
    }

    /// The role of its first victim. Only a healthy cluster has roles, and a second fault of the same kind must know that it hits another node.
    fn role(&self) -> Option<Role> {
        match &self.faults[..] {
            [first] if self.names_victim_of(first) => None,
            [first, second] if first.kind.is_healed_with(second.kind) => None,
            faults if faults.iter().any(|it| it.kind.is_healed_by_name()) => None,
            faults => faults.first()?.role,
        }
    }

    /// The steps that heal it, in that order: a node may need the others to become ready.
    fn healing(&self) -> Vec<String> {
        let step = |it: &Planned| {
            let needs_name = self.names_victim_of(it);
            it.kind.healing_step(&it.names(), needs_name, &it.variant)
        };
        let mut steps: Vec<_> = self.faults.iter().filter_map(step).collect();
        steps.dedup();
        steps
    }

    /// Whether its scope names a node of `fault`.
    fn names_victim_of(&self, fault: &Planned) -> bool {
        let mut ends = fault.nodes.iter().chain(&fault.peer);
        ends.any(|node| self.scope.names(node))
    }

    fn duration_ms(&self) -> u64 {
        self.quiet_ms + self.faults.iter().map(|it| it.lasting_ms).sum::<u64>()
    }
}

impl Planned {
    fn is_split(&self) -> bool {
        self.nodes.len() > 1
    }

    fn names(&self) -> String {
        names(&self.nodes)
    }
}

/// Nodes as a step names them.
fn names(nodes: &[NodeName]) -> String {
    readable::joined(nodes.iter().map(|it| format!("\"{it}\"")), ", ")
}

impl fmt::Display for Schedule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rounds.iter().try_for_each(|round| round.fmt(f))
    }
}

impl fmt::Display for Round {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |ms| Duration::from_millis(ms).as_secs_f64();
        writeln!(f, "When the cluster runs for {} s", seconds(self.quiet_ms))?;
        let mut role = self.role();
        if role.is_some() {
            let within = LEADER_WITHIN.as_secs();
            writeln!(f, "And a leader is agreed on within {within} s")?;
        }
        for fault in &self.faults {
            let [victim, peer] = match role.take() {
                Some(Role::Leader) => ["the leader", "a follower"].map(str::to_owned),
                Some(Role::Follower) => ["a follower", "the leader"].map(str::to_owned),
                None => [fault.names(), names(fault.peer.as_slice())],
            };
            if fault.is_split() {
                writeln!(f, "And I partition the network into:")?;
                writeln!(f, "  | {victim} |\n  | the other nodes |")?;
            } else {
                writeln!(f, "And {}", fault.kind.step(&victim, &peer, &fault.variant))?;
            }
            let lasting = seconds(fault.lasting_ms);
            writeln!(f, "And the cluster runs for {lasting} s")?;
        }
        let mut healing = self.healing().into_iter();
        healing.try_for_each(|step| writeln!(f, "And {step}"))
    }
}
