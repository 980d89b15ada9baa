//! Does to the cluster of a world what the steps of a feature would do.

use std::{fmt::Write as _, path::Path, sync::Arc, time::Duration};

use futures::future::try_join_all;
use tokio_util::sync::CancellationToken;
use trellis_apps::{__private::with_transport, AppFile, FileApp, SILENCE_MAX};
use trellis_bootstrap::{Application as _, BootstrapRequest, ClusterRequest, RunLedger, Silent};
use trellis_clock::sleep;
use trellis_domain::{ManagedNode, ScenarioSources, ScenarioSpec};
use trellis_network::{Impairment, NetworkFault};
use trellis_runtime::{Cluster, Fault as ClusterFault, Journal, Kill, Pause};
use trellis_settings::RunSettings;

use super::{
    backend::name,
    nodes::{Nodes, Process},
    world::{DECLARED_FAILOVER, Fault, Harm, Subject, World},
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
redelivery_within = "1s"
client.write = "POST /put/{{ key }}/{{ value }}"
client.read = "GET /get/{{ key }}"
client.local_read = "GET /copy/{{ key }}"
client.cas = "POST /cas/{{ key }}/{{ old }}/{{ value }}"
client.refused = [503]
client.follow_redirects = true
client.transaction = { request = "POST /transact", body = "{{ ops | tojson }}" }
client.log = { send = "POST /send/{{ log }}/{{ value }}", poll = "GET /poll/{{ log }}/{{ after }}" }
client.queue = { enqueue = "POST /enqueue/{{ queue }}/{{ value }}", dequeue = "POST /dequeue/{{ queue }}" }
"#;

struct Script<'a> {
    world: &'a World,
    nodes: &'a Nodes,
    cluster: Cluster,
    observations: Observations,
}

pub(super) async fn play(world: &World, nodes: &Nodes, journal: Journal) -> StepResult {
    let folder = tempfile::tempdir()?;
    let script = Script::boot(world, nodes, journal, folder.path()).await?;
    match world.subject {
        Subject::Load => Box::pin(script.load()).await,
        Subject::Writer => script.writer().await,
        Subject::Copies => script.copies().await,
        Subject::Keys => script.history(ClientKind::Keys).await,
        Subject::Transactions => script.history(ClientKind::Transactions).await,
        Subject::Logs => script.history(ClientKind::Logs).await,
        Subject::Queues => script.history(ClientKind::Queues).await,
        Subject::OneLeader => script.one_leader().await,
    }
}

impl<'a> Script<'a> {
    async fn boot(
        world: &'a World,
        nodes: &'a Nodes,
        journal: Journal,
        folder: &Path,
    ) -> StepResult<Self> {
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
        let cluster = Cluster::boot(request, journal).await?;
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
            ClientKind::Queues => {
                drop(kv.confirm_nothing_lost(WITHIN).await?);
                kv.confirm_no_doubles(WITHIN).await
            }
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
        let (proved, ()) = tokio::join!(guard.prove(Duration::from_secs(15)), self.stall(false));
        Ok(proved.map(drop)?)
    }

    async fn disturb(&self) -> StepResult {
        self.inject_faults().await?;
        self.stall(false).await;
        if let Some(node) = self.world.last_kill {
            self.observations.checkpoint(Upcoming::LastingFault).await;
            self.cluster.kill(&name(node)).await?;
        }
        self.nodes.end();
        Ok(())
    }

    async fn inject_faults(&self) -> StepResult {
        sleep(Duration::from_secs(3)).await;
        if self.world.has_delay {
            let delay = Impairment::Delay {
                delay: Duration::from_millis(5),
                jitter: Duration::ZERO,
            };
            NetworkFault::Impair(name(1), delay)
                .inject(&self.cluster)
                .await?;
        }
        let faults = async {
            for fault in &self.world.faults {
                self.observations.checkpoint(Upcoming::Action).await;
                try_join_all(fault.nodes.iter().map(|node| self.inject(fault, *node))).await?;
                sleep(fault.rest).await;
            }
            Ok(())
        };
        tokio::join!(faults, self.stall(true)).0
    }

    async fn inject(&self, fault: &Fault, node: usize) -> StepResult {
        let next = (node + 1) % self.world.nodes;
        let real: Box<dyn ClusterFault> = match fault.harm {
            Harm::Kill => Box::new(Kill::of(name(node))),
            Harm::Pause => Box::new(Pause::of(name(node))),
            Harm::Isolation => Box::new(NetworkFault::Isolate(name(node))),
            Harm::CutLink => Box::new(NetworkFault::Cut {
                from: name(next),
                to: name(node),
            }),
        };
        let set_links = |process| {
            if matches!(fault.harm, Harm::Isolation | Harm::CutLink) {
                self.nodes.set(node, process);
            }
        };
        real.inject(&self.cluster).await?;
        set_links(Process::CutOff);
        self.nodes
            .set_near_cut((fault.harm == Harm::CutLink).then_some(next));
        sleep(fault.lasts).await;
        set_links(Process::Running);
        Ok(real.heal(&self.cluster).await?)
    }

    async fn stall(&self, is_early: bool) {
        if let Some((after, length)) = self.world.stall
            && self.world.stalls_early == is_early
        {
            sleep(after).await;
            if self.world.freezes_nodes {
                self.nodes.freeze(length);
            }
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
