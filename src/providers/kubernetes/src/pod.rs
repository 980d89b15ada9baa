//! The pod of a node: follows its state and its log, and sends signals to its processes.
//!
//! Kubernetes itself cannot kill, pause or resume a program. So a shell in the container sends the signals, and the pod with its exit status and log is kept until the next start.

use std::{
    io,
    net::{IpAddr, Ipv4Addr},
    path::Path,
    sync::Arc,
    time::Duration,
};

use futures::{FutureExt as _, future::OptionFuture};
use k8s_openapi::{api::core::v1::Pod, apimachinery::pkg::apis::meta::v1::Status};
use kube::{
    Api,
    api::{AttachParams, LogParams},
};
use parking_lot::Mutex;
use tokio::{
    fs::File,
    io::AsyncReadExt as _,
    time::{sleep, timeout},
};
use tracing::warn;
use trellis_bootstrap::{
    DynError, LogTail,
    backend::{NodeProcess, NodeRun, RunEnd, Signal},
    log_file,
};
use trellis_domain::NodeName;
use trellis_macros::async_trait;

use crate::{
    api::{self, CONTAINER, explain, failed, is_missing},
    cluster::Cluster,
    download::download,
    events,
    forward::Target,
    helper::Helper,
    log,
    pods::{PodState, Pods},
    signal::{self, FOUND, NO_PROCESS, UNCONFIRMED},
    tools::Tools,
};

/// The maximum time until the API server knows that a container has ended.
const REPORTED_WITHIN: Duration = Duration::from_secs(10);

pub(crate) const NOT_RUNNING: &str = "Kubernetes shows the files of a pod only while it runs";

/// The pod of a node. Each start creates another one.
pub(crate) struct NodePod {
    api: Api<Pod>,
    pods: Pods,
    /// The container that sends signals.
    shell: &'static str,
    pub(crate) helper: Option<Helper>,
    current: Mutex<Current>,
    pub(crate) run: NodeRun,
}

/// The pod of the last start.
#[derive(Default)]
struct Current {
    name: String,
    /// The claim with its data.
    claim: String,
    tools: Tools,
    /// Whether the container of the node has started.
    has_started: bool,
    /// Whether Trellis itself has deleted it before its end.
    is_deleted: bool,
}

impl NodePod {
    pub(crate) fn new(cluster: &Cluster, node: &NodeName) -> Arc<Self> {
        let network = cluster.network.as_ref();
        Arc::new(Self {
            api: cluster.api(),
            pods: cluster.pods.clone(),
            shell: cluster.shell(),
            helper: network.map(|network| Helper::new(network, &cluster.scope.anchor, node)),
            current: Mutex::default(),
            run: NodeRun::new(node.clone(), log_file(&cluster.logs, node)),
        })
    }

    pub(crate) fn name(&self) -> String {
        self.current.lock().name.clone()
    }

    /// Whether the pod `name` is the current one, and all its init containers have succeeded.
    pub(crate) fn has_started(&self, name: &str) -> bool {
        let current = self.current.lock();
        current.name == name && current.has_started
    }

    /// Follows a new pod until it has ended.
    pub(crate) async fn follow(
        self: &Arc<Self>,
        name: &str,
        claim: String,
        tools: Tools,
    ) -> Result<(), DynError> {
        *self.current.lock() = Current {
            name: name.to_owned(),
            claim,
            tools,
            has_started: false,
            is_deleted: false,
        };
        self.run.log().change_source().await;
        self.run.begin(format!("pod {name}")).await?;
        // Ends with the pod, which is ended by the teardown.
        tokio::spawn(self.clone().watch(name.to_owned()));
        Ok(())
    }

    /// Gives the helper of the current pod its rules, unless the node ends first.
    pub(crate) async fn connect_helper(&self, service: Option<Ipv4Addr>) -> Result<(), DynError> {
        let (Some(helper), pod) = (&self.helper, self.name()) else {
            return Ok(());
        };
        let connected = tokio::select! {
            connected = helper.connect(&self.api, &pod, service) => connected,
            _ = self.pods.ended(&pod) => Ok(()),
        };
        // The helper of a short command may have been connected after its end.
        if self.pods.ended(&pod).now_or_never().is_some() {
            helper.disconnect().await;
            return Ok(());
        }
        connected
    }

    /// The events and the state of the current pod while it starts, in `lines` lines at most.
    pub(crate) async fn pending(&self, lines: usize) -> Option<LogTail> {
        let pod = self.name();
        let claim = self.current.lock().claim.clone();
        if !self.run.is_running() || !self.pods.is_starting(&pod) {
            return None;
        }
        let mut all = events::lines(&self.api, &[&claim, &pod]).await;
        let obstacle = self.pods.obstacle(&pod);
        all.push(format!("pod {pod} has not started: {obstacle}"));
        let namespace = self.api.namespace().unwrap_or_default();
        Some(LogTail {
            source: format!("kubectl -n {namespace} get events"),
            lines: all.split_off(all.len().saturating_sub(lines)),
        })
    }

    /// Waits for the end of the pod, then reports it.
    async fn watch(self: Arc<Self>, name: String) {
        let (this, pod) = (self.clone(), name.clone());
        let log = tokio::spawn(async move {
            tokio::select! {
                biased;
                // Waiting for its last lines would delay the report, while steps fail for the lack of the node.
                () = this.pods.removed(&pod) => Ok(()),
                written = this.write_log(&pod) => written,
            }
        });
        let end = self.until_ended(&name).await;
        if let Some(helper) = &self.helper {
            helper.disconnect().await;
        }
        self.run.finish(end, log).await;
    }

    async fn until_ended(&self, pod: &str) -> RunEnd {
        let Err(reason) = self.pods.started(pod).await else {
            self.current.lock().has_started = !self.pods.is_removed(pod);
            let end = self.pods.ended(pod).await;
            if !self.pods.is_removed(pod) {
                return end;
            }
            // An eviction may fail a claim, and so begin the teardown, before the watch reports it.
            let is_evicted = !self.current.lock().is_deleted;
            if is_evicted {
                self.run.forget_end_request().await;
            }
            return self.run.record_disruption(&end.status);
        };
        let reason = events::with_warnings(&reason, &self.api, &[pod]).await;
        // It must not start later.
        if let Err(error) = api::delete(&self.api, pod).await {
            warn!(node = %self.run.node(), pod, error = explain(&error), "cannot delete a pod");
        }
        RunEnd::because(format!("its pod cannot start: {reason}"))
    }

    /// Copies the log until the pod has ended.
    async fn write_log(&self, pod: &str) -> io::Result<()> {
        const RETRY_AFTER: Duration = Duration::from_secs(1);
        let begun = self.pods.until(pod, |it| it.has_begun().then_some(()));
        begun.await;
        loop {
            let had_ended = self.pods.ended(pod).now_or_never().is_some();
            match self.copy_log(pod).await {
                copied if had_ended => return copied,
                Err(_) => sleep(RETRY_AFTER).await,
                // Only a stream that begins after the end is known to be complete.
                Ok(()) => drop(timeout(REPORTED_WITHIN, self.pods.ended(pod)).await),
            }
        }
    }

    async fn copy_log(&self, pod: &str) -> io::Result<()> {
        let params = LogParams {
            container: Some(CONTAINER.to_owned()),
            follow: true,
            timestamps: true,
            ..LogParams::default()
        };
        match self.api.log_stream(pod, &params).await {
            Ok(log) => self.run.log().copy(log::lines(log)).await,
            Err(error) if is_missing(&error) => Ok(()),
            Err(error) => Err(io::Error::other(explain(&error))),
        }
    }

    /// Runs the script `signal` in the container. Returns `false` if the node has no process.
    async fn execute(&self, signal: &str) -> Result<bool, DynError> {
        let pod = self.name();
        let mut output = Vec::new();
        // The end of the container also ends the shell, which some container engines never report.
        let ran = tokio::select! {
            biased;
            ran = self.run_shell(&pod, signal, &mut output) => ran,
            _ = self.pods.ended(&pod) => Ok(None),
        };
        if let Some((_, pid)) = String::from_utf8_lossy(&output).split_once(UNCONFIRMED) {
            let pid = pid.trim();
            return Err(format!("the signal had no effect on process {pid} of its pod").into());
        }
        if output.starts_with(FOUND) {
            return Ok(true);
        }
        let detail = match ran {
            Ok(Some(status)) if exit_code(&status) == Some(NO_PROCESS) => return Ok(false),
            Ok(status) => status.and_then(|status| status.message),
            Err(error) => Some(explain(&error)),
        };
        let ended = timeout(REPORTED_WITHIN, self.pods.ended(&pod)).await;
        if ended.is_ok() {
            return Ok(false);
        }
        let detail = detail.unwrap_or_default();
        let advice = self.current.lock().tools.advice();
        Err(
            format!("cannot run `sh` in its container, which sends the signal: {detail}{advice}")
                .into(),
        )
    }

    /// Appends the output of the shell to `output`.
    async fn run_shell(
        &self,
        pod: &str,
        signal: &str,
        output: &mut Vec<u8>,
    ) -> kube::Result<Option<Status>> {
        let is_inside = self.shell == CONTAINER;
        let tools = if is_inside {
            self.current.lock().tools.clone()
        } else {
            Tools::Own
        };
        let command = tools.shell(&signal::script(signal, is_inside));
        let params = AttachParams::default().container(self.shell).stderr(false);
        let mut shell = self.api.exec(pod, command, &params).await?;
        let status = shell.take_status();
        if let Some(mut stdout) = shell.stdout() {
            while stdout.read_buf(output).await.is_ok_and(|read| read > 0) {}
        }
        Ok(OptionFuture::from(status).await.flatten())
    }
}

fn exit_code(status: &Status) -> Option<&str> {
    let causes = status.details.as_ref()?.causes.as_deref()?;
    let mut causes = causes.iter();
    let code = causes.find(|cause| cause.reason.as_deref() == Some("ExitCode"))?;
    code.message.as_deref()
}

#[async_trait]
impl Target for NodePod {
    fn api(&self) -> &Api<Pod> {
        &self.api
    }

    async fn running(&self) -> Option<(String, Option<IpAddr>)> {
        let name = self.run.is_running().then(|| self.name())?;
        let ip = self
            .pods
            .until(&name, |state| match state {
                PodState::Running(ip) => Some(Some(*ip)),
                PodState::Ended(_) | PodState::Removed(_) => Some(None),
                _ => None,
            })
            .await?;
        Some((name, ip))
    }
}

#[async_trait]
impl NodeProcess for NodePod {
    fn run(&self) -> &NodeRun {
        &self.run
    }

    async fn download(
        &self,
        path: &Path,
        names: &[String],
        archive: &mut File,
    ) -> Result<(), DynError> {
        let pod = self.name();
        if !self.run.is_running() || self.pods.is_starting(&pod) {
            return Err(NOT_RUNNING.into());
        }
        let tools = self.current.lock().tools.clone();
        tokio::select! {
            done = download(&self.api, &pod, &tools, path, names, archive) => done,
            _ = self.pods.ended(&pod) => Err(NOT_RUNNING.into()),
        }
    }

    async fn is_alive(&self) -> bool {
        // The state of a pod is reported late.
        self.pods.is_starting(&self.name()) || self.execute("").await.unwrap_or(true)
    }

    async fn send(&self, signal: Signal) -> Result<bool, DynError> {
        let pod = self.name();
        if matches!(signal, Signal::Pause | Signal::Resume) {
            if self.running().await.is_none() {
                return Ok(false);
            }
        } else if self.pods.is_starting(&pod) {
            self.current.lock().is_deleted = true;
            let deleted = api::delete(&self.api, &pod).await;
            deleted.map_err(failed("cannot delete its pod"))?;
            return Ok(true);
        }
        self.execute(&signal::commands(signal, self.run.stop_signal()))
            .await
    }
}
