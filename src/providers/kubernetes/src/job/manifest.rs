//! The objects of a harness Job.

use std::{collections::BTreeMap, env, path::PathBuf};

use k8s_openapi::api::{
    batch::v1::Job,
    core::v1::Secret,
    rbac::v1::{ClusterRole, ClusterRoleBinding},
};
use serde_json::{Value, json};
use trellis_bootstrap::DynError;
use trellis_docker::ContainerProgram;
use trellis_domain::RunId;

use super::HarnessJob;
use crate::{
    api::JOB_IMAGES,
    manifest::{self, ACCOUNT, Container, typed},
};

/// The folder of the results in the pod.
pub(super) const RESULTS: &str = "/trellis/results";
/// The container that keeps the results available after the harness has ended.
pub(super) const RESULTS_CONTAINER: &str = "results";
/// The folder at which the files are mounted.
const FILES: &str = "/trellis/files";

/// All objects except the namespace and its service account.
pub(super) struct Objects {
    pub(super) namespace: String,
    pub(super) role: ClusterRole,
    pub(super) binding: ClusterRoleBinding,
    pub(super) files: Secret,
    pub(super) variables: Secret,
    pub(super) job: Job,
}

impl Objects {
    pub(super) fn new(
        job: &HarnessJob,
        namespace: String,
        mut harness: ContainerProgram,
        images: &BTreeMap<PathBuf, ContainerProgram>,
    ) -> Result<Self, DynError> {
        let (mut files, volume) = manifest::files("files", &job.files);
        files.metadata.namespace = Some(namespace.clone());
        // The files of a secret are symbolic links, whose targets would appear in reports.
        let script = format!(r#"cp -rL {FILES}/..data/. . && exec "$0" "$@""#);
        let program = harness.entrypoint.replace("sh".to_owned());
        let args = ["-c".to_owned(), script].into_iter().chain(program);
        let container = Container {
            program: harness,
            args: args
                .chain(job.args.clone())
                .chain([format!("--out={RESULTS}")])
                .collect(),
            env: BTreeMap::from([(JOB_IMAGES.to_owned(), serde_json::to_string(images)?)]),
            volumes: BTreeMap::from([(FILES, volume), (RESULTS, json!({ "emptyDir": {} }))]),
        };
        let pod = pod_spec(container, &job.config.additions()?)?;
        Ok(Self {
            role: role(&namespace),
            binding: typed(json!({
                "metadata": { "name": namespace },
                "roleRef": { "apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": namespace },
                "subjects": [{ "kind": "ServiceAccount", "name": ACCOUNT, "namespace": namespace }],
            })),
            files,
            variables: typed(
                json!({ "metadata": { "name": "variables" }, "stringData": job.variables }),
            ),
            job: typed(json!({
                "metadata": { "name": "harness", "namespace": namespace },
                "spec": { "backoffLimit": 0, "template": { "spec": pod } },
            })),
            namespace,
        })
    }

    /// One list for `kubectl apply`, without the variables.
    pub(super) fn to_yaml(&self, run: &RunId) -> Result<String, DynError> {
        let namespace = manifest::namespace(&self.namespace, run);
        let mut account = manifest::account();
        account.metadata.namespace = Some(self.namespace.clone());
        let items = json!([
            namespace,
            account,
            self.role,
            self.binding,
            self.files,
            self.job
        ]);
        let list = json!({ "apiVersion": "v1", "kind": "List", "items": items });
        Ok(serde_saphyr::to_string(&list)?)
    }
}

/// The pod is scheduled like those of nodes, without their containers and limits.
fn pod_spec(harness: Container, of_nodes: &Value) -> Result<Value, DynError> {
    let mut additions = json!({ "spec": {
        "automountServiceAccountToken": true,
        // The harness is process 1, which gets the interrupt.
        "shareProcessNamespace": false,
        "containers": [{
            "workingDir": env::current_dir()?.to_string_lossy(),
            "envFrom": [{ "secretRef": { "name": "variables", "optional": true } }],
        }],
    } });
    for field in ["nodeSelector", "tolerations", "imagePullSecrets"] {
        additions["spec"][field] = of_nodes["spec"][field].clone();
    }
    let mut spec = json!(manifest::pod("harness", None, harness, &additions)?.spec);
    let harness = spec["containers"][0].clone();
    let mut results = harness.clone();
    results["name"] = json!(RESULTS_CONTAINER);
    // Waits for input that never comes.
    results["args"] = json!(["-c", "read _"]);
    results["stdin"] = json!(true);
    spec["containers"] = json!([results, harness]);
    Ok(spec)
}

/// The rights of the deployer. Its namespaces do not exist yet, so they apply to the whole cluster.
fn role(name: &str) -> ClusterRole {
    let rule = |group: &str, resources: &[&str], verbs: &[&str]| json!({ "apiGroups": [group], "resources": resources, "verbs": verbs });
    let rules = [
        rule("", &["namespaces"], &["create", "get", "patch", "delete"]),
        rule("", &["pods"], &["create", "get", "list", "watch", "delete"]),
        rule(
            "",
            &["pods/attach", "pods/exec", "pods/portforward"],
            &["create", "get"],
        ),
        rule("", &["pods/log"], &["get"]),
        rule("", &["secrets"], &["create", "delete"]),
        rule(
            "",
            &["persistentvolumeclaims"],
            &["create", "list", "watch", "delete"],
        ),
        rule("", &["serviceaccounts"], &["create"]),
        rule(
            "",
            &["services", "resourcequotas"],
            &["create", "list", "watch"],
        ),
        rule("apps", &["statefulsets", "replicasets"], &["get"]),
    ];
    typed(json!({ "metadata": { "name": name }, "rules": rules }))
}
