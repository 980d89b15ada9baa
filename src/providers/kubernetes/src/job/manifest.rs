//! The objects of a harness Job.

use std::{collections::BTreeMap, env, path::PathBuf};

use k8s_openapi::api::{
    batch::v1::Job,
    core::v1::{PodSpec, Secret},
    rbac::v1::{ClusterRole, ClusterRoleBinding, Role, RoleBinding},
};
use kube::api::DynamicObject;
use serde_json::{Value, json};
use trellis_bootstrap::DynError;
use trellis_docker::ContainerProgram;

use super::HarnessJob;
use crate::{
    additions::Additions,
    api::{JOB_ANCHOR, JOB_IMAGES},
    manifest::{self, Container, typed},
    restricted,
    scope::{ACCOUNT, Scope},
};

/// The name of the Job in its scope.
pub(super) const JOB: &str = "harness";
/// The name of the secret with its variables.
const VARIABLES: &str = "variables";
/// The folder of the results in the pod.
pub(super) const RESULTS: &str = "/trellis/results";
/// The container that keeps the results available after the harness has ended.
pub(super) const RESULTS_CONTAINER: &str = "results";
/// The folder at which the files are mounted.
const FILES: &str = "/trellis/files";
const RBAC: &str = "rbac.authorization.k8s.io";

/// The images that were built for a Job.
pub(super) struct JobImages {
    pub(super) harness: ContainerProgram,
    pub(super) by_program: BTreeMap<PathBuf, ContainerProgram>,
}

/// The objects in the order of their creation, without the anchor, the variables, and the service account of a new namespace.
pub(super) fn objects(
    job: &HarnessJob,
    scope: &Scope,
    additions: &Additions,
    images: &JobImages,
) -> Result<Vec<DynamicObject>, DynError> {
    let (files, volume) = manifest::files(&scope.name("files"), &job.files);
    let mut program = images.harness.clone();
    // The files of a secret are symbolic links, whose targets would appear in reports.
    let script = format!(r#"cp -rL {FILES}/..data/. . && exec "$0" "$@""#);
    let harness = program.entrypoint.replace("sh".to_owned());
    let args = ["-c".to_owned(), script].into_iter().chain(harness);
    let out = format!("--out={RESULTS}");
    let env = [
        (JOB_IMAGES, serde_json::to_string(&images.by_program)?),
        (JOB_ANCHOR, scope.anchor.clone()),
    ];
    let container = Container {
        program,
        args: args.chain(job.args.clone()).chain([out]).collect(),
        env: env.map(|(name, value)| (name.to_owned(), value)).into(),
        volumes: BTreeMap::from([(FILES, volume), (RESULTS, json!({ "emptyDir": {} }))]),
    };
    let pod = pod_spec(container, scope, &additions.pod)?;
    let template = json!({ "metadata": { "labels": scope.labels() }, "spec": pod });
    let job: Job = typed(json!({
        "metadata": { "name": scope.name(JOB) },
        "spec": { "backoffLimit": 0, "template": template },
    }));
    let mut objects = rights(scope, additions);
    objects.extend([json!(files), json!(job)].map(|object| in_scope(object, scope)));
    Ok(objects)
}

/// The secret with the variables.
pub(super) fn variables(job: &HarnessJob, scope: &Scope) -> DynamicObject {
    let metadata = json!({ "name": scope.name(VARIABLES) });
    let secret: Secret = typed(json!({ "metadata": metadata, "stringData": job.variables }));
    in_scope(json!(secret), scope)
}

/// The service account of the Job.
pub(super) fn account(scope: &Scope) -> DynamicObject {
    in_scope(json!(manifest::account(&scope.name(ACCOUNT))), scope)
}

fn in_scope(object: Value, scope: &Scope) -> DynamicObject {
    let mut object: DynamicObject = typed(object);
    scope.mark(&mut object.metadata);
    object
}

/// The pod is scheduled like those of nodes, without their containers and limits. It always passes `restricted`.
fn pod_spec(harness: Container, scope: &Scope, of_nodes: &Value) -> Result<PodSpec, DynError> {
    let folder = env::current_dir()?.to_string_lossy().into_owned();
    let mut additions = json!({ "spec": {
        "automountServiceAccountToken": true,
        // The harness is process 1, which gets the interrupt.
        "shareProcessNamespace": false,
        "containers": [{
            "workingDir": folder,
            "envFrom": [{ "secretRef": { "name": scope.name(VARIABLES), "optional": true } }],
        }],
    } });
    for field in [
        "nodeSelector",
        "tolerations",
        "imagePullSecrets",
        "securityContext",
    ] {
        additions["spec"][field] = of_nodes["spec"][field].clone();
    }
    let account = scope.name(ACCOUNT);
    let mut pod = manifest::pod(JOB, None, Some(&account), harness, &additions)?;
    // The working folder of the image would belong to root.
    let work = manifest::add_volume(&mut pod, "work", &folder, json!({ "emptyDir": {} }));
    let mut spec = pod.spec.unwrap_or_default();
    let harness = &mut spec.containers[0];
    harness.volume_mounts.get_or_insert_default().push(work);
    let mut results = harness.clone();
    RESULTS_CONTAINER.clone_into(&mut results.name);
    // Waits for input that never comes.
    results.args = Some(vec!["-c".to_owned(), "read _".to_owned()]);
    results.stdin = Some(true);
    spec.containers.insert(0, results);
    restricted::apply(&mut spec);
    Ok(spec)
}

/// The rights of the deployer. New namespaces do not exist yet, so rights for them apply to the whole cluster.
fn rights(scope: &Scope, additions: &Additions) -> Vec<DynamicObject> {
    let is_shared = scope.existing.is_some();
    let metadata = json!({
        "name": scope.anchor,
        "namespace": scope.existing,
        "labels": scope.labels(),
        "ownerReferences": scope.owner.as_ref().map(|owner| [owner]),
    });
    let role = json!({ "metadata": metadata, "rules": rules(is_shared, additions) });
    let kind = if is_shared { "Role" } else { "ClusterRole" };
    let subject = json!({
        "kind": "ServiceAccount", "name": scope.name(ACCOUNT), "namespace": scope.namespace(),
    });
    let binding = json!({
        "metadata": metadata,
        "roleRef": { "apiGroup": RBAC, "kind": kind, "name": scope.anchor },
        "subjects": [subject],
    });
    if is_shared {
        let (role, binding): (Role, RoleBinding) = (typed(role), typed(binding));
        return vec![account(scope), typed(json!(role)), typed(json!(binding))];
    }
    let (role, binding): (ClusterRole, ClusterRoleBinding) = (typed(role), typed(binding));
    vec![typed(json!(role)), typed(json!(binding))]
}

fn rules(is_shared: bool, additions: &Additions) -> Vec<Value> {
    let rule = |group: &str, resources: &str, verbs: &str| {
        let [resources, verbs] = [resources, verbs].map(|it| it.split(' ').collect::<Vec<_>>());
        json!({ "apiGroups": [group], "resources": resources, "verbs": verbs })
    };
    let mut rules = vec![
        rule("", "pods", "create get list watch delete"),
        rule("", "pods/attach pods/exec pods/portforward", "create get"),
        rule("", "pods/log", "get"),
        rule("", "secrets", "create delete"),
        rule("", "persistentvolumeclaims", "create list watch delete"),
        rule("", "services", "create list"),
        rule("", "events", "list"),
        rule("apps", "statefulsets replicasets", "get"),
    ];
    if is_shared {
        rules.push(rule("", "configmaps", "create get patch delete"));
        rules.push(rule("", "configmaps/finalizers", "update"));
        return rules;
    }
    rules.push(rule("", "namespaces", "create get patch delete"));
    rules.push(rule("", "serviceaccounts", "create"));
    rules.push(rule("", "resourcequotas", "create list watch"));
    // Without names, the rule would apply to all secrets.
    if !additions.pull_secrets().is_empty() {
        let mut read = rule("", "secrets", "get");
        read["resourceNames"] = json!(additions.pull_secrets());
        rules.push(read);
    }
    rules
}
