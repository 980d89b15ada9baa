//! The chain builder in `#[tokio::test]` functions, whose nodes run the command on the search path.

use std::{env, fmt, os::unix::fs::symlink, process::Command, thread, time::Duration};

use trellis::{
    LocalConfig, LocalDeployer, ScenarioBuilderExt, StepResult, async_trait,
    scenario::{
        Context, DeployScenario as _, Expectation, Inscriptions, InvalidScenario, NodeClient,
        Runner, Scenario, ScenarioBuilder,
    },
};

const METRICS: &str = "http://127.0.0.1:9/prometheus";

fn scenario_plan() -> Result<Scenario, InvalidScenario> {
    ScenarioBuilder::topology_with(|t| t.network_star().validators(3).executors(2))
        .wallets(50)
        .transactions_with(|txs| txs.rate(5).users(20))
        .da_with(|da| da.channel_rate(1).blob_rate(2))
        .expect_consensus_liveness()
        .with_run_duration(Duration::from_secs(90))
        .build()
}

/// Runs the calling test again in a process that has a command on its search path, or none. Returns whether this is that process.
fn is_in_own_process(has_command: bool) -> bool {
    if env::var_os("IN_OWN_PROCESS").is_some() {
        return true;
    }
    let folder = tempfile::tempdir().unwrap();
    if has_command {
        symlink(
            env!("CARGO_BIN_EXE_team-trellis"),
            folder.path().join("trellis"),
        )
        .unwrap();
    }
    let output = Command::new(env::current_exe().unwrap())
        .args([
            "--exact",
            "--include-ignored",
            thread::current().name().unwrap(),
        ])
        .env("IN_OWN_PROCESS", "1")
        .env("PATH", folder.path())
        .env("TRELLIS_METRICS_QUERY_URL", METRICS)
        .env(
            "TRELLIS_OUT",
            env!("CARGO_TARGET_TMPDIR").to_owned() + "/builder",
        )
        .output()
        .unwrap();
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(printed.contains("ok. 1 passed"), "{printed}");
    false
}

async fn deploy(scenario: &Scenario) -> StepResult<Runner> {
    let deployer = LocalDeployer::new(LocalConfig::default());
    deployer.deploy(scenario).await
}

struct ClientsAnswer;

impl fmt::Display for ClientsAnswer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the clients answer")
    }
}

#[async_trait]
impl Expectation for ClientsAnswer {
    async fn evaluate(&self, ctx: &Context) -> StepResult {
        let names = |clients: &[NodeClient]| -> Vec<String> {
            clients.iter().map(|it| it.name().to_string()).collect()
        };
        let validators = ctx.node_clients().validator_clients();
        assert_eq!(names(validators), ["NODE_1", "NODE_2", "NODE_3"]);
        assert_eq!(
            names(ctx.node_clients().executor_clients()),
            ["NODE_4", "NODE_5"]
        );
        assert!(validators[0].source()?.head().await?.height > 0);
        #[expect(
            clippy::redundant_closure_for_method_calls,
            reason = "as users write it"
        )]
        let server = ctx.telemetry().prometheus().map(|p| p.base_url());
        assert_eq!(server.map(ToString::to_string).as_deref(), Some(METRICS));
        Ok(())
    }
}

#[tokio::test]
async fn transactions_and_data_are_included() -> StepResult {
    if !is_in_own_process(true) {
        return Ok(());
    }
    scenario_plan()?;
    let scenario = ScenarioBuilder::topology_with(|t| t.network_star().validators(3).executors(2))
        .wallets(50)
        .transactions_with(|txs| txs.rate(5).users(20))
        .da_with(|da| da.channel_rate(1).blob_rate(2))
        .expect_consensus_liveness()
        .with_run_duration(Duration::from_secs(5))
        .expect(ClientsAnswer)
        .build()?;
    let report = deploy(&scenario).await?.run().await?;
    let events = std::fs::read_to_string(report.folder.join("events.ndjson"))?;
    for part in [
        "accepted by NODE_4 and NODE_5,",
        "inscriptions and blobs to be on the chain",
    ] {
        assert!(events.contains(part), "{part}");
    }
    Ok(())
}

#[tokio::test]
#[ignore = "takes 100 seconds; `.ci/full slow` runs it"]
async fn the_plan_passes_at_its_full_length() -> StepResult {
    if is_in_own_process(true) {
        deploy(&scenario_plan()?).await?.run().await?;
    }
    Ok(())
}

#[tokio::test]
async fn data_that_stays_with_a_cut_off_executor_fails_the_run() -> StepResult {
    if !is_in_own_process(true) {
        return Ok(());
    }
    let scenario = ScenarioBuilder::topology_with(|t| t.validators(2).executors(1))
        .workload(Inscriptions::per_block(1).included_within(Duration::from_secs(2)))
        .with_run_duration(Duration::from_secs(2))
        .build()?;
    let runner = deploy(&scenario).await?;
    let (chain, nodes) = (
        runner.context().chain()?,
        runner.context().cluster.running(),
    );
    let has_block =
        |view: &trellis::chain::ChainView| view.best_head().is_some_and(|it| it.height > 0);
    chain
        .wait_for_all("a block", Duration::from_mins(1), has_block)
        .await?;
    for (node, others) in [(0, 2..3), (1, 2..3), (2, 0..2)] {
        chain
            .deployment()
            .refuse_peers(&nodes[node], &nodes[others])
            .await?;
    }
    let failure = runner.run().await.unwrap_err().to_string();
    assert!(failure.contains("are not included"), "{failure}");
    Ok(())
}

#[tokio::test]
async fn a_run_without_any_data_fails() -> StepResult {
    if !is_in_own_process(true) {
        return Ok(());
    }
    let scenario = ScenarioBuilder::topology_with(|t| t.executors(1))
        .override_config("leads", "false")
        .da_with(|da| da.blob_rate(1))
        .with_run_duration(Duration::from_millis(500))
        .build()?;
    let failure = deploy(&scenario)
        .await?
        .run()
        .await
        .unwrap_err()
        .to_string();
    assert!(failure.contains("none was submitted"), "{failure}");
    Ok(())
}

#[tokio::test]
async fn a_missing_command_is_named_with_its_remedy() -> StepResult {
    if is_in_own_process(false) {
        let error = deploy(&scenario_plan()?)
            .await
            .map(drop)
            .unwrap_err()
            .to_string();
        assert!(error.contains("install the trellis command"), "{error}");
    }
    Ok(())
}

#[test]
fn all_mistakes_are_found_before_the_start() {
    let secs = Duration::from_secs;
    let built = ScenarioBuilder::topology_with(|t| t.validators(1))
        .transactions_with(|txs| txs.users(20))
        .wallets(10)
        .da_with(|da| da)
        .chaos_with(|chaos| chaos)
        .chaos_with(|chaos| {
            chaos
                .restart()
                .min_delay(secs(2))
                .max_delay(secs(1))
                .apply()
        })
        .with_run_duration(secs(5))
        .build();
    let mistakes = built.unwrap_err().to_string();
    for part in [
        "the scenario funds only 10 wallets",
        "there is no executor",
        "it needs a rate",
        "there is no fault",
        "min_delay 2s is above max_delay 1s",
    ] {
        assert!(mistakes.contains(part), "{mistakes}");
    }
}
