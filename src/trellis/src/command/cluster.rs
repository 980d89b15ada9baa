//! `trellis status` and `trellis down`: clusters that are up, and those whose supervisor was killed.

use std::{collections::BTreeMap, time::Duration};

use clap::Args;
use serde_json::{Value, json};
use trellis_domain::ClusterName;
use trellis_up::{
    ClientError, ClusterClient, ClusterPart, ClusterStatus, NodeStatus, Phase, Released,
    known_clusters,
};

use super::{
    ClusterArguments, StateArguments, Trellis, block_on,
    clean::clean_run,
    console::{print_json, print_progress, print_result},
    exit::{FAILED, Failure},
};

/// Shows the clusters that are up, and their nodes.
///
/// For a node that ended by itself, it also shows the last log lines.
#[derive(Debug, Args)]
pub(crate) struct StatusArguments {
    /// Only this cluster
    #[arg(short, long, value_name = "NAME")]
    cluster: Option<ClusterName>,
    /// Prints a JSON list of clusters
    #[arg(long)]
    json: bool,
}

pub(crate) fn status(state: &StateArguments, arguments: &StatusArguments) -> Result<(), Failure> {
    let state = state.folder()?;
    let names = if let Some(name) = &arguments.cluster {
        // Fails if the cluster is not up.
        ClusterClient::find(&state, Some(name), "trellis")?;
        vec![name.clone()]
    } else {
        let known = known_clusters(&state)?;
        let mut names: Vec<_> = known.up.into_iter().map(|(name, _)| name).collect();
        for (name, _) in known.killed {
            if !names.contains(&name) {
                names.push(name);
            }
        }
        names
    };
    let mut clusters = Vec::new();
    for name in names {
        let status = block_on(async {
            let client = ClusterClient::find(&state, Some(&name), "trellis")?;
            Ok::<_, ClientError>((client.status().await?, client.parts().await?))
        })?;
        clusters.push((name, status));
    }
    if arguments.json {
        let clusters: Vec<Value> = clusters.iter().map(as_json).collect();
        print_json(&json!(clusters))
    } else if clusters.is_empty() {
        print_result("no cluster is up; start one with `trellis up SPEC`")
    } else {
        let clusters: Vec<String> = clusters.iter().map(as_text).collect();
        print_result(readable::text(&clusters.join("\n\n")))
    }
}

/// A cluster, or why its state is unknown.
type StatusEntry = (
    ClusterName,
    Result<(ClusterStatus, Vec<ClusterPart>), ClientError>,
);

fn dependencies(parts: &[ClusterPart]) -> impl Iterator<Item = &NodeStatus> {
    parts.iter().skip(1).flat_map(|part| &part.nodes)
}

fn node_json(node: &NodeStatus, parts: &[ClusterPart]) -> Value {
    // Without keys in addresses.
    let endpoints = node.endpoints.iter();
    let endpoints: BTreeMap<&str, String> = endpoints
        .map(|endpoint| (endpoint.name().as_str(), endpoint.url().to_string()))
        .collect();
    let mut value = json!(node);
    value["endpoints"] = json!(endpoints);
    value["kind"] = json!(parts.iter().find_map(|part| part.kinds.get(&node.name)));
    value
}

fn as_json((name, status): &StatusEntry) -> Value {
    match status {
        Ok((status, parts)) => {
            let mut value = json!(status);
            if let Some(fields) = value.as_object_mut() {
                fields.remove("table");
            }
            let shown = |node| node_json(node, parts);
            value["nodes"] = status.nodes.iter().map(shown).collect();
            value["dependencies"] = dependencies(parts).map(shown).collect();
            value
        }
        Err(error) => json!({"name": name, "phase": "unknown", "why": error.to_string()}),
    }
}

fn as_text((name, status): &StatusEntry) -> String {
    let (status, parts) = match status {
        Ok(status) => status,
        Err(error) => return format!("{name}: {error}"),
    };
    let phase = match status.phase {
        Phase::Starting => "is starting",
        Phase::Running => "is up",
        Phase::Ending => "is ending",
    };
    let age = humantime::format_duration(Duration::from_secs(status.up_for_seconds));
    let (app, spec, pid, table) = (&status.app, &status.spec, status.pid, &status.table);
    let mut text = format!("{name} {phase} ({app} from {spec}, for {age}, pid {pid})\n{table}");
    let nodes = status.nodes.iter().chain(dependencies(parts));
    for NodeStatus { name, log, .. } in nodes.filter(|node| !node.log.is_empty()) {
        let lines = log.join("\n  | ");
        text = format!("{text}\nlast log lines of {name}:\n  | {lines}");
    }
    text.trim_end().to_owned()
}

pub(super) fn down(
    trellis: &Trellis,
    state: &StateArguments,
    cluster: &ClusterArguments,
) -> Result<(), Failure> {
    let folder = state.folder()?;
    let client = match cluster.client(&folder) {
        Err(ClientError::Killed { name, run }) => {
            print_progress(format_args!("the supervisor of {name} was killed"));
            clean_run(trellis, state, run)?;
            return print_result(format_args!("{name} is down"));
        }
        client => client?,
    };
    let released = block_on(client.down())??;
    report(client.name(), released, |text| print_progress(text))
}

/// Reports the result of ending a cluster.
pub(crate) fn report(
    name: &ClusterName,
    released: Released,
    print: impl FnOnce(&str),
) -> Result<(), Failure> {
    let mut text = format!("{name} is down");
    for (label, nodes) in [
        ("ended", released.ended),
        ("not touched", released.untouched),
    ] {
        if !nodes.is_empty() {
            text = format!("{text}; {label} {}", readable::joined(nodes, ", "));
        }
    }
    print(&text);
    match released.left {
        Some(left) => Err(Failure::new(FAILED, left)),
        None => Ok(()),
    }
}
