//! A current API server accepts all our objects: with strict field validation, under the Pod Security level `restricted`, and with the rights in the book.
//!
//! It has no kubelet and no controllers, so the tests report the states of pods and quotas.

use std::{
    collections::BTreeSet,
    env, fs,
    net::TcpListener,
    path::Path,
    process::{Child, Command},
    sync::Arc,
    thread,
    time::Duration,
};

use deployer_contract::{SOON, TestCluster, http, node, permit, skip, unique, until};
use serde_json::{Value, json};
use tempfile::{NamedTempFile, TempDir};
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{ArtifactFile, ClusterRequest, FaultSupport, NodeCommand, RunLedger};
use trellis_domain::Operation;
use trellis_kubernetes::{HarnessJob, KubernetesConfig};

use crate::kubernetes_support::{
    as_user, cluster_role, config, configured, items, role, try_kubectl, user_argument, with_token,
};

/// The variable with the path of `kube-apiserver`.
const SERVER: &str = "TRELLIS_TEST_KUBE_APISERVER";

const ADMISSION: &str = "
apiVersion: apiserver.config.k8s.io/v1
kind: AdmissionConfiguration
plugins:
  - name: PodSecurity
    configuration:
      apiVersion: pod-security.admission.config.k8s.io/v1
      kind: PodSecurityConfiguration
      defaults: { enforce: restricted }
";

const AUDIT: &str = "
apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules: [{ level: Metadata, users: [tenant, owner] }]
";

const ADDITIONS: &str = "
spec: { imagePullSecrets: [{ name: my-pull-secret }] }
---
kind: PersistentVolumeClaim
spec: { storageClassName: fast }
";

/// An API server with its etcd. The user `tenant` has the Role in the namespace `qa`, and `owner` has the ClusterRole.
struct Server {
    processes: Vec<Child>,
    home: TempDir,
    kubeconfig: Value,
    admin: NamedTempFile,
}

impl Server {
    async fn start(program: &str) -> Self {
        let home = tempfile::tempdir().unwrap();
        let users = "admin,admin,admin,system:masters\ntenant,tenant,tenant\nowner,owner,owner\n";
        for (file, text) in [("admission", ADMISSION), ("audit", AUDIT), ("users", users)] {
            fs::write(home.path().join(file), text).unwrap();
        }
        let mut key = spawn(home.path(), "openssl", "genrsa -out key 2048");
        assert!(key.wait().unwrap().success());
        let listeners = [(); 3].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let [client, peer, port] = listeners.map(|it| it.local_addr().unwrap().port());
        let etcd = format!(
            "--unsafe-no-fsync --listen-peer-urls=http://127.0.0.1:{peer} \
             --listen-client-urls=http://127.0.0.1:{client} --advertise-client-urls=http://127.0.0.1:{client}"
        );
        let server = format!(
            "--etcd-servers=http://127.0.0.1:{client} --secure-port={port} --cert-dir=certs \
             --bind-address=127.0.0.1 --advertise-address=127.0.0.1 --endpoint-reconciler-type=none \
             --service-cluster-ip-range=127.77.0.0/24 --service-account-issuer=https://localhost \
             --service-account-key-file=key --service-account-signing-key-file=key \
             --token-auth-file=users --authorization-mode=RBAC --admission-control-config-file=admission \
             --audit-policy-file=audit --audit-log-path=requests"
        );
        let cluster = json!({
            "server": format!("https://127.0.0.1:{port}"),
            "certificate-authority": home.path().join("certs/apiserver.crt"),
        });
        let kubeconfig = json!({
            "clusters": [{ "name": "test", "cluster": cluster }],
            "users": [{ "name": "test" }],
            "contexts": [{ "name": "test", "context": { "cluster": "test", "user": "test" } }],
            "current-context": "test",
        });
        let server = Self {
            processes: vec![
                spawn(home.path(), "etcd", &etcd),
                spawn(home.path(), program, &server),
            ],
            admin: with_token(kubeconfig.clone(), "admin"),
            kubeconfig,
            home,
        };
        // Until it is ready, it lacks the default roles.
        for request in ["get --raw /readyz", "get namespace default"] {
            until("the API server", || server.try_admin(request, "").ok()).await;
        }
        for (arguments, input) in [
            ("namespace qa", ""),
            ("serviceaccount default -n qa", ""),
            (
                "secret generic my-pull-secret --from-literal=login=ours",
                "",
            ),
            ("-f -", &role("qa")),
            ("-f -", &cluster_role()),
            ("rolebinding tenant -n qa --role=trellis --user=tenant", ""),
            (
                "clusterrolebinding owner --clusterrole=trellis --user=owner",
                "",
            ),
        ] {
            server
                .try_admin(&format!("create {arguments}"), input)
                .unwrap();
        }
        // The authorizer learns of roles through a cache.
        for right in [
            "get /version --as tenant",
            "create pods -n qa --as tenant",
            "create namespaces --as owner",
        ] {
            let granted = || server.try_admin(&format!("auth can-i {right}"), "").ok();
            until(right, granted).await;
        }
        server
    }

    fn try_admin(&self, arguments: &str, input: &str) -> Result<String, String> {
        let file = self.admin.path().display();
        try_kubectl(&format!("--kubeconfig={file} {arguments}"), input)
    }

    fn items(&self, kinds: &str) -> Vec<Value> {
        let file = self.admin.path().display();
        items(&format!(
            "--kubeconfig={file} get {kinds} -A -l trellis.run"
        ))
    }

    /// Runs the current test as `user`, and reports states in the meantime.
    fn run_as(&self, user: &str) {
        let kubeconfig = with_token(self.kubeconfig.clone(), user);
        let done = CancellationToken::new();
        thread::scope(|scope| {
            scope.spawn(|| {
                while !done.is_cancelled() {
                    self.items("pods,resourcequotas")
                        .into_iter()
                        .for_each(|it| self.report(it));
                    thread::sleep(Duration::from_millis(100));
                }
            });
            let _done = done.clone().drop_guard();
            as_user(
                kubeconfig.path(),
                &format!("{user} {}", self.admin.path().display()),
            );
        });
    }

    /// Every pod ends at once, with an error if it needs the shell of its image.
    fn report(&self, mut object: Value) {
        let (kind, status) = if object["kind"] == "Pod" {
            let code = i32::from(object["spec"]["containers"][0]["command"][0] == "sh");
            let container =
                json!({ "name": "node", "state": { "terminated": { "exitCode": code } } });
            ("pods", ("containerStatuses", json!([container])))
        } else {
            ("resourcequotas", ("used", json!({ "pods": "0" })))
        };
        if !object["status"][status.0].is_null() {
            return;
        }
        object["status"][status.0] = status.1;
        let text = |field: &str| object["metadata"][field].as_str().unwrap();
        let path = format!(
            "/api/v1/namespaces/{}/{kind}/{}/status",
            text("namespace"),
            text("name")
        );
        let replaced = self.try_admin(&format!("replace --raw {path} -f -"), &object.to_string());
        // It may have been deleted since it was listed.
        if let Err(error) = replaced {
            assert!(
                error.contains("NotFound") || error.contains("Conflict"),
                "{error}"
            );
        }
    }

    /// The requests of `user`.
    fn requests(&self, user: &str) -> Vec<Value> {
        let log = fs::read_to_string(self.home.path().join("requests")).unwrap();
        let all = log.lines().filter_map(|line| line.parse::<Value>().ok());
        all.filter(|it| it["user"]["username"] == user).collect()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        for process in &mut self.processes {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}

fn spawn(home: &Path, program: &str, arguments: &str) -> Child {
    let log = fs::File::options()
        .create(true)
        .append(true)
        .open(home.join("log"));
    let mut command = Command::new(program);
    command.args(arguments.split_whitespace()).current_dir(home);
    command.stderr(log.unwrap()).spawn().unwrap()
}

#[test]
fn a_current_api_server_accepts_all_objects() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    if let Some(argument) = user_argument() {
        let (user, admin) = argument.split_once(' ').unwrap();
        let created = Box::pin(create_everything(user, admin));
        return runtime.block_on(async { tokio::time::timeout(SOON * 3, created).await.unwrap() });
    }
    let Ok(program) = env::var(SERVER) else {
        return skip(&format!(
            "{SERVER} is not set; try: micromamba create -p DIR -c conda-forge kubernetes-server, and set it to DIR/bin/kube-apiserver"
        ));
    };
    let server = runtime.block_on(Server::start(&program));
    let all = "jobs persistentvolumeclaims pods secrets serviceaccounts services";
    for (user, own) in [
        ("tenant", "configmaps rolebindings roles"),
        (
            "owner",
            "clusterrolebindings clusterroles namespaces resourcequotas",
        ),
    ] {
        server.run_as(user);
        let (mut created, mut refused) = (BTreeSet::new(), Vec::new());
        for request in server.requests(user) {
            let text = |path: &str| {
                request
                    .pointer(path)
                    .and_then(Value::as_str)
                    .unwrap_or_default()
            };
            if request["annotations"]["authorization.k8s.io/decision"] != "allow" {
                refused.push(format!("{} {}", text("/verb"), text("/requestURI")));
            } else if request["responseStatus"]["code"] == 201 {
                assert!(
                    text("/requestURI").ends_with("fieldValidation=Strict"),
                    "{request}"
                );
                created.insert(text("/objectRef/resource").to_owned());
            }
        }
        let expected = all.split(' ').chain(own.split(' ')).map(str::to_owned);
        assert_eq!(created, expected.collect(), "{user}");
        let expected =
            (user == "tenant").then_some("create /api/v1/namespaces?fieldValidation=Strict");
        assert_eq!(refused, Vec::from_iter(expected), "{user}");
    }
    let secrets = server.items("secrets");
    let mut copies = secrets
        .iter()
        .filter(|it| it["metadata"]["name"] == "my-pull-secret");
    assert_eq!(copies.next().unwrap()["data"]["login"], "b3Vycw==");
    let claims = server.items("persistentvolumeclaims");
    assert_eq!(claims[0]["spec"]["storageClassName"], "fast");
    // Pod Security does not refuse a Job, only its pod.
    let jobs = server.items("jobs");
    assert_eq!(jobs.len(), 2);
    for job in jobs {
        let mut spec = job["spec"]["template"]["spec"].clone();
        spec["serviceAccountName"] = json!("default");
        let pod = json!({ "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "job" }, "spec": spec });
        let created = server.try_admin("create -n qa --dry-run=server -f -", &pod.to_string());
        created.unwrap();
    }
}

async fn create_everything(user: &str, admin: &str) {
    let existing = "---\nkind: Namespace\nmetadata: { name: qa }";
    let is_tenant = user == "tenant";
    let (mut config, _file) = config(&[ADDITIONS, if is_tenant { existing } else { "" }].concat());
    if is_tenant {
        a_refused_namespace_is_not_left_in_the_ledger().await;
        let deployer = configured(config.clone()).deployer;
        let with_faults = deployer.with_faults(&FaultSupport::default()).unwrap();
        let refusal = with_faults.check().await.unwrap_err().to_string();
        assert!(
            refusal.contains("refuses the sidecar for network faults"),
            "{refusal}"
        );
    } else {
        config.quota = Some("pods=9".to_owned());
    }
    let cluster = TestCluster::new(configured(config.clone())).await;
    let (control, name) = (&cluster.control, node("NODE_1"));
    control.place(&name, &[http()]).await.unwrap();
    let files = [ArtifactFile::new("sub/file", "text")];
    control.configure(&name, &files).await.unwrap();
    control.write_data(&name, &files).await.unwrap();
    let command = NodeCommand {
        image: Some("trellis.invalid/without-shell:1".to_owned()),
        ..NodeCommand::default()
    };
    control.launch(&name, &command).await.unwrap();
    assert_eq!(control.exited(&name).await.status, "exit code 0");
    let save = permit("NODE_1", Operation::SaveData);
    control.save_data(&save, "copy").await.unwrap();
    control.teardown().await.unwrap();
    let stale = cluster
        .backend
        .deployer
        .reap_stale(Duration::from_hours(1), true);
    assert_eq!(stale.await.unwrap(), [""; 0]);
    create_job(config, admin).await;
}

async fn a_refused_namespace_is_not_left_in_the_ledger() {
    let home = tempfile::tempdir().unwrap();
    let ledger = Arc::new(RunLedger::open(home.path(), "refused".parse().unwrap()).unwrap());
    let request = ClusterRequest {
        network: "refused".to_owned(),
        reaches: Vec::new(),
        folder: home.path().to_owned(),
        logs: home.path().to_owned(),
        ledger: ledger.clone(),
    };
    let deployer = configured(KubernetesConfig::default()).deployer;
    let refusal = deployer.open(request).await.err().unwrap().to_string();
    assert!(refusal.contains("to use an existing one, add"), "{refusal}");
    assert_eq!(ledger.close().unwrap(), []);
}

async fn create_job(config: KubernetesConfig, admin: &str) {
    let job = HarnessJob {
        config,
        args: vec!["test".to_owned()],
        files: vec![ArtifactFile::new("trellis.toml", "")],
        variables: [("NAME".to_owned(), "value".to_owned())].into(),
        applications: Vec::new(),
    };
    let (home, run) = (tempfile::tempdir().unwrap(), unique("job"));
    let ledger = Arc::new(RunLedger::open(home.path(), run.parse().unwrap()).unwrap());
    let (stop, jobs) = (
        CancellationToken::new(),
        format!("--kubeconfig={admin} get jobs -A -l trellis.run={run}"),
    );
    let interrupt = async {
        while items(&jobs).is_empty() {
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        stop.cancel();
        std::future::pending().await
    };
    let result = tokio::select! {
        result = Box::pin(job.run(ledger, home.path(), &stop, |_| {})) => result,
        never = interrupt => never,
    };
    let error = result.unwrap_err().to_string();
    assert!(
        error.ends_with("it was interrupted before it started"),
        "{error}"
    );
}
