//! Finds the effects of a step by experiment: which problems of the check come or go with it.
//!
//! The names and steps in these tables define the column `effects` of the sample, so they must keep their meaning.

use std::{collections::BTreeSet, sync::Arc};

use trellis::Capability;

use super::checker::{CLUSTER, Checker, Problems};

const WALLETS: &str = "I start nodes with wallet resources:
    | node_name | account_index | wallet_name | connected_to |
    | NODE_1    | 1             | ALICE       |              |
    | NODE_2    | 2             | BOB         |              |";
const CLIENTS: &str = "2 clients keep reading and writing 2 keys";
const RATE: &str = "transactions rate is 1 per block";
const LIVENESS: &str = "expect consensus liveness";
const RUN: &str = "run scenario";
const VERDICT: &str = "scenario should succeed";
const SINGLE: &str = "a cluster of 1 node";

/// `after NAME`: a problem of the step goes away if this one comes before it.
const EARLIER: &[(&str, &str)] = &[
    ("wallet", WALLETS),
    ("height", "I record NODE_1 height as \"before\""),
    ("block", "I record the tip of NODE_1 as \"before\""),
    (
        "transaction",
        "I try to submit invalid transaction \"TX_1\" to NODE_1",
    ),
    (
        "self-transfer",
        "I submit an exactly funded self-transfer from wallet \"CAROL\" via NODE_1 as \"TX_1\"",
    ),
    ("snapshot", "I create a snapshot \"base\" of all nodes"),
    ("network fault", "I isolate NODE_3"),
    ("full disk", "I fill the disk of NODE_1"),
    ("clients", CLIENTS),
    ("topology", "topology has 3 validators"),
    ("rate", RATE),
    ("liveness", LIVENESS),
    ("run", RUN),
];

/// `before NAME`: the same for a step that follows it.
const LATER: &[(&str, &str)] = &[
    ("invariant", "from now on, every node has metric up = 1"),
    ("history", "the history is linearizable"),
    ("clients", CLIENTS),
    ("rate", RATE),
    ("liveness", LIVENESS),
    ("run", RUN),
    ("verdict", VERDICT),
];

/// An effect, and the steps before and after the place of the step. The step has the effect if it changes the problems of those.
type Experiment = (
    &'static str,
    &'static [&'static str],
    &'static [&'static str],
);

const EXPERIMENTS: &[Experiment] = &[
    ("adds NODE_1", &[], &["NODE_1 is owned"]),
    ("adds NODE_3", &[], &["NODE_3 is owned"]),
    ("decides the source of nodes", &[], &["the nodes are ready"]),
    ("excludes a later cluster", &[], &[SINGLE]),
    (
        "stops NODE_1",
        &[SINGLE],
        &["I have a cluster with capacity of 1 nodes"],
    ),
    (
        "starts NODE_1 again",
        &[SINGLE, "I kill NODE_1"],
        &["I have a cluster with capacity of 1 nodes"],
    ),
    ("allows a stop", &[BORROWED], &["I stop NODE_1"]),
    (
        "opens a wallet",
        &[CLUSTER],
        &["wallet \"ALICE\" has 1 or more LGO in 1 second"],
    ),
    (
        "records a height",
        &[CLUSTER],
        &["NODE_1 reaches 1 blocks beyond recorded height \"before\" in 1 second"],
    ),
    (
        "records a block",
        &[CLUSTER],
        &["NODE_1 has not the recorded block \"before\" on its chain"],
    ),
    (
        "records a transaction",
        &[CLUSTER],
        &["transaction \"TX_1\" is not included in 1 second"],
    ),
    (
        "records a value",
        &[CLUSTER],
        &["I send GET /{{ before }} to NODE_1"],
    ),
    (
        "takes a snapshot",
        &[CLUSTER],
        &["I restore NODE_2 from snapshot \"base\" of NODE_1"],
    ),
    (
        "takes the snapshot of a stop",
        &[
            CLUSTER,
            "I will create a snapshot \"last\" of all nodes when stopping",
        ],
        &["I restore NODE_2 from snapshot \"last\" of NODE_1"],
    ),
    (
        "asks for the snapshot of a stop",
        &[CLUSTER],
        &[
            "I start NODE_4",
            "I stop NODE_4",
            "I restore NODE_4 from snapshot \"base\" of NODE_4",
        ],
    ),
    ("isolates", &[CLUSTER], &["the isolated node is owned"]),
    ("can be healed", &[CLUSTER], &["I heal the network"]),
    (
        "fills a disk",
        &[CLUSTER],
        &["I make room on the disk of NODE_1"],
    ),
    (
        "starts clients",
        &[CLUSTER],
        &["the clients work for 1 second"],
    ),
    ("judges clients", &[CLUSTER, CLIENTS], &[]),
    (
        "is an invariant",
        &[CLUSTER, "nodes may be silent for 1 second"],
        &[],
    ),
    (
        "pays an exact fee",
        &[CLUSTER],
        &["wallet \"CAROL\" is debited exactly the fee of transaction \"OTHER\" in 1 second"],
    ),
    (
        "can be rejected",
        &[CLUSTER],
        &["transaction \"OTHER\" is rejected during preverification"],
    ),
    ("declares a topology", &[], &[RUN, VERDICT]),
];
const BORROWED: &str = "external nodes:
    | node   | url                |
    | NODE_1 | http://127.0.0.1:1 |
    | NODE_2 | http://127.0.0.1:2 |
    | NODE_3 | http://127.0.0.1:3 |";

/// The checks that find effects.
pub(super) struct Probes {
    universal: Checker,
    /// Each lacks one thing; the name is the effect of a step that needs it.
    lacking: Vec<(String, Checker)>,
    /// The number of problems of each experiment without a step.
    controls: Vec<usize>,
}

impl Probes {
    pub(super) fn new() -> Self {
        let mut lacking = Vec::new();
        let mut add = |name: &str, remove: &dyn Fn(&mut Checker)| {
            let mut checker = Checker::universal();
            remove(&mut checker);
            lacking.push((format!("needs {name}"), checker));
        };
        for (name, capability) in [
            ("query", Capability::Query),
            ("submit", Capability::Submit),
            ("lifecycle", Capability::Lifecycle),
            ("config patch", Capability::ConfigPatch),
            ("pause", Capability::Pause),
            ("network fault", Capability::NetworkFault),
            ("logs", Capability::Logs),
            ("snapshot", Capability::Snapshot),
        ] {
            add(name, &|it| {
                it.facts.backend = it.facts.backend.without(capability);
            });
        }
        for subject in ["key-value", "chain", "faucet"] {
            add(subject, &|it| {
                it.facts.apps[0].subjects.retain(|other| *other != subject);
            });
        }
        add("Prometheus", &|it| {
            Arc::make_mut(&mut it.facts.settings).run.metrics_query_url = None;
        });
        let universal = Checker::universal();
        let control = |(_, before, after): &Experiment| {
            messages(universal.problems(&[*before, *after].concat()), |_| true).len()
        };
        Self {
            controls: EXPERIMENTS.iter().map(control).collect(),
            universal,
            lacking,
        }
    }

    pub(super) fn effects_of(&self, step: &str) -> BTreeSet<String> {
        let own = |steps: &[&str], index| at(self.universal.problems(steps), index);
        let usual = own(&[CLUSTER, step], 1);
        let mut effects = BTreeSet::new();
        for (effect, checker) in &self.lacking {
            if !at(checker.problems(&[CLUSTER, step]), 1).is_subset(&usual) {
                effects.insert(effect.clone());
            }
        }
        let alone = own(&[step], 0);
        effects.extend((alone.len() > usual.len()).then(|| "after nodes".to_owned()));
        effects.extend((alone.len() < usual.len()).then(|| "before nodes".to_owned()));
        if own(&[BORROWED, "the nodes are ready", step], 2).len() > usual.len() {
            effects.insert("needs managed nodes".to_owned());
        }
        let solves =
            |steps: &[&str]| !usual.is_subset(&messages(self.universal.problems(steps), |_| true));
        if !usual.is_empty() {
            for &(name, other) in EARLIER {
                if solves(&[CLUSTER, other, step]) {
                    effects.insert(format!("after {name}"));
                }
            }
            for &(name, other) in LATER {
                if solves(&[CLUSTER, step, other]) {
                    effects.insert(format!("before {name}"));
                }
            }
        }
        for ((effect, before, after), control) in EXPERIMENTS.iter().zip(&self.controls) {
            let problems = self
                .universal
                .problems(&[*before, &[step], *after].concat());
            if messages(problems, |index| index != before.len()).len() != *control {
                effects.insert((*effect).to_owned());
            }
        }
        effects
    }
}

/// The messages about one step.
fn at(problems: Problems, step: usize) -> BTreeSet<String> {
    messages(problems, |index| index == step)
}

fn messages(problems: Problems, is_wanted: impl Fn(usize) -> bool) -> BTreeSet<String> {
    let problems = problems.into_iter().filter(|(index, _)| is_wanted(*index));
    problems.map(|(_, message)| message).collect()
}
