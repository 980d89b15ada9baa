//! The container of a node: start, stop, and the report of its end.
//!
//! It is identified by name, so it can be recreated while it is stopped. The caller must serialize operations on a container.

use std::{
    collections::BTreeMap,
    fmt, io,
    path::{Path, PathBuf},
    sync::{
        Arc, OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    time::{Duration, Instant},
};

use bollard::{
    Docker,
    models::{ContainerInspectResponse, ContainerState, ContainerStateStatusEnum as Status},
    query_parameters::{KillContainerOptions, LogsOptions},
};
use futures::{Stream, StreamExt as _, TryStreamExt as _};
use tokio::{fs::File, io::AsyncWriteExt as _};
use trellis_bootstrap::{
    Address, DynError, Instance, PortSpec, Transport,
    backend::{NodeProcess, NodeRun, RunEnd, Signal},
};
use trellis_domain::{EndpointName, NodeName};
use trellis_macros::async_trait;

use crate::{
    engine::{KILLED, await_end, failed, is_conflict, is_missing},
    events::foreign_signal,
    files,
    hooks::{self, Hooks},
    image,
};

/// The maximum time without a connection to the engine, which may be restarting.
const DISCONNECTED_MAX: Duration = Duration::from_secs(30);

/// The pause after a lost connection to the engine.
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// The container of a node.
pub(crate) struct Container {
    docker: Docker,
    pub(crate) name: String,
    /// The published ports.
    ports: Vec<PublishedPort>,
    /// The container of its network helper, which publishes them, if it has one.
    pub(crate) helper: Option<String>,
    pub(crate) run: NodeRun,
    /// The number of stop signals that Trellis has tried to send since the last start.
    stops: AtomicUsize,
    /// Added to the status of an end with exit code 0.
    pub(crate) advice_on_success: OnceLock<&'static str>,
    /// The hooks of its Compose service.
    pub(crate) hooks: OnceLock<Hooks>,
}

/// A port of a container that is published on the host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct PublishedPort {
    pub(crate) endpoint: EndpointName,
    pub(crate) scheme: String,
    /// The port inside the container, such as `80/tcp`.
    pub(crate) inside: String,
}

impl PublishedPort {
    /// The port of `spec` with the number `number` inside the container.
    pub(crate) fn new(spec: &PortSpec, number: u16) -> Self {
        let transport = match spec.transport {
            Transport::Tcp => "tcp",
            Transport::Udp => "udp",
        };
        Self {
            endpoint: spec.endpoint.clone(),
            scheme: spec.scheme.to_owned(),
            inside: format!("{number}/{transport}"),
        }
    }
}

/// The addresses at which `ports` are published. Empty for a stopped container.
pub(crate) fn addresses(
    ports: &[PublishedPort],
    seen: &ContainerInspectResponse,
) -> BTreeMap<EndpointName, Address> {
    let settings = seen.network_settings.as_ref();
    let published = settings.and_then(|settings| settings.ports.as_ref());
    let address = |port: &PublishedPort| {
        let binding = published?.get(&port.inside)?.as_ref()?.first()?;
        let host = binding.host_ip.as_deref().unwrap_or_default();
        // Published on all addresses of the host.
        let is_unspecified = ["", "0.0.0.0", "::"].contains(&host);
        Some(Address {
            host: if is_unspecified { "127.0.0.1" } else { host }.to_owned(),
            port: binding.host_port.as_ref()?.parse().ok()?,
            scheme: port.scheme.clone().into(),
        })
    };
    let found = ports.iter();
    found
        .filter_map(|port| Some((port.endpoint.clone(), address(port)?)))
        .collect()
}

/// The name for messages.
impl fmt::Display for Container {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "container {}", self.name)
    }
}

impl Container {
    /// The container `name`, which may not exist yet. The output of all starts is written to `log`.
    pub(crate) fn new(
        docker: Docker,
        node: NodeName,
        name: String,
        ports: Vec<PublishedPort>,
        helper: Option<String>,
        log: PathBuf,
    ) -> Arc<Self> {
        Arc::new(Self {
            docker,
            name,
            ports,
            helper,
            run: NodeRun::new(node, log),
            stops: AtomicUsize::new(0),
            advice_on_success: OnceLock::new(),
            hooks: OnceLock::new(),
        })
    }

    /// Starts a stopped container.
    pub(crate) async fn start(self: &Arc<Self>) -> Result<Instance, DynError> {
        self.run.check_stopped()?;
        self.docker
            .start_container(&self.name, None)
            .await
            .map_err(failed(format!("cannot start {self}")))?;
        let instance = self.follow().await?;
        if let Some(Hooks { post_start, .. }) = self.hooks.get() {
            hooks::run(&self.docker, &self.name, "post_start", post_start).await?;
        }
        Ok(instance)
    }

    /// Watches a running container, and writes its log from the first line that is not written yet.
    pub(crate) async fn follow(self: &Arc<Self>) -> Result<Instance, DynError> {
        self.run.begin(self.to_string()).await?;
        self.stops.store(0, Ordering::Relaxed);
        // Ends with the container, which is ended by the teardown.
        tokio::spawn(self.clone().watch());
        let publisher = self.helper.as_ref().unwrap_or(&self.name);
        let seen = self.docker.inspect_container(publisher, None).await;
        let seen = seen.map_err(failed(format!("cannot inspect {self}")))?;
        Ok(Instance {
            label: self.to_string(),
            addresses: addresses(&self.ports, &seen),
        })
    }

    pub(crate) async fn inspect(&self) -> Result<ContainerInspectResponse, bollard::errors::Error> {
        self.docker.inspect_container(&self.name, None).await
    }

    /// Waits for the end of the container, completes its log, then reports the end.
    async fn watch(self: Arc<Self>) {
        let container = self.clone();
        let log = tokio::spawn(async move { container.write_log().await });
        let seen = self.until_ended().await;
        let state = seen.as_ref().ok().and_then(|it| it.state.as_ref());
        let code = state.and_then(|state| state.exit_code);
        if code.is_some_and(|code| code >= 0 && code != KILLED) {
            self.run.ended_without_kill().await;
        }
        let mut end = match seen {
            Ok(seen) => self.end_with_cause(seen).await,
            Err(reason) => self.run.record_disruption(&reason),
        };
        if let Some(advice) = self.advice_on_success.get()
            && end == RunEnd::of_code(0)
        {
            end.status = format!("{}; {advice}", end.status);
        }
        self.run.finish(end, log).await;
    }

    async fn end_with_cause(&self, seen: ContainerInspectResponse) -> RunEnd {
        let is_requested = self.run.is_end_requested().await;
        let own_stops = is_requested.then(|| self.stops.load(Ordering::Relaxed));
        if let Some(signal) = foreign_signal(&self.docker, &self.name, &seen, own_stops).await {
            // A node that is shutting down may fail a claim, and so begin the teardown.
            self.run.forget_end_request().await;
            return self.run.record_disruption(&format!(
                "another client of Docker sent signal {signal} to its container"
            ));
        }
        end_of(seen.state.unwrap_or_default())
    }

    /// Copies the log until the container has ended.
    async fn write_log(&self) -> io::Result<()> {
        loop {
            let (mut count, mut last) = (0, Vec::new());
            let lines = self.lines(true, "all").inspect_ok(|line| {
                count += 1;
                last.clone_from(line);
            });
            let copied = self.run.log().copy(lines).await;
            // The stream also ends if the engine restarts.
            let has_ended = match self.inspect().await {
                Ok(seen) => !is_running(&seen),
                Err(error) => is_missing(&error),
            };
            if has_ended {
                copied?;
                return self.complete_log(count, &last).await;
            }
            tokio::time::sleep(RETRY_AFTER).await;
        }
    }

    /// An engine may close the stream of an ended container early. Appends the lines after the first `count`, which end with `last`.
    async fn complete_log(&self, count: usize, last: &[u8]) -> io::Result<()> {
        // Fails for a container that was removed, whose end is reported.
        let Ok(end) = self.lines(false, "1").try_collect::<Vec<_>>().await else {
            return Ok(());
        };
        if end.last().is_none_or(|end| end == last) {
            return Ok(());
        }
        // The missing lines may have the timestamp of the last one.
        self.run.log().change_source().await;
        let rest = self.lines(false, "all").skip(count);
        self.run.log().copy(rest).await
    }

    /// The last `tail` lines of the log, with their timestamps.
    fn lines(&self, follow: bool, tail: &str) -> impl Stream<Item = io::Result<Vec<u8>>> + use<> {
        let options = LogsOptions {
            follow,
            stdout: true,
            stderr: true,
            timestamps: true,
            tail: tail.to_owned(),
            ..LogsOptions::default()
        };
        let lines = self.docker.logs(&self.name, Some(options));
        let lines = lines.map_ok(|line| line.into_bytes().to_vec());
        lines.map_err(io::Error::other)
    }

    /// Waits for the end of the container, even if the engine restarts. The error says how the engine has caused the end.
    async fn until_ended(&self) -> Result<ContainerInspectResponse, String> {
        const REMOVED: &str = "its container was removed";
        let mut disconnected_since = None;
        loop {
            await_end(&self.docker, &self.name).await;
            match self.inspect().await {
                Ok(seen) => {
                    let state = seen.state.clone().unwrap_or_default();
                    if state.running != Some(true) {
                        if disconnected_since.is_some() {
                            return Err("the Docker engine was restarted".to_owned());
                        }
                        if matches!(state.status, Some(Status::REMOVING | Status::DEAD)) {
                            return Err(REMOVED.to_owned());
                        }
                        return Ok(seen);
                    }
                    disconnected_since = None;
                }
                Err(error) if is_missing(&error) => {
                    return Err(REMOVED.to_owned());
                }
                Err(error) => {
                    let since = *disconnected_since.get_or_insert_with(Instant::now);
                    if since.elapsed() > DISCONNECTED_MAX {
                        let error = readable::in_one_line(&error);
                        return Err(format!("lost the connection to Docker ({error})"));
                    }
                }
            }
            tokio::time::sleep(RETRY_AFTER).await;
        }
    }

    async fn kill(&self, signal: String) -> Result<bool, DynError> {
        let step = format!("cannot send {signal} to {self}");
        let options = KillContainerOptions { signal };
        match self.docker.kill_container(&self.name, Some(options)).await {
            Err(error) if is_conflict(&error) || is_missing(&error) => Ok(false),
            sent => sent.map(|()| true).map_err(failed(step)),
        }
    }

    /// Sends the stop signal of the application, or else that of the image.
    async fn request_stop(&self) -> Result<bool, DynError> {
        let seen = self.inspect().await.unwrap_or_default();
        let mut has_run_hooks = false;
        if seen.state.as_ref().and_then(|state| state.paused) == Some(true) {
            // The engine resumes a container only for the signal of its image.
            let resumed = self.docker.unpause_container(&self.name).await;
            resumed.map_err(failed(format!("cannot resume {self}")))?;
        }
        if let Some(Hooks { pre_stop, .. }) = self.hooks.get()
            && !pre_stop.is_empty()
            && is_running(&seen)
        {
            let ran = hooks::run(&self.docker, &self.name, "pre_stop", pre_stop).await;
            // A hook may end the service, and with it itself.
            if let Err(error) = ran
                && is_running(&self.inspect().await?)
            {
                return Err(error);
            }
            has_run_hooks = true;
        }
        let own = self.run.stop_signal().map(|signal| format!("SIG{signal}"));
        let signal = own.or_else(|| seen.config?.stop_signal);
        let signal = signal.unwrap_or_else(|| "SIGTERM".to_owned());
        self.stops.fetch_add(1, Ordering::Relaxed);
        Ok(self.kill(signal).await? || has_run_hooks)
    }
}

#[async_trait]
impl NodeProcess for Container {
    fn run(&self) -> &NodeRun {
        &self.run
    }

    async fn send(&self, signal: Signal) -> Result<bool, DynError> {
        match signal {
            Signal::Stop => return self.request_stop().await,
            Signal::Kill => return self.kill("SIGKILL".to_owned()).await,
            Signal::Pause => self.docker.pause_container(&self.name).await?,
            Signal::Resume => self.docker.unpause_container(&self.name).await?,
        }
        Ok(true)
    }

    async fn download(
        &self,
        path: &Path,
        _names: &[String],
        archive: &mut File,
    ) -> Result<(), DynError> {
        let path = path.to_string_lossy();
        let mut parts = files::download(&self.docker, &self.name, &path);
        while let Some(part) = parts.next().await {
            if part.as_ref().is_err_and(is_missing) {
                break;
            }
            let part = part.map_err(failed(format!("cannot download {path} from {self}")))?;
            archive.write_all(&part).await?;
        }
        Ok(())
    }

    async fn own_stop_grace(&self) -> Option<Duration> {
        stop_grace(&self.inspect().await.ok()?)
    }

    async fn rebuilt_image(&self) -> Option<String> {
        let seen = self.inspect().await.ok()?;
        let name = seen.config?.image?;
        let current = image::inspect(&self.docker, &name).await.ok()?;
        (current.id != seen.image).then_some(name)
    }
}

pub(crate) fn is_running(seen: &ContainerInspectResponse) -> bool {
    seen.state.as_ref().and_then(|state| state.running) == Some(true)
}

/// The time after which the engine would kill the container in a stop, if it has its own.
pub(crate) fn stop_grace(seen: &ContainerInspectResponse) -> Option<Duration> {
    let seconds = seen.config.as_ref()?.stop_timeout?;
    Some(Duration::from_secs(seconds.try_into().ok()?))
}

fn end_of(state: ContainerState) -> RunEnd {
    let mut end = RunEnd::of_code(state.exit_code.unwrap_or_default());
    if state.oom_killed == Some(true) {
        end.status += ": out of memory";
    }
    if let Some(error) = state.error.filter(|error| !error.is_empty()) {
        end.status = format!("{}: {error}", end.status);
    }
    end
}
