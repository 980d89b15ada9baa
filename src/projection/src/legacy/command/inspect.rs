//! `settings`, `shards`, `status` and `healthcheck`.

use std::{process::ExitCode, time::Duration};

use serde_json::{Map, Value, json};
use tokio::time::timeout;

use super::remote::{Remote, items, text};
use crate::{
    command::{
        Outcome,
        client::{Request, print},
    },
    health::Report,
    node::Role,
};

/// The current settings.
const SETTINGS: [(&str, &str); 27] = [
    ("nats_url", "the NATS server"),
    ("stream", "the stream to read (required)"),
    ("subjects", "the subjects to read; all by default"),
    ("group", "the name that all nodes of a cluster share"),
    ("node", "the name of this node"),
    ("node_address", "the URL of this node for other nodes"),
    ("copies", "how many nodes keep each view"),
    ("storage_path", "the folder of the views (required)"),
    ("storage_bytes_max", "the size limit of the store"),
    ("manifest", "the file of the projections (required)"),
    ("multi_tenant", "whether events belong to tenants"),
    ("default_tenant", "the tenant of events that name none"),
    ("subject_tenant_token", "the tenant's position in subjects"),
    ("batch_events_max", "events in a commit"),
    ("batch_delay", "how long an event waits for its commit"),
    ("memory_max", "the memory for events and cached views"),
    ("quarantine_events_max", "the size limit of the quarantine"),
    ("cutover", "automatic or command"),
    ("keep_old", "how long the previous generation is kept"),
    ("http_listen", "the address of the HTTP server"),
    ("query_rows_max", "views that one query reads"),
    ("query_timeout", "how long a query waits, and reads"),
    ("query_tokens", "tokens of queries: token=tenant"),
    ("operator_token", "the token of operators"),
    ("ready_lag_max", "events that a ready node may be behind"),
    ("shutdown_timeout", "how long a node may take to stop"),
    ("log_format", "text or json"),
];

pub(super) fn settings() -> Outcome {
    for (key, meaning) in SETTINGS {
        let variable = format!("PROJECTION_{}", key.to_uppercase());
        print(&format!("{key:24} {variable:36} {meaning}"))?;
    }
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn shards(remote: &Remote, json: bool) -> Outcome {
    let shards = remote.get("/v1/shards").await?;
    let owners = items(&shards).map(|it| (it["shard"].to_string(), it["owner"].clone()));
    if json {
        let owners: Map<_, _> = owners.filter(|(_, owner)| !owner.is_null()).collect();
        print(&format!("{:#}", Value::Object(owners)))?;
        return Ok(ExitCode::SUCCESS);
    }
    for (shard, owner) in owners {
        print(&match owner["node"].as_str() {
            Some(node) => format!("{shard}: {node} at {}", text(&owner["address"])),
            None => format!("{shard}: nobody"),
        })?;
    }
    Ok(ExitCode::SUCCESS)
}

/// The current report; as JSON also with the served generations under their earlier names.
pub(super) async fn status(remote: &Remote, json: bool) -> Outcome {
    let mut status = remote.get("/status").await?;
    if !json {
        return Request::Status { json }.run(&remote.target).await;
    }
    let report: Report = serde_json::from_value(status.clone())?;
    let served = report.generations.iter();
    let served = served.filter(|it| it.role == Role::Served).map(|it| {
        json!({
            "projection": it.projection,
            "floor": it.checkpoint,
            "stream_last": report.stream_last,
            "behind": it.behind,
            "lag_seconds": it.lag_seconds,
            "quarantined": it.quarantined,
            "parked_keys": it.parked,
            "blocked": it.blocked,
        })
    });
    status["projections"] = served.collect();
    print(&format!("{status:#}"))?;
    Ok(ExitCode::SUCCESS)
}

pub(super) async fn healthcheck(remote: &Remote, ready: bool, within: Duration) -> Outcome {
    let checking = Request::Healthcheck { ready }.run(&remote.target);
    let code = timeout(within, checking).await.map_err(|_| {
        let url = &remote.target.url;
        format!("the node at {url} did not answer within {within:?}; raise --within, or restart it")
    })??;
    if code == ExitCode::SUCCESS {
        print(if ready { "ready" } else { "healthy" })?;
    }
    Ok(code)
}
