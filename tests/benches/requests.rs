//! The cost of the runner: its rate and p99 against a bare reqwest loop, at the highest rate that the loop sustains. The goal is a ratio of at least 0.9.
//!
//! `cargo bench -p tests --bench requests`. Both send to a devchain node at fixed times, and count latency from these times.

use std::time::Duration;

use tokio::{
    task::JoinSet,
    time::{Instant, interval},
};
use trellis_local::{LocalConfig, LocalDeployer};
use trellis_scenario::{DeployScenario as _, Requests, Scenario, StepResult};

const PATH: &str = "/cryptarchia/info";
const SECONDS: u32 = 3;
const ROUNDS: usize = 5;
/// A rate is sustained if the p99 is below this.
const SUSTAINED_P99_MS: f64 = 25.0;

/// Answers a second, and the p99 in milliseconds.
type Measured = [f64; 2];

#[tokio::main]
async fn main() -> StepResult {
    let mut rate = 500;
    while measure(rate * 3 / 2).await?.0[1] < SUSTAINED_P99_MS {
        rate = rate * 3 / 2;
    }
    let mut rounds = Vec::new();
    for _ in 0..ROUNDS {
        rounds.push(measure(rate).await?);
    }
    let median = |value: fn(&(Measured, Measured)) -> f64| {
        let mut values: Vec<f64> = rounds.iter().map(value).collect();
        values.sort_by(f64::total_cmp);
        values[ROUNDS / 2]
    };
    let (bare, runner) = (median(|it| it.0[0]), median(|it| it.1[0]));
    println!(
        "requests/s: bare {bare:.0}, trellis {runner:.0}, ratio {:.2} (goal >= 0.90)",
        runner / bare
    );
    let (bare, runner) = (median(|it| it.0[1]), median(|it| it.1[1]));
    println!(
        "p99: bare {bare:.1} ms, trellis {runner:.1} ms, ratio {:.2} (goal >= 0.90)",
        bare / runner
    );
    Ok(())
}

/// The bare loop and then the runner, on the same node.
async fn measure(rate: u32) -> StepResult<(Measured, Measured)> {
    let folder = tempfile::tempdir()?;
    let scenario = Scenario::builder("requests")
        .application(trellis::systems::devchain::application(
            "devchain",
            env!("CARGO_BIN_EXE_devchain-node"),
        ))
        .workload(Requests::per_second(rate, format!("GET {PATH}")))
        .run_for(Duration::from_secs(SECONDS.into()))
        .target_dir(folder.path())
        .build()?;
    let runner = LocalDeployer::new(LocalConfig::default())
        .deploy(&scenario)
        .await?;
    let node = &runner.context().cluster.running()[0];
    let url = node.required_endpoint("http")?.url().at(PATH).expose();
    let bare = tokio::spawn(bare_loop(url, rate)).await?;
    let report = runner.run().await?;
    let answered = f64::from(u32::try_from(report.requests.answered)?);
    let p99 = Duration::from_micros(report.requests.p99_us);
    Ok((
        bare,
        [
            answered / report.took.as_secs_f64(),
            p99.as_secs_f64() * 1e3,
        ],
    ))
}

async fn bare_loop(url: url::Url, rate: u32) -> Measured {
    let (client, begun, mut sent) = (node_http::client(), Instant::now(), JoinSet::new());
    let mut ticks = interval(Duration::from_secs(1) / rate);
    for _ in 0..rate * SECONDS {
        let (due, request) = (ticks.tick().await, client.get(url.clone()));
        sent.spawn(async move {
            let body = async { request.send().await?.bytes().await };
            body.await.map_or(Duration::MAX, |_| due.elapsed())
        });
    }
    let mut latencies = sent.join_all().await;
    let per_second = f64::from(rate * SECONDS) / begun.elapsed().as_secs_f64();
    latencies.sort();
    [
        per_second,
        latencies[latencies.len() * 99 / 100].as_secs_f64() * 1e3,
    ]
}
