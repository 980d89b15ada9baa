//! The lifecycle of a node: place, launch, stop, kill, pause, start again. Tests for all backends are in `deployer-contract`.

mod support;

use std::{path::Path, time::Duration};

use deployer_contract::{SOON, command, http, node, permit, until};
use rustix::process::{Resource, getrlimit, setrlimit};
use support::{TestCluster, is_alive, sh, state};
use trellis_bootstrap::raise_open_files;
use trellis_domain::Operation;

/// A node with a child in its process group and a daemon without its group, parent and environment; all write their pids.
const FAMILY: &str = "sleep 611 & echo $! > data/child; \
     (setsid env -i /bin/sh -c 'echo $$ > data/stray; exec sleep 612' &); \
     echo $$ > data/leader; wait";

async fn family(cluster: &TestCluster, name: &str) -> [String; 3] {
    cluster.sh(name, FAMILY).await;
    [
        cluster.file(name, "leader").await,
        cluster.file(name, "child").await,
        cluster.file(name, "stray").await,
    ]
}

#[track_caller]
fn assert_gone(pids: &[String]) {
    for pid in pids {
        assert!(!is_alive(pid), "process {pid} still exists");
    }
}

#[tokio::test]
async fn a_node_runs_in_its_own_folder_with_a_clean_environment() {
    let cluster = TestCluster::new().await;
    let placement = cluster
        .sh(
            "NODE_1",
            "pwd; env | sort; cat; echo error >&2; echo done > data/up; sleep 600",
        )
        .await;
    cluster.file("NODE_1", "up").await;
    let home = cluster.folder.join("nodes/NODE_1");
    assert_eq!(placement.data_dir, home.join("data"));
    // From the file, because a log tail shortens long lines such as search paths.
    let log = cluster
        .control
        .log_tail(&"NODE_1".parse().unwrap(), 1)
        .await
        .unwrap()
        .source;
    let log = std::fs::read_to_string(log).unwrap();
    let (tmp, log): (Vec<&str>, Vec<&str>) =
        log.lines().partition(|line| line.starts_with("TMPDIR="));
    let tmp = Path::new(tmp[0].trim_start_matches("TMPDIR="));
    assert_eq!(tmp.canonicalize().unwrap(), home.join("tmp"));
    assert!(
        tmp.as_os_str().len() < 60,
        "no room for the name of a socket"
    );
    let home = home.display();
    let path = std::env::var("PATH").unwrap();
    let libraries = std::env::var("LD_LIBRARY_PATH").ok();
    let mut expected = vec![
        format!("HOME={home}"),
        "LANG=C.UTF-8".to_owned(),
        format!("PATH={path}"),
        format!("PWD={home}"),
        "RUST_BACKTRACE=1".to_owned(),
        format!("TRELLIS_CLUSTER={}-net", cluster.ledger.run()),
        "TRELLIS_NODE=NODE_1".to_owned(),
        format!("TRELLIS_RUN={}", cluster.ledger.run()),
    ];
    expected.extend(libraries.map(|path| format!("LD_LIBRARY_PATH={path}")));
    expected.sort();
    expected.insert(0, home.to_string());
    expected.push("error".to_owned());
    assert_eq!(log, expected);
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn nodes_get_the_original_limit_of_open_files() {
    const SOFT: u64 = 512;
    let mut limit = getrlimit(Resource::Nofile);
    limit.current = Some(SOFT);
    setrlimit(Resource::Nofile, limit).unwrap();
    raise_open_files();
    assert_eq!(getrlimit(Resource::Nofile).current, limit.maximum);
    let cluster = TestCluster::new().await;
    cluster
        .sh("NODE_1", "ulimit -n > data/limit; sleep 600")
        .await;
    assert_eq!(cluster.file("NODE_1", "limit").await, SOFT.to_string());
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_missing_program_is_named_with_advice() {
    let cluster = TestCluster::new().await;
    let plain = cluster.home.path().join("plain");
    std::fs::write(&plain, "").unwrap();
    let plain = plain.to_str().unwrap();
    for (program, hint) in [
        ("no-such-program-here", "put its folder on PATH"),
        ("/no/such/program", "build it or correct the path"),
        (plain, "make it executable: chmod +x"),
    ] {
        let name = deployer_contract::unique("N").parse().unwrap();
        cluster.control.place(&name, &[http()]).await.unwrap();
        let error = cluster
            .control
            .launch(&name, &command(program, &[]))
            .await
            .unwrap_err();
        let text = error.to_string();
        assert!(text.contains(program) && text.contains(hint), "{text}");
    }
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_stop_ends_the_node_and_its_children() {
    let cluster = TestCluster::new().await;
    let pids = family(&cluster, "NODE_1").await;
    let report = cluster.stop("NODE_1", SOON).await;
    assert!(!report.forced, "{report:?}");
    assert_gone(&pids);
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_stop_reaches_the_paused_server_of_a_start_script() {
    let cluster = TestCluster::new().await;
    let server = "trap \"echo flushed; exit\" TERM; echo $$ > data/server; sleep 613 & wait";
    let script = format!("setsid sh -c '{server}' & wait");
    cluster.sh("NODE_1", &script).await;
    let server = cluster.file("NODE_1", "server").await;
    let pause = permit("NODE_1", Operation::Pause);
    cluster.control.pause(&pause).await.unwrap();
    let report = cluster.stop("NODE_1", SOON).await;
    assert!(!report.forced, "{report:?}");
    assert_eq!(cluster.log("NODE_1").await, ["flushed"]);
    assert_gone(&[server]);
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_stop_is_forced_if_a_child_ignores_it() {
    let cluster = TestCluster::new().await;
    let script = "setsid sh -c 'trap \"\" TERM; echo $$ > data/server; exec sleep 614' & wait";
    cluster.sh("NODE_1", script).await;
    let server = cluster.file("NODE_1", "server").await;
    let report = cluster.stop("NODE_1", Duration::from_millis(200)).await;
    assert!(report.forced, "{report:?}");
    assert_gone(&[server]);
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_kill_ends_the_node_and_its_children() {
    let cluster = TestCluster::new().await;
    let pids = family(&cluster, "NODE_1").await;
    cluster
        .control
        .kill(&permit("NODE_1", Operation::Kill))
        .await
        .unwrap();
    assert_gone(&pids);
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_pause_includes_the_children_of_the_node() {
    let cluster = TestCluster::new().await;
    let [leader, child, stray] = family(&cluster, "NODE_1").await;
    let neighbour = family(&cluster, "NODE_2").await;
    let states = || [state(&leader), state(&child), state(&stray)];
    cluster
        .control
        .pause(&permit("NODE_1", Operation::Pause))
        .await
        .unwrap();
    assert_eq!(states(), [Some('T'); 3]);
    assert!(neighbour.iter().all(|pid| state(pid) != Some('T')));
    cluster
        .control
        .resume(&permit("NODE_1", Operation::Resume))
        .await
        .unwrap();
    assert!(!states().contains(&Some('T')) && is_alive(&leader));
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_paused_node_can_be_killed() {
    let cluster = TestCluster::new().await;
    let pids = family(&cluster, "NODE_1").await;
    cluster
        .control
        .pause(&permit("NODE_1", Operation::Pause))
        .await
        .unwrap();
    cluster
        .control
        .kill(&permit("NODE_1", Operation::Kill))
        .await
        .unwrap();
    assert_gone(&pids);
    cluster.control.teardown().await.unwrap();
}

#[tokio::test]
async fn a_teardown_ends_all_processes_and_can_be_repeated() {
    let cluster = TestCluster::new().await;
    let mut pids = Vec::new();
    for name in ["NODE_1", "NODE_2", "NODE_3"] {
        pids.extend(family(&cluster, name).await);
    }
    cluster
        .control
        .pause(&permit("NODE_2", Operation::Pause))
        .await
        .unwrap();
    // A running operation does not delay the teardown.
    let (control, stubborn) = (
        cluster.control.clone(),
        sh("trap '' TERM; echo up > data/up; sleep 600 & wait; wait"),
    );
    control.place(&node("NODE_4"), &[]).await.unwrap();
    control.launch(&node("NODE_4"), &stubborn).await.unwrap();
    cluster.file("NODE_4", "up").await;
    let stopping = tokio::spawn(async move {
        control
            .stop(&permit("NODE_4", Operation::Stop), Duration::from_hours(1))
            .await
    });
    let begun = std::time::Instant::now();
    cluster.control.teardown().await.unwrap();
    assert!(begun.elapsed() < SOON);
    assert_gone(&pids);
    assert!(!cluster.folder.exists());
    let _ = stopping.await.unwrap();
    cluster.control.teardown().await.unwrap();
    let TestCluster {
        ledger, control, ..
    } = cluster;
    drop(control);
    let ledger = std::sync::Arc::into_inner(ledger).unwrap();
    assert_eq!(ledger.close().unwrap(), []);
}

#[tokio::test]
async fn a_dropped_control_kills_the_processes_and_keeps_the_files() {
    let cluster = TestCluster::new().await;
    let [leader, child, stray] = family(&cluster, "NODE_1").await;
    let TestCluster {
        control,
        folder,
        home,
        ledger,
    } = cluster;
    drop(control);
    until("the processes to end", || {
        (!is_alive(&leader) && !is_alive(&child)).then_some(())
    })
    .await;
    assert!(folder.join("nodes/NODE_1/data/leader").exists());
    assert!(is_alive(&stray), "only the label leads to it");
    drop(ledger);
    // A process that another test is starting has a copy of the lock until it runs its program.
    let run = until("the ledger to be unlocked", || {
        let mut known = trellis_bootstrap::known_runs(home.path()).unwrap();
        known.abandoned.pop()
    })
    .await;
    support::reap(&run).await.unwrap();
    assert!(!is_alive(&stray) && !folder.exists());
}
