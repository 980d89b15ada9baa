//! Short histories of one queue.

use crate::{Action, Anomaly, Gap, History, Operation, Outcome};

/// `+a` enqueues, `-a` dequeues, and `.` is the final read. A `?` at the end makes it unknown, and a `!` failed. A `B` in front sends it to that node instead of A. It has been stored and read again.
fn history(text: &str) -> History {
    let mut history = History::default();
    for (word, at) in format!("+1 +2 +3 -3 -1 -2 {text}").split(' ').zip(0..) {
        let (node, word) = word
            .strip_prefix('B')
            .map_or(("A", word), |rest| ("B", rest));
        let value = word[1..].trim_end_matches(['?', '!']);
        let action = match &word[..1] {
            "+" => Action::Enqueue {
                value: value.into(),
            },
            _ => Action::Dequeue {
                value: (!value.is_empty()).then(|| value.into()),
            },
        };
        let outcome = match &word[1 + value.len()..] {
            "?" => Outcome::Unknown,
            "!" => Outcome::Failed,
            _ => Outcome::Ok,
        };
        let operation = Operation::new(node, "q", action, 2 * at).ended(outcome, 2 * at + 1);
        match word {
            "." | ".!" => history.add_final_reads([operation]),
            _ => _ = history.push(&operation),
        }
    }
    History::from_lines(history.lines()).unwrap()
}

#[test]
fn a_loss_is_certain_only_beyond_the_unknown_dequeues() {
    for (text, lost, may_pass) in [
        ("+a? +b! .", 0, true),
        ("+a . -a", 0, true),
        ("+a -? .", 0, true),
        ("+a -! .", 1, false),
        ("+a +b +c -? .", 2, false),
        ("+a . -?", 0, false),
        ("-? +a .", 0, false),
        ("+a +b -? -? .", 0, false),
    ] {
        let history = history(text);
        assert_eq!(history.losses().map_or(0, |it| it.lost), lost, "{text}");
        assert_eq!(history.gap_of_drains().is_none(), may_pass, "{text}");
    }
}

#[test]
fn each_anomaly_is_named() {
    for (text, expected) in [
        ("+a? -a", None),
        ("+a? -a -a", Some(Anomaly::DoubledWrite)),
        ("+a! -a", Some(Anomaly::RefusedWrite)),
        ("-a +a", Some(Anomaly::PhantomValue)),
    ] {
        assert_eq!(
            history(text)
                .queue_violations()
                .first()
                .map(|it| it.anomaly),
            expected,
            "{text}"
        );
    }
}

#[test]
fn many_missing_messages_pass_only_if_the_dequeues_failed_during_a_fault() {
    let mut history = history("+4 +5 +6 -4 -5 -6 +a +b -? -? .");
    assert!(history.gap_of_drains().is_some());
    history.set_faults(&["a kill".to_owned()], 0);
    assert!(history.gap_of_drains().is_none());
}

#[test]
fn only_the_messages_of_an_undrained_node_may_wait_there() {
    for (text, lost, is_held) in [
        ("B+b .", 0, true),
        ("+a B+b .", 1, true),
        ("+a B+b . B.", 2, false),
        // A deposed leader.
        ("B+b . B.!", 1, false),
        ("B+b B+c -c .", 1, false),
    ] {
        let history = history(text);
        assert_eq!(history.losses().map_or(0, |it| it.lost), lost, "{text}");
        let undrained =
            matches!(history.gap_of_drains(), Some(Gap::UndrainedNode(node)) if node == "B");
        assert_eq!(undrained, is_held, "{text}");
    }
}

#[test]
fn a_dequeue_explains_no_loss_of_an_independent_node() {
    let both = "B+b# +a# B-b# -a#";
    for (count, round, end, lost) in [
        (5, both, "+a B-? . B.", 1),
        (5, both, "+a -? . B.", 0),
        (5, both, "+c B-c +a B-? . B.", 0),
        (4, both, "+a B-? . B.", 0),
        (10, "B+b# +a# B-? -a#", "+a .", 1),
        // B may have taken the messages of both.
        (10, "B+b# +a# B-? B-?", ". B.", 0),
    ] {
        let rounds: Vec<_> = (0..count)
            .map(|it| round.replace('#', &it.to_string()))
            .collect();
        let text = format!("{} {end}", rounds.join(" "));
        assert_eq!(
            history(&text).losses().map_or(0, |it| it.lost),
            lost,
            "{text}"
        );
    }
}
