//! Does to the cluster of a world what the steps of a feature would do.

use std::{fmt::Write as _, path::Path, sync::Arc, time::Duration};

use futures::future::try_join_all;
use tokio_util::sync::CancellationToken;
use trellis_apps::{__private::with_transport, AppFile, FileApp, SILENCE_MAX};
use trellis_bootstrap::{Application as _, BootstrapRequest, ClusterRequest, RunLedger, Silent};
use trellis_clock::sleep;
use trellis_domain::{ManagedNode, ScenarioSources, ScenarioSpec};
use trellis_runtime::{Cluster, Journal};
use trellis_settings::RunSettings;

use super::{
    backend::name,
    nodes::Nodes,
    world::{DECLARED_FAILOVER, Fault, Subject, World},
};
use crate::{
    Observable, Observations, Requests, StepResult, Upcoming,
    kv::{ClientKind, FileKv, Isolation, KvSession, ReplicatedKv},
};

const WITHIN: Duration = Duration::from_secs(30);
const FILE: &str = r#"
image = "none"
ports.http = 80
ready = ["GET /ready"]
watch_every = "500ms"
watch.status = "POST /status"
roles.leader = "status/result/role = leader"
client.write = "POST /put/{{ key }}/{{ value }}"
client.read = "GET /get/{{ key }}"
client.local_read = "GET /copy/{{ key }}"
client.cas = "POST /cas/{{ key }}/{{ old }}/{{ value }}"
client.refused = [503]
client.follow_redirects = true
client.transaction = { request = "POST /transact", body = "{{ ops | tojson }}" }
client.log = { send = "POST /send/{{ log }}/{{ value }}", poll = "GET /poll/{{ log }}/{{ after }}" }
"#;

struct Script<'a> {
    world: &'a World,
    nodes: &'a Nodes,
    cluster: Cluster,
    observations: Observations,
}

pub(super) async fn play(world: &World, nodes: &Nodes) -> StepResult {
    let folder = tempfile::tempdir()?;
    let script = Script::boot(world, nodes, folder.path()).await?;
    match world.subject {
        Subject::Load => script.load().await,
        Subject::Writer => script.writer().await,
        Subject::Copies => script.copies().await,
        Subject::Keys => script.history(ClientKind::Keys).await,
        Subject::Transactions => script.history(ClientKind::Transactions).await,
        Subject::Logs => script.history(ClientKind::Logs).await,
        Subject::OneLeader => script.one_leader().await,
    }
}

impl<'a> Script<'a> {
    async fn boot(world: &'a World, nodes: &'a Nodes, folder: &Path) -> StepResult<Self> {
        let mut file = FILE.to_owned();
        if world.declares_failover() {
            write!(file, "failover_within = '{DECLARED_FAILOVER:?}'")?;
        }
        let app = with_transport(
            FileApp::new(AppFile::parse(Path::new("store.toml"), &file)?),
            nodes.transport(),
        );
        let sources = ScenarioSources::Managed {
            nodes: (0..world.nodes)
                .map(|it| ManagedNode::new(name(it)))
                .collect(),
            external: Vec::new(),
        };
        let request = BootstrapRequest {
            spec: ScenarioSpec::new(app.name().clone(), sources),
            app: Arc::new(app.clone()),
            deployer: Arc::new(nodes.clone()),
            attach: Vec::new(),
            cluster: ClusterRequest {
                network: "world".to_owned(),
                reaches: Vec::new(),
                folder: folder.join("cluster"),
                logs: folder.join("logs"),
                ledger: Arc::new(RunLedger::open(folder, "world".parse()?)?),
            },
            planned: Vec::new(),
            keep_on_failure: None,
            progress: Arc::new(Silent),
            cancel: CancellationToken::new(),
        };
        let cluster = Cluster::boot(request, Journal::default()).await?;
        let kv = FileKv::of(&app)
            .filter(|_| !matches!(world.subject, Subject::Load | Subject::OneLeader));
        let parts = Observable {
            kv: kv.map(|it| Arc::new(it) as Arc<dyn ReplicatedKv>),
            file: Some(app),
            ..Observable::default()
        };
        let observations = Observations::start(&cluster, parts, &RunSettings::default());
        Ok(Self {
            world,
            nodes,
            cluster,
            observations,
        })
    }

    async fn load(&self) -> StepResult {
        let context = self.observations.context(0);
        let requests = Requests::per_second(4, "GET /work");
        let steps = async {
            requests.answered().await;
            self.disturb().await?;
            self.stop_all().await?;
            context.stop.cancel();
            Ok(())
        };
        tokio::try_join!(requests.run_in_background(&context), steps).map(drop)
    }

    async fn writer(&self) -> StepResult {
        self.kv().start_writing()?;
        self.disturb().await?;
        self.stop_all().await?;
        self.kv().confirm_writer_works().await
    }

    async fn copies(&self) -> StepResult {
        self.kv().put_until_acknowledged("early", "a").await;
        self.disturb().await?;
        self.kv().put_until_acknowledged("late", "b").await;
        self.kv().confirm_everywhere(WITHIN).await.map(drop)
    }

    async fn history(&self, kind: ClientKind) -> StepResult {
        let kv = self.kv();
        // Where only the leader serves, it needs several clients.
        kv.start_clients_of(kind, 3 * self.world.nodes, 2).await?;
        self.disturb().await?;
        let claimed = match kind {
            ClientKind::Transactions => {
                kv.confirm_isolation(Isolation::STRICTLY_SERIALIZABLE, WITHIN)
                    .await
            }
            ClientKind::Logs => kv.confirm_logs(WITHIN).await,
            _ => {
                drop(kv.confirm_linearizable(WITHIN).await?);
                kv.confirm_nothing_lost(WITHIN).await
            }
        };
        claimed.map(drop)
    }

    async fn one_leader(&self) -> StepResult {
        let values = self.observations.values();
        let claim = values.claim("at most 1 node has status/result/role = leader")?;
        let guard = values.add_invariant("one leader".to_owned(), claim, SILENCE_MAX);
        self.inject_faults().await?;
        self.nodes.begin_last_phase();
        let (proved, ()) = tokio::join!(guard.prove(Duration::from_secs(15)), self.stall());
        Ok(proved.map(drop)?)
    }

    async fn disturb(&self) -> StepResult {
        self.inject_faults().await?;
        self.stall().await;
        if let Some(node) = self.world.last_kill {
            self.observations.checkpoint(Upcoming::LastingFault).await;
            self.cluster.kill(&name(node)).await?;
        }
        self.nodes.end();
        Ok(())
    }

    async fn inject_faults(&self) -> StepResult {
        sleep(Duration::from_secs(3)).await;
        for fault in &self.world.faults {
            self.observations.checkpoint(Upcoming::Action).await;
            try_join_all(fault.nodes.iter().map(|node| self.inject(fault, *node))).await?;
            sleep(fault.rest).await;
        }
        Ok(())
    }

    async fn inject(&self, fault: &Fault, node: usize) -> StepResult {
        let node = &name(node);
        if fault.is_kill {
            self.cluster.kill(node).await?;
            sleep(fault.lasts).await;
            self.cluster.start(node).await?;
        } else {
            self.cluster.pause(node).await?;
            sleep(fault.lasts).await;
            self.cluster.resume(node).await?;
        }
        Ok(())
    }

    async fn stall(&self) {
        if let Some((after, length)) = self.world.stall {
            sleep(after).await;
            tokio::time::advance(length).await;
        }
    }

    async fn stop_all(&self) -> StepResult {
        if self.world.stops_all {
            self.observations.checkpoint(Upcoming::Shutdown).await;
            for node in self.cluster.running() {
                self.cluster.kill(node.name()).await?;
            }
        }
        Ok(())
    }

    fn kv(&self) -> &KvSession {
        self.observations.kv().unwrap()
    }
}
