//! The table in the manual, and the times and nodes for which a fault explains failures.

use std::{env, fmt::Write as _, fs};

use trellis_domain::NodeState;
use trellis_network::NetworkFault;

use super::*;
use FaultKind::{
    Cut, Declared, Downtime, FailingDisk, FullDisk, Impairment, Join, Pause, Removal, SlowDisk,
    StalledDisk, WrongClock,
};

const SECOND: u64 = 1_000_000;

fn name(name: &str) -> NodeName {
    name.parse().unwrap()
}

/// The nodes A, B and C, and the dependency DB.
fn cluster() -> TimelineView {
    let mut view = TimelineView::default();
    for node in ["A", "B", "C", "DB"] {
        view.enter_state(&name(node), &NodeState::Running, node == "DB", 0);
    }
    view
}

/// The seconds at which the failures of `node` begin or cease to be explained.
fn changes(view: &TimelineView, node: &str) -> Vec<u64> {
    let is_explained = |second| {
        Excuses(view)
            .explain(Some(&name(node)), second * SECOND..=second * SECOND)
            .is_some()
    };
    (1..100)
        .filter(|it| is_explained(it - 1) != is_explained(*it))
        .collect()
}

#[test]
fn a_minority_excuses_the_others_for_one_failover() {
    for (kind, nodes, failover_s, node, expected) in [
        (Downtime, "A", None, "A", &[10, 52][..]),
        (Pause, "A", None, "B", &[10, 26, 50, 52]),
        (Pause, "A", Some(30), "B", &[10, 41, 50, 81]),
        (Downtime, "A C", None, "B", &[10, 52]),
        (Removal, "A C", None, "B", &[10, 26, 50, 52]),
        (Downtime, "DB", None, "B", &[10, 52]),
        (WrongClock, "A", None, "A", &[]),
    ] {
        let mut view = cluster();
        view.failover = failover_s.map(Duration::from_secs);
        for node in nodes.split(' ') {
            for (is_open, second) in [(true, 10), (false, 50)] {
                view.set(kind, &name(node), node == "DB", is_open, second * SECOND);
            }
        }
        assert_eq!(
            changes(&view, node),
            expected,
            "{kind} of {nodes} on {node}"
        );
    }
}

#[test]
fn a_cut_spares_a_majority_that_stays_connected() {
    let partition = |text: &str| {
        NetworkFault::Partition(
            text.split('|')
                .map(|it| it.split(' ').map(name).collect())
                .collect(),
        )
    };
    for (fault, expected) in [
        (NetworkFault::Isolate(name("A")), "BC"),
        (NetworkFault::Isolate(name("DB")), ""),
        (partition("A|B C DB"), "BC"),
        (partition("A|B C"), "BC"),
        (partition("A|B C").on_port("p2p".parse().ok()), "BC"),
        (partition("A DB|B C"), ""),
        (partition("A|B|C DB"), ""),
        (
            NetworkFault::Cut {
                from: name("A"),
                to: name("B"),
            },
            "C",
        ),
    ] {
        let mut view = cluster();
        view.open_links(std::slice::from_ref(&fault), SECOND);
        let spared: String = view
            .members()
            .map(|it| &it.name)
            .filter(|it| Excuses(&view).of(it, Symptom::Failure).is_none())
            .map(NodeName::as_str)
            .collect();
        assert_eq!(spared, expected, "{fault}");
        let excused = Excuses(&view).excused_by(&view.faults()[0]);
        let excused: String = excused.map(NodeName::as_str).collect();
        assert_eq!(excused, "ABC".replace(expected, ""), "{fault}");
    }
}

#[test]
fn the_manual_has_the_table() {
    let head = "| fault | silence | failed requests | a crash |\n";
    let mut table = format!("{head}| --- | --- | --- | --- |");
    for kind in [
        Downtime,
        Pause,
        Join,
        Removal,
        Declared,
        FullDisk,
        StalledDisk,
        FailingDisk,
        Cut,
        SlowDisk,
        Impairment,
        WrongClock,
    ] {
        let (symptoms, title) = row(kind);
        let cells = [Symptom::Silence, Symptom::Failure, Symptom::Crash]
            .map(|it| if symptoms.contains(&it) { "yes" } else { "no" });
        write!(table, "\n| {title} | {} |", cells.join(" | ")).unwrap();
    }
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../docs/src/explanation/excuses.md"
    );
    let page = fs::read_to_string(path).unwrap();
    let found = page.split("\n\n").find(|it| it.starts_with(head)).unwrap();
    if env::var_os("UPDATE_EXPECT").is_some() {
        return fs::write(path, page.replace(found, &table)).unwrap();
    }
    assert_eq!(found, table, "UPDATE_EXPECT=1 renews it");
}

#[tokio::test(start_paused = true)]
async fn a_stall_does_not_use_up_the_time_of_a_failover() {
    trellis_clock::start_heartbeat();
    let mut view = cluster();
    view.epoch = Some(trellis_clock::Epoch::at(tokio::time::Instant::now()));
    view.set(Pause, &name("A"), false, true, 10 * SECOND);
    tokio::time::sleep(Duration::from_secs(12)).await;
    tokio::time::advance(Duration::from_millis(20_500)).await;
    assert_eq!(changes(&view, "B"), [10, 46]);
}

#[test]
fn a_cut_link_costs_the_majority_one_node() {
    for (links, expected) in [
        ("A>B", true),
        ("A>B A>C", true),
        ("A>B B>A", true),
        ("A>B B>C", true),
        ("A>B B>C C>A", false),
        ("A>DB B>DB", false),
    ] {
        let ends = links.split(' ').filter_map(|it| it.split_once('>'));
        let faults: Vec<_> = ends
            .map(|(from, to)| NetworkFault::Cut {
                from: name(from),
                to: name(to),
            })
            .collect();
        let mut view = cluster();
        view.open_links(&faults, SECOND);
        assert_eq!(Excuses(&view).leave_majority(), expected, "{links}");
    }
}

#[test]
fn cuts_around_one_node_excuse_no_more_than_its_isolation() {
    let cuts = ["B", "C"].map(|to| NetworkFault::Cut {
        from: name("A"),
        to: name(to),
    });
    for (count, expected) in [(1, [true, true, false]), (2, [true, false, false])] {
        let mut view = cluster();
        view.open_links(&cuts[..count], SECOND);
        let explain = |node| Excuses(&view).explain(Some(&name(node)), 60 * SECOND..=60 * SECOND);
        assert_eq!(["A", "B", "C"].map(|it| explain(it).is_some()), expected);
    }
}

/// The nodes A, B and C, and a dependency with the nodes X, Y and Z.
fn on_three_nodes() -> TimelineView {
    let mut view = TimelineView::default();
    for node in ["A", "B", "C"] {
        view.enter_state(&name(node), &NodeState::Running, false, 0);
    }
    for node in ["X", "Y", "Z"] {
        view.enter_dependency(&name(node), 1);
        view.enter_state(&name(node), &NodeState::Running, true, 0);
    }
    view
}

#[test]
fn a_dependency_excuses_a_lasting_failure_only_while_it_lacks_a_majority() {
    let mut view = on_three_nodes();
    for (node, is_down, second) in [("X", true, 10), ("Y", true, 40), ("X", false, 70)] {
        view.set(
            FaultKind::Downtime,
            &name(node),
            true,
            is_down,
            second * SECOND,
        );
    }
    let is_excused = |second: u64| {
        let at_us = second * SECOND;
        Excuses(&view)
            .explain(Some(&name("A")), at_us..=at_us)
            .is_some()
    };
    assert_eq!(
        [5, 20, 30, 60, 80].map(is_excused),
        [false, true, false, true, false]
    );
}

#[test]
fn faults_of_links_excuse_the_nodes_that_reach_no_majority_of_a_dependency() {
    let isolate = |node| NetworkFault::Isolate(name(node));
    let cut = |from, to| NetworkFault::Cut {
        from: name(from),
        to: name(to),
    };
    let partition = |text: &str| {
        let groups = text.split('|').map(|it| it.split(' ').map(name).collect());
        NetworkFault::Partition(groups.collect())
    };
    for (faults, expected) in [
        (vec![isolate("X")], ""),
        (vec![isolate("X"), isolate("Y")], "ABC"),
        (vec![cut("X", "Y"), cut("Y", "X")], ""),
        (vec![cut("A", "X"), cut("A", "Y")], "A"),
        (vec![partition("X|Y Z")], ""),
        (vec![partition("X|Y|Z")], "ABC"),
        (vec![partition("A X|B C Y Z")], "A"),
        (vec![partition("A B C X|Y Z")], "ABC"),
    ] {
        let mut view = on_three_nodes();
        view.open_links(&faults, SECOND);
        let members = view.members().map(|it| &it.name);
        let excused = members.filter(|it| Excuses(&view).of(it, Symptom::Failure).is_some());
        assert_eq!(
            excused.map(NodeName::as_str).collect::<String>(),
            expected,
            "{faults:?}"
        );
    }
}

#[test]
fn the_clients_of_a_primary_and_its_standby_may_be_silent_only_without_both() {
    let mut view = cluster();
    view.enter_state(&name("STANDBY"), &NodeState::Running, true, 0);
    for node in ["DB", "STANDBY"] {
        view.enter_dependency(&name(node), 1);
    }
    for (node, expected) in [("DB", [true, false]), ("STANDBY", [true, true])] {
        view.set(FaultKind::Downtime, &name(node), true, true, SECOND);
        let is_excused = |symptom| Excuses(&view).of(&name("A"), symptom).is_some();
        assert_eq!(
            [Symptom::Failure, Symptom::Silence].map(is_excused),
            expected
        );
    }
}
