//! Attach provider `kubernetes`: running pods, found by their labels or by those of their services. Nothing here changes them.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::IpAddr,
    sync::Arc,
};

use k8s_openapi::api::{
    apps::v1::{ReplicaSet, StatefulSet},
    core::v1::{Pod, Service},
};
use kube::{
    Api, Client, ResourceExt as _,
    api::{ListParams, LogParams},
};
use tokio_util::sync::{CancellationToken, DropGuard};
use trellis_bootstrap::{
    AttachError, AttachProvider, DiscoveredNode, Discovery, DynError, LogTail, MissingNode,
    NodeAction, NodeOperations, NodePort, ProviderError,
};
use trellis_domain::{Capability, CapabilitySet, Endpoint, NodeName, Operation};
use trellis_logs::node_log;
use trellis_macros::async_trait;

use crate::{
    api::{BACKEND, explain},
    connection::connect,
    forward::{Target, forward},
    pods::PodState,
};

/// Attaches to pods of a cluster. A cluster is `NAMESPACE/SELECTOR`, such as `shop/app=kv`, or `CONTEXT@NAMESPACE/SELECTOR`.
#[derive(Debug, Clone, Default)]
pub struct KubernetesProvider {
    /// The context in the kubeconfig for clusters that name none. Without one, it is the current context, and its cluster must be on this machine.
    pub context: Option<String>,
}

/// The parts of a cluster's name.
#[derive(Debug, PartialEq, Eq)]
struct PodQuery<'a> {
    context: Option<&'a str>,
    namespace: &'a str,
    selector: &'a str,
}

impl<'a> PodQuery<'a> {
    fn new(cluster: &'a str) -> Option<Self> {
        // A context may have any character; a selector has no `@`.
        let (context, rest) = match cluster.rsplit_once('@') {
            Some((context, rest)) => (Some(context), rest),
            None => (None, cluster),
        };
        let (namespace, selector) = rest.split_once('/')?;
        Some(Self {
            context,
            namespace,
            selector,
        })
    }
}

#[async_trait]
impl AttachProvider for KubernetesProvider {
    fn name(&self) -> &'static str {
        BACKEND
    }

    fn capabilities(&self) -> CapabilitySet {
        [Capability::Logs].into_iter().collect()
    }

    async fn discover(&self, cluster: &str) -> Result<Discovery, AttachError> {
        let unknown = |hint: String| AttachError::UnknownCluster {
            cluster: cluster.to_owned(),
            hint,
        };
        let failed = |source| AttachError::Failed {
            cluster: cluster.to_owned(),
            source,
        };
        let query = PodQuery::new(cluster);
        let query = query.ok_or_else(|| {
            unknown("write it as NAMESPACE/SELECTOR, such as shop/app=kv".to_owned())
        })?;
        let context = query.context.or(self.context.as_deref());
        let client = connect(context).await;
        let client = client.map_err(|error| failed(error.into()))?.client;
        let api = Api::<Pod>::namespaced(client.clone(), query.namespace);
        let selected = ListParams::default().labels(query.selector);
        let mut pods = list(&api, &selected).await.map_err(failed)?;
        if pods.is_empty() {
            pods = behind_services(&client, &api, &selected)
                .await
                .map_err(failed)?;
        }
        pods.retain(is_current);
        if pods.is_empty() {
            let all = list(&api, &ListParams::default()).await.map_err(failed)?;
            return Err(unknown(labels(query.namespace, &all)));
        }
        discover(&client, &api, &pods).await.map_err(failed)
    }
}

async fn list(api: &Api<Pod>, selected: &ListParams) -> Result<Vec<Pod>, DynError> {
    let found = api.list(selected).await;
    Ok(found.map_err(|error| explain(&error))?.items)
}

/// The pods of the `selected` services. Without the right to list services, there are none.
async fn behind_services(
    client: &Client,
    api: &Api<Pod>,
    selected: &ListParams,
) -> Result<Vec<Pod>, DynError> {
    let services = Api::<Service>::namespaced(client.clone(), api.namespace().unwrap_or_default());
    let services = optional(services.list(selected).await)?
        .into_iter()
        .flatten();
    let mut pods = BTreeMap::new();
    for labels in services.filter_map(|service| service.spec?.selector) {
        let selected = ListParams::default().labels_from(&labels.into_iter().collect());
        let found = list(api, &selected).await?;
        pods.extend(found.into_iter().map(|pod| (pod.name_any(), pod)));
    }
    Ok(pods.into_values().collect())
}

/// Whether a pod is neither being deleted nor a completed job.
fn is_current(pod: &Pod) -> bool {
    let phase = pod.status.as_ref().and_then(|it| it.phase.as_deref());
    pod.metadata.deletion_timestamp.is_none() && phase != Some("Succeeded")
}

fn labels(namespace: &str, pods: &[Pod]) -> String {
    let labels = pods.iter().flat_map(Pod::labels);
    let labels: BTreeSet<String> = labels
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    if labels.is_empty() {
        return format!("the namespace {namespace:?} has no pods with labels");
    }
    let labels = readable::joined(labels, ", ");
    format!("labels of pods in {namespace:?}: {labels}")
}

/// Ready pods are nodes; others are missing, and so are replicas without a pod.
async fn discover(client: &Client, api: &Api<Pod>, pods: &[Pod]) -> Result<Discovery, DynError> {
    let end = CancellationToken::new();
    let mut found = Discovery::default();
    let mut names = BTreeMap::new();
    for (name, pod) in named(pods) {
        let name: NodeName = name.parse()?;
        if let Some(why) = not_ready(pod) {
            found.missing.push(MissingNode { name, why });
            continue;
        }
        names.insert(name.clone(), (pod.name_any(), main_container(pod)));
        found.nodes.push(DiscoveredNode {
            name,
            endpoints: endpoints(api, pod, &end).await?,
            credential: None,
            capabilities: [Capability::Logs].into_iter().collect(),
        });
    }
    for name in absent(client, api, pods).await? {
        found.missing.push(MissingNode {
            name: name.parse()?,
            why: "it has no pod".to_owned(),
        });
    }
    found.operations = Some(Arc::new(AttachedPods {
        api: api.clone(),
        names,
        _forwards: end.drop_guard(),
    }));
    Ok(found)
}

/// The pods by node name. Pods of stateful sets and single pods have lasting names; others are numbered by age.
fn named(pods: &[Pod]) -> BTreeMap<String, &Pod> {
    let mut sets: BTreeMap<String, Vec<&Pod>> = BTreeMap::new();
    let mut named = BTreeMap::new();
    for pod in pods {
        match owner(pod) {
            None | Some(("StatefulSet", _)) => {
                named.insert(pod.name_any(), pod);
            }
            Some((_, owner)) => {
                let hash = pod.labels().get("pod-template-hash");
                let hash = hash.map_or_default(|hash| format!("-{hash}"));
                let set = owner.strip_suffix(&hash).unwrap_or(owner);
                sets.entry(set.to_owned()).or_default().push(pod);
            }
        }
    }
    for (set, mut pods) in sets {
        pods.sort_by_key(|pod| (pod.creation_timestamp(), pod.name_any()));
        let is_single = pods.len() == 1;
        for (pod, number) in pods.into_iter().zip(1..) {
            let name = if is_single {
                set.clone()
            } else {
                format!("{set}-{number}")
            };
            named.insert(name, pod);
        }
    }
    named
}

/// The kind and name of the controller of a pod.
fn owner(pod: &Pod) -> Option<(&str, &str)> {
    let owner = pod.owner_references().first()?;
    Some((&owner.kind, &owner.name))
}

/// The container whose log `kubectl logs` shows. The server demands one if the pod has sidecars.
fn main_container(pod: &Pod) -> Option<String> {
    let named = pod
        .annotations()
        .get("kubectl.kubernetes.io/default-container");
    let containers = &pod.spec.as_ref()?.containers;
    let main = containers.iter().find(|it| Some(&it.name) == named);
    Some(main.or(containers.first())?.name.clone())
}

/// Why a pod is not ready, if it is not.
fn not_ready(pod: &Pod) -> Option<String> {
    let conditions = pod.status.iter().flat_map(|status| &status.conditions);
    let mut conditions = conditions.flatten();
    let is_ready = conditions.any(|it| it.type_ == "Ready" && it.status == "True");
    let why = match PodState::of(pod) {
        _ if is_ready => return None,
        PodState::Waiting => "is starting".to_owned(),
        PodState::Unscheduled(reason) | PodState::Delayed(reason) | PodState::Stuck(reason) => {
            format!("cannot start: {reason}")
        }
        PodState::Running(_) => "is not ready".to_owned(),
        PodState::Ended(end) => format!("has ended: {}", end.status),
        PodState::Removed(reason) => format!("has ended: {reason}"),
    };
    Some(format!("pod {} {why}", pod.name_any()))
}

/// The replicas that are not among `pods`, in the sets that those belong to.
async fn absent(client: &Client, api: &Api<Pod>, pods: &[Pod]) -> Result<Vec<String>, DynError> {
    let namespace = api.namespace().unwrap_or_default();
    let mut absent = Vec::new();
    for (kind, name) in pods.iter().filter_map(owner).collect::<BTreeSet<_>>() {
        let owned = pods.iter().filter(|pod| owner(pod) == Some((kind, name)));
        let existing: BTreeSet<String> = owned.map(Pod::name_any).collect();
        let names = |replicas: Option<i32>| {
            (0..replicas.unwrap_or_default()).map(|number| format!("{name}-{number}"))
        };
        if kind == "StatefulSet" {
            let sets = Api::<StatefulSet>::namespaced(client.clone(), namespace);
            let wanted = names(optional(sets.get(name).await)?.and_then(|set| set.spec?.replicas));
            absent.extend(wanted.filter(|name| !existing.contains(name)));
        } else if kind == "ReplicaSet" {
            let sets = Api::<ReplicaSet>::namespaced(client.clone(), namespace);
            let wanted = names(optional(sets.get(name).await)?.and_then(|set| set.spec?.replicas));
            absent.extend(wanted.skip(existing.len()));
        }
    }
    Ok(absent)
}

/// `None` for an object that is deleted or that the user may not read. Other errors must not hide missing nodes.
fn optional<T>(response: kube::Result<T>) -> Result<Option<T>, DynError> {
    match response {
        Ok(object) => Ok(Some(object)),
        Err(kube::Error::Api(status)) if status.is_forbidden() || status.is_not_found() => Ok(None),
        Err(error) => Err(explain(&error).into()),
    }
}

/// The declared TCP ports of a pod, each forwarded until `end`.
///
/// An endpoint has the name of its port. Without one, the first is `http`, and each other is `tcp-9000`.
async fn endpoints(
    api: &Api<Pod>,
    pod: &Pod,
    end: &CancellationToken,
) -> Result<BTreeSet<Endpoint>, DynError> {
    let containers = pod.spec.iter().flat_map(|spec| &spec.containers);
    let ports = containers.flat_map(|container| container.ports.iter().flatten());
    let ports = ports.filter(|port| port.protocol.as_deref().unwrap_or("TCP") == "TCP");
    let mut endpoints = BTreeSet::new();
    for (index, port) in ports.enumerate() {
        let number = u16::try_from(port.container_port)?;
        let name = match &port.name {
            Some(name) => name.clone(),
            None if index == 0 => "http".to_owned(),
            None => format!("tcp-{number}"),
        };
        let target = AttachedPod {
            api: api.clone(),
            name: pod.name_any(),
        };
        let local = forward(Arc::new(target), number, end.clone()).await?;
        let address = NodePort::at(local, "http").address;
        endpoints.insert(address.endpoint(name.parse()?)?);
    }
    Ok(endpoints)
}

/// A pod that keeps its name if its controller replaces it.
struct AttachedPod {
    api: Api<Pod>,
    name: String,
}

#[async_trait]
impl Target for AttachedPod {
    fn api(&self) -> &Api<Pod> {
        &self.api
    }

    async fn running(&self) -> Option<(String, Option<IpAddr>)> {
        Some((self.name.clone(), None))
    }
}

/// The attached pods: only their logs can be read.
struct AttachedPods {
    api: Api<Pod>,
    /// The pod and the main container of each node.
    names: BTreeMap<NodeName, (String, Option<String>)>,
    _forwards: DropGuard,
}

#[async_trait]
impl NodeOperations for AttachedPods {
    async fn log_tail(&self, node: &NodeName, lines: usize) -> Result<LogTail, ProviderError> {
        let action = NodeAction::Operate(Operation::ReadLogs);
        let pod = self.names.get(node);
        let (pod, container) = pod.ok_or_else(|| {
            action.failed(node, "it had no ready pod when the cluster was discovered")
        })?;
        let params = LogParams {
            container: container.clone(),
            tail_lines: lines.try_into().ok(),
            ..LogParams::default()
        };
        let log = self.api.logs(pod, &params).await;
        let log =
            log.map_err(|error| action.failed(node, format!("pod {pod}: {}", explain(&error))))?;
        let namespace = self.api.namespace().unwrap_or_default();
        Ok(LogTail {
            source: format!("kubectl logs -n {namespace} {pod}"),
            lines: log
                .lines()
                .map(|it| node_log::shown(it.as_bytes()))
                .collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_cluster_is_a_namespace_a_selector_and_maybe_a_context() {
        let query = |context, namespace, selector| {
            Some(PodQuery {
                context,
                namespace,
                selector,
            })
        };
        let selector = "app.kubernetes.io/name=kv";
        let cluster = format!("shop/{selector}");
        assert_eq!(PodQuery::new(&cluster), query(None, "shop", selector));
        let context = "arn:aws:eks:eu:1:cluster/qa@x";
        let cluster = format!("{context}@shop/{selector}");
        assert_eq!(
            PodQuery::new(&cluster),
            query(Some(context), "shop", selector)
        );
        assert_eq!(PodQuery::new("shop"), None);
    }

    #[test]
    fn pods_have_lasting_node_names() {
        let pod = |name: &str, kind: &str, owner: &str| {
            let owner = json!({ "kind": kind, "name": owner, "apiVersion": "apps/v1", "uid": "" });
            let metadata = json!({
                "name": name,
                "labels": { "pod-template-hash": "5f" },
                "ownerReferences": [owner],
            });
            serde_json::from_value(json!({ "metadata": metadata })).unwrap()
        };
        let pods = [
            pod("kv-0", "StatefulSet", "kv"),
            pod("web-5f-b", "ReplicaSet", "web-5f"),
            pod("web-5f-a", "ReplicaSet", "web-5f"),
            pod("api-5f-x", "ReplicaSet", "api-5f"),
        ];
        let named = named(&pods);
        let names = named.iter().map(|(name, pod)| (&**name, pod.name_any()));
        let expected = [
            ("api", "api-5f-x"),
            ("kv-0", "kv-0"),
            ("web-1", "web-5f-a"),
            ("web-2", "web-5f-b"),
        ];
        let expected = expected.map(|(name, pod)| (name, pod.to_owned()));
        assert_eq!(names.collect::<Vec<_>>(), expected);
    }
}
