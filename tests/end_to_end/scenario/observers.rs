//! Observers belong to the cluster: they take a last look before each fault, and their panics fail the scenario.

use std::convert::Infallible;

use serde_json::json;
use test_support::machine::has;
use trellis::apps::{Request, Variables};
use trellis_observation::{DynError, ObservationConfig, ObservedSource, Observer, PollFailure};
use trellis_scenario::{Always, Plan, RecordedRound, Schedule};

use super::*;

/// Replaces final blocks of an anvil, and lets a scheduler kill it at once. It comes back without its chain.
enum ReorgBefore {
    PeriodicKill,
    RandomKill,
}

fn kills() -> impl Workload {
    Kills::every(Duration::ZERO..Duration::ZERO)
}

impl fmt::Display for ReorgBefore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a reorg before a kill")
    }
}

#[async_trait]
impl Workload for ReorgBefore {
    fn plan(&self, plan: &mut Plan) {
        kills().plan(plan);
    }

    async fn run(&self, context: &Context) -> StepResult {
        let client = context.values().client(&"NODE_1".parse()?)?;
        let (mine, reorg) = ("rpc anvil_mine [10]", "rpc anvil_reorg [7, []]");
        let [mine, reorg] = [mine, reorg].map(|it| Request::parse(it).unwrap());
        client.send(&mine, &Variables::new(), secs(30)).await?;
        // The next regular poll is a whole interval away.
        context.chain()?.check_finality().await;
        client.send(&reorg, &Variables::new(), secs(30)).await?;
        if let Self::PeriodicKill = self {
            return kills().run(context).await;
        }
        let kill = json!({"kind": "kills", "nodes": ["NODE_1"], "lasting_ms": 0});
        let round = json!({"source": 0, "quiet_ms": 0, "faults": [kill]});
        let round: RecordedRound = serde_json::from_value(json!({"position": "", "round": round}))?;
        Schedule::from_iter([round]).inject(context).await.map(drop)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_final_block_that_is_replaced_just_before_a_kill_fails_the_scenario() {
    let install = "npm install --global @foundry-rs/anvil-linux-amd64";
    if !has(&["anvil", "--version"], install) {
        return;
    }
    let found = [ReorgBefore::PeriodicKill, ReorgBefore::RandomKill].map(|workload| {
        let scenario = scenario("a reorg before a kill")
            .topology(Topology::full_mesh(1))
            .application(trellis::applications().find("ethereum").unwrap())
            .workload(workload)
            .run_for(secs(4));
        assert_fails(scenario, "a final block was replaced: NODE_1 reported")
    });
    futures::future::join_all(found).await;
}

/// Panics in its first poll, and recovers.
struct Fragile(std::sync::Once);

#[async_trait]
impl Observer for Fragile {
    type Source = ();
    type State = ();
    type Snapshot = ();
    type Event = Infallible;

    async fn init(&self, _: &[ObservedSource<()>]) -> Result<(), DynError> {
        Ok(())
    }

    async fn poll(
        &self,
        _: &[ObservedSource<()>],
        (): &mut (),
    ) -> Result<Vec<Infallible>, PollFailure<Infallible>> {
        let mut is_first = false;
        self.0.call_once(|| is_first = true);
        assert!(!is_first, "no such height");
        Ok(Vec::new())
    }

    fn snapshot(&self, (): &()) {}
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_panic_of_an_observer_fails_the_scenario_with_its_message() -> StepResult {
    let runner = deploy(&idle_scenario().run_for(Duration::ZERO).build()?).await?;
    let config = ObservationConfig::default().with_name("heights");
    let (cluster, observer) = (&runner.context().cluster, Fragile(std::sync::Once::new()));
    let heights = cluster.observe(observer, |_| Some(()), config);
    let recovered = heights.wait_from_now("a poll", secs(30), |()| true).await;
    assert!(recovered.is_ok());
    let failed = runner.run().await.unwrap_err().to_string();
    let expected = r#"the observer "heights": the poll panicked: no such height"#;
    assert!(failed.contains(expected), "{failed}");
    Ok(())
}

/// The cluster fails a scenario for the panic of any of its tasks.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_pollers_of_watched_values_are_tasks_of_the_cluster() -> StepResult {
    let file = "program = 'sleep'\nargs = ['1000']\nready = ['run true']\nwatch.state = 'run echo role=idle'";
    let folder = tempfile::tempdir()?;
    fs::write(folder.path().join("idle.toml"), file)?;
    let app = trellis::applications().load(&folder.path().join("idle.toml"))?;
    let scenario = idle_scenario().application(app).run_for(Duration::ZERO);
    let runner = deploy(&scenario.build()?).await?;
    let context = runner.context();
    let always = Always::that("every node has state/role = idle");
    assert!(futures::poll!(always.watch(context)).is_pending());
    let tasks = context.cluster.tasks();
    let count = |verb| {
        tasks
            .names()
            .iter()
            .filter(|it| it.starts_with(verb))
            .count()
    };
    assert_eq!([count("polling"), count("checking")], [2, 1]);
    tasks.spawn("polling once more", async { panic!("no such role") });
    while tasks.panics().is_empty() {
        tokio::task::yield_now().await;
    }
    let failed = runner.run().await.unwrap_err().to_string();
    assert!(failed.contains("panicked: no such role"), "{failed}");
    Ok(())
}
