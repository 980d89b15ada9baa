//! The routes of a node with tenants and tokens.

use std::fs;

use serde_json::{Value, json};

use crate::running::{OPERATOR, Running, TENANT};

const MANIFEST: &str = "
projections:
- view_type: account
  poison: halt
  program:
    language: dag/v1
    key: {event: aggregate_id}
    view: {object: {balance: {add: [{coalesce: [{view: balance}, 0]}, {event: payload.amount}]}}}
";

/// A node that has applied four events, and halts at the fifth.
async fn halted() -> Option<Running> {
    let events = [
        ("north", "a", json!(5)),
        ("north", "b", json!(3)),
        ("north", "c", json!(4)),
        ("south", "a", json!(11)),
        ("north", "a", json!("many")),
        ("north", "b", json!(6)),
    ];
    let events = events.map(|(tenant, account, amount)| {
        json!({
            "tenant_id": tenant, "aggregate_id": account, "aggregate_type": "account",
            "event_type": "Deposited", "payload": {"amount": amount}, "timestamp": "2026-01-01T00:00:00Z",
        })
    });
    let folder = tempfile::tempdir().unwrap();
    let manifest = folder.path().join("manifest.yaml");
    fs::write(&manifest, MANIFEST).unwrap();
    let running = Running::start(&manifest, &events).await?;
    running.until(&["status"], "projection drop account 5");
    running.until(&["status"], "account@1 served: at event 4");
    running.until(&["query", "account", "--token", TENANT], r#""id":"c""#);
    Some(running)
}

#[tokio::test]
async fn a_tenant_reads_only_its_own_views() {
    let Some(running) = halted().await else {
        return;
    };
    let request = "GET /v1/views/account/a?fields=balance&min_seq=4";
    for (token, balance) in [(TENANT, 5), ("south-token", 11)] {
        let (status, body) = running.send(request, token, &Value::Null).await;
        assert_eq!(status, 200, "{body}");
        let row: Value = serde_json::from_str(&body).unwrap();
        assert_eq!(row["view"], json!({"balance": balance}));
    }
    for (token, wanted) in [("south-token", 404), ("unknown", 401)] {
        let request = "GET /v1/views/account/b";
        let (status, body) = running.send(request, token, &Value::Null).await;
        assert_eq!(status, wanted, "{body}");
    }
    let all_pages = ["query", "account", "--token", TENANT, "--limit=2", "--all"];
    assert_eq!(running.until(&all_pages, "balance").lines().count(), 3);
}

#[tokio::test]
async fn only_the_operator_resumes_a_halted_projection() {
    let Some(running) = halted().await else {
        return;
    };
    let decision = json!({"decision": "drop", "projection": "account", "sequence": 5});
    for request in [
        "GET /v1/nodes",
        "GET /v1/projections",
        "POST /v1/decisions",
        "GET /v1/quarantine/account",
        "POST /v1/verify/account",
    ] {
        let (status, _) = running.send(request, TENANT, &decision).await;
        assert_eq!(status, 401, "{request}");
    }
    let plans = running.get("/v1/projections").await;
    assert_eq!(plans["account"]["dropped"], json!([]));
    let (_, metrics) = running.send("GET /metrics", "", &Value::Null).await;
    let blocked = r#"projection_blocked{projection="account@1"} 1"#;
    assert!(metrics.lines().any(|line| line == blocked), "{metrics}");

    let (status, body) = running
        .send("POST /v1/decisions", OPERATOR, &decision)
        .await;
    assert_eq!(status, 200, "{body}");
    let query = ["query", "account", "--token", TENANT];
    running.until(&query, r#""id":"b","view":{"balance":9}"#);
}
