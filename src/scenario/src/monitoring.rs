//! Prometheus and Grafana for one cluster: its scrape targets, PromQL expectations, and the link to its dashboard.

mod gaps;
mod prometheus;
mod query;

use std::{
    fs, io,
    path::{Path, PathBuf},
    time::{Duration, UNIX_EPOCH},
};

use serde_json::{Value, json};
use tokio::sync::watch;
use trellis_domain::{Endpoint, NodeHandle, NodeInventory, NodeState, VerdictKind};
use trellis_runtime::Cluster;
use trellis_settings::RunSettings;
use url::Url;

use gaps::Uptimes;
pub use query::Query;
use readable::NodeUrl;

/// The time before and after a scenario that its dashboard shows.
const MARGIN: Duration = Duration::from_secs(10);

/// The monitoring of a running cluster. It does nothing unless the settings name a server or a folder.
#[derive(Clone)]
pub struct Monitoring {
    cluster: Cluster,
    prometheus: Option<Url>,
    grafana: Option<Url>,
    has_targets: bool,
    uptimes: watch::Receiver<Uptimes>,
    /// The time since 1970 at which the cluster was ready.
    began: Duration,
}

/// The Prometheus server of a run.
#[derive(Clone, Copy)]
pub struct PrometheusServer<'a>(&'a Url);

impl<'a> PrometheusServer<'a> {
    /// Its address, below which the HTTP API is. It may have a credential.
    pub fn base_url(self) -> &'a Url {
        self.0
    }
}

impl Monitoring {
    /// The server of the setting `metrics_query_url`, if that is set.
    pub fn prometheus(&self) -> Option<PrometheusServer<'_>> {
        self.prometheus.as_ref().map(PrometheusServer)
    }

    /// Keeps the scrape targets of `cluster` up to date until it is released.
    pub fn start(cluster: &Cluster, settings: &RunSettings) -> Self {
        let (sender, uptimes) = watch::channel(Uptimes::new());
        if let Some(folder) = &settings.scrape_targets {
            let file = folder.join(format!("{}.json", cluster.id()));
            let tasks = cluster.tasks().rewindable();
            tasks.spawn_to_end(
                "scrape targets",
                keep_targets(cluster.clone(), file, sender),
            );
        }
        Self {
            cluster: cluster.clone(),
            prometheus: settings.metrics_query_url.clone(),
            grafana: settings.grafana_url.clone(),
            has_targets: settings.scrape_targets.is_some()
                && !targets(cluster.id(), &cluster.inventory().snapshot()).is_empty(),
            uptimes,
            began: now(),
        }
    }

    /// Records the link to the dashboard for the time until now, and returns it.
    pub fn note_dashboard(&self) -> Option<String> {
        let mut link = self.grafana.clone()?;
        // Both fail only for addresses that cannot have credentials.
        let _ = (link.set_username(""), link.set_password(None));
        if !link.path().contains("/d/") {
            link = NodeUrl::from(link).at("/d/trellis").expose();
        }
        let from = self.began.saturating_sub(MARGIN);
        link.query_pairs_mut()
            .clear()
            .append_pair("var-cluster", self.cluster.id())
            .append_pair("from", &from.as_millis().to_string())
            .append_pair("to", &(now() + MARGIN).as_millis().to_string());
        self.cluster.journal().note(format!("dashboard: {link}"));
        Some(link.into())
    }
}

fn now() -> Duration {
    UNIX_EPOCH.elapsed().unwrap_or_default()
}

async fn keep_targets(cluster: Cluster, file: PathBuf, uptimes: watch::Sender<Uptimes>) {
    let mut changes = cluster.inventory().watch();
    loop {
        let nodes = changes.borrow_and_update().clone();
        uptimes.send_modify(|uptimes| record_uptimes(uptimes, &nodes));
        let targets = targets(cluster.id(), &nodes);
        if let Err(error) = replace(&file, &json!(targets).to_string()) {
            let file = file.display();
            let text = format!("cannot write the scrape targets {file}: {error}");
            cluster.journal().failed(VerdictKind::Environment, text);
            break;
        }
        let end = cluster.tasks().token();
        let changed = end.run_until_cancelled(changes.changed());
        if !matches!(changed.await, Some(Ok(()))) {
            break;
        }
    }
    // It is missing if it could not be written.
    let _ = fs::remove_file(file);
}

fn record_uptimes(uptimes: &mut Uptimes, nodes: &NodeInventory) {
    for node in nodes.nodes().filter(|it| metrics_endpoint(it).is_some()) {
        let changes = uptimes.entry(node.name().clone()).or_default();
        let was_running = changes.len() % 2 == 1;
        if was_running != (node.state == NodeState::Running) {
            changes.push(now());
        }
    }
}

/// Only managed nodes are scraped.
fn metrics_endpoint(node: &NodeHandle) -> Option<&Endpoint> {
    let endpoint = node.endpoint("metrics").or_else(|| node.endpoint("http"));
    endpoint.filter(|_| node.is_managed())
}

/// The managed nodes in the format of `file_sd_configs`.
fn targets(cluster: &str, nodes: &NodeInventory) -> Vec<Value> {
    let targets = nodes.nodes().filter_map(|node| {
        let endpoint = metrics_endpoint(node)?;
        let labels = json!({ "cluster": cluster, "node": node.name() });
        Some(json!({ "targets": [endpoint.address().to_string()], "labels": labels }))
    });
    targets.collect()
}

/// Prometheus must never read half of a file.
fn replace(file: &Path, text: &str) -> io::Result<()> {
    fs::create_dir_all(file.with_file_name(""))?;
    trellis_os::replace_file(file, text)
}
