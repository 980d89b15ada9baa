//! The standard scenarios for the `[promises]` of an application file, as an ordinary feature.

use std::fmt::Write as _;

use serde::Deserialize;
use trellis_scenario::{FaultKind, kv::Isolation};

use crate::{
    SearchError,
    outages::Outage,
    scenario::{Faults as _, RandomStep},
    subject::System,
};

/// The tag of a scenario whose crash points are searched.
pub(crate) const CRASH_POINTS: &str = "@crash-points";
/// The tag of one to which a search adds no crash of most or all nodes.
pub(crate) const SPARE_MAJORITY: &str = "@spare-majority";

const NOTHING_LOST: &str = "no acknowledged write is lost";
/// A recovery may do its harm only with the next writes.
const WRITE_AGAIN: &str = "And I write 10 times, for at most 30 seconds";
/// Enough for a snapshot in most systems that are set up for tests.
const FALL_BEHIND: &str = "And I write 1000 times, for at most 15 seconds";

/// The table, as `trellis-apps` describes it.
#[derive(Deserialize)]
pub(crate) struct Promises {
    cluster: String,
    survives: Vec<String>,
    consistency: Option<String>,
    largest_value_kib: Option<u32>,
    write_once: bool,
    needs_majority: bool,
    needs_peers: bool,
    /// Its file and line.
    pub(crate) place: String,
}

/// What all scenarios do before their faults, and claim after them.
struct Workload {
    steps: Vec<String>,
    claims: Vec<String>,
}

/// The steps that bring the faults of one scenario.
struct Faults {
    steps: String,
    /// Whether they can undo writes that were not synced.
    loses_writes: bool,
}

struct Writer<'a> {
    system: &'a System,
    promises: &'a Promises,
    kinds: Vec<FaultKind>,
    workload: Workload,
    text: String,
}

impl Promises {
    /// The step that starts its cluster.
    pub(crate) fn cluster_step(&self) -> String {
        format!("Given a cluster of {}", readable::line(&self.cluster))
    }

    /// The message for the `error` of that step.
    pub(crate) fn explain_cluster(&self, error: &SearchError) -> String {
        let cluster = &self.cluster;
        if cluster.ends_with(" node") || cluster.ends_with(" nodes") {
            return format!("`promises.cluster`: {error}");
        }
        format!(
            r#"`promises.cluster` is {cluster:?}; write it like "3 nodes" or "1 primary and 2 standby nodes""#
        )
    }
}

/// The feature for a `system` with the nodes of its `promises`. The scenarios that find most in the least time come first.
pub(crate) fn feature(system: &System, promises: &Promises) -> Result<String, String> {
    let kinds = promises.survives.iter().map(|kind| kind.parse());
    let kinds: Result<Vec<FaultKind>, String> = kinds.collect();
    let kinds = kinds.map_err(|problem| format!("`promises.survives`: {problem}"))?;
    if kinds.is_empty() {
        return Err(r#"`promises.survives` is empty; name a fault such as "kills""#.to_owned());
    }
    let name = &system.application;
    let mut writer = Writer {
        workload: Workload::of(system, promises)?,
        text: format!(
            "# Search it with: trellis explore FILE --all\nFeature: What {name} promises\n\n  Background:\n    Given the application is \"{name}\"\n"
        ),
        system,
        promises,
        kinds,
    };
    writer.deposed_leaders();
    writer.outages();
    writer.crash_points();
    let faults = Faults::random(&writer.kinds, 20);
    // Its crashes of all nodes have scenarios of their own.
    writer.scenario(SPARE_MAJORITY, "Random faults", &faults);
    Ok(writer.text)
}

impl Faults {
    fn random(kinds: &[FaultKind], seconds: u32) -> Self {
        Self {
            steps: format!(
                "When I inject random {} for {seconds} seconds",
                listed(kinds)
            ),
            loses_writes: RandomStep::cuts_power(kinds) || RandomStep::fails_disks(kinds),
        }
    }
}

impl Workload {
    fn of(system: &System, promises: &Promises) -> Result<Self, String> {
        let has = |shared: &str| system.clients.iter().any(|it| it == shared);
        let (shared, claim) = match promises.consistency.as_deref() {
            None => (system.clients.first().map_or("keys", String::as_str), None),
            Some("linearizable") => ("keys", Some("the history is linearizable".to_owned())),
            Some("consistent logs") => ("logs", Some("the logs are consistent".to_owned())),
            Some("no doubled messages") => {
                let shared = if has("queues") { "queues" } else { "logs" };
                (shared, Some("no message is doubled".to_owned()))
            }
            Some(level) => {
                level.parse::<Isolation>().map_err(|problem| {
                    format!(r#"`promises.consistency` is not "linearizable", "consistent logs" or "no doubled messages", and is an {problem}"#)
                })?;
                ("lists", Some(format!("the transactions are {level}")))
            }
        };
        if !has(shared) {
            return Err(format!(
                "its promises need clients for {shared}, which its [client] table lacks; add those requests, or change `promises.consistency`"
            ));
        }
        if promises.largest_value_kib.is_some() && shared != "keys" {
            return Err(format!(
                "`promises.largest_value_kib` is for keys, not for {shared}"
            ));
        }
        if promises.write_once && (shared != "keys" || claim.is_some()) {
            return Err(
                "`promises.write_once` is for keys without `consistency`, whose clients overwrite them; remove one of the two".to_owned(),
            );
        }
        let clients = (2 * system.nodes.len()).max(3);
        let size = promises.largest_value_kib;
        let mut steps =
            Vec::from_iter(size.map(|it| format!("the written values have up to {it} KiB")));
        steps.extend(match shared {
            "keys" if claim.is_none() => None,
            "keys" => Some(format!("{clients} clients keep reading and writing 4 keys")),
            "lists" => Some(format!(
                "{clients} clients keep running transactions on 4 keys"
            )),
            "logs" => Some(format!(
                "{clients} clients keep sending to and polling 2 logs"
            )),
            _ => Some(format!(
                "{clients} clients keep enqueuing to and dequeuing from 2 queues"
            )),
        });
        let writer = if promises.write_once {
            "I keep writing"
        } else {
            "I keep writing, and overwrite every second key"
        };
        steps.extend((shared == "keys").then(|| writer.to_owned()));
        steps.push("I write 10 times, for at most 30 seconds".to_owned());
        let claims = [NOTHING_LOST.to_owned()].into_iter().chain(claim).collect();
        Ok(Self { steps, claims })
    }
}

impl Writer<'_> {
    fn deposed_leaders(&mut self) {
        if !self.system.has_leader || self.system.nodes.len() < 3 {
            return;
        }
        for (kind, name, fault, heal) in [
            (
                FaultKind::Partitions,
                "isolated",
                "isolate",
                "heal the network",
            ),
            (
                FaultKind::Pauses,
                "paused",
                "pause",
                "resume the paused nodes",
            ),
            (
                FaultKind::Kills,
                "killed",
                "kill",
                "start the stopped nodes",
            ),
        ] {
            if self.kinds.contains(&kind) {
                let faults = Faults {
                    steps: format!("When I {fault} the leader\n{FALL_BEHIND}\nAnd I {heal}"),
                    loses_writes: false,
                };
                self.scenario(
                    "",
                    &format!("The leader is {name}, and falls far behind"),
                    &faults,
                );
            }
        }
    }

    fn outages(&mut self) {
        if self.promises.needs_majority {
            return;
        }
        for outage in Outage::all(&self.kinds, self.system) {
            let name = outage.to_string().replacen('a', "A", 1);
            let faults = Faults {
                steps: outage.steps(0),
                loses_writes: outage.cuts_power,
            };
            self.scenario("", &name, &faults);
        }
    }

    fn crash_points(&mut self) {
        let mut kinds = self.kinds.clone();
        kinds.retain(|kind| RandomStep::has_crash_points(&[*kind]));
        if kinds.is_empty() {
            return;
        }
        let Promises {
            cluster,
            needs_majority,
            needs_peers,
            ..
        } = self.promises;
        let faults = Faults::random(&kinds, 5);
        // A node of a certain kind may need the others.
        let has_kinds = cluster.split_whitespace().count() > 2;
        if self.system.nodes.len() > 1 && !(has_kinds || *needs_majority || *needs_peers) {
            let name = "Crash points of a single node";
            self.scenario_on("Given a cluster of 1 node", CRASH_POINTS, name, &faults);
        }
        let spare = if *needs_majority { SPARE_MAJORITY } else { "" };
        self.scenario(&format!("{CRASH_POINTS} {spare}"), "Crash points", &faults);
    }

    fn scenario(&mut self, tags: &str, name: &str, faults: &Faults) {
        self.scenario_on(&self.promises.cluster_step(), tags, name, faults);
    }

    fn scenario_on(&mut self, cluster: &str, tags: &str, name: &str, faults: &Faults) {
        let mut steps = vec![cluster.to_owned()];
        // Few systems sync what their first start has written, and no promise is about that.
        steps.extend(
            faults
                .loses_writes
                .then(|| "And all earlier writes have reached the disks".to_owned()),
        );
        steps.extend(self.workload.steps.iter().map(|it| format!("And {it}")));
        steps.extend(faults.steps.lines().chain([WRITE_AGAIN]).map(str::to_owned));
        let keywords = std::iter::once("Then").chain(std::iter::repeat("And"));
        let claims = keywords.zip(&self.workload.claims);
        steps.extend(claims.map(|(keyword, claim)| format!("{keyword} {claim}")));
        let tags = Some(tags.trim()).filter(|it| !it.is_empty());
        let tags = tags.map(|it| format!("  {it}\n")).unwrap_or_default();
        // Writing to a string cannot fail.
        let _ = writeln!(
            self.text,
            "\n{tags}  Scenario: {name}\n    {}",
            steps.join("\n    ")
        );
    }
}

/// Such as `kills, pauses and partitions`.
fn listed(kinds: &[FaultKind]) -> String {
    let names: Vec<String> = kinds.iter().map(ToString::to_string).collect();
    match names.split_last() {
        Some((last, others)) if !others.is_empty() => format!("{} and {last}", others.join(", ")),
        _ => names.concat(),
    }
}
