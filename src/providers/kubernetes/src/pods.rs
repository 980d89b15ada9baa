//! The states of all pods of a cluster, from one watch.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    pin::pin,
    sync::Arc,
    time::Duration,
};

use futures::StreamExt as _;
use k8s_openapi::api::core::v1::{
    ContainerStateTerminated, ContainerStateWaiting, ContainerStatus, Pod, PodStatus,
};
use kube::{
    Api, ResourceExt as _,
    runtime::{
        WatchStreamExt as _,
        watcher::{self, Event, watcher},
    },
};
use tokio::{sync::watch, time::timeout};
use tracing::warn;
use trellis_bootstrap::backend::RunEnd;

use crate::api::CONTAINER;

/// How long a pod may fail to start for a reason that may go away.
const DELAY_MAX: Duration = Duration::from_secs(10);

const DELETED: &str = "its pod was deleted";

/// The last state of each pod, by name.
#[derive(Clone, Default)]
pub(crate) struct Pods(Arc<watch::Sender<BTreeMap<String, PodState>>>);

/// The state of a pod with one container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum PodState {
    /// It is starting.
    Waiting,
    /// No machine can run it yet, for this reason. An autoscaler may add one at any time.
    Unscheduled(String),
    /// It cannot start now, for this reason, which may go away.
    Delayed(String),
    /// It cannot start, for this reason.
    Stuck(String),
    /// Its container runs, at this address.
    Running(Option<IpAddr>),
    /// Its container has ended.
    Ended(RunEnd),
    /// It is deleted or evicted before its container has ended, for this reason.
    Removed(String),
}

impl Pods {
    /// Waits until `select` finds a value in the state of `pod`. Cancel-safe.
    pub(crate) async fn until<T>(&self, pod: &str, select: impl Fn(&PodState) -> Option<T>) -> T {
        let mut pods = self.0.subscribe();
        let find = |pods: &BTreeMap<String, PodState>| select(pods.get(pod)?);
        let found = pods.wait_for(|pods| find(pods).is_some()).await;
        let found = found.ok().and_then(|pods| find(&pods));
        found.expect("self owns the sender, and the value was just seen")
    }

    /// Waits until `pod` runs or has ended. The error is the reason why it cannot start.
    pub(crate) async fn started(&self, pod: &str) -> Result<(), String> {
        let is_delayed = |state: &PodState| matches!(state, PodState::Delayed(_));
        loop {
            let state = self.until(pod, |state| {
                let is_waiting = matches!(state, PodState::Waiting | PodState::Unscheduled(_));
                (!is_waiting).then(|| state.clone())
            });
            match state.await {
                PodState::Stuck(reason) => return Err(reason),
                PodState::Delayed(reason) => {
                    let changed = self.until(pod, |state| (!is_delayed(state)).then_some(()));
                    timeout(DELAY_MAX, changed).await.map_err(|_| reason)?;
                }
                _ => return Ok(()),
            }
        }
    }

    /// Waits for a pod, and returns its name. Cancel-safe.
    pub(crate) async fn first(&self) -> String {
        let mut pods = self.0.subscribe();
        let pods = pods.wait_for(|pods| !pods.is_empty()).await;
        let name = pods.ok().and_then(|pods| pods.keys().next().cloned());
        name.expect("self owns the sender, and a pod was just seen")
    }

    /// Waits for the end of `pod`. Cancel-safe.
    pub(crate) async fn ended(&self, pod: &str) -> RunEnd {
        self.until(pod, |state| match state {
            PodState::Ended(end) => Some(end.clone()),
            PodState::Removed(reason) => Some(RunEnd::because(reason)),
            _ => None,
        })
        .await
    }

    pub(crate) fn is_removed(&self, pod: &str) -> bool {
        matches!(self.0.borrow().get(pod), Some(PodState::Removed(_)))
    }

    /// Whether `pod` is still starting.
    pub(crate) fn is_starting(&self, pod: &str) -> bool {
        !self.0.borrow().get(pod).is_some_and(PodState::has_begun)
    }

    /// Why `pod` has not started, as far as its state tells.
    pub(crate) fn obstacle(&self, pod: &str) -> String {
        match self.0.borrow().get(pod) {
            Some(PodState::Unscheduled(why) | PodState::Delayed(why) | PodState::Stuck(why)) => {
                why.clone()
            }
            _ => "Pending".to_owned(),
        }
    }

    /// Waits until `pod` is deleted or evicted before its container has ended. Cancel-safe.
    pub(crate) async fn removed(&self, pod: &str) {
        self.until(pod, |state| {
            matches!(state, PodState::Removed(_)).then_some(())
        })
        .await;
    }

    /// Updates the states, also after lost connections. Never returns.
    pub(crate) async fn watch(self, api: Api<Pod>, selector: String) {
        let selected = watcher::Config::default().labels(&selector);
        let mut events = pin!(watcher(api, selected).default_backoff());
        let mut listed = BTreeSet::new();
        while let Some(event) = events.next().await {
            match event {
                Ok(Event::Init) => listed.clear(),
                Ok(Event::InitApply(pod)) => {
                    listed.insert(pod.name_any());
                    self.set(pod.name_any(), PodState::of(&pod));
                }
                Ok(Event::InitDone) => self.keep(&listed),
                Ok(Event::Apply(pod)) => self.set(pod.name_any(), PodState::of(&pod)),
                Ok(Event::Delete(pod)) => self.set(pod.name_any(), PodState::of(&pod).deleted()),
                Err(error) => {
                    let error = readable::in_one_line(&error);
                    warn!(error, "cannot watch the pods of a cluster; trying again");
                }
            }
        }
    }

    fn set(&self, pod: String, state: PodState) {
        self.0.send_if_modified(|pods| {
            // The first end has the cause: a pod that is deleted after a crash has still crashed.
            if let Some(PodState::Ended(_) | PodState::Removed(_)) = pods.get(&pod) {
                return false;
            }
            let is_new = pods.get(&pod) != Some(&state);
            pods.insert(pod, state);
            is_new
        });
    }

    /// Pods that are not `listed` were deleted while the connection was lost.
    fn keep(&self, listed: &BTreeSet<String>) {
        self.0.send_modify(|pods| {
            for (_, state) in pods.iter_mut().filter(|(pod, _)| !listed.contains(*pod)) {
                *state = state.clone().deleted();
            }
        });
    }
}

impl PodState {
    pub(crate) fn of(pod: &Pod) -> Self {
        let Some(status) = &pod.status else {
            return Self::Waiting;
        };
        let containers = status.container_statuses.as_deref().unwrap_or_default();
        let ours = containers.iter().find(|it| it.name == CONTAINER);
        let state = ours.or(containers.first()).and_then(|it| it.state.as_ref());
        let terminated = state.and_then(|state| state.terminated.as_ref());
        if let Some(reason) = removal(pod, terminated) {
            return Self::Removed(reason);
        }
        if let Some(terminated) = terminated {
            return Self::Ended(end(terminated));
        }
        let mut inits = status.init_container_statuses.iter().flatten();
        if status.phase.as_deref() == Some("Failed") {
            if let Some(reason) = inits.find_map(failure) {
                return Self::Stuck(reason);
            }
            let reason = because(status.reason.as_deref(), status.message.as_deref());
            return Self::Ended(RunEnd::because(reason));
        }
        if state.is_some_and(|state| state.running.is_some()) {
            return Self::Running(status.pod_ip.as_ref().and_then(|ip| ip.parse().ok()));
        }
        let inits = inits.filter_map(|init| init.state.as_ref());
        let mut states = inits.chain(state);
        let waiting = states.find_map(|state| obstacle(state.waiting.as_ref()?));
        let waiting = waiting.or_else(|| unschedulable(status).map(Self::Unscheduled));
        waiting.unwrap_or(Self::Waiting)
    }

    fn deleted(self) -> Self {
        match self {
            Self::Ended(_) | Self::Removed(_) => self,
            _ => Self::Removed(DELETED.to_owned()),
        }
    }

    /// Whether it runs, or has ended.
    pub(crate) fn has_begun(&self) -> bool {
        matches!(self, Self::Running(_) | Self::Ended(_) | Self::Removed(_))
    }
}

/// Why the cluster removes the pod, if it does.
///
/// A deletion counts from its request on, because the node loses its Service at once, and may take long to end.
fn removal(pod: &Pod, terminated: Option<&ContainerStateTerminated>) -> Option<String> {
    let status = pod.status.as_ref()?;
    let has_failed = status.phase.as_deref() == Some("Failed");
    let mut conditions = status.conditions.iter().flatten();
    let target = conditions.find(|it| it.type_ == "DisruptionTarget" && it.status == "True");
    let is_deleted = pod.metadata.deletion_timestamp.is_some();
    let reason = match (target, terminated) {
        (Some(target), _) => because(target.reason.as_deref(), target.message.as_deref()),
        _ if has_failed && status.reason.is_some() => {
            because(status.reason.as_deref(), status.message.as_deref())
        }
        // The machine has lost the container, as in a reboot.
        (_, Some(end))
            if let Some("Unknown" | "ContainerStatusUnknown") = end.reason.as_deref() =>
        {
            because(end.reason.as_deref(), end.message.as_deref())
        }
        _ => return is_deleted.then(|| DELETED.to_owned()),
    };
    // The condition alone only announces an eviction, which may be called off.
    let has_begun = is_deleted || has_failed || terminated.is_some();
    has_begun.then(|| format!("its pod was evicted ({reason})"))
}

/// The state of a pod with this waiting container, unless that is just starting.
fn obstacle(waiting: &ContainerStateWaiting) -> Option<PodState> {
    let reason = because(waiting.reason.as_deref(), waiting.message.as_deref());
    match waiting.reason.as_deref()? {
        "ImagePullBackOff"
        | "ErrImageNeverPull"
        | "InvalidImageName"
        | "CreateContainerConfigError" => Some(PodState::Stuck(reason)),
        "ErrImagePull" | "ImageInspectError" | "CreateContainerError" | "RunContainerError" => {
            Some(PodState::Delayed(reason))
        }
        _ => None,
    }
}

/// How an init container has failed, if it has.
fn failure(init: &ContainerStatus) -> Option<String> {
    let terminated = init.state.as_ref()?.terminated.as_ref()?;
    let (name, status) = (&init.name, end(terminated).status);
    (terminated.exit_code != 0).then(|| format!("its init container {name} has failed: {status}"))
}

/// Why no machine of the cluster can run the pod, if the scheduler has reported it.
fn unschedulable(status: &PodStatus) -> Option<String> {
    let mut conditions = status.conditions.iter().flatten();
    let found = conditions.find(|it| it.reason.as_deref() == Some("Unschedulable"))?;
    Some(because(found.reason.as_deref(), found.message.as_deref()))
}

fn end(terminated: &ContainerStateTerminated) -> RunEnd {
    let mut end = RunEnd::of_code(terminated.exit_code.into());
    let reason = match terminated.reason.as_deref() {
        None | Some("Completed" | "Error") => None,
        Some("OOMKilled") => Some("out of memory"),
        other => other,
    };
    let details = [reason, terminated.message.as_deref()];
    for detail in details.into_iter().flatten().filter(|it| !it.is_empty()) {
        end.status = format!("{}: {}", end.status, detail.trim());
    }
    end
}

/// A reason of the cluster with its message.
fn because(reason: Option<&str>, message: Option<&str>) -> String {
    let words = [reason, message].into_iter().flatten();
    readable::joined(words.filter(|word| !word.is_empty()), ": ")
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[track_caller]
    fn check(status: Value, expected: PodState) {
        let pod = serde_json::from_value(json!({ "metadata": {}, "status": status })).unwrap();
        assert_eq!(PodState::of(&pod), expected);
    }

    fn container(state: Value) -> Value {
        let container = json!({
            "name": "node", "image": "", "imageID": "", "ready": false, "restartCount": 0,
            "state": state,
        });
        json!({ "phase": "Pending", "containerStatuses": [container] })
    }

    #[test]
    fn a_pod_state_includes_the_reason() {
        check(json!({}), PodState::Waiting);
        let scheduled = json!({
            "type": "PodScheduled", "status": "False", "reason": "Unschedulable",
            "message": "0/3 nodes are available: 3 Insufficient memory.",
        });
        let text = "Unschedulable: 0/3 nodes are available: 3 Insufficient memory.";
        check(
            json!({ "phase": "Pending", "conditions": [scheduled] }),
            PodState::Unscheduled(text.to_owned()),
        );
        check(
            container(json!({ "waiting": { "reason": "ContainerCreating" } })),
            PodState::Waiting,
        );
        check(
            container(json!({ "waiting": { "reason": "ImagePullBackOff", "message": "no x" } })),
            PodState::Stuck("ImagePullBackOff: no x".to_owned()),
        );
        check(
            container(json!({ "terminated": { "exitCode": 137, "reason": "OOMKilled" } })),
            PodState::Ended(RunEnd::because(
                "killed by signal 9 (SIGKILL): out of memory",
            )),
        );
        check(
            json!({ "phase": "Failed", "reason": "Evicted", "message": "low on memory" }),
            PodState::Removed("its pod was evicted (Evicted: low on memory)".to_owned()),
        );
    }

    #[test]
    fn an_announced_eviction_counts_once_the_container_has_ended() {
        let announced = |state| {
            let mut status = container(state);
            status["conditions"] = json!([{ "type": "DisruptionTarget", "status": "True", "reason": "TerminationByKubelet" }]);
            status
        };
        check(announced(json!({ "running": {} })), PodState::Running(None));
        check(
            announced(json!({ "terminated": { "exitCode": 0 } })),
            PodState::Removed("its pod was evicted (TerminationByKubelet)".to_owned()),
        );
    }

    #[test]
    fn a_later_deletion_does_not_hide_a_crash() {
        let pods = Pods::default();
        let crashed = PodState::Ended(RunEnd::of_code(3));
        pods.set("a".to_owned(), crashed.clone());
        pods.set("a".to_owned(), PodState::Removed(DELETED.to_owned()));
        assert_eq!(pods.0.borrow()["a"], crashed);
    }

    #[test]
    fn pods_that_vanished_while_the_connection_was_lost_have_ended() {
        let pods = Pods::default();
        pods.set("a".to_owned(), PodState::Running(None));
        pods.set("b".to_owned(), PodState::Running(None));
        pods.keep(&BTreeSet::from(["a".to_owned()]));
        let all = pods.0.borrow();
        assert_eq!(all["a"], PodState::Running(None));
        let deleted = PodState::Removed("its pod was deleted".to_owned());
        assert_eq!(all["b"], deleted);
    }
}
