//! Properties of schedules for many seeds, and their steps.

use super::*;

const ALL: [FaultKind; 4] = [
    FaultKind::Kills,
    FaultKind::Pauses,
    FaultKind::Partitions,
    FaultKind::Restarts,
];

fn schedule(seed: u64, nodes: usize, seconds: u64) -> Schedule {
    let victims = Victims {
        nodes: (1..=nodes)
            .map(|it| format!("N{it}").parse().unwrap())
            .collect(),
        roles: &[Role::Leader, Role::Follower],
        ..Victims::default()
    };
    let (random, duration) = (fastrand::Rng::with_seed(seed), Duration::from_secs(seconds));
    Schedule::expand(random, 0, &ALL, duration, &victims)
}

#[test]
fn a_seed_gives_one_schedule_that_fills_its_time_and_has_every_kind() {
    for seed in 0..100 {
        let drawn = schedule(seed, 5, 60);
        assert_eq!(drawn, schedule(seed, 5, 60));
        assert_ne!(drawn, schedule(seed + 1, 5, 60));
        assert!((60..70).contains(&drawn.duration().as_secs()));
        let short = schedule(seed, 2, 1);
        let faults = || short.rounds.iter().flat_map(|round| &round.faults);
        assert!(ALL.iter().all(|kind| faults().any(|it| it.kind == *kind)));
    }
}

#[test]
fn no_round_does_the_same_to_one_node_twice() {
    let rounds = schedule(1, 3, 10_000).rounds;
    let pairs: Vec<&Round> = rounds.iter().filter(|it| it.faults.len() == 2).collect();
    assert!(pairs.len() > 100);
    for round in pairs {
        let [first, second] = [0, 1].map(|index| &round.faults[index]);
        assert!(first.kind <= second.kind && second.kind != FaultKind::Partitions);
        assert_ne!(first.nodes, second.nodes);
        assert!(round.healing().len() == 2 || round.role().is_none());
    }
}

#[test]
fn damage_stays_within_a_minority_and_overlaps_with_nothing() {
    let nodes: Vec<NodeName> = (1..=5)
        .map(|it| format!("N{it}").parse().unwrap())
        .collect();
    let victims = Victims {
        minority: nodes[3..].to_vec(),
        nodes,
        ..Victims::default()
    };
    let (random, kinds) = (
        fastrand::Rng::with_seed(1),
        [FaultKind::Kills, FaultKind::DamagedFiles],
    );
    let rounds = Schedule::expand(random, 0, &kinds, Duration::from_hours(1), &victims).rounds;
    let damages = |it: &&Round| {
        it.faults
            .iter()
            .any(|it| it.kind == FaultKind::DamagedFiles)
    };
    let mut damaged: Vec<_> = rounds.iter().filter(damages).map(|it| &it.faults).collect();
    assert!(damaged.iter().all(|faults| faults.len() == 1));
    damaged.sort_by_key(|faults| &faults[0].nodes);
    damaged.dedup_by_key(|faults| faults[0].nodes.clone());
    let names: Vec<_> = damaged.iter().map(|it| it[0].nodes[0].as_str()).collect();
    assert_eq!(names, ["N4", "N5"]);
}

#[test]
fn a_round_prints_as_steps() {
    let fault = |kind, node: &str| Planned {
        peer: None,
        kind,
        nodes: vec![node.parse().unwrap()],
        role: Some(Role::Leader),
        lasting_ms: 1_500,
        variant: Variant::default(),
    };
    let round = Round {
        scope: Scope::Members,
        source: 0,
        quiet_ms: 2_000,
        faults: vec![
            fault(FaultKind::Partitions, "A"),
            fault(FaultKind::Kills, "B"),
        ],
    };
    let expected = r#"When the cluster runs for 2 s
And a leader is agreed on within 60 s
And I isolate the leader
And the cluster runs for 1.5 s
And I kill "B"
And the cluster runs for 1.5 s
And I heal the network
And I start the stopped nodes
"#;
    assert_eq!(round.to_string(), expected);
}

#[test]
fn reductions_end_at_the_faults_that_matter() {
    for seed in 0..50 {
        let mut best = schedule(seed, 3, 120);
        let has = |it: &Schedule, word| it.to_string().contains(word);
        let fails = |it: &Schedule| has(it, "I isolate") && has(it, "I kill");
        let simpler = |it: &Schedule| [it.with_fewer_faults(), it.with_shorter_waits()].concat();
        while let Some(next) = simpler(&best).into_iter().find(fails) {
            best = next;
        }
        assert_eq!(best.faults(), 2, "{best}");
        assert!(best.duration() <= Duration::from_secs(2), "{best}");
    }
}

/// Users store seeds. The file was written by a release, for 4 nodes without roles.
#[test]
fn a_stored_seed_prints_the_same_schedule() {
    let victims = Victims {
        nodes: (1..=4)
            .map(|it| format!("NODE_{it}").parse().unwrap())
            .collect(),
        ..Victims::default()
    };
    let random = crate::workload::random_of(7, "random faults 0");
    let drawn = Schedule::expand(random, 0, &ALL, Duration::from_mins(1), &victims);
    assert_eq!(drawn.to_string(), include_str!("seed-7.txt"));
}

#[test]
fn a_cut_has_two_ends_and_with_roles_one_is_the_leader() {
    for roles in [&[][..], &[Role::Leader, Role::Follower]] {
        let victims = Victims {
            nodes: ["A", "B", "C"].map(|it| it.parse().unwrap()).into(),
            roles,
            ..Victims::default()
        };
        let (random, kinds) = (
            fastrand::Rng::with_seed(1),
            [FaultKind::Cuts, FaultKind::Kills],
        );
        let drawn = Schedule::expand(random, 0, &kinds, Duration::from_mins(10), &victims);
        let text = drawn.to_string();
        let cuts = text
            .lines()
            .filter_map(|it| it.strip_prefix("And I cut the link from "));
        let ends: Vec<_> = cuts.map(|it| it.split_once(" to ").unwrap()).collect();
        assert!(ends.len() > 20, "{text}");
        for (from, to) in ends {
            assert_ne!(from, to);
            assert_eq!(
                [from, to].contains(&"the leader"),
                !roles.is_empty(),
                "{from} {to}"
            );
        }
    }
}

#[test]
fn the_first_suspect_is_the_round_of_the_violation_or_the_one_just_after_it() {
    let drawn = schedule(1, 3, 60);
    let begun_us: Vec<u64> = (0..drawn.rounds.len() as u64)
        .map(|it| it * 10_000_000)
        .collect();
    for at_us in [29_980_000, 30_500_000] {
        let suspects = drawn.suspects(&begun_us, at_us);
        assert_eq!(suspects[0].rounds, drawn.rounds[3..4]);
        assert_eq!(suspects[2].rounds.len(), 2);
    }
}

fn rounds_with_database(kinds: &[FaultKind]) -> Vec<Round> {
    let nodes = ["A", "B", "DB"].map(|it| it.parse::<NodeName>().unwrap());
    let victims = Victims {
        scope: Scope::Including(nodes[2..].to_vec()),
        nodes: nodes.into(),
        roles: &[Role::Leader],
        ..Victims::default()
    };
    let random = fastrand::Rng::with_seed(1);
    Schedule::expand(random, 0, kinds, Duration::from_mins(10), &victims).rounds
}

#[test]
fn a_fault_of_a_dependency_is_alone_and_healed_by_name() {
    let mut rounds = rounds_with_database(&[FaultKind::Kills, FaultKind::MemberChanges]);
    rounds.retain(|round| round.faults.iter().any(|it| it.nodes[0].as_str() == "DB"));
    assert!(!rounds.is_empty());
    for round in rounds {
        let steps = round.to_string();
        let faults: Vec<_> = steps
            .lines()
            .filter(|it| !it.contains("runs for"))
            .collect();
        assert_eq!(faults, ["And I kill \"DB\"", "And I start \"DB\""]);
    }
}

#[test]
fn only_a_cut_of_an_idle_link_moves() {
    let nodes = ["A", "B", "DB"].map(|it| it.parse::<NodeName>().unwrap());
    let [replica, _, database] = &nodes;
    let busy = [(replica, database), (database, replica)];
    let is_busy = |round: &Round| {
        let cut = &round.faults[0];
        busy.contains(&(&cut.nodes[0], cut.peer.as_ref().unwrap()))
    };
    for drawn in rounds_with_database(&[FaultKind::Cuts]) {
        let mut round = drawn.clone();
        round.move_to(&busy, &nodes, |node| node != database);
        assert!(is_busy(&round), "{round}");
        assert_eq!(round == drawn, is_busy(&drawn), "{drawn}");
    }
}

#[test]
fn a_schedule_can_spare_a_majority() {
    for (nodes, most) in [(3, 1), (4, 1), (5, 2), (6, 2), (7, 3)] {
        let victims = Victims {
            nodes: (1..=nodes)
                .map(|it| format!("N{it}").parse().unwrap())
                .collect(),
            scope: Scope::Minority,
            ..Victims::default()
        };
        let random = fastrand::Rng::with_seed(1);
        let drawn = Schedule::expand(random, 0, &ALL, Duration::from_hours(1), &victims);
        let victims_of = |round: &Round| {
            let all = round.faults.iter().flat_map(|it| &it.nodes);
            all.collect::<std::collections::BTreeSet<_>>().len()
        };
        assert_eq!(drawn.rounds.iter().map(victims_of).max(), Some(most));
    }
}

#[test]
fn each_fault_alone_is_a_suspect() {
    let drawn = schedule(3, 5, 60);
    let begun_us: Vec<u64> = (0..drawn.rounds.len() as u64).collect();
    let suspects = drawn.suspects(&begun_us, u64::MAX);
    for fault in drawn.rounds.iter().flat_map(|it| &it.faults) {
        let is_alone = |it: &Schedule| {
            let first = &it.rounds[0].faults[0];
            it.faults() == 1 && (first.kind, &first.nodes) == (fault.kind, &fault.nodes)
        };
        assert!(suspects.iter().any(is_alone), "{fault:?}");
    }
}
