//! The session that the earlier program answered, its metrics, and requests that have no equivalent.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::{OPERATOR, Running, assert_fails, eventually, read, subject};

/// Members whose values differ between runs or are prose. Only their type is compared.
const VARYING: [&str; 10] = [
    "message",
    "reason",
    "subject",
    "published",
    "next_cursor",
    "since",
    "rate",
    "state",
    "node",
    "address",
];
/// Members that have no source any more, as the manual lists them.
const REMOVED: [&str; 10] = [
    "bytes",
    "lag",
    "history",
    "rejected",
    "seconds_to_go",
    "mend",
    "quarantine_oldest_s",
    "epoch",
    "since_ms",
    "progress",
];

/// Checks that `now` has every member of `then`, with the same value.
fn covers(now: &Value, then: &Value) -> Result<(), String> {
    match (now, then) {
        (Value::Object(now), Value::Object(then)) => then.iter().try_for_each(|(name, then)| {
            let compared = match (now.get(name), name.as_str()) {
                // The state of a generation is compared; `rejected` is one of them.
                (Some(now), "state")
                    if then.is_object() || then == "shadow" || then == "served" =>
                {
                    covers(now, then)
                }
                (None, "rejected") if then.is_object() => Err("absent".to_owned()),
                (Some(now), "stuck") => covers(&now[0], &then[0]),
                (Some(now), name) if VARYING.contains(&name) => {
                    let is_alike = std::mem::discriminant(now) == std::mem::discriminant(then);
                    is_alike
                        .then_some(())
                        .ok_or(format!("{now} is not like {then}"))
                }
                (None | Some(Value::Null), name) if REMOVED.contains(&name) => Ok(()),
                (None, "rate") => Ok(()),
                (Some(now), _) => covers(now, then),
                (None, _) => Err("absent".to_owned()),
            };
            compared.map_err(|error| format!("{name}: {error}"))
        }),
        (Value::Array(now), Value::Array(then)) if now.len() == then.len() => now
            .iter()
            .zip(then)
            .try_for_each(|(now, then)| covers(now, then)),
        _ if now == then => Ok(()),
        _ => Err(format!("{now} is not {then}")),
    }
}

/// An output as it was recorded: its JSON documents, or its lines.
fn parsed(text: &str) -> Value {
    let documents = serde_json::Deserializer::from_str(text).into_iter::<Value>();
    let documents: Result<Value, _> = documents.collect();
    documents.unwrap_or_else(|_| text.lines().collect())
}

/// Removes from an output what is meant to differ.
fn normalized(step: &str, mut output: Value) -> Value {
    if step.contains("quarantine retry") {
        // The drop has applied the events, so only the exit code is the same.
        return Value::Null;
    }
    if step.contains("quarantine list") {
        // The columns before the reason.
        let lines = output.as_array().unwrap().iter();
        return lines.map(|line| &line.as_str().unwrap()[..20]).collect();
    }
    if step == "GET /rebuild" {
        // Only generations that are built or served have a progress.
        let is_back = output[0]["types"][0]["generations"]
            .get("rejected")
            .is_some();
        let progress = output[0]["progress"].as_array_mut().unwrap();
        progress.retain(|it| it["purpose"] == "serve" && !is_back);
    }
    output
}

async fn replay(running: &Running, step: &Value) -> Result<(), String> {
    let (name, code, text) = if let Some(line) = step["command"].as_str() {
        let output = running.run(line);
        eprint!("{}", String::from_utf8_lossy(&output.stderr));
        let text = String::from_utf8(output.stdout).unwrap();
        (line, json!(output.status.code()), text)
    } else {
        let [request, token] = ["request", "token"].map(|name| step[name].as_str().unwrap());
        let (status, text) = running.send(request, token, &step["body"]).await;
        (request, json!(status), text)
    };
    let [now, then] = [parsed(&text), step["output"].clone()].map(|it| normalized(name, it));
    covers(&code, &step["code"])
        .and_then(|()| covers(&now, &then))
        .map_err(|error| format!("{name}: {error}\nin {text}"))
}

#[tokio::test]
async fn the_recorded_session_gets_the_same_answers() {
    let Some(running) = Running::recorded().await else {
        return;
    };
    let steps: Vec<Value> = serde_json::from_str(&read("session.json")).unwrap();
    assert_eq!(steps.len(), 46);
    for step in &steps {
        // These two report work that goes on in the background.
        if step["request"] == "GET /rebuild" || step["request"] == "GET /verify" {
            eventually(async || replay(&running, step).await).await;
        } else {
            replay(&running, step).await.unwrap();
        }
    }
}

#[tokio::test]
async fn every_earlier_metric_is_exported() {
    fn samples(text: &str) -> BTreeMap<&str, f64> {
        let lines = text.lines().filter(|line| !line.starts_with('#'));
        let samples = lines.map(|line| line.rsplit_once(' ').unwrap());
        samples
            .map(|(name, n)| (name, n.parse().unwrap()))
            .collect()
    }
    const EQUAL: [&str; 9] = [
        "floor",
        "stream_last_sequence",
        "nats_connected",
        "stalled",
        "parked_keys",
        "set_aside",
        "events_folded",
        "rebuild_progress_ratio",
        "quarantine_events",
    ];
    let Some(running) = Running::recorded().await else {
        return;
    };
    let rebuilt = running.run("--settings node.yaml rebuild account");
    assert!(rebuilt.status.success(), "{rebuilt:?}");
    let recorded = read("metrics.txt");
    eventually(async || {
        let (_, text) = running.send("GET /metrics", "", &Value::Null).await;
        assert!(text.ends_with("# EOF\n"), "{text}");
        let now = samples(&text);
        for (name, then) in samples(&recorded) {
            // Restarts have no sample before the first one, and the version differs.
            if name.contains("restarts") || name.contains("build_info") {
                continue;
            }
            let now = now.get(name).ok_or(format!("no {name} in {text}"))?;
            let is_exact = EQUAL.iter().any(|it| name.contains(it));
            let is_wrong = if is_exact {
                (now - then).abs() > 0.0
            } else {
                then > 0.0 && *now <= 0.0 && !name.contains("heartbeat")
            };
            if is_wrong {
                return Err(format!("{name} is {now}, and was {then}"));
            }
        }
        Ok(())
    })
    .await;
}

#[tokio::test]
async fn a_node_with_every_setting_reads_all_shards_and_lists_them() {
    let changes = json!({"subjects": [subject("{shard}.>")]});
    let events = read("events.ndjson");
    let Some(running) = Running::start("settings.yaml", changes, &events, "account").await else {
        return;
    };
    let views = running.run("--settings settings.yaml query account --id c");
    assert_eq!(views.stdout, b"c\t{\"balance\":4}\n", "{views:?}");

    let mut then = serde_json::from_str::<Value>(&read("shards.json")).unwrap()[1].take();
    eventually(async || {
        let now = running.get("/v1/shards").await;
        assert_eq!(now.as_array().unwrap().len(), 64);
        then["owner"]["id"] = now[1]["owner"]["id"].clone();
        covers(&now[1], &then)
    })
    .await;
    let listed = running.run("--settings settings.yaml shards").stdout;
    let listed = String::from_utf8(listed).unwrap();
    assert_eq!(
        listed.lines().last(),
        Some("63: node-1 at http://127.0.0.1:8090")
    );
    let listed = running.run("--settings settings.yaml shards --json").stdout;
    let listed: Value = serde_json::from_slice(&listed).unwrap();
    assert_eq!(listed["0"]["node"], "node-1");
}

#[tokio::test]
async fn earlier_routes_need_the_operator_token() {
    let Some(running) = Running::recorded().await else {
        return;
    };
    let body = json!({"command": "rebuild", "projection": "account", "id": "any"});
    for request in [
        "GET /quarantine/account",
        "GET /quarantine/account/3",
        "DELETE /quarantine/account/3",
        "POST /quarantine/account/retry?view=a",
        "GET /rebuild",
        "POST /rebuild",
        "GET /verify",
        "POST /verify",
        "GET /v1/shards",
        "GET /shards/0/rebuild",
    ] {
        let (status, _) = running.send(request, "north-token", &body).await;
        assert_eq!(status, 401, "{request}");
    }
    let plan = &running.get("/v1/projections").await["account"];
    assert_eq!(plan["dropped"], json!([]));
    assert_eq!(plan["generations"].as_object().unwrap().len(), 1);
}

#[tokio::test]
async fn removed_operations_are_refused_with_advice() {
    let Some(running) = Running::recorded().await else {
        return;
    };
    let in_place = json!({"command": "rebuild-in-place", "projection": "account"});
    for (request, wanted, advice) in [
        ("GET /shards/0", 410, "without a shard"),
        ("POST /shards/1/rebuild", 410, "without a shard"),
        ("POST /v1/shards/1/query", 410, "without a shard"),
        ("POST /rebuild", 410, "projection rebuild TYPE"),
        ("DELETE /quarantine/account/4", 409, "drop the first event"),
        ("GET /quarantine/account@2", 409, "not served"),
    ] {
        let (status, body) = running.send(request, OPERATOR, &in_place).await;
        assert_eq!(status, wanted, "{request}: {body}");
        assert!(body.contains(advice), "{request}: {body}");
    }
    for (line, advice) in [
        ("--shard 1 status", "without a shard"),
        ("rebuild account --in-place", "projection rebuild TYPE"),
        ("rebuild account --tenant north", "projection rebuild TYPE"),
        ("rebuild account --view a", "projection rebuild TYPE"),
        ("accept-program account", "into the manifest"),
        ("query account --tenant east", "no token for the tenant"),
    ] {
        assert_fails(
            &running.run(&format!("--settings node.yaml {line}")),
            advice,
        );
    }
}

#[tokio::test]
async fn a_query_continues_at_the_cursor_that_it_printed() {
    let Some(running) = Running::recorded().await else {
        return;
    };
    let query = "--settings node.yaml query account --tenant north --limit 2";
    let notes = String::from_utf8(running.run(query).stderr).unwrap();
    let (_, more) = notes.split_once("more: ").unwrap();
    let rest = running.run(&format!("{query} {more}"));
    assert_eq!(rest.stdout, b"c\t{\"balance\":4}\n", "{rest:?}");
}

#[tokio::test]
async fn a_rebuild_waits_until_it_is_served() {
    let changes = json!({"rebuild_cutover": "automatic"});
    let events = read("events.ndjson");
    let Some(running) = Running::start("node.yaml", changes, &events, "account").await else {
        return;
    };
    let run = |line: &str| running.run(&format!("--settings node.yaml {line}")).stdout;
    assert_eq!(run("rebuild account"), b"account@2 is served now\n");
    assert_eq!(run("retire account"), b"account@1 is being cleared\n");
    assert_eq!(
        run("rebuild account --detach"),
        b"account@3 is being made\n"
    );
}
