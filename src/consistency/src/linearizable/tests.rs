//! Examples of each anomaly, and a comparison with a search through all orders.

use fastrand::Rng;

use super::search::{Searched, search};
use crate::{Action, Anomaly, History, Operation, Outcome};

/// A history of one key, from parts such as `w a 1 2`: the operation, its values, its begin and its end. `?` after the operation makes it unknown, `!` failed, and `~` a mismatch.
pub(crate) fn history(text: &str) -> History {
    let mut history = History::default();
    for part in text.split(", ") {
        let words: Vec<&str> = part.split(' ').collect();
        let [name, values @ .., begin, end] = &words[..] else {
            panic!("{part}");
        };
        let action = match (&name[..1], values) {
            ("w", [value]) => Action::Write {
                value: (*value).into(),
            },
            ("d", []) => Action::Delete,
            ("c", [old, value]) => Action::Cas {
                old: (*old).into(),
                value: (*value).into(),
            },
            _ => Action::Read {
                value: values.first().map(|value| (*value).into()),
            },
        };
        let outcome = match &name[1..] {
            "?" => Outcome::Unknown,
            "!" | "~" => Outcome::Failed,
            _ => Outcome::Ok,
        };
        let mut operation = Operation::new("A", "k", action, begin.parse().unwrap());
        operation.mismatch = name.ends_with('~');
        history.push(&operation.ended(outcome, end.parse().unwrap()));
    }
    history
}

#[test]
fn each_anomaly_is_named() {
    use Anomaly::{DoubleSwap, PhantomValue, RefusedWrite, StaleRead};
    for (text, expected) in [
        ("w a 1 2, r a 3 4, c a b 5 6, r b 7 8", None),
        ("w a 1 2, r 2 3", None),
        ("w a 1 2, w? b 3 4, r a 5 6, r b 7 8", None),
        ("w a 1 2, w? b 3 4, r b 5 6, r a 7 8", Some(StaleRead)),
        ("w a 1 2, r 3 4", Some(StaleRead)),
        ("w a 1 2, c~ a b 3 4, r a 5 6", Some(StaleRead)),
        ("w? a 1 2, r a 2 3, c~ a b 4 5, c a c 6 7", Some(StaleRead)),
        ("w a 1 2, c! a b 3 4, r a 5 6", None),
        ("w? a 1 2, c~ a b 3 4, r a 5 6", None),
        ("w a 1 2, c~ a b 3 5, r a 5 6, w c 1 9", None),
        ("w a 1 2, w b 3 4, c a c 5 6", Some(StaleRead)),
        ("w a 1 2, c a b 3 4, r a 5 6", Some(StaleRead)),
        ("w a 1 2, c a b 3 6, c a c 4 5", Some(DoubleSwap)),
        ("w! a 1 2, r a 3 4", Some(RefusedWrite)),
        ("r a 1 2", Some(PhantomValue)),
        ("r a 1 2, w a 3 4", Some(PhantomValue)),
        ("c a b 1 4, c b a 2 3", Some(PhantomValue)),
    ] {
        let found = history(text).violations().first().map(|it| it.anomaly);
        assert_eq!(found, expected, "{text}");
    }
}

#[test]
fn a_violation_shows_its_operations_and_the_faults_between_them() {
    let mut history = history("w a 1000000 1100000, w b 3000000 3100000, r a 3200000 3300000");
    for (faults, at_us) in [("early", 10), ("isolation of A", 20), ("late", 4_000_000)] {
        history.set_faults(&[faults.to_owned()], at_us);
    }
    let expected = r#"the history shows a stale read of key "k": a value was seen after it was replaced
  1.000000 to 1.100000 s  A: write "a", ok
  3.000000 to 3.100000 s  A: write "b", ok
  3.200000 to 3.300000 s  A: read "a", ok
  faults then: isolation of A (0.0 to 4.0 s)"#;
    assert_eq!(history.violations()[0].to_string(), expected);
}

#[test]
fn values_that_repeat_are_searched() {
    for (text, is_legal) in [
        ("w a 1 2, w b 3 4, w a 5 6, r a 7 8", true),
        ("w a 1 2, w b 3 4, w a 5 6, r b 7 8", false),
        ("w a 1 2, d? 3 4, r 5 6", true),
        ("w a 1 2, d 3 4, r a 5 6", false),
        ("w? a 1 2, w b 3 4, r a 5 6, w b 7 8, r a 9 10", false),
        ("w? a 1 2, c? a c 1 2, w b 3 4, w b 5 6, r c 7 8", true),
        ("w a 1 2, w b 3 4, w a 5 6, c~ a b 7 8", false),
    ] {
        let history = history(text);
        assert_eq!(history.violations().is_empty(), is_legal, "{text}");
        assert_eq!(history.unchecked_keys().count(), 0);
        assert_eq!(search(&history.keys[0].entries, 0), Searched::OutOfBudget);
    }
}

/// Whether some order of `left` fits their times, and a register that has `value`.
fn has_an_order(left: &[&Operation], value: Option<&str>) -> bool {
    let is_ok = |it: &&&Operation| it.outcome == Outcome::Ok;
    let Some(first_end) = left.iter().filter(is_ok).filter_map(|it| it.end_us).min() else {
        return true;
    };
    left.iter().enumerate().any(|(index, next)| {
        let fits = match &next.action {
            Action::Write { .. } => true,
            Action::Read { value: read } => read.as_deref() == value,
            Action::Cas { old, .. } => Some(old.as_str()) == value,
            _ => unreachable!("only operations on keys are generated"),
        };
        let rest = || [&left[..index], &left[index + 1..]].concat();
        fits && next.begin_us <= first_end && has_an_order(&rest(), next.action.value())
    })
}

/// Whether `shown` has no order, even if each value whose writer it lacks was written at any time.
fn is_contradiction(shown: &[Operation]) -> bool {
    let mut all = shown.to_vec();
    for operation in shown {
        let (Action::Read { value: Some(seen) } | Action::Cas { old: seen, .. }) =
            &operation.action
        else {
            continue;
        };
        let writes = |it: &Operation| {
            !matches!(it.action, Action::Read { .. }) && it.action.value() == Some(seen.as_str())
        };
        if !all.iter().any(writes) {
            let value = seen.clone();
            all.push(Operation::new("A", "k", Action::Write { value }, 0));
        }
    }
    !has_an_order(&all.iter().collect::<Vec<_>>(), None)
}

#[test]
fn a_violation_shows_the_swap_that_overwrote_a_later_write() {
    let violations = history("w a 1 2, c a b 3 8, w c 4 5, r c 6 7, r b 9 10").violations();
    let shown = &violations[0].operations;
    assert!(
        shown
            .iter()
            .any(|it| matches!(it.action, Action::Cas { .. }))
    );
    assert!(is_contradiction(shown));
}

/// Up to 8 operations. Most of them see a recent value, so that many histories are legal. The writes have this many different `values`.
fn random_history(random: &mut Rng, values: u64) -> History {
    let mut history = History::default();
    let mut recent = vec![None];
    for index in 0..random.u64(1..=8) {
        let value = format!("v{}", index % values);
        let seen = match random.u8(..10) {
            0 => Some(format!("v{}", random.u8(..8))),
            1 | 2 => recent[random.usize(..recent.len())].clone(),
            _ => recent[recent.len() - 1].clone(),
        };
        let action = match (random.u8(..3), seen) {
            (0, _) => Action::Write {
                value: value.as_str().into(),
            },
            (1, Some(old)) if values > 1 => Action::Cas {
                old: old.into(),
                value: value.as_str().into(),
            },
            (_, seen) => Action::Read {
                value: seen.map(Into::into),
            },
        };
        if !matches!(action, Action::Read { .. }) {
            recent.push(Some(value));
        }
        let outcome = match random.u8(..10) {
            0 => Outcome::Failed,
            1 | 2 => Outcome::Unknown,
            _ => Outcome::Ok,
        };
        let begin_us = 2 * index + random.u64(..5);
        let operation = Operation::new("A", "k", action, begin_us);
        history.push(&operation.ended(outcome, begin_us + random.u64(..5)));
    }
    history
}

#[test]
fn the_verdict_is_that_of_a_search_through_all_orders() {
    const ROUNDS: usize = 80_000;
    let (mut random, mut illegal) = (Rng::with_seed(1), 0);
    for round in 0..ROUNDS {
        let values = [1, 2, 3, 8, 8][round % 5];
        let history = random_history(&mut random, values);
        let operations: Vec<Operation> = history.operations().collect();
        let counts = |it: &&Operation| match it.action {
            Action::Read { .. } => it.outcome == Outcome::Ok,
            _ => it.outcome != Outcome::Failed,
        };
        let is_legal = has_an_order(&operations.iter().filter(counts).collect::<Vec<_>>(), None);
        let violations = history.violations();
        assert_eq!(violations.is_empty(), is_legal, "{operations:#?}");
        let searched = search(&history.keys[0].entries, u64::MAX);
        assert_eq!(searched == Searched::Legal, is_legal, "{operations:#?}");
        for violation in violations
            .iter()
            .filter(|it| it.anomaly == Anomaly::StaleRead && it.detail.is_none())
        {
            assert!(is_contradiction(&violation.operations), "{violation}");
        }
        illegal += usize::from(!is_legal);
    }
    assert!((ROUNDS / 5..ROUNDS * 4 / 5).contains(&illegal), "{illegal}");
}
