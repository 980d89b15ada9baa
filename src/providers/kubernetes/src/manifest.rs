//! The manifests of all objects.

use std::{collections::BTreeMap, env::consts::ARCH};

use k8s_openapi::{
    ByteString,
    api::core::v1::{
        self, PersistentVolumeClaim, Pod, ResourceQuota, Secret, Service, ServiceAccount,
        VolumeMount,
    },
};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use trellis_bootstrap::{ArtifactFile, PortSpec, Transport, backend::container_ports};
use trellis_docker::ContainerProgram;

use crate::{
    additions::object,
    api::{CLUSTER, CONTAINER, HEARTBEAT, NODE, now},
    scope::Scope,
};

/// The folders of a node inside its container.
pub(crate) const HOME: &str = "/trellis";
pub(crate) const CONFIG: &str = "/trellis/config";
pub(crate) const DATA: &str = "/trellis/data";

/// The label of a machine with its processor architecture.
const ARCHITECTURE: &str = "kubernetes.io/arch";

/// The group that owns the volumes, so that programs of any user can use them.
const GROUP: u32 = 1000;

pub(crate) fn typed<T: Serialize + DeserializeOwned>(manifest: Value) -> T {
    object(manifest, &Value::Null).expect("the manifest has the fields of its type")
}

/// A heartbeat of the harness, as a patch of its anchor.
pub(crate) fn heartbeat() -> Value {
    json!({ "metadata": { "annotations": { HEARTBEAT: now().to_string() } } })
}

/// A service account.
pub(crate) fn account(name: &str) -> ServiceAccount {
    typed(json!({ "metadata": { "name": name } }))
}

/// The quota of a namespace.
pub(crate) fn quota(limits: &BTreeMap<&str, &str>) -> ResourceQuota {
    typed(json!({ "metadata": { "name": "trellis" }, "spec": { "hard": limits } }))
}

/// The container of a pod.
pub(crate) struct Container {
    pub(crate) program: ContainerProgram,
    pub(crate) args: Vec<String>,
    pub(crate) env: BTreeMap<String, String>,
    /// The volumes by the folder where they are mounted.
    pub(crate) volumes: BTreeMap<&'static str, Value>,
}

/// A pod that runs `container` once, with the fields of `additions`. The pod of a node has its host name.
///
/// # Errors
/// Additions that do not fit.
pub(crate) fn pod(
    name: &str,
    host: Option<&str>,
    account: Option<&str>,
    container: Container,
    additions: &Value,
) -> Result<Pod, String> {
    let program = container.program;
    let mut env = program.env();
    env.extend(container.env);
    let volume = |(number, source): (usize, &Value)| {
        let mut volume = source.clone();
        volume["name"] = json!(format!("volume-{number}"));
        volume
    };
    let volumes: Vec<Value> = container.volumes.values().enumerate().map(volume).collect();
    let folders = container.volumes.keys().enumerate();
    let mounts: Vec<Value> = folders
        .map(|(number, folder)| json!({ "name": format!("volume-{number}"), "mountPath": folder }))
        .collect();
    let pod = json!({
        "metadata": { "name": name, "labels": host.map(|host| json!({ NODE: host })) },
        "spec": {
            "hostname": host,
            // A restart by the cluster would hide a crash.
            "restartPolicy": "Never",
            // The program must not be process 1, which ignores signals without a handler.
            "shareProcessNamespace": true,
            "serviceAccountName": account,
            "automountServiceAccountToken": false,
            "enableServiceLinks": false,
            "terminationGracePeriodSeconds": 1,
            "securityContext": {
                "fsGroup": GROUP,
                // By default, each start would change the modes of all files.
                "fsGroupChangePolicy": "OnRootMismatch",
            },
            "containers": [{
                "name": CONTAINER,
                "image": program.image,
                "imagePullPolicy": pull_policy(&program),
                "command": program.entrypoint.as_deref().map(|program| [literal(program)]),
                "workingDir": program.is_built.then_some(HOME),
                "args": container.args.iter().map(|arg| literal(arg)).collect::<Vec<_>>(),
                "env": variables(&env),
                "volumeMounts": mounts,
            }],
            "volumes": volumes,
        },
    });
    let pod = object(pod, additions);
    let mut pod = pod.map_err(|error| format!("invalid additions to pods: {error}"))?;
    if program.is_built {
        select_own_architecture(&mut pod);
    }
    Ok(pod)
}

/// Schedules a pod with a built image on machines that can run the programs of this one, unless its additions choose. The scheduler ignores the platform of images.
pub(crate) fn select_own_architecture(pod: &mut Pod) {
    let own = match ARCH {
        "x86_64" => "amd64",
        "aarch64" => "arm64",
        other => other,
    };
    let selector = &mut pod.spec.get_or_insert_default().node_selector;
    let label = selector
        .get_or_insert_default()
        .entry(ARCHITECTURE.to_owned());
    label.or_insert_with(|| own.to_owned());
}

/// The variables of a container.
pub(crate) fn variables(env: &BTreeMap<String, String>) -> Value {
    let variable =
        |(name, value): (&String, &String)| json!({ "name": name, "value": literal(value) });
    env.iter().map(variable).collect()
}

/// Adds the volume `source` to `pod`, and returns its mount at `folder`.
pub(crate) fn add_volume(
    pod: &mut Pod,
    name: &str,
    folder: &str,
    mut source: Value,
) -> VolumeMount {
    let name = format!("trellis-{name}");
    source["name"] = json!(name);
    let volumes = &mut pod.spec.get_or_insert_default().volumes;
    volumes.get_or_insert_default().push(typed(source));
    typed(json!({ "name": name, "mountPath": folder }))
}

/// Adds an init container that runs `command` with the image, user and volumes of the first container. It follows our other ones, and precedes those of the additions.
pub(crate) fn add_init<'a>(
    pod: &'a mut Pod,
    name: &str,
    command: &[String],
) -> &'a mut v1::Container {
    const PREFIX: &str = "trellis-";
    let spec = pod.spec.get_or_insert_default();
    let node = spec.containers[0].clone();
    let init = v1::Container {
        name: format!("{PREFIX}{name}"),
        command: Some(command.iter().map(|word| literal(word)).collect()),
        termination_message_policy: Some("FallbackToLogsOnError".to_owned()),
        image: node.image,
        image_pull_policy: node.image_pull_policy,
        env: node.env,
        // A quota requires them of every container.
        resources: node.resources,
        security_context: node.security_context,
        volume_mounts: node.volume_mounts,
        ..v1::Container::default()
    };
    let all = spec.init_containers.get_or_insert_default();
    let ours = all.iter().take_while(|it| it.name.starts_with(PREFIX));
    let position = ours.count();
    all.insert(position, init);
    &mut all[position]
}

/// A built image without a registry must not be pulled from a public one.
pub(crate) fn pull_policy(program: &ContainerProgram) -> &'static str {
    let is_local = program.is_built && !program.image.contains('/');
    if is_local { "Never" } else { "IfNotPresent" }
}

/// Kubernetes replaces `$(NAME)` in arguments and variables.
fn literal(text: &str) -> String {
    text.replace('$', "$$")
}

/// A service with the address of a node for its peers. It needs no DNS.
pub(crate) fn service(scope: &Scope, host: &str, specs: &[PortSpec]) -> Service {
    let numbered = container_ports(host, specs);
    let ports = specs.iter().map(|spec| {
        let (name, protocol) = match spec.transport {
            Transport::Tcp => ("tcp", "TCP"),
            Transport::Udp => ("udp", "UDP"),
        };
        let port = numbered[&spec.endpoint].listen.port();
        json!({ "name": format!("{name}-{port}"), "port": port, "protocol": protocol })
    });
    typed(json!({
        "metadata": { "name": scope.name(host) },
        "spec": {
            "selector": { NODE: host, CLUSTER: scope.anchor },
            "ports": ports.collect::<Vec<_>>(),
            // Readiness is decided by the harness, and may depend on peers.
            "publishNotReadyAddresses": true,
        },
    }))
}

/// A secret with all `files`, and the volume that has them at their paths.
pub(crate) fn files(name: &str, files: &[ArtifactFile]) -> (Secret, Value) {
    let key = |number: usize| format!("file-{number}");
    let contents = files.iter().enumerate();
    let contents = contents.map(|(number, file)| (key(number), ByteString(file.content.clone())));
    let mut secret: Secret = typed(json!({ "metadata": { "name": name }, "immutable": true }));
    secret.data = Some(contents.collect());
    let items = files.iter().enumerate().map(|(number, file)| {
        let path = file.relative_path().unwrap_or_default();
        json!({ "key": key(number), "path": path, "mode": file.mode.bits() })
    });
    let items: Vec<Value> = items.collect();
    let volume = if items.is_empty() {
        json!({ "emptyDir": {} })
    } else {
        json!({ "secret": { "secretName": name, "items": items } })
    };
    (secret, volume)
}

/// A claim for the data of a node, which survives its pods.
pub(crate) fn claim(
    name: &str,
    size: &str,
    additions: &Value,
) -> Result<PersistentVolumeClaim, String> {
    let claim = json!({
        "metadata": { "name": name },
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "resources": { "requests": { "storage": size } },
        },
    });
    object(claim, additions).map_err(|error| format!("invalid additions to claims: {error}"))
}

/// The volume of a claim.
pub(crate) fn claimed(name: &str) -> Value {
    json!({ "persistentVolumeClaim": { "claimName": name } })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn container() -> Container {
        Container {
            program: ContainerProgram {
                image: "kv:1".to_owned(),
                entrypoint: None,
                is_built: false,
            },
            args: vec!["$(HOME)".to_owned()],
            env: BTreeMap::new(),
            volumes: BTreeMap::from([(DATA, claimed("node-1"))]),
        }
    }

    #[test]
    #[cfg(target_arch = "x86_64")]
    fn only_a_built_image_needs_the_architecture_of_this_machine() {
        let selected = |is_built, additions: Value| {
            let mut container = container();
            container.program.is_built = is_built;
            let pod = pod("node-1", None, None, container, &additions).unwrap();
            pod.spec.unwrap().node_selector?.remove(ARCHITECTURE)
        };
        assert_eq!(selected(false, Value::Null), None);
        assert_eq!(selected(true, Value::Null).unwrap(), "amd64");
        let emulated = json!({ "spec": { "nodeSelector": { ARCHITECTURE: "arm64" } } });
        assert_eq!(selected(true, emulated).unwrap(), "arm64");
    }

    #[test]
    fn additions_extend_a_pod_and_mistakes_in_them_are_errors() {
        let additions = json!({ "spec": {
            "nodeSelector": { "disk": "ssd" },
            "tolerations": [{ "key": "qa" }],
            "containers": [{ "resources": { "limits": { "memory": "64Mi" } } }],
        } });
        let pod = pod("node-1", None, None, container(), &additions).unwrap();
        let spec = pod.spec.unwrap();
        assert_eq!(spec.node_selector.unwrap()["disk"], "ssd");
        assert_eq!(spec.tolerations.unwrap().len(), 1);
        let container = &spec.containers[0];
        assert_eq!(container.image.as_deref(), Some("kv:1"));
        assert!(container.resources.as_ref().unwrap().limits.is_some());
        assert_eq!(container.args.as_ref().unwrap()[0], "$$(HOME)");
        let wrong = json!({ "spec": { "nodeSelector": 1 } });
        assert!(super::pod("node-1", None, None, self::container(), &wrong).is_err());
    }
}
