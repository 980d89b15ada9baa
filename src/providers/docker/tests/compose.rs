//! Compose projects on a real engine. Skipped without an engine, except in CI.

#[path = "../../../../tests/support/skip.rs"]
mod skip;

use std::{
    fs,
    path::Path,
    process::Command,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use tempfile::TempDir;
use trellis_bootstrap::{
    AttachError, AttachProvider as _, ClusterFiles as _, ClusterRequest, Deployer as _,
    DescribedCluster, Discovery, NodeCommand, NodeControl, RunLedger, known_runs,
};
use trellis_docker::{ComposeFiles, ComposeProvider, DockerDeployer};
use trellis_domain::{
    Capability, NodeInventory, NodeName, NodeSighting, NodeState, Operation, OptIns, Origin,
    Permit, RunId,
};

/// A project with fixed names.
const PROJECT: &str = r#"
services:
  web:
    image: trellis-fixture-debian
    command: httpd -f -h /data
    container_name: NAME-web
    restart: always
    ports: ["80"]
    volumes: ["data:/data"]
    depends_on: { job: { condition: service_completed_successfully } }
  job:
    image: trellis-fixture-debian
    command: ["sh", "-c", "echo job of the project; exit ${JOB_EXITS_WITH:-0}"]
  worker:
    build: .
    command: sleep 1000
    init: true
volumes:
  data: { name: NAME-data }
"#;

/// The original project; runs until this is dropped.
struct Original {
    folder: TempDir,
    name: String,
}

impl Original {
    /// None without an engine.
    fn up() -> Option<Self> {
        if !is_available() {
            return None;
        }
        let base_image = "../../../fixtures/shop/base-image";
        let made = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join(base_image)).status();
        assert!(made.unwrap().success());
        let folder = tempfile::tempdir().unwrap();
        let name = unique("original");
        let project = PROJECT.replace("NAME", &name);
        fs::write(folder.path().join("compose.yaml"), project).unwrap();
        let image = "FROM trellis-fixture-debian\nENV BUILT=1\n";
        fs::write(folder.path().join("Dockerfile"), image).unwrap();
        let original = Self { folder, name };
        let (is_up, output) = original.compose(&["up", "--detach"]);
        assert!(is_up, "{output}");
        Some(original)
    }

    fn compose(&self, args: &[&str]) -> (bool, String) {
        let file = self.folder.path().join("compose.yaml");
        let project = ["compose", "-p", &self.name, "-f", file.to_str().unwrap()];
        docker(&[&project[..], args].concat())
    }

    /// Its containers and their start times.
    fn state(&self) -> String {
        let format = "{{.Id}} {{.State.StartedAt}} {{.RestartCount}}";
        let names = ["web", "worker-1"].map(|service| format!("{}-{service}", self.name));
        docker(&["inspect", "--format", format, &names[0], &names[1]]).1
    }

    fn read(&self) -> DescribedCluster {
        let file = self.folder.path().join("compose.yaml");
        ComposeFiles::default().read(&[file]).unwrap()
    }
}

impl Drop for Original {
    fn drop(&mut self) {
        self.compose(&["down", "--volumes", "--rmi", "local", "--timeout", "0"]);
    }
}

/// Whether there is an engine, which CI must have.
fn is_available() -> bool {
    let info = Command::new("docker").arg("info").output();
    let answers = info.is_ok_and(|info| info.status.success());
    if !answers {
        skip::skip("`docker info` fails; try: apt-get install docker.io");
    }
    answers && skip::is_selected()
}

fn docker(args: &[&str]) -> (bool, String) {
    let output = Command::new("docker").args(args).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (output.status.success(), String::from_utf8(text).unwrap())
}

fn unique(what: &str) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    format!("{what}-{}-{}", std::process::id(), now.as_nanos())
}

fn name(name: &str) -> NodeName {
    name.parse().unwrap()
}

/// Allows `operation` on a node of `found`, which runs or not.
fn opted_in(found: &Discovery, operation: Operation, runs: bool) -> Permit {
    let node = found
        .nodes
        .iter()
        .find(|node| node.name == name("web"))
        .unwrap();
    let origin = Origin::Attached {
        cluster: "compose:original".to_owned(),
    };
    let mut sighting = NodeSighting::new(node.name.clone(), origin);
    sighting.endpoints.clone_from(&node.endpoints);
    sighting.capabilities = node.capabilities;
    let mut inventory = NodeInventory::default();
    inventory.merge([sighting]).unwrap();
    if !runs {
        inventory.set_state(&node.name, NodeState::Stopped).unwrap();
    }
    let mut opt_ins = OptIns::default();
    opt_ins.allow(node.name.clone(), Capability::Lifecycle);
    Permit::check(inventory.node(&node.name).unwrap(), operation, &opt_ins).unwrap()
}

#[tokio::test]
async fn running_services_are_found_and_stopped_ones_are_missing() {
    let Some(original) = Original::up() else {
        return;
    };
    original.compose(&["kill", "worker"]);
    let found = ComposeProvider.discover(&original.name).await.unwrap();
    let [web] = &found.nodes[..] else {
        panic!("{found:?}")
    };
    let endpoints: Vec<&str> = web.endpoints.iter().map(|it| it.name().as_str()).collect();
    assert_eq!(
        (web.name.as_str(), endpoints),
        ("web", vec!["container", "http"])
    );
    let [worker] = &found.missing[..] else {
        panic!("{found:?}")
    };
    let worker = worker.to_string();
    let expected = format!(
        "worker (container {}-worker-1 does not run: Exited (137)",
        original.name
    );
    assert!(worker.starts_with(&expected), "{worker}");

    let operations = found.operations.as_ref().unwrap();
    let stop = opted_in(&found, Operation::Stop, true);
    operations.stop(&stop, Duration::ZERO).await.unwrap();
    let again = ComposeProvider.discover(&original.name).await.unwrap();
    assert_eq!((again.nodes.len(), again.missing.len()), (0, 2));
    let start = opted_in(&found, Operation::Start, false);
    let instance = operations.start(&start).await.unwrap();
    assert!(instance.addresses.contains_key(&"http".parse().unwrap()));

    let error = ComposeProvider.discover("nothing-of-this-name").await;
    let Err(AttachError::UnknownCluster { hint, .. }) = error else {
        panic!("{error:?}")
    };
    assert!(hint.contains(&original.name), "{hint}");
}

#[test]
fn nodes_depend_on_all_files_profiles_and_variables() {
    if !is_available() {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        let file = folder.path().join(name);
        fs::write(&file, text).unwrap();
        file
    };
    write(".env", "COMPOSE_PROFILES=tools\nWORKERS=2\n");
    let first = "services: { web: { image: x }, shell: { image: x, profiles: [tools] }, other: { image: x, profiles: [other] } }";
    let second = "services: { worker: { image: x, deploy: { replicas: $WORKERS } } }";
    let files = [
        write("compose.yaml", first),
        write("compose.test.yaml", second),
    ];
    let nodes = ComposeFiles::default().read(&files).unwrap().nodes;
    let expected = ["shell", "web", "worker-1", "worker-2"];
    assert_eq!(nodes, expected.map(name));
}

/// How many containers, volumes, networks and images have the label of `run`.
fn owned(run: &RunId) -> [usize; 4] {
    let label = format!("label=trellis.run={run}");
    ["container", "volume", "network", "image"].map(|kind| {
        let all: &[&str] = if kind == "container" { &["--all"] } else { &[] };
        let list = [&[kind, "ls", "-q", "--filter", &label], all].concat();
        docker(&list).1.lines().count()
    })
}

/// Opens a copy of the project, with its ledger in `home`.
async fn copy(original: &Original, home: &Path) -> (Arc<dyn NodeControl>, Arc<RunLedger>) {
    let run = unique("ours").parse().unwrap();
    let ledger = Arc::new(RunLedger::open(&home.join("state"), run).unwrap());
    let request = ClusterRequest {
        network: format!("{}-1", ledger.run()),
        reaches: Vec::new(),
        folder: home.join("cluster"),
        logs: home.join("logs"),
        ledger: ledger.clone(),
    };
    (
        original.read().deployer.open(request).await.unwrap(),
        ledger,
    )
}

#[tokio::test]
async fn a_copy_does_not_affect_the_original_project() {
    let Some(original) = Original::up() else {
        return;
    };
    let before = original.state();
    let mut nodes = original.read().nodes;
    nodes.sort();
    assert_eq!(nodes, [name("web"), name("worker")]);
    let home = tempfile::tempdir().unwrap();
    let (control, ledger) = copy(&original, home.path()).await;
    for node in &nodes {
        control.place(node, &[]).await.unwrap();
    }
    for node in &nodes {
        let instance = control.launch(node, &NodeCommand::default()).await.unwrap();
        assert!(
            instance
                .addresses
                .contains_key(&"container".parse().unwrap())
        );
    }
    // The job has ended and still exists.
    assert_eq!(owned(ledger.run()), [3, 1, 1, 1]);
    control.halt().await.unwrap();
    let log = fs::read_to_string(home.path().join("logs/job/node.log")).unwrap();
    assert_eq!(log, "job of the project\n");
    control.teardown().await.unwrap();
    assert_eq!(owned(ledger.run()), [0; 4]);
    assert_eq!(ledger.close().unwrap(), []);
    assert_eq!(original.state(), before);
}

#[tokio::test]
async fn a_copy_of_a_killed_run_is_removed_by_reap() {
    let Some(original) = Original::up() else {
        return;
    };
    let before = original.state();
    let home = tempfile::tempdir().unwrap();
    let (control, ledger) = copy(&original, home.path()).await;
    control.place(&name("web"), &[]).await.unwrap();
    let command = NodeCommand::default();
    control.launch(&name("web"), &command).await.unwrap();
    // As after a kill, the ledger is unlocked and has the project in it.
    drop((control, ledger));
    let mut known = known_runs(&home.path().join("state")).unwrap();
    let run = known.abandoned.pop().unwrap();
    assert_eq!(owned(run.run()), [3, 1, 1, 1]);
    DockerDeployer::default().reap(&run).await.unwrap();
    assert_eq!(owned(run.run()), [0; 4]);
    assert_eq!(original.state(), before);
}

/// Another copy may be in the middle of a build that uses the cache.
#[tokio::test]
async fn a_teardown_keeps_the_build_cache() {
    let Some(original) = Original::up() else {
        return;
    };
    let (build, random) = (unique("build"), "/proc/sys/kernel/random/uuid");
    let image = format!("FROM trellis-fixture-debian\nRUN cat {random} >/{build}\n");
    fs::write(original.folder.path().join("Dockerfile"), image).unwrap();
    let images = |label: String| docker(&["images", "-aq", "-f", &format!("label={label}")]).1;
    let mut layers = Vec::new();
    for _ in 0..2 {
        let home = tempfile::tempdir().unwrap();
        let (control, ledger) = copy(&original, home.path()).await;
        control.place(&name("web"), &[]).await.unwrap();
        let image = images(format!("trellis.run={}", ledger.run()));
        let inspect = |format| {
            let (is_found, text) = docker(&["image", "inspect", "-f", format, image.trim()]);
            assert!(is_found, "{text}");
            text.trim().to_owned()
        };
        layers.push(inspect("{{.RootFS.Layers}}"));
        let project = inspect(r#"{{index .Config.Labels "com.docker.compose.project"}}"#);
        control.teardown().await.unwrap();
        assert_eq!(images(format!("com.docker.compose.project={project}")), "");
    }
    assert_eq!(layers[0], layers[1]);
}

#[tokio::test]
async fn a_job_that_fails_is_named_with_its_log() {
    let Some(original) = Original::up() else {
        return;
    };
    let file = original.folder.path().join("compose.yaml");
    let project = fs::read_to_string(&file).unwrap();
    fs::write(&file, project.replace("${JOB_EXITS_WITH:-0}", "7")).unwrap();
    let home = tempfile::tempdir().unwrap();
    let (control, _ledger) = copy(&original, home.path()).await;
    control.place(&name("web"), &[]).await.unwrap();
    let launched = control.launch(&name("web"), &NodeCommand::default()).await;
    let error = launched.unwrap_err().to_string();
    assert!(error.starts_with("cannot start job: "), "{error}");
    assert!(
        error.contains("exit code 7") && error.contains("| job of the project"),
        "{error}"
    );
    control.teardown().await.unwrap();
}
