//! What each claim forbids, and the order of losses, violations and gaps.

use super::{
    Claim::{self, ConsistentLogs, Isolated, Linearizable, NothingDoubled, NothingLost, Without},
    Judgement,
};
use crate::{
    Action,
    Anomaly::{self, DoubledWrite, LostWrite, PhantomValue, StaleRead},
    History, Isolation, Operation, Outcome, linearizable, logs, queues, transactions,
};

const STORED: Claim = Claim::Stored(Isolation::SERIALIZABLE);

/// Each row has a history, a claim, and what refutes it. Only a claim that nothing refutes depends on its evidence.
#[track_caller]
fn check(parse: fn(&str) -> History, rows: &[(&str, Claim, &[Anomaly])]) {
    for (text, claim, expected) in rows {
        let live = parse(text);
        let stored = History::from_lines(live.lines()).unwrap();
        for history in [live, stored] {
            for evidence in [Ok("counts"), Err("gap")] {
                let (anomalies, kept) = match history.judge(*claim, evidence) {
                    Judgement::Refuted(found) => {
                        (found.iter().map(|it| it.first().anomaly).collect(), None)
                    }
                    Judgement::Gap(gap) => (Vec::new(), Some(Err(gap))),
                    Judgement::Pass(counts) => (Vec::new(), Some(Ok(counts))),
                };
                assert_eq!(anomalies, *expected, "{claim:?} of {text}");
                assert_eq!(kept, expected.is_empty().then_some(evidence), "{text}");
            }
        }
    }
}

#[test]
fn stale_and_lost_keys_refute_different_claims() {
    let ending_with_a = |text: &str| {
        let mut history = linearizable::tests::history(text);
        let value = Some("a".into());
        let read = Operation::new("A", "k", Action::Read { value }, 10);
        history.add_final_reads([read.ended(Outcome::Ok, 11)]);
        history
    };
    let stale = "w a 1 2, r 3 4";
    let lost = "w b 1 2";
    let both = "w b 1 2, r 3 4";
    check(
        ending_with_a,
        &[
            ("w a 1 2", STORED, &[]),
            (stale, Linearizable, &[StaleRead]),
            (stale, NothingLost, &[]),
            (stale, Without(LostWrite), &[]),
            (lost, Linearizable, &[]),
            (lost, NothingLost, &[LostWrite]),
            (both, STORED, &[LostWrite, StaleRead]),
            (both, Without(StaleRead), &[StaleRead]),
            (both, Without(LostWrite), &[LostWrite]),
        ],
    );
}

#[test]
fn only_an_isolation_in_real_time_forbids_losses() {
    let weak = Isolated(Isolation::SERIALIZABLE);
    let strict = Isolated(Isolation::STRICTLY_SERIALIZABLE);
    let lost = "1 0 1: x+a; final 8 9: x=";
    let both = "1 0 1: x+a; 2 2 3: y=b; final 8 9: x=";
    check(
        transactions::tests::history,
        &[
            (lost, weak, &[]),
            (lost, strict, &[LostWrite]),
            (both, weak, &[LostWrite, PhantomValue]),
            (both, STORED, &[LostWrite, PhantomValue]),
            (both, NothingLost, &[LostWrite]),
        ],
    );
}

#[test]
fn consistent_logs_may_have_doubles_and_no_losses() {
    let doubled = "0 1 send a 5; 8 9 final - 5=a 6=a";
    let lost = "0 1 send a 5; 8 9 final -";
    let both = "0 1 send a 5; 2 3 send b 7; 8 9 final - 5=a 6=a";
    check(
        logs::tests::history,
        &[
            (doubled, ConsistentLogs, &[]),
            (doubled, STORED, &[]),
            (doubled, NothingDoubled, &[DoubledWrite]),
            (lost, ConsistentLogs, &[LostWrite]),
            (lost, STORED, &[LostWrite]),
            (lost, NothingDoubled, &[]),
            (both, NothingDoubled, &[LostWrite, DoubledWrite]),
        ],
    );
}

#[test]
fn both_claims_about_queues_forbid_invented_messages() {
    check(
        queues::tests::history,
        &[
            ("+a -a -a .", NothingLost, &[]),
            ("+a +b -a -a .", NothingLost, &[LostWrite]),
            ("+a +b -a -a .", NothingDoubled, &[DoubledWrite]),
            ("+a -b .", NothingLost, &[LostWrite, PhantomValue]),
            ("+a -b .", NothingDoubled, &[PhantomValue]),
            ("+a -b .", STORED, &[LostWrite, PhantomValue]),
        ],
    );
}
