//! The chain builder in a program with its own `main`, which is also the node of devchain.

use std::time::Duration;

use trellis::{
    LocalConfig, LocalDeployer, ScenarioBuilderExt as _, StepResult,
    scenario::{DeployScenario as _, ScenarioBuilder},
};

fn main() -> StepResult {
    trellis::systems::serve_as_node();
    tokio::runtime::Runtime::new()?.block_on(async {
        let scenario = ScenarioBuilder::topology_with(|t| t.validators(3))
            .chaos_with(|chaos| {
                chaos
                    .restart()
                    .min_delay(Duration::from_millis(300))
                    .max_delay(Duration::from_millis(600))
                    .target_cooldown(Duration::from_mins(1))
                    .apply()
            })
            .expect_consensus_liveness()
            .with_run_duration(Duration::from_secs(6))
            .seed(1)
            .target_dir(env!("CARGO_TARGET_TMPDIR").to_owned() + "/builder-main")
            .build()?;
        let deployer = LocalDeployer::new(LocalConfig::default());
        let runner = deployer.deploy(&scenario).await?;
        let cluster = runner.context().cluster.clone();
        runner.run().await?;
        // The cooldown allows one restart of each node.
        let nodes = cluster.inventory().snapshot();
        let starts = nodes.nodes().map(|node| node.incarnation);
        assert_eq!(starts.max(), Some(2));
        Ok(())
    })
}
