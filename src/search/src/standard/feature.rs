//! Writes the standard scenarios as an ordinary feature. Each has only the promised faults, with what those allow.

use std::fmt::Write as _;

use trellis_scenario::FaultKind;

use super::{
    Promises,
    workload::{NOTHING_LOST, Workload},
};
use crate::{
    outages::Outage,
    points::named,
    scenario::{Faults as _, cuts_power, fails_disks, has_crash_points},
    subject::System,
    tags::{self, CATCH_UP, CRASH_POINTS, NO_FAULT, SPARE_MAJORITY},
};

/// Enough for a snapshot in most systems that are set up for tests.
const FALL_BEHIND: &str = "I write 1000 times, for at most 15 seconds";
const DELETED_KEY: &str = "trellis-deleted";
/// Without some data, a flush or a compaction has little to do.
const GATHER_DATA: &str = "the cluster runs for 2 seconds";

/// What one scenario does between the start of its workload and its claims.
struct Faults {
    loses_writes: bool,
    damages_files: bool,
    steps: String,
}

struct Writer<'a> {
    system: &'a System,
    promises: &'a Promises,
    kinds: Vec<FaultKind>,
    workload: Workload,
    text: String,
}

/// The feature for a `system` with the nodes of its `promises`. The scenarios that find most in the least time come first.
pub(super) fn feature(system: &System, promises: &Promises) -> Result<String, String> {
    let kinds = promises.survives.iter().map(|kind| kind.parse());
    let kinds: Result<Vec<FaultKind>, String> = kinds.collect();
    let kinds = kinds.map_err(|problem| format!("`promises.survives`: {problem}"))?;
    if kinds.is_empty() {
        return Err(r#"`promises.survives` is empty; name a fault such as "kills""#.to_owned());
    }
    let mut crashes = kinds.clone();
    crashes.retain(|kind| *kind == FaultKind::Kills || cuts_power(&[*kind]));
    if crashes.is_empty() && !promises.during.is_empty() {
        return Err(
            r#"`promises.during` needs "kills" or "power losses" in `survives`"#.to_owned(),
        );
    }
    if promises.strict_disks && !cuts_power(&kinds) {
        return Err(r#"`promises.strict_disks` needs "power losses" in `survives`"#.to_owned());
    }
    let is_command = |it: &&String| it.starts_with("run ") || it.starts_with("driver ");
    if let Some(command) = promises.during.iter().find(is_command) {
        return Err(format!(
            "`promises.during` has {command:?}; give it a name in [requests], and list that name"
        ));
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
    let needs_client = writer.kinds.iter().find(|it| !crashes.contains(it));
    if let Some(kind) = needs_client.filter(|_| writer.workload.write.is_none()) {
        return Err(format!(
            "without a [client] table, a search has only kills and power losses; remove \"{kind}\" from `promises.survives`, and try failing disks with `trellis crash-test --faults failing-disks`"
        ));
    }
    writer.no_fault();
    writer.requests(&crashes);
    if writer.workload.write.is_none() {
        return Ok(writer.text);
    }
    writer.deposed_leaders();
    writer.outages();
    writer.catching_up(&crashes);
    writer.crash_points();
    let faults = writer.random(&writer.kinds, 20);
    // Its crashes of all nodes have scenarios of their own.
    writer.scenario(SPARE_MAJORITY, "Random faults", &faults);
    Ok(writer.text)
}

impl Faults {
    fn new(steps: String, loses_writes: bool) -> Self {
        Self {
            loses_writes,
            damages_files: false,
            steps,
        }
    }
}

impl Writer<'_> {
    /// Its `Given` steps try each part of the application file.
    fn no_fault(&mut self) {
        let mut given = Vec::from_iter(self.workload.size.clone());
        if self.workload.has_keys {
            given.push("I write 1 key".to_owned());
            if self.system.has_deletes && !self.promises.write_once {
                given.push(format!("I write \"gone\" to key {DELETED_KEY:?}"));
                given.push(format!("I delete key {DELETED_KEY:?}"));
            }
            given.push(NOTHING_LOST.to_owned());
        }
        given.extend_from_slice(&self.workload.steps);
        given.extend(self.workload.write.map(str::to_owned));
        let node = named(&self.system.victims().swap_remove(0));
        let requests = self.promises.during.iter();
        given.extend(requests.map(|it| format!("I send {} to {node}", readable::line(it))));
        let cluster = self.promises.cluster_step();
        let write = self.workload.write;
        let when = write.map_or_default(|_| format!("When {GATHER_DATA}"));
        self.write(NO_FAULT, "No fault", &cluster, &given, &when);
    }

    fn requests(&mut self, crashes: &[FaultKind]) {
        for request in &self.promises.during {
            let request = readable::line(request);
            let mut faults = self.random(crashes, 5);
            let mut steps = "When".to_owned();
            if self.workload.write.is_some() {
                steps = format!("When {GATHER_DATA}\nAnd");
            }
            // Operations take turns, so a write cannot overlap the request. It could only reach the point first.
            if self.system.is_serverless && self.workload.has_keys {
                steps += " I stop writing\nAnd";
            }
            faults.steps = faults.steps.replacen("When", &steps, 1);
            let tags = format!("{CRASH_POINTS} {}", tags::during(&request));
            self.scenario(
                &self.spared(&tags),
                &format!("Crash points during {request}"),
                &faults,
            );
            self.crash_after(&request, cuts_power(crashes));
        }
    }

    /// A request may leave the node writing to a file that its next start will not find.
    fn crash_after(&mut self, request: &str, cuts_power: bool) {
        let node = named(&self.system.victims().swap_remove(0));
        let crash = if cuts_power {
            "cut the power of"
        } else {
            "kill"
        };
        // Its peers would refill a single node.
        let victims = if self.promises.needs_majority {
            &node
        } else {
            "all nodes"
        };
        let steps = format!(
            "When I send {request} to {node}{}\nAnd I {crash} {victims}\nAnd I start the stopped nodes",
            self.more_writes()
        );
        let more = self.workload.write.map_or("", |_| " and more writes");
        let name = format!("A crash after {request}{more}");
        self.scenario("", &name, &Faults::new(steps, cuts_power));
    }

    fn deposed_leaders(&mut self) {
        use FaultKind::{Kills, Partitions, Pauses};
        if !self.system.has_leader || self.system.nodes.len() < 3 {
            return;
        }
        for (kind, name, fault, heal) in [
            (Partitions, "isolated", "isolate", "heal the network"),
            (Pauses, "paused", "pause", "resume the paused nodes"),
            (Kills, "killed", "kill", "start the stopped nodes"),
        ] {
            if self.kinds.contains(&kind) {
                let steps = format!("When I {fault} the leader\nAnd {FALL_BEHIND}\nAnd I {heal}");
                let name = format!("The leader is {name}, and falls far behind");
                self.scenario("", &name, &Faults::new(steps, false));
            }
        }
    }

    fn outages(&mut self) {
        if self.promises.needs_majority {
            return;
        }
        for outage in Outage::all(&self.kinds, self.system) {
            let name = outage.to_string().replacen('a', "A", 1);
            self.scenario("", &name, &Faults::new(outage.steps(0), outage.cuts_power));
        }
    }

    fn catching_up(&mut self, crashes: &[FaultKind]) {
        if self.system.can_lag() && !crashes.is_empty() {
            let tags = format!("{CRASH_POINTS} {CATCH_UP}");
            let faults = self.random(crashes, 5);
            self.scenario(&tags, "Crash points of a follower that catches up", &faults);
        }
    }

    fn crash_points(&mut self) {
        let mut kinds = self.kinds.clone();
        kinds.retain(|kind| has_crash_points(&[*kind]));
        if kinds.is_empty() {
            return;
        }
        let faults = self.random(&kinds, 5);
        // A node of a certain kind may need the others.
        let needs_others =
            self.system.has_kinds || self.promises.needs_majority || self.promises.needs_peers;
        if self.system.nodes.len() > 1 && !needs_others {
            let name = "Crash points of a single node";
            self.scenario_on("Given a cluster of 1 node", CRASH_POINTS, name, &faults);
        }
        self.scenario(&self.spared(CRASH_POINTS), "Crash points", &faults);
    }

    fn random(&self, kinds: &[FaultKind], seconds: u32) -> Faults {
        let limit = if self.promises.needs_majority {
            ", sparing a majority"
        } else {
            ""
        };
        let steps = format!(
            "When I inject random {} for {seconds} seconds{limit}",
            listed(kinds)
        );
        Faults {
            loses_writes: cuts_power(kinds) || fails_disks(kinds),
            damages_files: kinds.contains(&FaultKind::DamagedFiles),
            steps,
        }
    }

    /// A further line, if there are clients.
    fn more_writes(&self) -> String {
        self.workload
            .write
            .map_or_default(|it| format!("\nAnd {it}"))
    }

    /// These `tags`, with the one for a store that needs a majority.
    fn spared(&self, tags: &str) -> String {
        if self.promises.needs_majority {
            return format!("{tags} {SPARE_MAJORITY}");
        }
        tags.to_owned()
    }

    fn scenario(&mut self, tags: &str, name: &str, faults: &Faults) {
        self.scenario_on(&self.promises.cluster_step(), tags, name, faults);
    }

    fn scenario_on(&mut self, cluster: &str, tags: &str, name: &str, faults: &Faults) {
        let mut given = Vec::new();
        if faults.loses_writes {
            // Few systems sync what their first start has written, and no promise is about that.
            given.push("all earlier writes have reached the disks".to_owned());
            if self.promises.strict_disks {
                given.push("the disks keep only what is synced".to_owned());
            }
        }
        if faults.damages_files {
            given.push("damaged nodes may refuse to start".to_owned());
        }
        given.extend(self.workload.size.clone());
        given.extend_from_slice(&self.workload.steps);
        given.extend(self.workload.write.map(str::to_owned));
        let when = faults.steps.clone() + &self.more_writes();
        self.write(tags, name, cluster, &given, &when);
    }

    fn write(&mut self, tags: &str, name: &str, cluster: &str, given: &[String], when: &str) {
        let mut steps = vec![cluster.to_owned()];
        steps.extend(given.iter().map(|it| format!("And {it}")));
        steps.extend(when.lines().map(str::to_owned));
        let keywords = std::iter::once("Then").chain(std::iter::repeat("And"));
        let claims = keywords.zip(&self.workload.claims);
        steps.extend(claims.map(|(keyword, claim)| format!("{keyword} {claim}")));
        let tags = if tags.is_empty() {
            String::new()
        } else {
            format!("  {tags}\n")
        };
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
