//! Network helpers: sidecars of this program that apply network faults to the pod of a node.

use std::{env, net::Ipv4Addr};

use k8s_openapi::api::core::v1::{Container, ContainerState, Pod};
use kube::{
    Api, Client,
    api::{AttachParams, PostParams},
    runtime::wait::await_condition,
};
use serde_json::json;
use tokio::time::timeout;
use trellis_bootstrap::{DynError, ProviderError};
use trellis_docker::ContainerProgram;
use trellis_domain::NodeName;
use trellis_network::{HelperMode, HelperNetwork};

use crate::{
    additions::Additions,
    api::{STARTED_WITHIN, explain, failed, unusable},
    images::PodImages,
    manifest::{pull_policy, select_own_architecture, typed},
};

/// The name of the container of a helper.
const HELPER: &str = "network";

/// The helper of one node, in each of its pods.
#[derive(Clone)]
pub(crate) struct Helper {
    network: HelperNetwork,
    key: String,
    node: NodeName,
}

impl Helper {
    pub(crate) fn new(network: &HelperNetwork, cluster: &str, node: &NodeName) -> Self {
        Self {
            network: network.clone(),
            key: format!("{cluster}/{node}"),
            node: node.clone(),
        }
    }

    /// Adds the helper to `pod`. The pod of a restart, or one that starts during a fault, drops all packets until it has its rules.
    pub(crate) async fn add_to(
        &self,
        pod: &mut Pod,
        images: &PodImages,
        is_restart: bool,
    ) -> Result<(), DynError> {
        let program = images.build(&env::current_exe()?).await?;
        let is_gated = is_restart || !self.network.is_healed().await;
        select_own_architecture(pod);
        let spec = pod.spec.get_or_insert_default();
        // A quota requires them of every container.
        let resources = spec.containers.first().and_then(|it| it.resources.clone());
        let sized = |name, mode| Container {
            resources: resources.clone(),
            ..container(name, &program, mode)
        };
        spec.containers.push(sized(HELPER, HelperMode::Route));
        if is_gated {
            // Last, since other init containers may need the network.
            let gate = sized("network-gate", HelperMode::Gate);
            spec.init_containers.get_or_insert_default().push(gate);
        }
        Ok(())
    }

    /// Waits for the helper in `pod`, tells all other helpers its address and that of its `service`, and then gives it its rules.
    pub(crate) async fn connect(
        &self,
        api: &Api<Pod>,
        pod: &str,
        service: Option<Ipv4Addr>,
    ) -> Result<(), DynError> {
        let is_decided = |pod: Option<&Pod>| pod.is_some_and(|pod| address(pod).is_some());
        let started = await_condition(api.clone(), pod, is_decided);
        let started = timeout(STARTED_WITHIN, started).await;
        let started = started.map_err(|_| "its network helper did not start")??;
        let own = started.as_ref().and_then(address).transpose()?;
        let addresses = own.into_iter().chain(service).collect();
        self.network
            .set_addresses(&self.key, &self.node, addresses)
            .await?;
        let params = AttachParams::default()
            .container(HELPER)
            .stdin(true)
            .stderr(false);
        let attached = api.attach(pod, &params).await;
        let mut attached = attached.map_err(failed("cannot attach to its network helper"))?;
        let streams = attached.stdout().zip(attached.stdin());
        let (output, input) = streams.expect("both were requested");
        // It ends when the input is dropped.
        tokio::spawn(attached.join());
        let stream = tokio::io::join(output, input);
        Ok(self.network.connect(&self.key, stream).await?)
    }

    /// Ends the helper of the current pod, whose rules stay.
    pub(crate) async fn disconnect(&self) {
        self.network.disconnect(&self.key).await;
    }
}

/// The address of a pod whose helper runs, or why it cannot; `None` while it starts.
fn address(pod: &Pod) -> Option<Result<Ipv4Addr, String>> {
    let status = pod.status.as_ref()?;
    let mut containers = status.container_statuses.iter().flatten();
    let ContainerState {
        running,
        terminated,
        waiting,
    } = containers.find(|it| it.name == HELPER)?.state.as_ref()?;
    if running.is_some() {
        let address = status.pod_ip.as_ref()?;
        let refused =
            |_| format!("network faults need IPv4, and its pod has the address {address}");
        return Some(address.parse().map_err(refused));
    }
    let reason = match (terminated, waiting) {
        (Some(ended), _) => ended.message.as_deref().unwrap_or("it has ended"),
        (None, waiting) => waiting.as_ref()?.reason.as_deref()?,
    };
    let is_starting = ["ContainerCreating", "PodInitializing", "ErrImagePull"].contains(&reason);
    (!is_starting).then(|| {
        Err(format!(
            "its network helper cannot start: {reason}; a cluster on another machine needs --registry for its image"
        ))
    })
}

fn container(name: &str, program: &ContainerProgram, mode: HelperMode) -> Container {
    let mut variables = program.env();
    let (variable, value) = mode.variable();
    variables.insert(variable.to_owned(), value.to_owned());
    let variables = variables.iter();
    let variables = variables.map(|(name, value)| json!({ "name": name, "value": value }));
    typed(json!({
        "name": name,
        "image": program.image,
        "imagePullPolicy": pull_policy(program),
        "command": program.entrypoint.iter().collect::<Vec<_>>(),
        "env": variables.collect::<Vec<_>>(),
        "stdin": mode == HelperMode::Route,
        // It ends with the harness.
        "stdinOnce": mode == HelperMode::Route,
        "securityContext": {
            // Only root gets added capabilities.
            "runAsUser": 0,
            "runAsNonRoot": false,
            "capabilities": { "drop": ["ALL"], "add": HelperMode::CAPABILITIES },
        },
    }))
}

/// Asks the API server, without creating anything, whether its policy admits a helper.
pub(crate) async fn check(client: Client, additions: &Additions) -> Result<(), ProviderError> {
    let refused = |refusal: &str| {
        unusable(format!(
            "its policy refuses the sidecar for network faults ({refusal}); allow the capabilities NET_ADMIN and NET_RAW, which the Pod Security level `privileged` does, or use `--on local`"
        ))
    };
    match additions.level() {
        Some("privileged") if additions.existing_namespace().is_none() => return Ok(()),
        Some("privileged") | None => {}
        Some(level) => return Err(refused(&format!("the namespace has the level `{level}`"))),
    }
    let program = ContainerProgram {
        image: "trellis-program".to_owned(),
        entrypoint: None,
        is_built: true,
    };
    let pod: Pod = typed(json!({
        "metadata": { "generateName": "trellis-trial-" },
        "spec": { "containers": [container(HELPER, &program, HelperMode::Route)] },
    }));
    let params = PostParams {
        dry_run: true,
        ..PostParams::default()
    };
    let namespace = additions.existing_namespace();
    let namespace = namespace.unwrap_or(client.default_namespace());
    let pods = Api::namespaced(client.clone(), namespace);
    let tried = pods.create(&params, &pod).await;
    // Other refusals may be about this namespace, in which no node runs.
    match tried.map_err(|error| explain(&error)) {
        Err(refusal) if refusal.contains("capabilit") => Err(refused(&refusal)),
        _ => Ok(()),
    }
}
