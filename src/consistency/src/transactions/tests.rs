//! Each anomaly by an example, the evidence that a pass needs, and a comparison with brute force.

mod oracle;

use smol_str::SmolStr;

use super::*;
use crate::{Action, Operation};

/// Transactions between `;`. Each has its client, begin and end, then its parts, as in `1 0 9: x+a y=b,c`.
///
/// A client with `?` got no answer, and one with `!` a refusal; `final` stands for a final read.
pub(crate) fn history(text: &str) -> History {
    let mut history = History::default();
    for transaction in text.split(';') {
        let (head, parts) = transaction.split_once(':').unwrap();
        let [client, begin, end] = head.split_whitespace().collect::<Vec<_>>()[..] else {
            panic!("{head}")
        };
        let ops = parts.split_whitespace().map(|part| {
            let (key, values) = part.split_once(['=', '+']).unwrap();
            let value = values.split_terminator(',').map(SmolStr::from).collect();
            if part.contains('+') {
                ListAction::append(key, values)
            } else {
                ListAction::Read {
                    key: key.into(),
                    value,
                }
            }
        });
        let outcome = match client.chars().last() {
            Some('?') => Outcome::Unknown,
            Some('!') => Outcome::Failed,
            _ => Outcome::Ok,
        };
        let action = Action::Transaction { ops: ops.collect() };
        let operation = Operation::new("A", "", action, begin.parse().unwrap())
            .by(client[..1].parse().ok())
            .ended(outcome, end.parse().unwrap());
        if client == "final" {
            history.add_final_reads([operation]);
        } else {
            history.push(&operation);
        }
    }
    history
}

#[test]
fn each_anomaly_is_named_with_the_strongest_level_that_holds() {
    let [committed, snapshot, serializable] = [
        Isolation::READ_COMMITTED,
        Isolation::SNAPSHOT_ISOLATED,
        Isolation::SERIALIZABLE,
    ]
    .map(Some);
    for (text, name, strongest) in [
        ("1 0 9: x=a", "a phantom value of key", None),
        ("1 0 9: x+a; final 10 11: x=a,b", "a phantom value", None),
        ("1 0 9: x+a; 2 0 9: x=a,a", "a doubled write", None),
        ("1! 0 9: x+a; 2 0 9: x=a", "a refused write (G1a)", None),
        ("1 0 9: x+a x=", "a missed own write (internal)", None),
        ("1 0 9: x=a x+a", "a missed own write", None),
        (
            "1 0 9: x+a x+b; 2 0 9: x=a",
            "a partial transaction (G1b)",
            None,
        ),
        ("1 0 9: x+a x+b; 2 0 9: x=b", "a partial transaction", None),
        (
            "1 0 9: x+a; 2 0 9: x+b; 3 0 9: x=a; 4 0 9: x=b",
            "diverging lists",
            None,
        ),
        (
            "1 0 9: x+a y+a; 2 0 9: x+b y+b; final 10 11: x=a,b y=b,a",
            "a write cycle (G0)",
            None,
        ),
        ("1 0 9: x+a y=b; 2 0 9: y+b x=a", "a read cycle (G1c)", None),
        (
            "1 0 9: x= x+a; 2 0 9: x= x+b",
            "a lost update (P4)",
            committed,
        ),
        (
            "1? 0 9: x+a y+a; 2 0 9: x=a y=",
            "read skew (G-single)",
            committed,
        ),
        (
            "1 0 9: x+a; 2 0 9: y+b; 3 0 9: x=a y=; 4 0 9: x= y=b",
            "a long fork (G-nonadjacent)",
            committed,
        ),
        (
            "1 0 9: x= y+a; 2 0 9: y= x+b",
            "write skew (G2-item)",
            snapshot,
        ),
        (
            "1 0 1: x+a; 1 1 3: x=",
            "a stale read (G-single-process)",
            serializable,
        ),
        (
            "1 0 1: x+a; 2 2 3: x=",
            "a stale read (G-single-realtime)",
            serializable,
        ),
        (
            "1 0 1: x+a; 2 2 3: y=; 3 0 9: x= y+b",
            "reordered commits (G2-item-realtime)",
            serializable,
        ),
        // The reader began before the commit that it missed.
        (
            "1 1 2: x+a; 2 3 4: y+b; 3 0 9: x= y=b",
            "reordered commits (G-single-realtime)",
            serializable,
        ),
        (
            "1 0 1: x+a; 2 2 3: x+b; final 4 5: x=b,a",
            "reordered commits (G0-realtime)",
            serializable,
        ),
    ] {
        let report = history(text).check_transactions(Isolation::STRICTLY_SERIALIZABLE);
        let shown = report.to_string();
        assert!(
            shown.starts_with(&format!("the history shows {name}")),
            "{text}\n{shown}"
        );
        assert_eq!(report.strongest, strongest, "{text}");
    }
}

#[test]
fn a_cycle_is_explained_in_words() {
    let text = "2 5 9: y= x+b; 1 0 9: x= y+a; 3 20 21: x=b y=a";
    let report = history(text).check_transactions(Isolation::SERIALIZABLE);
    let expected = "the history shows write skew (G2-item): each must come before the other
  A  0.000000 to 0.000009 s  client 1 on A: read x [], append a to y, ok
  B  0.000005 to 0.000009 s  client 2 on A: read y [], append b to x, ok
  A is before B: it read x without the other's b
  B is before A: it read y without the other's a
  no fault was active then
  found at least: write skew (1)
  the strongest level that holds: snapshot isolated";
    assert_eq!(report.to_string(), expected);
}

#[test]
fn a_lost_last_append_is_serializable_and_lost() {
    let lost = history("1 0 1: x+a; 2? 0 1: x+b; 3 2 9: x+c; final 4 5: x=");
    let report = lost.check_transactions(Isolation::STRICTLY_SERIALIZABLE);
    assert_eq!(report.violations, []);
    let [violation] = &lost.lost_writes()[..] else {
        panic!("{:?}", lost.lost_writes())
    };
    assert!(violation.to_string().contains("the final read lacks a"));
    let kept = history("1 0 1: x+a; 2? 0 1: x+b; 3 2 9: x+c; final 4 5: x=a");
    assert_eq!(kept.lost_writes(), []);
}

#[test]
fn a_pass_needs_commits_that_depend_on_other_clients_and_final_reads() {
    let gap = |rounds: usize, round: &str| {
        let rounds = (0..rounds).map(|index| {
            let [x, y] = ["x", "y"].map(|key| format!("{key}{index}"));
            round.replace('x', &x).replace('y', &y)
        });
        history(&rounds.collect::<Vec<_>>().join(";")).stored_gap()
    };
    let apart = "2 0 1: x=; 1 2 3: x+a y+a; 2 4 5: x+b; 1 6 7: x=a,b; final 8 9: x=a,b y=a";
    assert_eq!(gap(50, apart), Some(Gap::FewConflicts(0)));
    let mixed = "2 0 3: x=; 1 2 5: x+a y+a; 2 4 7: x+b; 1 6 7: x=a,b; final 8 9: x=a,b y=a";
    assert_eq!(gap(50, mixed), None);
    std::assert_matches!(gap(49, mixed), Some(Gap::FewCommits(_)));
    let one_key = mixed.replace(" y+a", "");
    assert_eq!(gap(50, &one_key), Some(Gap::NoSeveralKeys));
    for (from, to, missing) in [
        ("2 0 3", "1 0 3", "read a list before an append"),
        ("2 4 7", "1 4 7", "appended after one"),
        ("1 6 7", "2 6 7", "read an append"),
    ] {
        let gap = gap(50, &mixed.replace(from, to));
        assert_eq!(gap, Some(Gap::NoDependency(missing)));
    }
    let unread = gap(50, &mixed.replace(" y=a", ""));
    std::assert_matches!(unread, Some(Gap::NoFinalRead(_)));
}

#[test]
fn a_node_may_refuse_unless_it_served_beside_another() {
    for (before, after, expected) in [
        (Outcome::Failed, Outcome::Failed, None),
        (
            Outcome::Failed,
            Outcome::Unknown,
            Some(Gap::SilentNode("B".to_owned())),
        ),
        (
            Outcome::Ok,
            Outcome::Failed,
            Some(Gap::UnreadNode("B".to_owned())),
        ),
    ] {
        let round = |index| format!("2 0 1: y=; 1 6 7: x+{index}; 2 8 9: y=");
        let mut history = history(&(0..10).map(round).collect::<Vec<_>>().join(";"));
        history.replace_faults(vec![crate::FaultSpan::new("a fault".to_owned(), 4, None)]);
        for (outcome, at_us) in [(before, 1), (after, 8)] {
            let ops = vec![ListAction::read("y")];
            let read = Operation::new("B", "", Action::Transaction { ops }, at_us);
            history.push(&read.by(Some(3)).ended(outcome, at_us + 1));
        }
        let gap = history.gap(5, &["A", "B"]);
        assert_eq!(gap.filter(|it| !matches!(it, Gap::FewCommits(_))), expected);
    }
}
