//! "Run a scenario from Rust".

use std::{path::Path, time::Duration};

use openraft_kv::OpenRaftKv;
use test_support::{
    logos::{self, LogosPort},
    openraft::OpenRaftPort,
};
use trellis::{
    FileApp, LocalConfig, LocalDeployer, StepResult,
    scenario::{
        AllSubmitted, Convergence, DeployScenario as _, Liveness, NothingLost, Restarts, Runner,
        Scenario, ScenarioApp, ScenarioBuilder, Topology, Transfers, Writes,
    },
};

fn secs(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

fn scenario(name: &str) -> ScenarioBuilder {
    Scenario::builder(name).target_dir(Path::new(env!("CARGO_TARGET_TMPDIR")).join("book"))
}

async fn deploy(scenario: &Scenario) -> StepResult<Runner> {
    LocalDeployer::new(LocalConfig::default())
        .deploy(scenario)
        .await
}

fn devchain() -> ScenarioApp {
    let app = logos::devchain("devchain", "devchain-node");
    ScenarioApp::from(app.clone()).with_chain(LogosPort::devchain(app))
}

fn openraft() -> ScenarioApp {
    let app = OpenRaftKv::new("openraft-kv-node");
    ScenarioApp::from(app.clone()).with_kv(OpenRaftPort::new(app))
}

/// Only compiled: this crate has no node programs.
async fn transfers_settle_while_nodes_restart() -> StepResult {
    let scenario = scenario("transfers under churn")
        .topology(Topology::star(4))
        .application(devchain())
        .workload(Transfers::per_second(5).between(10).funded_with(1_000_000))
        .workload(Restarts::every(secs(1)..secs(3)).sparing(["NODE_1"]))
        .expect(Liveness::blocks_every(secs(20)))
        .expect(AllSubmitted::settled_within(secs(60)))
        .expect(Convergence::to(2, secs(30)))
        .run_for(secs(10))
        .seed(7)
        .build()?;
    deploy(&scenario).await?.run().await?;
    Ok(())
}

#[test]
fn a_scenario_gets_the_ports_of_its_application() {
    let base = || {
        scenario("ports")
            .topology(Topology::star(3))
            .run_for(secs(10))
    };
    let writes = || {
        base()
            .workload(Writes::by_clients(1))
            .expect(NothingLost::within(secs(10)))
    };
    let blocks = || {
        base()
            .workload(Transfers::per_second(5).between(10).funded_with(1_000_000))
            .expect(Liveness::blocks_every(secs(20)))
    };
    let file = FileApp::load(&crate::sample("apps/from-folder.toml")).unwrap();
    assert!(writes().application(openraft()).build().is_ok());
    assert!(blocks().application(devchain()).build().is_ok());
    assert!(
        blocks()
            .application(OpenRaftKv::new("node"))
            .build()
            .is_err()
    );
    assert!(writes().application(file).build().is_err());
}
