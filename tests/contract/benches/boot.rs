//! The time until N nodes are ready, compared with `docker compose up -d` or `kubectl apply` with the same objects and probe. The goal is a ratio of at most 1.15.
//!
//! `cargo bench -p deployer-contract --bench boot -- [docker|kubernetes] [SIZES]`. The measurements alternate, so that other load affects both. The result is the median of the ratios.

use std::{
    collections::BTreeSet,
    env,
    io::{BufRead as _, BufReader},
    path::Path,
    process::{Command, Stdio},
    sync::Arc,
    time::{Duration, Instant},
};

use deployer_contract::{http, serve, unique};
use serde_json::{Value, json};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
    task::JoinSet,
};
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{
    Application, ArtifactFile, BootstrapRequest, ClusterRequest, Deployer, DynError, NodeCommand,
    NodePlan, PeerPlan, Placement, PortSpec, Probe, RunLedger, SelfDescription, Silent, bootstrap,
};
use trellis_docker::{DockerDeployer, Images};
use trellis_domain::{
    AppName, Capability, CapabilitySet, ManagedNode, NodeHandle, ScenarioSources, ScenarioSpec,
};
use trellis_kubernetes::KubernetesDeployer;
use trellis_macros::async_trait;

const PROGRAM: &str = env!("CARGO_BIN_EXE_contract-program");
const SIZES: [usize; 2] = [3, 10];
const ROUNDS: usize = 9;
const GOAL: f64 = 1.15;
/// The same pauses between probes as in the readiness barrier.
const PAUSE_MIN: Duration = Duration::from_millis(10);
const PAUSE_PART: u32 = 25;
const PAUSE_MAX: Duration = Duration::from_millis(200);

#[tokio::main]
async fn main() {
    let backend = if env::args().any(|it| it == "kubernetes") {
        "kubernetes"
    } else {
        "docker"
    };
    let sizes: Vec<usize> = env::args().filter_map(|it| it.parse().ok()).collect();
    let program = Images::default().build(PROGRAM.as_ref()).await.unwrap();
    let deployer: Arc<dyn Deployer> = match backend {
        "docker" => Arc::new(DockerDeployer::default()),
        _ => Arc::new(KubernetesDeployer::default()),
    };
    // The first boot of a deployer hashes the program.
    boot_with_trellis(&deployer, 1).await;
    for &nodes in if sizes.is_empty() { &SIZES[..] } else { &sizes } {
        let (mut bares, mut ours, mut ratios) = (Vec::new(), Vec::new(), Vec::new());
        for _ in 0..ROUNDS {
            let bare = match backend {
                "docker" => boot_with_compose(&program.image, nodes).await,
                _ => boot_with_kubectl(&program.image, nodes).await,
            }
            .as_secs_f64();
            let own = boot_with_trellis(&deployer, nodes).await.as_secs_f64();
            bares.push(bare);
            ours.push(own);
            ratios.push(own / bare);
        }
        // With `kubectl apply`, the scheduler often delays a pod whose claim is not bound yet.
        let min = |times: &[f64]| times.iter().copied().fold(f64::INFINITY, f64::min);
        let fastest = min(&ours) / min(&bares);
        println!(
            "boot {nodes:>2} nodes on {backend}: bare {:>5.0} ms, trellis {:>5.0} ms, ratio {:.2} (goal <= {GOAL:.2}), of the fastest rounds {fastest:.2}",
            median(bares) * 1e3,
            median(ours) * 1e3,
            median(ratios),
        );
    }
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

fn run(program: &str, args: &[&str]) {
    let output = Command::new(program).args(args).output().unwrap();
    assert!(output.status.success(), "{program} {args:?}: {output:?}");
}

async fn boot_with_compose(image: &str, nodes: usize) -> Duration {
    let home = tempfile::tempdir().unwrap();
    let file = home.path().join("compose.yaml");
    let listeners: Vec<_> = (0..nodes)
        .map(|_| std::net::TcpListener::bind("127.0.0.1:0").unwrap())
        .collect();
    let addresses = listeners
        .iter()
        .map(|it| it.local_addr().unwrap().to_string());
    let addresses: Vec<String> = addresses.collect();
    drop(listeners);
    std::fs::write(&file, compose_file(image, &addresses).to_string()).unwrap();
    let file = file.display().to_string();
    let begun = Instant::now();
    let up = file.clone();
    let up =
        tokio::task::spawn_blocking(move || run("docker", &["compose", "-f", &up, "up", "-d"]));
    let took = all_answer(addresses, begun).await;
    up.await.unwrap();
    run(
        "docker",
        &["compose", "-f", &file, "down", "-v", "--timeout", "0"],
    );
    took
}

fn compose_file(image: &str, addresses: &[String]) -> Value {
    let service = |(number, address): (usize, &String)| {
        let service = json!({
            "image": image,
            "init": true,
            "entrypoint": ["/trellis/bin/contract-program"],
            "command": ["node", "0.0.0.0:8000", "/trellis/config", "/trellis/data", "obedient"],
            "environment": { "LD_LIBRARY_PATH": "/trellis/lib" },
            "ports": [format!("{address}:8000")],
            "volumes": [format!("data-{number}:/trellis/data")],
        });
        (format!("node-{number}"), service)
    };
    let volume = |number| (format!("data-{number}"), json!({}));
    json!({
        "name": "trellis-bench",
        "services": addresses.iter().enumerate().map(service).collect::<serde_json::Map<_, _>>(),
        "volumes": (0..addresses.len()).map(volume).collect::<serde_json::Map<_, _>>(),
    })
}

/// Probes the addresses of the pods, which only the machine of a one-node cluster can reach.
async fn boot_with_kubectl(image: &str, nodes: usize) -> Duration {
    let (namespace, file) = (unique("bench"), tempfile::NamedTempFile::new().unwrap());
    std::fs::write(&file, objects(&namespace, image, nodes).to_string()).unwrap();
    let begun = Instant::now();
    run(
        "kubectl",
        &[
            "apply",
            "--validate=false",
            "-n",
            &namespace,
            "-f",
            file.path().to_str().unwrap(),
        ],
    );
    let mut watch = Command::new("kubectl");
    watch.args([
        "get",
        "pods",
        "-n",
        &namespace,
        "--watch",
        "-o",
        r#"jsonpath={.status.podIP}{"\n"}"#,
    ]);
    let mut watch = watch.stdout(Stdio::piped()).spawn().unwrap();
    let lines = BufReader::new(watch.stdout.take().unwrap())
        .lines()
        .map_while(Result::ok);
    let mut seen = BTreeSet::from([String::new()]);
    let addresses = lines.filter(|ip| seen.insert(ip.clone())).take(nodes);
    let took = all_answer(addresses.map(|ip| format!("{ip}:8000")).collect(), begun).await;
    watch.kill().unwrap();
    watch.wait().unwrap();
    delete_namespaces();
    took
}

/// Waits for the deletion, which would slow down the next measurement.
fn delete_namespaces() {
    run(
        "kubectl",
        &["delete", "namespaces", "-l", "trellis.run=bench"],
    );
}

fn objects(namespace: &str, image: &str, nodes: usize) -> Value {
    let object = |kind: &str, name: &str, spec: Value| {
        let metadata = json!({ "name": name, "labels": { "trellis.run": "bench", "name": name } });
        json!({ "apiVersion": "v1", "kind": kind, "metadata": metadata, "spec": spec })
    };
    let mut items = vec![
        object("Namespace", namespace, Value::Null),
        object("ServiceAccount", "nodes", Value::Null),
    ];
    for name in (0..nodes).map(|number| format!("node-{number}")) {
        let service = json!({ "selector": { "name": name }, "ports": [{ "port": 8000 }] });
        let claim = json!({ "accessModes": ["ReadWriteOnce"], "resources": { "requests": { "storage": "1Gi" } } });
        let pod = json!({
            "serviceAccountName": "nodes",
            "automountServiceAccountToken": false,
            "shareProcessNamespace": true,
            "terminationGracePeriodSeconds": 1,
            "securityContext": { "fsGroup": 1000 },
            "volumes": [
                { "name": "config", "emptyDir": {} },
                { "name": "data", "persistentVolumeClaim": { "claimName": name } },
            ],
            "containers": [{
                "name": "node",
                "image": image,
                "command": ["/trellis/bin/contract-program", "node", "0.0.0.0:8000", "/", "/data", "obedient"],
                "env": [{ "name": "LD_LIBRARY_PATH", "value": "/trellis/lib" }],
                "volumeMounts": [{ "name": "config", "mountPath": "/config" }, { "name": "data", "mountPath": "/data" }],
            }],
        });
        let kinds = [
            ("Service", service),
            ("PersistentVolumeClaim", claim),
            ("Secret", Value::Null),
            ("Pod", pod),
        ];
        items.extend(kinds.map(|(kind, spec)| object(kind, &name, spec)));
    }
    json!({ "apiVersion": "v1", "kind": "List", "items": items })
}

/// The time from `begun` until all nodes answer.
async fn all_answer(addresses: Vec<String>, begun: Instant) -> Duration {
    let mut asking = JoinSet::new();
    for address in addresses {
        asking.spawn(async move {
            while !is_ready(&address).await {
                let pause = (begun.elapsed() / PAUSE_PART).clamp(PAUSE_MIN, PAUSE_MAX);
                tokio::time::sleep(pause).await;
            }
        });
    }
    asking.join_all().await;
    begun.elapsed()
}

/// The probe. Like an HTTP client it does not wait for the end of the connection, which a port-forward delays.
async fn is_ready(address: &str) -> bool {
    let mut answer = [0; 4];
    let asked = async {
        let mut stream = TcpStream::connect(address).await?;
        stream.write_all(b"ping\n").await?;
        stream.read_exact(&mut answer).await
    };
    asked.await.is_ok() && &answer == b"pong"
}

async fn boot_with_trellis(deployer: &Arc<dyn Deployer>, nodes: usize) -> Duration {
    let home = tempfile::tempdir().unwrap();
    let request = request(deployer.clone(), home.path(), nodes);
    request.deployer.check().await.unwrap();
    let begun = Instant::now();
    let cluster = bootstrap(request).await.unwrap();
    let took = begun.elapsed();
    let fleet = cluster.fleet.expect("all nodes are managed");
    fleet.control().teardown().await.unwrap();
    if deployer.name() == "kubernetes" {
        delete_namespaces();
    }
    took
}

fn request(deployer: Arc<dyn Deployer>, home: &Path, nodes: usize) -> BootstrapRequest {
    let app: Arc<dyn Application> = Arc::new(Server("server".parse().unwrap()));
    let nodes = (1..=nodes).map(|number| format!("NODE_{number}").parse().unwrap());
    let sources = ScenarioSources::Managed {
        nodes: nodes.map(ManagedNode::new).collect(),
        external: Vec::new(),
    };
    let mut spec = ScenarioSpec::new(app.name().clone(), sources);
    spec.ready_within = Duration::from_mins(5);
    BootstrapRequest {
        spec,
        app,
        deployer,
        attach: Vec::new(),
        cluster: ClusterRequest {
            network: unique("bench"),
            reaches: Vec::new(),
            folder: home.join("cluster"),
            logs: home.join("logs"),
            ledger: Arc::new(RunLedger::open(home, "bench".parse().unwrap()).unwrap()),
        },
        data: None,
        planned: Vec::new(),
        keep_on_failure: None,
        progress: Arc::new(Silent),
        cancel: CancellationToken::new(),
    }
}

/// The test program as an application.
struct Server(AppName);

#[async_trait]
impl Application for Server {
    fn name(&self) -> &AppName {
        &self.0
    }

    fn capabilities(&self) -> CapabilitySet {
        Capability::ALL.into_iter().collect()
    }

    fn ports(&self) -> Vec<PortSpec> {
        vec![http()]
    }

    fn command(&self, node: &NodePlan) -> NodeCommand {
        let placement = Placement {
            ports: node.ports.clone(),
            config_dir: node.config_dir.clone(),
            data_dir: node.data_dir.clone(),
        };
        serve(PROGRAM.as_ref(), &placement, "obedient")
    }

    fn artifacts(&self, _: &NodePlan, _: &[PeerPlan]) -> Result<Vec<ArtifactFile>, DynError> {
        Ok(Vec::new())
    }

    fn config_artifact(&self) -> Option<&str> {
        None
    }

    async fn probe(&self, node: &NodeHandle) -> Result<Probe, DynError> {
        let endpoint = node.endpoint("http").expect("the port was asked for");
        if is_ready(&endpoint.address().to_string()).await {
            Ok(Probe::Ready)
        } else {
            Ok(Probe::NotYet("no answer".to_owned()))
        }
    }

    async fn identify(&self, _: &NodeHandle) -> Result<SelfDescription, DynError> {
        Ok(SelfDescription::default())
    }
}
