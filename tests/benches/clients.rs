//! The cost of clients: the operations a second of six HTTP clients from an application file, against a bare reqwest loop with the same mix. The goal is a ratio of at least 0.8.
//!
//! `cargo bench -p tests --bench clients`. Both use one node of openraft-kv.

use std::{fs, time::Duration};

use tokio::{task::JoinSet, time::Instant};
use trellis::{FileApp, ScenarioApp};
use trellis_local::{LocalConfig, LocalDeployer};
use trellis_scenario::{DeployScenario as _, Scenario, StepResult, Topology, kv::ClientKind};

const FILE: &str = include_str!("../../fixtures/anomalies/apps/deposed-leader.toml");
const CLIENTS: usize = 6;
const OPERATIONS: u64 = 6_000;
const ROUNDS: usize = 7;

#[tokio::main]
async fn main() -> StepResult {
    let folder = tempfile::tempdir()?;
    let (path, program) = (
        folder.path().join("kv.toml"),
        env!("CARGO_BIN_EXE_openraft-kv-node"),
    );
    fs::write(
        &path,
        FILE.replacen("\"trellis\"", &format!("{program:?}"), 1),
    )?;
    let scenario = Scenario::builder("clients")
        .topology(Topology::full_mesh(1))
        .application(ScenarioApp::from(FileApp::load(&path)?))
        .target_dir(folder.path())
        .build()?;
    let runner = LocalDeployer::new(LocalConfig::default())
        .deploy(&scenario)
        .await?;
    let kv = runner.context().kv()?;
    kv.leader(Duration::from_secs(30)).await?;
    let url = kv.running()[0]
        .required_endpoint("http")?
        .url()
        .at("/kv/")
        .expose();
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        let bare = bare_loop(&url).await;
        kv.start_clients_of(ClientKind::Keys, CLIENTS, 2).await?;
        let done = kv
            .confirm_operations(OPERATIONS, Duration::from_mins(5))
            .await?;
        kv.stop_clients().await;
        rounds.push((rate(done.samples(), done.duration()), bare));
    }
    rounds.sort_by(|a, b| (a.0 / a.1).total_cmp(&(b.0 / b.1)));
    let ratio = |index: usize| rounds[index].0 / rounds[index].1;
    let (ours, bare) = rounds[ROUNDS / 2];
    println!(
        "operations/s: bare {bare:.0}, trellis {ours:.0}, ratio {:.2} (goal >= 0.80); all rounds {:.2} to {:.2}",
        ratio(ROUNDS / 2),
        ratio(0),
        ratio(ROUNDS - 1)
    );
    runner.run().await?;
    Ok(())
}

async fn bare_loop(url: &url::Url) -> f64 {
    let (began, mut clients) = (Instant::now(), JoinSet::new());
    for number in 0..CLIENTS {
        let (client, url) = (node_http::client(), url.clone());
        clients.spawn(async move {
            let mut random = fastrand::Rng::with_seed(number as u64);
            for count in 0..OPERATIONS / CLIENTS as u64 {
                let url = url
                    .join(["a", "b"][random.usize(..2)])
                    .expect("it is a path");
                let request = if random.bool() {
                    client.get(url)
                } else {
                    client.put(url).body(format!("\"c{number}-{count}\""))
                };
                let response = request
                    .send()
                    .await
                    .and_then(reqwest::Response::error_for_status);
                response
                    .expect("it answers")
                    .bytes()
                    .await
                    .expect("it has a body");
            }
        });
    }
    clients.join_all().await;
    rate(OPERATIONS, began.elapsed())
}

fn rate(operations: u64, took: Duration) -> f64 {
    f64::from(u32::try_from(operations).expect("there are few")) / took.as_secs_f64()
}
