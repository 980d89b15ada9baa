//! Kubernetes as users have it: proxies, kind, sidecars, and rights in one namespace. Skipped without a cluster, except in CI.

use std::{
    env, fs,
    io::{self, BufRead as _, BufReader, Write as _},
    net::{TcpListener, TcpStream},
    os::unix::fs::PermissionsExt as _,
    process::Command,
    sync::{Arc, mpsc},
    thread,
    time::Duration,
};

use deployer_contract::{
    SOON, TestCluster, command, contract, copy_program, node, permit, unique, until,
};
use serde_json::json;
use tokio::{task::JoinSet, time::timeout};
use trellis_bootstrap::{AttachProvider as _, NodeCommand, known_runs};
use trellis_docker::Images;
use trellis_domain::Operation;
use trellis_kubernetes::{KubernetesConfig, KubernetesProvider};

use crate::kubernetes_support::{
    PROGRAM, as_user, configured, current_kubeconfig, file, items, kubectl, role, try_kubectl,
    user_argument, with_additions, with_token,
};

async fn has_cluster() -> bool {
    configured(KubernetesConfig::default()).is_available().await
}

/// An HTTP proxy that tunnels to `server` only. Returns its address, and the first line of each request.
fn proxy(server: String) -> (String, mpsc::Receiver<String>) {
    const CONNECTIONS_MAX: usize = 16;
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let (sender, requests) = mpsc::channel();
    thread::spawn(move || {
        for mut client in listener.incoming().flatten().take(CONNECTIONS_MAX) {
            let lines = BufReader::new(&client).lines().map(Result::unwrap);
            let head: Vec<String> = lines.take_while(|line| !line.is_empty()).collect();
            sender.send(head[0].clone()).unwrap();
            let server = TcpStream::connect(&server).unwrap();
            client.write_all(b"HTTP/1.1 200 OK\r\n\r\n").unwrap();
            for (from, to) in [(&client, &server), (&server, &client)] {
                let (mut from, mut to) = (from.try_clone().unwrap(), to.try_clone().unwrap());
                thread::spawn(move || io::copy(&mut from, &mut to));
            }
        }
    });
    (address, requests)
}

#[tokio::test]
async fn the_proxy_and_the_kubeconfig_are_those_of_kubectl() {
    if !has_cluster().await {
        return;
    }
    let mut kubeconfig = current_kubeconfig();
    let server = kubeconfig["clusters"][0]["cluster"]["server"].as_str();
    let server = server.unwrap().trim_start_matches("https://").to_owned();
    let (proxy, requests) = proxy(server.clone());
    let direct = file(&kubeconfig.to_string());
    kubeconfig["clusters"][0]["cluster"]["proxy-url"] = json!(proxy);
    let proxied = file(&kubeconfig.to_string());
    for (file, exceptions, is_proxied) in [(direct, "", false), (proxied, "*", true)] {
        for line in [
            ["kubectl", "get", "--raw=/version"],
            [PROGRAM, "check", "kubernetes"],
        ] {
            let files = format!("{0}.missing:{0}", file.path().display());
            let mut client = Command::new(line[0]);
            client.args(&line[1..]).env("KUBECONFIG", files);
            client
                .env("HTTPS_PROXY", &proxy)
                .env("NO_PROXY", exceptions);
            let output = client.env_remove("no_proxy").output().unwrap();
            assert!(output.status.success(), "{output:?}");
            let expected = is_proxied.then(|| format!("CONNECT {server} HTTP/1.1"));
            assert_eq!(requests.try_iter().last(), expected, "{line:?}");
        }
    }
}

/// kind needs its node image from a public registry, so a script takes its place.
#[tokio::test]
async fn built_images_are_loaded_into_kind() {
    if !has_cluster().await {
        return;
    }
    let mut kubeconfig = current_kubeconfig();
    kubeconfig["clusters"][0]["name"] = json!("kind-qa");
    kubeconfig["contexts"][0]["context"]["cluster"] = json!("kind-qa");
    let (kubeconfig, home) = (file(&kubeconfig.to_string()), tempfile::tempdir().unwrap());
    let kind = home.path().join("script");
    fs::write(&kind, "#!/bin/sh\necho \"refused $*\" >&2\nexit 1\n").unwrap();
    fs::set_permissions(&kind, fs::Permissions::from_mode(0o755)).unwrap();
    copy_program(kind, home.path().join("kind"));
    let path = format!("{}:{}", home.path().display(), env::var("PATH").unwrap());
    let mut harness = Command::new(PROGRAM);
    harness.args(["watch", "kubernetes"]).arg(home.path());
    harness
        .env("PATH", path)
        .env("KUBECONFIG", kubeconfig.path());
    let printed = String::from_utf8(harness.output().unwrap().stdout).unwrap();
    let expected = "refused load docker-image --name qa trellis-program:";
    assert!(printed.contains(expected), "{printed}");
}

#[tokio::test]
async fn a_sidecar_gets_no_signals_and_does_not_hide_the_log() {
    if !has_cluster().await {
        return;
    }
    // One that is called `shell` sends the signals.
    tokio::join!(check_sidecar("mesh"), check_sidecar("shell"));
}

async fn check_sidecar(name: &str) {
    let shell = Images::default().build("sh".as_ref()).await.unwrap();
    let sidecar = json!({
        "name": name, "image": shell.image, "stdin": true, "command": ["sh", "-c", "read _"],
        "env": [{ "name": "LD_LIBRARY_PATH", "value": shell.env()["LD_LIBRARY_PATH"] }],
    });
    let additions = json!({ "spec": { "containers": [{}, sidecar] } });
    let (backend, _file) = with_additions(&additions.to_string());
    let cluster = TestCluster::new(backend).await;
    cluster.launch("NODE_1", &[], "stubborn").await;
    let namespace = format!("trellis-{}-net", cluster.ledger.run());
    kubectl(&format!(
        "-n {namespace} wait --for=condition=Ready pod/node-1"
    ));
    let (provider, pods) = (
        KubernetesProvider::default(),
        format!("{namespace}/trellis.node"),
    );
    let found = provider.discover(&pods).await.unwrap();
    let log = found.operations.unwrap().log_tail(&node("node-1"), 5).await;
    assert_eq!(log.unwrap().lines, ["up"]);

    let pause = permit("NODE_1", Operation::Pause);
    cluster.control.pause(&pause).await.unwrap();
    assert!(cluster.stop("NODE_1", Duration::ZERO).await.forced);
    kubectl(&format!("-n {namespace} exec node-1 -c {name} -- sh -c :"));
    cluster.control.teardown().await.unwrap();
}

#[test]
fn the_role_in_the_book_is_enough_for_restricted_nodes_in_an_existing_namespace() {
    let runtime = tokio::runtime::Runtime::new().unwrap();
    if let Some(namespace) = user_argument() {
        return runtime.block_on(use_namespace(&namespace));
    }
    if !runtime.block_on(has_cluster()) {
        return;
    }
    let namespace = unique("trellis-shared");
    kubectl(&format!("create namespace {namespace}"));
    try_kubectl("create -f -", &role(&namespace)).unwrap();
    for object in [
        "serviceaccount qa",
        "configmap theirs",
        "service clusterip node-1 --tcp=1",
        &format!("rolebinding qa --role=trellis --serviceaccount={namespace}:qa"),
    ] {
        kubectl(&format!("-n {namespace} create {object}"));
    }
    let token = json!({
        "apiVersion": "v1", "kind": "Secret", "type": "kubernetes.io/service-account-token",
        "metadata": { "name": "qa", "annotations": { "kubernetes.io/service-account.name": "qa" } },
    });
    try_kubectl(&format!("-n {namespace} create -f -"), &token.to_string()).unwrap();
    let read =
        format!("-n {namespace} get secret qa -o go-template={{{{.data.token|base64decode}}}}");
    let token = runtime.block_on(until("the token", || try_kubectl(&read, "").ok()));

    as_user(with_token(current_kubeconfig(), &token).path(), &namespace);
    let ours = format!("-n {namespace} get all,configmaps,secrets,pvc -l trellis.run");
    runtime.block_on(until("the removal", || {
        items(&ours).is_empty().then_some(())
    }));
    kubectl(&format!(
        "-n {namespace} get configmap/theirs service/node-1 secret/qa"
    ));
    kubectl(&format!("delete namespace {namespace} --wait=false"));
}

async fn use_namespace(namespace: &str) {
    let labels = json!({ "pod-security.kubernetes.io/enforce": "restricted" });
    let additions =
        json!({ "kind": "Namespace", "metadata": { "name": namespace, "labels": labels } });
    let (backend, _file) = with_additions(&additions.to_string());
    let abandoned = async {
        let cluster = TestCluster::new(backend.clone()).await;
        cluster.launch("NODE_1", &[], "obedient").await;
        let pod = &items(&format!(
            "-n {namespace} get pods -l trellis.run={}",
            cluster.ledger.run()
        ))[0];
        assert_eq!(pod["spec"]["securityContext"]["runAsUser"], 65534);
        let TestCluster {
            home,
            ledger,
            control,
            ..
        } = cluster;
        drop((control, ledger));
        let abandoned = || known_runs(home.path()).unwrap().abandoned.pop();
        let abandoned = until("the ledger to be free", abandoned).await;
        // The ledger has the namespace.
        let deployer = configured(KubernetesConfig::default()).deployer;
        let report = deployer.reap(&abandoned).await.unwrap().to_string();
        assert!(report.starts_with("removed config map "), "{report}");
        let left = items(&format!(
            "-n {namespace} get pods -l trellis.run={}",
            abandoned.run()
        ));
        assert!(left.is_empty(), "{left:?}");
    };
    // At the same time, with the same names of nodes.
    tokio::join!(
        Box::pin(abandoned),
        contract::nodes_have_their_files_and_can_be_reached(backend.clone()),
        contract::saved_data_can_be_restored_on_the_same_and_on_another_node(backend.clone()),
    );
}

#[tokio::test]
#[ignore = "it starts 70 pods; `.ci/full kubernetes` runs it"]
async fn a_node_that_loses_its_peer_in_a_large_teardown_is_not_reported() {
    let backend = configured(KubernetesConfig {
        storage: Some("none".to_owned()),
        ..KubernetesConfig::default()
    });
    let cluster = TestCluster::new(backend).await;
    let leader = cluster.launch("A", &[], "obedient").await.peer_address;
    let launch = |name: String, command: NodeCommand| {
        let control = Arc::clone(&cluster.control);
        async move {
            control.place(&node(&name), &[]).await.unwrap();
            control.launch(&node(&name), &command).await.unwrap();
            let tail = async || control.log_tail(&node(&name), 1).await.unwrap().lines;
            while tail().await != ["up"] {
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        }
    };
    let (host, port) = (leader.host, leader.port);
    let follower = command(
        "bash",
        &[
            "-c",
            &format!("exec 3<>/dev/tcp/{host}/{port} && echo up; read <&3"),
        ],
    );
    // Each ends when its connection to the leader is closed.
    let nodes = (10..79).map(|number| launch(format!("B{number}"), follower.clone()));
    timeout(SOON * 5, nodes.collect::<JoinSet<_>>().join_all())
        .await
        .unwrap();
    cluster.control.halt().await.unwrap();
    for number in 10..79 {
        let name = node(&format!("B{number}"));
        let report = timeout(Duration::ZERO, cluster.control.exited(&name)).await;
        assert!(report.is_err(), "{name}: {report:?}");
    }
    cluster.control.teardown().await.unwrap();
}
