//! Each anomaly of logs by an example, and a comparison with brute force.

use fastrand::Rng;
use smol_str::ToSmolStr as _;

use super::*;

/// Operations between `;`, each with its begin and end: `0 1 send a 5`, `2 3 poll - 5=a 6=b`, `8 9 final - 5=a`.
///
/// A send has `?` or `!` in place of its offset if it is unknown or has failed. A poll has its start first.
pub(crate) fn history(text: &str) -> History {
    let mut history = History::default();
    for (operation, client) in text.split(';').zip(1..) {
        let words: Vec<&str> = operation.split_whitespace().collect();
        let [begin_us, end_us] = [0, 1].map(|index| words[index].parse().unwrap());
        let message = |it: &&str| {
            let (offset, value) = it.split_once('=').unwrap();
            (offset.parse().unwrap(), value.into())
        };
        let action = match words[2] {
            "send" => Action::Send {
                value: words[3].into(),
                offset: words[4].parse().ok(),
            },
            _ => Action::Poll {
                after: words[3].parse().ok(),
                messages: words[4..].iter().map(message).collect(),
            },
        };
        let outcome = match words.get(4) {
            Some(&"?") => Outcome::Unknown,
            Some(&"!") => Outcome::Failed,
            _ => Outcome::Ok,
        };
        let operation = Operation::new("A", "l", action, begin_us).by(Some(client));
        match words[2] {
            "final" => history.add_final_reads([operation.ended(outcome, end_us)]),
            _ => _ = history.push(&operation.ended(outcome, end_us)),
        }
    }
    history
}

fn anomalies(history: &History) -> Vec<Anomaly> {
    let violations = history.log_violations();
    violations.iter().map(|it| it.anomaly).collect()
}

#[test]
fn each_anomaly_is_found_by_itself() {
    for (text, expected) in [
        (
            "0 1 send a 5; 0 1 send b ?; 2 3 poll - 5=a; 8 9 final - 5=a 9=b",
            None,
        ),
        ("0 1 send a 5; 8 9 final -", Some("a lost write")),
        (
            "0 1 send a ?; 2 3 poll - 5=a; 8 9 final -",
            Some("a vanished message"),
        ),
        ("0 3 send a 5; 0 3 send b 5", Some("diverging offsets")),
        ("0 1 send a 6; 8 9 final - 5=a 6=a", Some("a doubled write")),
        (
            "0 3 send a 5; 0 3 send b 6; 1 2 poll 4 6=b; 8 9 final - 5=a 6=b",
            Some("a skipped message"),
        ),
        ("0 1 send a 6; 2 3 send b 5", Some("reordered messages")),
        ("0 1 send a 5; 2 3 poll 5 5=a", Some("reordered messages")),
        ("0 1 send a !; 2 3 poll - 5=a", Some("a refused write")),
        ("0 1 poll - 5=a; 2 3 send a ?", Some("a phantom value")),
    ] {
        let expected = Vec::from_iter(expected.map(|it| it.parse().unwrap()));
        assert_eq!(anomalies(&history(text)), expected, "{text}");
    }
}

#[test]
fn a_violation_shows_the_send_and_the_poll() {
    let text = "0 3 send a 5; 0 3 send b 6; 1 2 poll 4 6=b; 8 9 final - 5=a 6=b";
    let expected = "the history shows a skipped message of log \"l\": a poll went past it
  0.000000 to 0.000003 s  client 1 on A: send a at offset 5, ok
  0.000001 to 0.000002 s  client 3 on A: poll after 4 [b at 6], ok
  the poll lacks a at offset 5
  no fault was active then";
    assert_eq!(history(text).log_violations()[0].to_string(), expected);
}

#[test]
fn a_pass_needs_a_polled_message_from_after_the_last_fault() {
    let mut history = history("2 3 send a 5; 6 7 poll - 5=a");
    assert_eq!(history.gap_of_logs(), None);
    history.set_faults(&["fault".to_owned()], 4);
    assert_eq!(history.gap_of_logs(), Some(Gap::NoSharedMessage));
}

/// The offsets of generated logs are below this.
const OFFSETS: u64 = 5;

/// Up to three sends and two polls of a correct log, with a final poll. Then some offsets and messages are changed.
fn generate(random: &mut Rng) -> Vec<Operation> {
    let (mut log, mut all) = (Vec::<(Offset, SmolStr)>::new(), Vec::new());
    let (mut offset, mut sends) = (0, 0);
    for turn in 0..6 {
        let (action, outcome) = if turn < 5 && sends < 3 && random.bool() {
            sends += 1;
            let value = sends.to_smolstr();
            let outcome = [Outcome::Ok, Outcome::Ok, Outcome::Unknown, Outcome::Failed];
            let outcome = outcome[random.usize(..4)];
            if outcome == Outcome::Ok || outcome == Outcome::Unknown && random.bool() {
                offset += u64::from(offset == 0 && random.bool()) + u64::from(!log.is_empty());
                log.push((offset.into(), value.clone()));
            }
            let offset = (outcome == Outcome::Ok).then(|| offset.into());
            (Action::Send { value, offset }, outcome)
        } else {
            let after = (turn < 5 && random.bool()).then(|| Offset::from(random.u64(..OFFSETS)));
            let due = log.iter().filter(|it| Some(&it.0) > after.as_ref());
            let messages = due.take(if turn < 5 { random.usize(..4) } else { 9 });
            let messages = messages.cloned().collect();
            (Action::Poll { after, messages }, Outcome::Ok)
        };
        let (before, after) = if turn < 5 {
            (random.u64(..15), random.u64(1..15))
        } else {
            (0, 1)
        };
        let at_us = if turn < 5 { 20 + turn * 10 } else { 100 };
        all.push(Operation::new("A", "l", action, at_us - before).ended(outcome, at_us + after));
    }
    for _ in 0..random.u8(..3) {
        let other = Offset::from(random.u64(..OFFSETS));
        match &mut all[random.usize(..6)].action {
            Action::Send {
                offset: Some(offset),
                ..
            } => *offset = other,
            Action::Poll { messages, .. } if !messages.is_empty() && random.bool() => {
                messages.remove(random.usize(..messages.len()));
            }
            Action::Poll { messages, .. } => {
                let message = (other, random.u8(1..4).to_smolstr());
                messages.insert(random.usize(..=messages.len()), message);
            }
            _ => {}
        }
    }
    all
}

/// Whether one log explains all operations: `log` has the message at each offset. The last operation is the final poll.
fn explains(log: &[(Offset, SmolStr)], all: &[Operation]) -> bool {
    let offset_of = |value: &str| log.iter().find(|it| it.1 == value).map(|it| &it.0);
    let send_of = |value: &str| all.iter().find(|it| it.action.value() == Some(value));
    let is_sent = |value: &str, end_us| {
        send_of(value)
            .is_some_and(|it| it.outcome != Outcome::Failed && Some(it.begin_us) <= end_us)
    };
    all.iter()
        .enumerate()
        .all(|(index, operation)| match &operation.action {
            Action::Send {
                value,
                offset: Some(offset),
            } => {
                let is_before = |other: &Operation| match &other.action {
                    Action::Send {
                        offset: Some(earlier),
                        ..
                    } => other.end_us >= Some(operation.begin_us) || earlier < offset,
                    _ => true,
                };
                offset_of(value) == Some(offset) && all.iter().all(is_before)
            }
            Action::Poll { after, messages } => {
                let due = log.iter().filter(|it| Some(&it.0) > after.as_ref());
                let count = if index + 1 == all.len() {
                    log.len()
                } else {
                    messages.len()
                };
                due.take(count).eq(messages)
                    && messages.iter().all(|it| is_sent(&it.1, operation.end_us))
            }
            _ => true,
        })
}

#[test]
fn the_checker_agrees_with_a_search_through_all_logs() {
    // Each of three messages is at one of the offsets, or absent.
    let places = |code: u64| [1, 6, 36].map(|it| code / it % (OFFSETS + 1));
    let logs = (0..(OFFSETS + 1).pow(3)).map(places).filter_map(|places| {
        let present = places.into_iter().zip(1..).filter(|it| it.0 < OFFSETS);
        let mut log: Vec<(Offset, SmolStr)> = present
            .map(|(offset, value): (u64, u8)| (offset.into(), value.to_smolstr()))
            .collect();
        log.sort();
        log.is_sorted_by(|one, next| one.0 < next.0).then_some(log)
    });
    let (logs, mut seen, mut legal): (Vec<_>, _, _) = (logs.collect(), BTreeSet::new(), 0);
    for seed in 0..5_000 {
        let all = generate(&mut Rng::with_seed(seed));
        let mut history = History::default();
        all[..5].iter().for_each(|it| _ = history.push(it));
        history.add_final_reads([all[5].clone()]);
        let found = anomalies(&history);
        let is_legal = logs.iter().any(|log| explains(log, &all));
        assert_eq!(
            found.is_empty(),
            is_legal,
            "seed {seed}: {found:?} in {all:#?}"
        );
        legal += usize::from(is_legal);
        seen.extend(found);
    }
    assert!(legal > 1_000 && seen.len() == 8, "{legal}, {seen:?}");
}
