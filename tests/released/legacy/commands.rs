//! Command lines and cluster files of 9009a13.

use std::fs;

use serde_json::{Value, json};
use test_support::trellis_command::{Running, TrellisCommand};

use crate::{TRELLIS, command_lines, earlier, earlier_in, parse, read};

#[test]
fn flags_and_variables_are_accepted_and_hidden() {
    command_lines::check(TRELLIS, &earlier("commands/trellis.txt"));
    let trellis = TrellisCommand::new(TRELLIS);
    for (command, usage) in [
        ("run", "[OPTIONS] <FILE>\n"),
        ("history", "[OPTIONS] [RUN]\n"),
    ] {
        let help = trellis.ok(&["help", command]);
        assert!(help.contains(usage), "{help}");
        for flag in ["--record", "--name", "--cluster", "--view", "--limit"] {
            assert!(!help.contains(flag), "{help}");
        }
    }
}

#[test]
fn run_keeps_a_cluster_for_a_time() {
    let trellis = earlier_in("project");
    let printed = trellis.call(&["run", "named.toml", "--for", "1s"]);
    printed.assert(
        0,
        &[
            "shop is up",
            "1s are over",
            "shop is down; ended LATE, SEED",
        ],
    );
    assert_eq!(trellis.ok(&["run", "demo.toml", "--for", "1s", "-q"]), "");
    assert!(!trellis.path("state/records").exists());
    trellis.assert_clean();
}

#[test]
fn options_for_clusters_and_for_scenarios_do_not_mix() {
    let trellis = earlier_in("project");
    trellis.write("load.toml", "run_for = \"1s\"");
    trellis.fails(
        &["run", "load.toml", "--record"],
        2,
        &["is a scenario file"],
    );
    trellis.fails(&["run", "--cluster", "demo"], 2, &["needs --record"]);
    trellis.fails(
        &["run", "--cluster", "demo", "--record"],
        3,
        &["no cluster demo"],
    );
    trellis
        .call(&["run", "demo.toml", "--json"])
        .assert(2, &["run_for"]);
    trellis
        .call(&["run", "demo.toml", "--json", "--record"])
        .assert(2, &["cannot be used with"]);
    trellis.call(&["run"]).assert(2, &["<FILE>"]);
}

#[test]
fn a_record_has_the_leaders_and_outages_in_the_released_shape() {
    let trellis = earlier_in("project");
    let run = record(&trellis, &["demo.toml", "--name", "again"]);
    let status = trellis.status("again");
    let released = &parse(&read(&trellis.path("status.json")))[0];
    assert_has_members(&status, released);
    assert_has_members(&status["supervisor"], &released["supervisor"]);
    assert_eq!(status["nodes"][2]["origin"], released["nodes"][2]["origin"]);
    let shown = history_when(&trellis, "again", |views| {
        views["leader_history"][0].is_object()
    });
    assert_eq!(shown["condition"], "goes on");
    let leader = shown["views"]["leader_history"][0]["leader"]
        .as_str()
        .unwrap();
    trellis.ok(&["stop", "--kill", leader]);
    history_when(&trellis, "again", |views| {
        views["leader_history"][1].is_object()
    });
    trellis.ok(&["start", leader]);
    let filter = json!({"$id": leader, "restarts": 1, "downs": 1, "is_up": true}).to_string();
    trellis.ok(&["down"]);
    assert_eq!(run.wait().0, Some(0));

    let shown = parse(&trellis.ok(&["history", "again", "--json"]));
    assert_eq!(
        (&shown["condition"], &shown["app"]),
        (&json!("ended"), &json!("openraft-kv"))
    );
    let [first, second] = [0, 1].map(|index| &shown["views"]["leader_history"][index]);
    assert_eq!(second["after"], leader);
    assert_eq!(
        number(&first["led_ms"]),
        number(&first["to_ms"]) - number(&first["from_ms"])
    );
    assert_released_shape(&shown, "demo", &["leader_history", "node_uptime"]);
    let found = [
        "history", "again", "--view", "nodes", "--filter", &filter, "--json",
    ];
    let node = &parse(&trellis.ok(&found))["views"]["node_uptime"][0];
    let outage = &node["outages"][0];
    assert_eq!(
        number(&node["down_ms"]),
        number(&outage["to_ms"]) - number(&outage["from_ms"])
    );
    assert_eq!(
        number(&node["up_ms"]),
        number(&outage["from_ms"]) - number(&node["first_up_ms"])
    );
    trellis
        .call(&["history", "again", "--html"])
        .assert(0, &["run.html"]);
    trellis.ok(&["history", "rm", shown["run"].as_str().unwrap()]);
    assert_eq!(trellis.ok(&["history", "--json"]), "[]\n");
    trellis.assert_clean();
}

#[test]
fn the_record_of_a_killed_run_has_its_chain() {
    let trellis = earlier_in("project");
    let run = record(&trellis, &["chain.toml"]);
    history_when(&trellis, "chain", |views| {
        views["heads"][2]["height"].as_u64() > Some(0) && views["sync_lag"][2].is_object()
    });
    run.signal("KILL");
    run.wait();
    trellis.ok(&["clean"]);
    let shown = parse(&trellis.ok(&["history", "chain", "--json"]));
    assert_eq!(shown["condition"], "killed");
    assert_released_shape(&shown, "cha", &["heads", "sync_lag"]);
}

#[test]
fn reorgs_and_lag_are_derived_from_events() {
    let trellis = TrellisCommand::new(TRELLIS);
    let chain = |height: u64, lag: u64| {
        (
            "chain",
            json!({"height": height, "block": height.to_string(), "lag": lag}),
        )
    };
    let reorg = json!({"depth": 2, "from": [3, "c"], "to": [4, "d"], "common_ancestor": [1, "a"]});
    let facts = [
        chain(1, 0),
        chain(2, 3),
        chain(3, 1),
        ("reorg", reorg),
        chain(4, 0),
    ];
    let observed = facts.map(
        |(kind, value)| json!({"type": "observed", "kind": kind, "node": "A", "value": value}),
    );
    let events = [json!({"type": "attempt_started"})]
        .into_iter()
        .chain(observed);
    let lines = events.zip(0_u64..).map(|(mut event, seq)| {
        (event["seq"], event["at_us"]) = (json!(seq), json!(seq * 1_000_000));
        (event["scenario"], event["attempt"]) = (json!("a:1"), json!(1));
        format!("{event}\n")
    });
    trellis.write("run/events.ndjson", &lines.collect::<Vec<_>>().concat());
    let shown = parse(&trellis.ok(&["history", "run", "--limit", "9", "--json"]));
    assert_released_shape(&shown, "cha", &["reorgs"]);
    for (member, expected) in [
        ("/heads/0/moves", 4),
        ("/heads/0/reorgs", 1),
        ("/heads/0/deepest_reorg", 2),
        ("/reorgs/0/at_ms", 4000),
        ("/reorgs/0/blocks_in", 3),
        ("/sync_lag/0/worst", 3),
        ("/sync_lag/0/worst_at_ms", 2000),
        ("/sync_lag/0/behind_ms", 3000),
    ] {
        assert_eq!(
            shown["views"].pointer(member),
            Some(&json!(expected)),
            "{member}"
        );
    }
}

#[test]
fn a_cluster_that_is_up_is_recorded_and_stays_up() {
    let trellis = earlier_in("project");
    let up = trellis.up(&["demo.toml"]);
    let attached = record(&trellis, &["attached.toml"]);
    history_when(&trellis, "attached", |views| {
        views["leader_history"][0].is_object()
    });
    attached.signal("INT");
    assert_eq!(attached.wait().0, Some(0));
    trellis.ok(&["run", "--cluster", "demo", "--record", "--for", "1s"]);
    trellis
        .call(&["history", "demo"])
        .assert(0, &["1s were over", "NODE_3 running"]);
    let run = record(&trellis, &["--cluster", "demo"]);
    trellis.ok(&["stop", "NODE_3"]);
    history_when(&trellis, "demo", |views| {
        views["node_uptime"][2]["downs"] == 1
    });
    trellis.ok(&["down"]);
    assert_eq!((up.wait().0, run.wait().0), (Some(0), Some(0)));
    trellis
        .call(&["history", "demo"])
        .assert(0, &["demo is down", "NODE_3 is down for"]);
}

#[test]
fn a_cluster_that_does_not_start_leaves_no_record() {
    let trellis = earlier_in("project");
    trellis.fails(
        &["run", "attached.toml", "--record", "-q"],
        1,
        &["did not start"],
    );
    assert_eq!(
        fs::read_dir(trellis.path("state/records")).unwrap().count(),
        0
    );
}

#[cfg(feature = "publish")]
#[test]
fn record_to_publishes_the_events() {
    if !test_support::machine::has(&["nats-server", "--version"], "apt install nats-server") {
        return;
    }
    let nats = TrellisCommand::new("nats-server");
    let options = "-js -a 127.0.0.1 -p -1 -sd . --ports_file_dir .";
    let mut server = nats.start(&options.split(' ').collect::<Vec<_>>());
    server.wait_for("Server is ready");
    let ports = until(|| {
        let files = crate::contents(&nats.path(""));
        let (_, ports) = files
            .iter()
            .find(|(file, _)| file.extension() == Some("ports".as_ref()))?;
        serde_json::from_slice::<Value>(ports).ok()
    });
    let url = ports["nats"][0].as_str().unwrap();
    let trellis = earlier_in("project");
    trellis.ok(&["run", "demo.toml", "--record-to", url, "--for", "1s"]);
    let up = trellis.up(&["named.toml"]);
    trellis.ok(&[
        "run",
        "--cluster",
        "shop",
        "--record-to",
        url,
        "--for",
        "1s",
    ]);
    trellis.ok(&["down"]);
    up.wait();
    server.signal("INT");
    server.wait();
    let stored = crate::contents(&nats.path("jetstream"))
        .into_values()
        .flatten();
    let stored = String::from_utf8_lossy(&stored.collect::<Vec<u8>>()).into_owned();
    assert_eq!(stored.matches(r#""event_type":"run_finished""#).count(), 2);
    // Without a server the run ends by itself.
    let (code, printed) = trellis
        .start(&["run", "demo.toml", "--record-to", url])
        .wait();
    assert!(
        code == Some(1) && printed.contains("cannot publish"),
        "{printed}"
    );
    trellis.assert_clean();
}

#[tokio::test]
async fn sync_check_recognizes_bitcoin_nodes() {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let starting = r#"{"result":null,"error":{"code":-28,"message":"Loading block index"}}"#;
    let router = axum::Router::new().fallback(axum::routing::post(move || async move { starting }));
    let server = tokio::spawn(async { axum::serve(listener, router).await });
    let calls = tokio::task::spawn_blocking(move || {
        let (trellis, peer) = (TrellisCommand::new(TRELLIS), format!("{url}/peer"));
        let call = [
            "sync-check",
            "--local",
            &url,
            "--public",
            &peer,
            "--within",
            "2s",
            "--json",
        ];
        [&[][..], &["--wire", "logos"]].map(|wire| trellis.call(&[&call, wire].concat()).out)
    });
    let [found, named] = calls.await.unwrap();
    server.abort();
    assert!(found.contains("Loading block index"), "{found}");
    assert!(
        named.contains("verdict") && !named.contains("Loading"),
        "{named}"
    );
}

fn record(trellis: &TrellisCommand, arguments: &[&str]) -> Running {
    let mut run = trellis.start(&[&["run", "--record"], arguments].concat());
    run.wait_for("put on record");
    run
}

/// The newest record of `cluster`, once its views satisfy `is_ready`.
#[track_caller]
fn history_when(trellis: &TrellisCommand, cluster: &str, is_ready: fn(&Value) -> bool) -> Value {
    until(|| {
        let shown = parse(&trellis.ok(&["history", cluster, "--json"]));
        is_ready(&shown["views"]).then_some(shown)
    })
}

#[track_caller]
fn until<T>(mut find: impl FnMut() -> Option<T>) -> T {
    for _ in 0..600 {
        if let Some(found) = find() {
            return found;
        }
        std::thread::sleep(std::time::Duration::from_millis(100));
    }
    panic!("the condition was not true within a minute");
}

/// Checks that `shown` and its `views` have the members that the release printed for its record `name`.
fn assert_released_shape(shown: &Value, name: &str, views: &[&str]) {
    let calls = parse(&read(&earlier("records/history.json")));
    let mut calls = calls.as_array().unwrap().iter();
    let call = calls.find(|call| call["arguments"] == json!([name, "--json"]));
    let lines = call.unwrap()["out"].as_array().unwrap().iter();
    let released = parse(&lines.filter_map(Value::as_str).collect::<String>());
    assert_has_members(shown, &released);
    for view in views {
        assert_has_members(&shown["views"][view][0], &released["views"][view][0]);
    }
}

fn assert_has_members(found: &Value, released: &Value) {
    for member in released.as_object().unwrap().keys() {
        assert!(found.get(member).is_some(), "{member} is not in {found}");
    }
}

fn number(value: &Value) -> u64 {
    value.as_u64().unwrap()
}
