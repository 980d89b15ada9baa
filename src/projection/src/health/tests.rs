//! Tests of health reports.

use super::*;
use crate::{shards::ShardSet, stream::BlockedReason};

fn served(checkpoint: u64, behind: u64) -> GenerationStatus {
    GenerationStatus {
        table: ViewTable::new(&"account".into(), 1),
        role: Role::Served,
        shards: ShardSet::ALL,
        checkpoint,
        folded: checkpoint,
        behind,
        published: Some(0),
        complete: true,
        caught_up: behind == 0,
        blocked: None,
        parked: 0,
        quarantined: 0,
    }
}

fn running(generations: Vec<GenerationStatus>) -> NodeStatus {
    NodeStatus {
        state: NodeState::Running,
        connected: true,
        generations,
        ..NodeStatus::default()
    }
}

fn health(status: NodeStatus, settings: &Settings) -> Health {
    Health::new(settings, watch::Sender::new(status).subscribe())
}

/// The names of the checks that fail.
fn failed(status: NodeStatus) -> Vec<String> {
    let settings = Settings {
        ready_lag_max: Some(10),
        ..Settings::default()
    };
    let report = health(status, &settings).report();
    let failed: Vec<_> = report
        .checks
        .into_iter()
        .filter(|check| !check.ok)
        .collect();
    assert_eq!(report.ready, failed.is_empty());
    failed.into_iter().map(|check| check.name).collect()
}

#[test]
fn a_node_is_ready_if_it_can_read_write_and_continue() {
    assert_eq!(failed(running(vec![served(5, 10)])), [""; 0]);
    assert_eq!(failed(running(vec![served(5, 11)])), ["account@1"]);
    let mut away = running(Vec::new());
    away.connected = false;
    assert_eq!(failed(away), ["nats"]);
    let mut full = running(Vec::new());
    full.storage_error = Some("the disk is full".to_owned());
    assert_eq!(failed(full), ["storage"]);
    assert_eq!(failed(NodeStatus::default()), ["process", "nats"]);
}

#[test]
fn a_blocked_projection_reports_its_reason_and_advice() {
    let blocked = Some(BlockedReason::Poison {
        sequence: 6,
        reason: "no number".to_owned(),
    });
    let status = running(vec![GenerationStatus {
        blocked,
        ..served(5, 1)
    }]);
    let report = health(status, &Settings::default()).report();
    let message = report.generations[0].blocked.clone().unwrap();
    assert!(message.contains("projection drop account 6"), "{message}");
    assert!(!report.ready && report.healthy);
}

#[test]
fn events_that_wait_without_progress_are_a_stall() {
    let waiting = running(vec![served(5, 1)]);
    let health = health(waiting.clone(), &Settings::default());
    let start = Instant::now();
    let after = |seconds| start + Duration::from_secs(seconds);
    assert_eq!(health.stalled(&waiting, after(10)), Duration::ZERO);
    assert_eq!(health.stalled(&waiting, after(50)).as_secs(), 40);
    let next = running(vec![served(6, 1)]);
    assert_eq!(health.stalled(&next, after(60)), Duration::ZERO);
    assert_eq!(health.stalled(&next, after(70)).as_secs(), 10);
    // Without events that wait, there is nothing to do.
    assert_eq!(
        health.stalled(&running(vec![served(6, 0)]), after(80)),
        Duration::ZERO
    );
}

#[test]
fn shards_of_a_generation_are_reported_together_and_verifications_not_at_all() {
    let some: ShardSet = ShardSet::ALL.iter().take(10).collect();
    let near = GenerationStatus {
        shards: some,
        ..served(9, 0)
    };
    let far = GenerationStatus {
        shards: ShardSet::ALL - some,
        ..served(3, 6)
    };
    let check = GenerationStatus {
        role: Role::Check,
        ..served(1, 8)
    };
    let report = health(running(vec![near, far, check]), &Settings::default()).report();
    let [of] = &report.generations[..] else {
        panic!("{report:?}")
    };
    assert_eq!((of.checkpoint, of.behind, of.caught_up), (3, 6, false));
    assert_eq!(of.shards, ShardSet::ALL);
}

#[test]
fn a_node_that_stops_is_not_ready() {
    let health = health(running(Vec::new()), &Settings::default());
    assert!(health.report().ready);
    health.stop();
    let report = health.report();
    assert_eq!((report.ready, &*report.state), (false, "stopping"));
}
