//! Programs for tests and the benchmark: a node, a node with an independent child, and a harness that will be killed.

use std::{
    collections::BTreeMap,
    io::{Read as _, Write as _},
    net::TcpListener,
    path::PathBuf,
    process::ExitCode,
    sync::Arc,
    time::Duration,
};

use trellis_bootstrap::{ClusterRequest, Deployer as _, NodeCommand, RunLedger};
use trellis_domain::{
    Capability, Endpoint, NodeInventory, NodeName, NodeSighting, Operation, OptIns, Origin, Permit,
};
use trellis_local::{LocalConfig, LocalDeployer};

fn main() -> ExitCode {
    let args: Vec<String> = std::env::args().skip(1).collect();
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    match args[..] {
        ["serve", address] => serve(address),
        ["bind-without-reuse", address] => bind_without_reuse(address),
        ["wake-up-and-serve", address] => {
            wake_up();
            serve(address)
        }
        ["run", run, state, folder] => run_five_nodes(run, state.into(), folder.into()),
        _ => panic!("unknown arguments {args:?}"),
    }
}

/// Simulates the start of a real node: a wait for the disk, then computation.
fn wake_up() {
    const DISK: Duration = Duration::from_millis(60);
    const ROUNDS: u64 = 10_000_000;
    std::thread::sleep(DISK);
    // Dependent multiplications: about 10 ms on one core if optimised.
    let state = (0..ROUNDS).fold(1_u64, |state, round| {
        std::hint::black_box(state.wrapping_mul(6_364_136_223_846_793_005) ^ round)
    });
    std::hint::black_box(state);
}

/// Binds like a server that does not set `SO_REUSEADDR`, and ends.
fn bind_without_reuse(address: &str) -> ExitCode {
    let socket = tokio::net::TcpSocket::new_v4().unwrap();
    if let Err(error) = socket.bind(address.parse().unwrap()) {
        eprintln!("cannot bind {address}: {error}");
        return ExitCode::from(1);
    }
    ExitCode::SUCCESS
}

/// Answers every HTTP request with 200, or prints an error and ends with 1.
fn serve(address: &str) -> ExitCode {
    let listener = match TcpListener::bind(address) {
        Ok(listener) => listener,
        Err(error) => {
            eprintln!("cannot listen on {address}: {error}");
            return ExitCode::from(1);
        }
    };
    println!("listening on {address}");
    for stream in listener.incoming().flatten() {
        let mut stream = stream;
        // A closed connection is not an error.
        let _ = stream.read(&mut [0; 1024]);
        let _ = stream
            .write_all(b"HTTP/1.1 200 OK\r\ncontent-length: 2\r\nconnection: close\r\n\r\nok");
    }
    ExitCode::SUCCESS
}

/// A harness with five nodes, two of them paused. Each has a child in another process group, which neither group signals nor the parent-death signal ends. It then waits to be killed.
#[tokio::main]
async fn run_five_nodes(run: &str, state: PathBuf, folder: PathBuf) -> ExitCode {
    let request = ClusterRequest {
        network: format!("{run}-net"),
        reaches: Vec::new(),
        folder: folder.clone(),
        logs: folder.join("../logs"),
        ledger: Arc::new(RunLedger::open(&state, run.parse().unwrap()).unwrap()),
    };
    let deployer = LocalDeployer::new(LocalConfig::default());
    let control = deployer.open(request).await.unwrap();
    for number in 1..=5 {
        let name = format!("NODE_{number}").parse().unwrap();
        control.place(&name, &[]).await.unwrap();
        let command = NodeCommand {
            program: Some("/bin/sh".into()),
            image: None,
            args: vec![
                "-c".into(),
                "setsid sh -c 'touch data/up; exec sleep 601' & sleep 602 & wait".into(),
            ],
            env: BTreeMap::new(),
        };
        let instance = control.launch(&name, &command).await.unwrap();
        println!("{}", instance.label);
    }
    for number in 1..=5 {
        let up = folder.join(format!("nodes/NODE_{number}/data/up"));
        while !up.exists() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
    for number in 4..=5 {
        let name = format!("NODE_{number}").parse().unwrap();
        control.pause(&permit_to_pause(name)).await.unwrap();
    }
    println!("ready");
    std::future::pending().await
}

fn permit_to_pause(name: NodeName) -> Permit {
    let origin = Origin::Managed {
        deployer: "local".to_owned(),
    };
    let mut sighting = NodeSighting::new(name, origin);
    sighting.capabilities = [Capability::Pause].into_iter().collect();
    let endpoint = Endpoint::new("http".parse().unwrap(), "http://127.0.0.1:1").unwrap();
    sighting.endpoints.insert(endpoint);
    let mut inventory = NodeInventory::default();
    inventory.merge([sighting]).unwrap();
    let node = inventory.nodes().next().unwrap();
    Permit::check(node, Operation::Pause, &OptIns::default()).unwrap()
}
