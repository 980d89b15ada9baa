//! A simulated system as a backend. Its nodes have addresses and logs, but no sockets.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    future::pending,
    net::Ipv4Addr,
    path::{Path, PathBuf},
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};

use reqwest::{StatusCode, header::HeaderMap};
use serde_json::json;
use tokio::{sync::Notify, time::sleep};
use trellis_apps::Transport;
use trellis_bootstrap::{
    AbandonedRun, ArtifactFile, ClusterRequest, Deployer, ExitReport, FaultSupport, Instance,
    LogTail, NodeCommand, NodeControl, NodeOperations, NodePort, Placement, PortSpec,
    ProviderError, ReapError, ReapReport, StopReport, log_file,
};
use trellis_domain::{Capability, CapabilitySet, NodeName, OwnedNode, Permit};
use trellis_macros::async_trait;
use trellis_network::{Counters, LinkCounters, NetworkControl, NetworkError, NetworkState};
use trellis_requests::RequestError;

use crate::system::{Process, Request, System};

const END_TAKES: Duration = Duration::from_millis(10);

type Provided<T = ()> = Result<T, ProviderError>;

/// Cheap to clone; clones share the nodes.
#[derive(Clone)]
pub(crate) struct Backend {
    system: Arc<Mutex<dyn System>>,
    processes: Arc<Mutex<BTreeMap<usize, Process>>>,
    changed: Arc<Notify>,
    logs: Arc<Mutex<PathBuf>>,
    network: Arc<Mutex<Network>>,
}

#[derive(Default)]
struct Network {
    state: NetworkState,
    links: BTreeMap<NodeName, BTreeMap<NodeName, LinkCounters>>,
}

pub(crate) fn name(index: usize) -> NodeName {
    format!("NODE_{}", index + 1).parse().unwrap()
}

fn number(node: &NodeName) -> u16 {
    node.as_str()["NODE_".len()..].parse().unwrap()
}

impl Backend {
    pub(crate) fn new(system: Arc<Mutex<dyn System>>) -> Self {
        Self {
            system,
            processes: Arc::default(),
            changed: Arc::default(),
            logs: Arc::default(),
            network: Arc::default(),
        }
    }

    pub(crate) fn system(&self) -> MutexGuard<'_, dyn System> {
        self.system.lock().unwrap()
    }

    pub(crate) fn transport(&self) -> Transport {
        let backend = self.clone();
        Arc::new(move |http| {
            let node = usize::from(http.url().port().unwrap()) - 1;
            let body = http.body().and_then(reqwest::Body::as_bytes);
            let request = Request {
                node,
                method: http.method().to_string(),
                path: http.url().path().to_owned(),
                headers: http.headers().clone(),
                body: String::from_utf8_lossy(body.unwrap_or_default()).into_owned(),
                log_file: backend.log_file(&name(node)),
            };
            Box::pin(backend.clone().exchange(request))
        })
    }

    async fn exchange(
        self,
        request: Request,
    ) -> Result<(StatusCode, HeaderMap, Vec<u8>), RequestError> {
        let travel = self.system().on_sent(&request);
        sleep(travel).await;
        let process = || self.processes.lock().unwrap().get(&request.node).copied();
        while process() == Some(Process::Paused) {
            self.changed.notified().await;
        }
        if process() != Some(Process::Running) {
            return Err(RequestError::Driver("connection refused".to_owned()));
        }
        let response = self.system().respond(&request);
        sleep(response.delay).await;
        self.system().on_received(&request, &response);
        let headers = response.headers.iter();
        let headers = headers
            .map(|(name, value)| (name.parse().unwrap(), value.as_bytes().try_into().unwrap()));
        let status = StatusCode::from_u16(response.status).unwrap();
        Ok((status, headers.collect(), response.body.into()))
    }

    fn log_file(&self, node: &NodeName) -> PathBuf {
        log_file(&self.logs.lock().unwrap(), node)
    }

    fn enter(&self, node: &NodeName, process: Process) -> Instance {
        let index = usize::from(number(node)) - 1;
        self.processes.lock().unwrap().insert(index, process);
        self.system().on_process(index, process);
        self.changed.notify_waiters();
        Instance {
            label: "simulated".to_owned(),
            addresses: BTreeMap::new(),
        }
    }
}

#[async_trait]
impl Deployer for Backend {
    fn name(&self) -> &'static str {
        "simulation"
    }

    fn capabilities(&self) -> CapabilitySet {
        Capability::ALL.into_iter().collect()
    }

    async fn check(&self) -> Provided {
        Ok(())
    }

    fn with_faults(&self, _: &FaultSupport) -> Provided<Arc<dyn Deployer>> {
        Ok(Arc::new(self.clone()))
    }

    async fn reap(&self, _: &AbandonedRun) -> Result<ReapReport, ReapError> {
        Ok(ReapReport::default())
    }

    async fn open(&self, request: ClusterRequest) -> Provided<Arc<dyn NodeControl>> {
        *self.logs.lock().unwrap() = request.logs;
        Ok(Arc::new(self.clone()))
    }
}

#[async_trait]
impl NodeControl for Backend {
    async fn place(&self, node: &NodeName, ports: &[PortSpec]) -> Provided<Placement> {
        let mut port = NodePort::at((Ipv4Addr::LOCALHOST, number(node)).into(), "http");
        "node.invalid".clone_into(&mut port.address.host);
        Ok(Placement {
            ports: [(ports[0].endpoint.clone(), port)].into(),
            config_dir: "/config".into(),
            data_dir: "/data".into(),
        })
    }

    async fn configure(&self, _: &NodeName, _: &[ArtifactFile]) -> Provided {
        Ok(())
    }

    async fn launch(&self, node: &NodeName, _: &NodeCommand) -> Provided<Instance> {
        let log = self.log_file(node);
        fs::create_dir_all(log.parent().unwrap()).unwrap();
        File::create(log).unwrap();
        Ok(self.enter(node, Process::Running))
    }

    async fn exited(&self, _: &NodeName) -> ExitReport {
        pending().await
    }

    fn network(&self) -> Option<Arc<dyn NetworkControl>> {
        Some(Arc::new(self.clone()))
    }

    async fn halt(&self) -> Provided {
        Ok(())
    }

    async fn collect(&self, _: &OwnedNode, _: &Path) -> Provided {
        Ok(())
    }

    async fn teardown(&self) -> Provided {
        Ok(())
    }
}

#[async_trait]
impl NodeOperations for Backend {
    async fn start(&self, permit: &Permit) -> Provided<Instance> {
        Ok(self.enter(permit.name(), Process::Running))
    }

    async fn stop(&self, permit: &Permit, _: Duration) -> Provided<StopReport> {
        self.kill(permit).await?;
        Ok(StopReport {
            took: END_TAKES,
            forced: false,
            crash: None,
        })
    }

    async fn kill(&self, permit: &Permit) -> Provided {
        self.enter(permit.name(), Process::Down);
        sleep(END_TAKES).await;
        Ok(())
    }

    async fn pause(&self, permit: &Permit) -> Provided {
        self.enter(permit.name(), Process::Paused);
        Ok(())
    }

    async fn resume(&self, permit: &Permit) -> Provided {
        self.enter(permit.name(), Process::Running);
        Ok(())
    }

    async fn log_tail(&self, _: &NodeName, _: usize) -> Provided<LogTail> {
        Ok(LogTail::default())
    }
}

#[async_trait]
impl NetworkControl for Backend {
    async fn nodes(&self) -> Vec<NodeName> {
        self.processes
            .lock()
            .unwrap()
            .keys()
            .copied()
            .map(name)
            .collect()
    }

    async fn apply(&self, state: &NetworkState) -> Result<(), NetworkError> {
        self.network.lock().unwrap().state = state.clone();
        self.system().on_network(state);
        Ok(())
    }

    /// Each link carries one packet between two readings.
    async fn counters(&self) -> Result<Counters, NetworkError> {
        let nodes = self.nodes().await;
        let Network { state, links } = &mut *self.network.lock().unwrap();
        for from in &nodes {
            let links = links.entry(from.clone()).or_default();
            for to in nodes.iter().filter(|to| *to != from) {
                let rule = state.rule(from, to);
                let link = links.entry(to.clone()).or_default();
                link.sent += 1;
                link.cut += u64::from(rule.is_cut);
                link.delayed += u64::from(!rule.is_cut && !rule.delay.is_zero());
            }
        }
        Ok(serde_json::from_value(json!({"links": links, "overload": 0})).unwrap())
    }
}
