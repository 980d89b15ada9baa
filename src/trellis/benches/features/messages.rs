//! Waits on a growing stream, and load of WebSocket messages and gRPC calls. The costs leave out the server.

use std::{
    fs,
    net::{SocketAddr, TcpListener, TcpStream},
    thread::{self, sleep},
    time::Duration,
};

use tokio_tungstenite::tungstenite::{Message, accept};

use crate::{Case, Cost, Project, measure::free_address};

pub(crate) const CASES: &[Case] = &[
    Case::new(
        "streams: messages before a text",
        2_000,
        EMPTY,
        |project, count| wait(project, count, "/ containing last"),
    ),
    Case::new(
        "streams: messages under a filter",
        2_000,
        EMPTY,
        |project, count| wait(project, count, r#"`any(. == "last")`"#),
    ),
    Case::new("load: WebSocket messages in 5 s", 1_000, "k6", socket),
    Case::new("load: gRPC calls in 5 s", 1_000, "k6", grpc),
];

const EMPTY: &str = "the wait for a first message";
const SECONDS: usize = 5;
/// Those of `k6`.
const CONNECTIONS: usize = 20;
const HEALTH: &str = r#"syntax = "proto3"; package grpc.health.v1;
    service Health { rpc Check(Asked) returns (Told); }
    message Asked { string service = 1; } message Told { int32 status = 1; }"#;

fn wait(project: &Project, count: usize, condition: &str) -> [Cost; 2] {
    [count, 0].map(|count| {
        let step = format!("Then PEER answers ws / with {condition} within 1 minute");
        project.scenario_with_peer(serve_sockets(Some(count)), &step)
    })
}

fn socket(project: &Project, count: usize) -> [Cost; 2] {
    let address = serve_sockets(None);
    let rate = count / SECONDS;
    let every_ms = 1_000 * CONNECTIONS / rate;
    let script = format!(
        "import {{ WebSocket }} from 'k6/experimental/websockets';
        export const options = {{ vus: {CONNECTIONS}, iterations: {CONNECTIONS} }};
        export default function () {{
            const socket = new WebSocket('ws://{address}/');
            socket.onmessage = () => {{}};
            socket.onopen = () => {{
                const timer = setInterval(() => socket.send('{{\"ping\": 1}}'), {every_ms});
                setTimeout(() => {{ clearInterval(timer); socket.close(); }}, {SECONDS}000);
            }};
        }}"
    );
    let load = format!("ws / {rate} times a second:\n\"\"\"\n{{\"ping\": 1}}\n\"\"\"");
    let [ours, k6] = beside_k6(project, address, &load, &script);
    [ours, scaled(project, k6, "ws_msgs_received", count)]
}

fn grpc(project: &Project, count: usize) -> [Cost; 2] {
    let (_etcd, address) = project.serve(&format!(
        "exec etcd --listen-client-urls http://ADDRESS --advertise-client-urls http://ADDRESS --listen-peer-urls http://{}",
        free_address()
    ));
    project.write("health.proto", HEALTH);
    let rate = count / SECONDS;
    let script = format!(
        "import grpc from 'k6/net/grpc';
        const client = new grpc.Client();
        client.load(['.'], 'health.proto');
        export const options = {{ scenarios: {{ calls: {{
            executor: 'constant-arrival-rate', rate: {rate}, duration: '{SECONDS}s', preAllocatedVUs: {CONNECTIONS} }} }} }};
        export default function () {{
            if (__ITER == 0) client.connect('{address}', {{ plaintext: true }});
            if (client.invoke('grpc.health.v1.Health/Check', {{}}).status != grpc.StatusOK) throw 'failed';
        }}"
    );
    let load = format!("grpc http:grpc.health.v1.Health/Check {rate} times a second");
    let [ours, k6] = beside_k6(project, address, &load, &script);
    [ours, scaled(project, k6, "iterations", count)]
}

fn beside_k6(project: &Project, address: SocketAddr, load: &str, script: &str) -> [Cost; 2] {
    project.write("k6.js", script);
    let steps = format!(
        "When I keep sending {load}\nAnd the cluster runs for {SECONDS} seconds\nThen no request has failed"
    );
    let k6 = "k6 run --quiet --no-usage-report --address= --summary-export=k6.json k6.js";
    [
        project.scenario_with_peer(address, &steps),
        project.shell(k6),
    ]
}

/// `k6` leaves out what it cannot send in time. This is its `cost` for `count` answers, which its metric `counter` counts.
fn scaled(project: &Project, mut cost: Cost, counter: &str, count: usize) -> Cost {
    let summary = fs::read(project.path("k6.json")).expect("k6 has written it");
    let summary: serde_json::Value = serde_json::from_slice(&summary).expect("it is JSON");
    let answers = summary["metrics"][counter]["count"].as_f64();
    let all = cost.cpu * u32::try_from(count).expect("it is small");
    cost.cpu = all.div_f64(answers.expect("k6 has had answers"));
    cost
}

/// Each WebSocket returns what it gets. Before that, it may send a `count` of messages, about 2,000 a second, and then `last`.
fn serve_sockets(count: Option<usize>) -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let address = listener.local_addr().expect("it is bound");
    let serve = move |stream: TcpStream| -> Option<()> {
        stream.set_nodelay(true).ok()?;
        let mut socket = accept(stream).ok()?;
        if let Some(count) = count {
            for id in 0..count {
                socket.send(format!(r#"{{"id": {id}}}"#).into()).ok()?;
                sleep(Duration::from_micros(440));
            }
            socket.send(Message::text("last")).ok()?;
        }
        loop {
            let message = socket.read().ok()?;
            socket.send(message).ok()?;
        }
    };
    thread::spawn(move || {
        for stream in listener.incoming().flatten() {
            thread::spawn(move || serve(stream));
        }
    });
    address
}
