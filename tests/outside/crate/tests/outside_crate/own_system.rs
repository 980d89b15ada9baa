//! An `Application`, a `ReplicatedKv` and a `Workload` from the facade alone, on real nodes of openraft-kv.

mod application;
mod client;
mod port;
mod workload;

use std::time::Duration;

use trellis::{
    LocalConfig, LocalDeployer, PeerId, ScenarioApp, StepResult,
    domain::{NodeIdentity, VerdictKind},
    kv::{KvError, ReplicaView, ReplicatedKv as _},
    scenario::{
        DeployScenario as _, Needs, NothingLost, Runner, Scenario, ScenarioBuilder, Topology,
    },
};

use application::Store;
use port::StorePort;
use workload::WriteAndRead;

const WITHIN: Duration = Duration::from_mins(1);

fn scenario(name: &str, nodes: usize) -> ScenarioBuilder {
    let store = Store::new(env!("CARGO_BIN_EXE_team-trellis"));
    Scenario::builder(name)
        .topology(Topology::full_mesh(nodes))
        .application(ScenarioApp::from(store).with_kv(StorePort))
        .expect(NothingLost::within(WITHIN))
        .run_for(Duration::from_millis(500))
        .target_dir(env!("CARGO_TARGET_TMPDIR").to_owned() + "/own-system")
}

async fn deploy(scenario: ScenarioBuilder) -> StepResult<Runner> {
    let deployer = LocalDeployer::new(LocalConfig::default());
    deployer.deploy(&scenario.build()?).await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_workload_writes_to_an_own_application_through_its_port() -> StepResult {
    let workload = WriteAndRead { expected: "ready" };
    let runner = deploy(scenario("own-workload", 1).workload(workload)).await?;
    let node = runner.context().cluster.node(&Topology::name(1))?;
    let identity = NodeIdentity::Peer(PeerId::new("store/NODE_1"));
    assert_eq!(node.identity, identity);
    let kv = runner.context().kv()?.clone();
    runner.run().await?;
    assert_eq!(kv.acknowledged()["status"], "ready");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn an_error_of_a_workload_fails_the_scenario_with_its_kind() -> StepResult {
    let workload = WriteAndRead { expected: "other" };
    let runner = deploy(scenario("own-violation", 1).workload(workload)).await?;
    let failed = runner.run().await.unwrap_err();
    assert_eq!(failed.kind(), Some(VerdictKind::Violation), "{failed}");
    assert!(failed.to_string().contains("expected other"), "{failed}");
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_port_shows_the_leader_and_changes_the_voters() -> StepResult {
    let runner = deploy(scenario("own-port", 3)).await?;
    let kv = runner.context().kv()?;
    let name = kv.leader(WITHIN).await?;
    let leader = kv.cluster().node(&name)?;
    let mut followers = kv.running();
    followers.retain(|node| *node.name() != name);

    let refused = StorePort.put(&followers[0], "status", "ready").await;
    std::assert_matches!(refused, Err(KvError::NotLeader { .. }));
    // Raft changes its voters only after the leader has committed an entry.
    StorePort.put(&leader, "status", "ready").await?;

    let voters = [leader.clone(), followers[0].clone()];
    StorePort.set_voters(&leader, &voters).await?;
    StorePort.add_learner(&leader, &followers[1]).await?;
    let has_two = |view: &ReplicaView| view.members[&name].voters.len() == 2;
    kv.wait_for(Needs::node(&name), "two voters", WITHIN, has_two)
        .await?;
    Ok(())
}
