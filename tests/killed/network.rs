//! Kills a harness during a network fault, and checks that the host keeps nothing of its network.

use std::{collections::BTreeSet, fs, process::Command, thread::sleep, time::Duration};

use super::{Round, names, until};

const FEATURE: &str = r#"
Feature: Killed
  Scenario: Faults
    Given a cluster of 3 nodes
    When the links of NODE_2 have 5 ms delay
    And I isolate NODE_1
    Then NODE_1 logs "never" within 60 seconds
"#;

pub(super) fn kill_rounds(rounds: usize, random: &mut fastrand::Rng) {
    for _ in 0..rounds {
        let (round, before) = (Round::new("local"), host_network());
        fs::write(round.path("killed.feature"), FEATURE).unwrap();
        let mut harness = round.start();
        until("a fault", || {
            let events = fs::read_to_string(round.path("out/latest/events.ndjson"));
            events.ok().filter(|it| it.contains("isolation of NODE_1"))
        });
        sleep(Duration::from_millis(random.u64(..500)));
        let children = children_of(harness.id());
        assert_eq!(
            children.len(),
            4,
            "three nodes, and the keeper of their namespaces"
        );
        assert_eq!(listeners(&round), 3);
        // The links of earlier tests may still be going away.
        assert!(host_network().is_subset(&before));
        harness.kill().unwrap();
        harness.wait().unwrap();
        round.clean();
        round.assert_nothing_is_left();
        let is_alive = |pid: &String| test_support::trellis_command::is_alive(pid);
        until("its children to end", || {
            (!children.iter().any(is_alive)).then_some(())
        });
        assert_eq!(listeners(&round), 0);
        assert!(host_network().is_subset(&before));
    }
    println!("network faults: nothing was left, {rounds} of {rounds}");
}

/// The links of the host, and with `ip` also its routes and rules.
fn host_network() -> BTreeSet<String> {
    let devices = fs::read_to_string("/proc/net/dev").unwrap();
    let devices = devices.lines().filter_map(|line| line.split_once(':'));
    let mut found: BTreeSet<String> = devices.map(|(name, _)| name.to_owned()).collect();
    for query in [&["-4", "route", "show", "table", "all"][..], &["rule"]] {
        let output = Command::new("ip").args(query).output();
        let text = String::from_utf8(output.map_or_default(|it| it.stdout)).unwrap();
        // The state of a bridge changes with the containers on it.
        found.extend(
            text.lines()
                .map(|line| line.replace("linkdown", "").trim().to_owned()),
        );
    }
    found
}

/// The number of listening TCP sockets on the ports of `round`, at any address.
fn listeners(round: &Round) -> usize {
    let is_listener = |line: &&str| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        let port = columns[1].rsplit(':').next().unwrap();
        let port = u16::from_str_radix(port, 16);
        columns[3] == "0A" && port.is_ok_and(|port| round.ports.contains(&port))
    };
    let sockets = fs::read_to_string("/proc/net/tcp").unwrap();
    sockets.lines().filter(is_listener).count()
}

fn children_of(parent: u32) -> Vec<String> {
    let is_child = |pid: &String| {
        let status = fs::read_to_string(format!("/proc/{pid}/status"));
        status.is_ok_and(|status| status.contains(&format!("\nPPid:\t{parent}\n")))
    };
    names("/proc".as_ref())
        .into_iter()
        .filter(is_child)
        .collect()
}
