//! The last fault of a workload in Rust hides no outage.

use trellis::apps::{AppFile, FileApp, Request, Variables};

use super::*;

/// A file `broken` makes a node fail its work.
const WORKER: &str = r#"
program = "sleep"
args = ["1000"]
requests.work = "run test ! -e {{ node.data }}/broken"
"#;

/// Starts a node again with this file, and kills it for good.
struct LastKill {
    file: &'static str,
    way: Way,
}

#[derive(Clone, Copy, PartialEq)]
enum Way {
    AtOnce,
    AfterStop,
    InTask,
    BesidePause,
}

impl fmt::Display for LastKill {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a last kill")
    }
}

#[async_trait]
impl Workload for LastKill {
    async fn run(&self, context: &Context) -> StepResult {
        let node = "NODE_2".parse()?;
        let client = context.values().client(&node)?;
        let touch =
            Request::parse(&format!("run touch {{{{ node.data }}}}/{}", self.file)).unwrap();
        if self.way == Way::BesidePause {
            context.cluster.pause(&"NODE_3".parse()?).await?;
        }
        context.cluster.kill(&node).await?;
        client.send(&touch, &Variables::new(), secs(30)).await?;
        context.cluster.start(&node).await?;
        if self.way == Way::InTask {
            let cluster = context.cluster.clone();
            return Ok(tokio::spawn(async move { cluster.kill(&node).await }).await??);
        }
        if self.way == Way::AfterStop {
            context.stop.cancelled().await;
        }
        Ok(context.cluster.kill(&node).await?)
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_last_kill_leaves_red_load_red_and_green_load_green() {
    let with = |file, way| {
        let app = FileApp::new(AppFile::parse(Path::new("worker.toml"), WORKER).unwrap());
        scenario("a last kill")
            .topology(Topology::full_mesh(3))
            .application(app)
            .workload(Requests::per_second(3, "work"))
            .workload(LastKill { file, way })
            .run_for(secs(8))
    };
    let error = "did not succeed on NODE_2";
    let control = with("other", Way::AtOnce).build().unwrap();
    tokio::join!(
        assert_fails(with("broken", Way::AtOnce), error),
        assert_fails(with("broken", Way::AfterStop), error),
        assert_fails(with("broken", Way::InTask), error),
        assert_fails(with("broken", Way::BesidePause), error),
        async { deploy(&control).await.unwrap().run().await.unwrap() },
    );
}
