//! The feature and the application file of a world with a replicated store.

use std::{fmt::Write as _, time::Duration};

use super::world::{DECLARED_FAILOVER, Fault, Harm, Subject, World};
use crate::{backend::name, play::Scenario};

pub(super) const STOP_ALL: &str = "I stop all nodes";
pub(super) const NO_DOUBLES: &str = "no message is doubled";
pub(super) const LAST_PHASE: &str = "for 15 seconds, at most 1 node has status/role = leader";

const DELAY: &str = "the links of NODE_2 have 5 ms delay";
const WATCHES: &str = r#"watch_every = "500ms"
watch.status = "POST /status"
roles.leader = "status/role = leader"
"#;
const CLIENT: &str = r#"redelivery_within = "1s"

[client]
write = "POST /put/{{ key }}/{{ value }}"
read = "GET /get/{{ key }}FILTER"
local_read = "GET /copy/{{ key }}FILTER"
cas = "POST /cas/{{ key }}/{{ old }}/{{ value }}FILTER"
refused = [503]
follow_redirects = true
transaction = { request = "POST /transactFILTER", body = "{{ ops | tojson }}" }
log.send = "POST /send/{{ log }}/{{ value }}FILTER"
log.poll = "GET /poll/{{ log }}/{{ after }}FILTER"
queue.enqueue = "POST /enqueue/{{ queue }}/{{ value }}"
queue.dequeue = "POST /dequeue/{{ queue }}FILTER"
"#;

pub(super) fn scenario(world: &World) -> Scenario {
    let mut steps = vec![format!("Given a cluster of {} nodes", world.nodes)];
    steps.extend(opening(world));
    steps.push(wait(Duration::from_secs(3)));
    steps.extend(world.has_delay.then(|| format!("When {DELAY}")));
    let first_fault = steps.len() + 1;
    for fault in &world.faults {
        steps.extend(fault_steps(world, fault));
    }
    let after_faults = steps.len() + 1;
    if world.subject != Subject::OneLeader {
        // Half of the stalls reach into the next step.
        steps.extend(world.stall.map(|_| wait(Duration::from_secs(1))));
        steps.extend(
            world
                .last_kill
                .map(|it| format!("When I kill {}", name(it))),
        );
    }
    steps.extend(closing(world));
    let scenario = Scenario::new(&steps.join("\n"), &app(world));
    match world.stall {
        Some((after, length)) if world.stalls_early => {
            scenario.with_stall(first_fault, after, length)
        }
        Some((after, length)) => scenario.with_stall(after_faults, after, length),
        None => scenario,
    }
}

fn app(world: &World) -> String {
    let mut app = world.dialect.declaration();
    if world.subject != Subject::Load {
        app += WATCHES;
    }
    if world.declares_failover() {
        writeln!(app, "failover_within = \"{DECLARED_FAILOVER:?}\"").unwrap();
    }
    if !matches!(world.subject, Subject::Load | Subject::OneLeader) {
        app += &CLIENT.replace("FILTER", world.dialect.filter());
    }
    app
}

fn opening(world: &World) -> Option<String> {
    // Where only the leader serves, it needs several clients.
    let clients = |work| format!("And {} clients keep {work}", 3 * world.nodes);
    Some(match world.subject {
        Subject::Load => "When I keep sending GET /work 4 times a second".to_owned(),
        Subject::Writer => "When I keep writing".to_owned(),
        Subject::Copies => r#"When I write "a" to key "early""#.to_owned(),
        Subject::Keys => clients("reading and writing 2 keys"),
        Subject::Transactions => clients("running transactions on 2 keys"),
        Subject::Logs => clients("sending to and polling 2 logs"),
        Subject::Queues => clients("enqueuing to and dequeuing from 2 queues"),
        Subject::OneLeader if world.faults.is_empty() => return None,
        Subject::OneLeader => {
            "Then from now on, at most 1 node has status/role = leader".to_owned()
        }
    })
}

fn closing(world: &World) -> Vec<String> {
    let steps: &[_] = match world.subject {
        Subject::Load | Subject::Writer if world.stops_all => &[("When", STOP_ALL)],
        Subject::Load | Subject::Writer => &[],
        Subject::Copies => &[
            ("When", r#"I write "b" to key "late""#),
            (
                "Then",
                "every node has every acknowledged write within 30 seconds",
            ),
        ],
        Subject::Keys => &[
            ("Then", "the history is linearizable"),
            ("And", "no acknowledged write is lost"),
        ],
        Subject::Transactions => &[("Then", "the transactions are strictly serializable")],
        Subject::Logs => &[("Then", "the logs are consistent")],
        Subject::Queues => &[
            ("Then", "no acknowledged write is lost"),
            ("And", NO_DOUBLES),
        ],
        Subject::OneLeader => &[("Then", LAST_PHASE)],
    };
    steps
        .iter()
        .map(|(keyword, text)| format!("{keyword} {text}"))
        .collect()
}

fn fault_steps(world: &World, fault: &Fault) -> Vec<String> {
    let names: Vec<_> = fault.nodes.iter().map(|it| name(*it).to_string()).collect();
    let list = match names.split_last().unwrap() {
        (only, []) => only.clone(),
        (last, others) => format!("{} and {last}", others.join(", ")),
    };
    let next = name((fault.nodes[0] + 1) % world.nodes);
    let mut steps = match fault.harm {
        Harm::Kill => vec![format!("When I kill {list}")],
        Harm::Pause => vec![format!("When I pause {list}")],
        Harm::Isolation => names
            .iter()
            .map(|it| format!("When I isolate {it}"))
            .collect(),
        Harm::CutLink => vec![format!("When I cut the link from {next} to {list}")],
    };
    steps.push(wait(fault.lasts));
    match fault.harm {
        Harm::Kill => steps.push("When I start the stopped nodes".to_owned()),
        Harm::Pause => steps.push("When I resume the paused nodes".to_owned()),
        Harm::Isolation | Harm::CutLink => {
            steps.push("When I heal the network".to_owned());
            steps.extend(world.has_delay.then(|| format!("When {DELAY}")));
        }
    }
    steps.push(wait(fault.rest));
    steps
}

fn wait(time: Duration) -> String {
    format!("When the cluster runs for {} ms", time.as_millis())
}
