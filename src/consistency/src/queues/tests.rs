//! Short histories of one queue.

use fastrand::Rng;

use crate::{Action, Anomaly, Gap, History, Operation, Outcome};

/// `+a` enqueues, `-a` dequeues, and `.` is the final read. A `?` at the end makes it unknown, and a `!` failed. A capital in front sends it to that node instead of A. A fault lasts from `(` to `)`. It has been stored and read again.
pub(crate) fn history(text: &str) -> History {
    let mut history = History::default();
    for (word, at) in format!("+1 +2 +3 -3 -1 -2 {text}").split(' ').zip(0..) {
        if matches!(word, "(" | ")") {
            let fault = (word == "(").then(|| "a kill".to_owned());
            history.set_faults(fault.as_slice(), 2 * at);
            continue;
        }
        let (node, word) = match word.split_at(1) {
            ("+" | "-" | ".", _) => ("A", word),
            both => both,
        };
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
            _ => _ = history.push(&operation.by(Some(1))),
        }
    }
    History::from_lines(history.lines()).unwrap()
}

#[test]
fn a_loss_is_certain_only_beyond_the_unknown_dequeues() {
    for (text, lost, may_pass) in [
        ("+a? +b! .", 0, true),
        ("+a . -a", 0, true),
        ("+a -? .", 0, false),
        ("+a ( -? .", 0, true),
        ("+a -! .", 1, false),
        ("+a +b +c -? .", 2, false),
        ("+a ( . -?", 0, false),
        ("-? +a .", 0, false),
        ("+a +b ( -? -? .", 0, false),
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
fn a_missing_message_passes_only_if_a_fault_explains_the_failed_dequeue() {
    let enough: Vec<_> = (10..300).map(|it| format!("+{it} -{it}")).collect();
    for (text, may_pass) in [
        ("-? -? .", true),
        ("+a -? -? .", false),
        ("+a +b ( -? -? ) .", true),
        ("+a +b ( -? ) - -? .", false),
        // The crash is noticed late.
        ("+a -? -! ( ) .", true),
        ("+a -? - ( ) .", false),
        // The node has not recovered yet.
        ("+a ( ) B- -? .", true),
        ("+a ( ) - -? .", false),
        // The fault has held the dequeue back.
        ("( -? ) +a .", true),
        ("( -? ) - - +a .", false),
    ] {
        let history = history(&format!("{} {text}", enough.join(" ")));
        assert!(history.losses().is_none(), "{text}");
        assert_eq!(history.gap_of_drains().is_none(), may_pass, "{text}");
    }
}

#[test]
fn only_the_messages_of_an_undrained_node_may_wait_there() {
    for (text, lost, is_held) in [
        ("B+b .", 0, true),
        ("+a B+b .", 1, true),
        ("+a B+b . B.", 2, false),
        ("B+b B-? .", 0, true),
        ("B+b . B.!", 0, true),
        // A deposed leader.
        ("B+b B+c -c B-c . B.!", 1, false),
        ("B+b B+c C-c .", 0, true),
        ("B+b B+c C-c C+d -d .", 1, false),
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

#[test]
fn an_undrained_node_may_have_copies_of_delivered_messages() {
    let enough: Vec<_> = (10..30).map(|it| format!("+{it} -{it}")).collect();
    for (text, is_open) in [
        ("B+b B-b .", true),
        ("B+b B-b . B.!", true),
        ("B+b B-b . B.", false),
        ("B+b -b .", false),
        ("B+b? B+c! .", false),
    ] {
        let mut history = history(&format!("{} {text}", enough.join(" ")));
        let is_undrained = |it: &History| matches!(it.stored_gap(), Some(Gap::UndrainedNode(_)));
        assert!(!is_undrained(&history), "{text}");
        history.forbid_doubles();
        assert_eq!(
            is_undrained(&history),
            is_open,
            "{text}: {:?}",
            history.stored_gap()
        );
    }
}

#[test]
fn a_node_that_had_only_the_message_of_the_preflight_needs_no_drain() {
    for (client, is_open) in [(None, false), (Some(1), true)] {
        let mut history = history("B-b .");
        let enqueue = Operation::new("B", "q", Action::Enqueue { value: "b".into() }, 0);
        history.push(&enqueue.ended(Outcome::Ok, 1).by(client));
        assert_eq!(history.gap_of_doubles().is_some(), is_open, "{client:?}");
    }
}

#[test]
fn nodes_that_share_one_queue_need_not_share_another() {
    let mut history = history("B+b -b .");
    let done = |node, action, at| Operation::new(node, "other", action, at).ended(Outcome::Ok, at);
    history.push(&done("B", Action::Enqueue { value: "c".into() }, 20).by(Some(1)));
    history.add_final_reads([done("A", Action::Dequeue { value: None }, 21)]);
    assert!(history.losses().is_none());
    for gap in [history.gap_of_drains(), history.gap_of_doubles()] {
        std::assert_matches!(gap, Some(Gap::UndrainedNode(_)));
    }
}

/// The queue behind one or more simulated nodes.
#[derive(Debug, Default)]
struct Store {
    waiting: Vec<usize>,
    dropped: usize,
    /// The unknown dequeues that took nothing. No checker can tell a drop from what they might have taken.
    idle_errors: usize,
}

/// Four nodes on up to four stores. In the end, each but A may be stopped or refuse.
fn simulate(random: &mut Rng) -> (String, [Store; 4]) {
    let mut stores = <[Store; 4]>::default();
    let store_count = random.usize(1..=4);
    let nodes = ["A", "B", "C", "D"].map(|it| (it, random.usize(..store_count)));
    let mut words = Vec::new();
    for value in 10..random.usize(10..100) {
        let (node, store) = nodes[random.usize(..4)];
        let store = &mut stores[store];
        let word = match random.u8(..50) {
            0 => {
                store.dropped += 1;
                format!("+{value}")
            }
            1 | 2 => {
                store.idle_errors += usize::from(random.bool() || store.waiting.pop().is_none());
                "-?".to_owned()
            }
            3..24 if !store.waiting.is_empty() => format!("-{}", store.waiting.remove(0)),
            _ => {
                store.waiting.push(value);
                format!("+{value}")
            }
        };
        words.push(format!("{node}{word}"));
    }
    for (node, store) in nodes {
        if node == "A" || random.u8(..4) > 0 {
            words.extend(
                stores[store]
                    .waiting
                    .drain(..)
                    .map(|it| format!("{node}-{it}")),
            );
            words.push(format!("{node}."));
        } else if random.bool() {
            words.push(format!("{node}.!"));
        }
    }
    (words.join(" "), stores)
}

#[test]
fn verdicts_are_true_however_the_nodes_share_the_queue() {
    let (mut passes, mut losses) = (0, 0);
    for seed in 0..500 {
        let (text, stores) = simulate(&mut Rng::with_seed(seed));
        let history = history(&format!("( {text}"));
        let lost = history.losses().map_or(0, |it| it.lost);
        assert!(
            lost <= stores.iter().map(|it| it.dropped).sum(),
            "{text}: {stores:?}"
        );
        losses += usize::from(lost > 0);
        if history.gap_of_drains().is_none() {
            passes += 1;
            let is_whole = |it: &Store| it.waiting.is_empty() && it.dropped <= it.idle_errors;
            assert!(stores.iter().all(is_whole), "{text}: {stores:?}");
        }
    }
    assert!(
        passes > 100 && losses > 100,
        "{passes} passes, {losses} losses"
    );
}
