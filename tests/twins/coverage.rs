//! Checks that each asserting phrase of the catalogue has a twin of either kind.

use crate::twin::Twin;

/// The folders of the catalogue. Other steps test Trellis itself.
const CATALOGUE: [&str; 2] = ["steps/src", "fixtures/projection-cluster/src"];

/// The phrases that need no `@silent` twin, by reason.
const SILENCE_CANNOT_MATTER: &[(&str, &[&str])] = &[
    (
        "a node in this state does not answer; the @false twins show that a node that hangs is not in it",
        &[
            "{node} is stopped",
            "{node} is paused",
            "{node} is unreachable",
            "{node} ends by itself within {duration}",
        ],
    ),
    (
        "it was decided when the cluster started",
        &[
            "{node} is borrowed",
            "{node} is owned",
            "{node} and {node} are one node",
            "{node} is missing from the attached cluster",
        ],
    ),
    (
        "it judges the answer of an earlier step, which fails without one",
        &[
            "the answer has {condition}",
            "the answer has:",
            "the answer contains {string}",
            "the answer does not contain {string}",
            "the answer is {string}",
            "the header {string} of the answer is {string}",
            "the answer is:",
            "the answer includes:",
            "the answer is, in any order:",
            "transaction {string} is rejected during preverification",
        ],
    ),
    (
        "it claims that a node is silent",
        &["no answer arrives for {duration}"],
    ),
    (
        "it reads a record that is complete even if nodes hang",
        &[
            "the journal says {string}",
            "for {duration}, no node logs {string}",
        ],
    ),
    (
        "it is the phrase with a deadline, which has the twin, and would wait for 5 minutes",
        &["I wait for all nodes to be synced to the chain"],
    ),
];

/// This phrase cannot fail, so it has no twins: it repeats the evidence of `run scenario`, which fails first, and the check refuses it without that step.
const REPEATS_A_VERDICT: &str = "scenario should succeed";

/// The missing twins, and the exceptions that are not needed.
pub(crate) fn problems(twins: &[Twin]) -> Vec<String> {
    let exceptions = SILENCE_CANNOT_MATTER.iter();
    let mut exceptions: Vec<&str> = exceptions.flat_map(|(_, it)| *it).copied().collect();
    let (mut problems, mut phrases) = (Vec::new(), 0);
    for (file, expression, regex) in trellis_harness::assertions() {
        if !CATALOGUE.iter().any(|it| file.starts_with(it)) {
            continue;
        }
        phrases += 1;
        if expression == REPEATS_A_VERDICT {
            continue;
        }
        let has = |kind| {
            let mut of_kind = twins.iter().filter(|twin| twin.has_tag(kind));
            of_kind.any(|twin| regex.is_match(&twin.phrase))
        };
        if !has("@false") {
            problems.push(format!("`{expression}` has no @false twin"));
        }
        if has("@silent") {
            continue;
        }
        match exceptions.iter().position(|it| *it == expression) {
            Some(index) => _ = exceptions.swap_remove(index),
            None => problems.push(format!("`{expression}` has no @silent twin")),
        }
    }
    assert!(phrases > 40, "too few asserting phrases");
    problems.sort();
    let unused = exceptions.iter();
    problems.extend(unused.map(|it| format!("`{it}` needs no exception; remove it")));
    problems
}
