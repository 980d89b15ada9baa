//! The cost of messages: gRPC and WebSockets against `k6`, a stub against `nginx`, and waits on a growing stream.
//! It needs `k6` on `PATH`, and `apt-get install etcd-server nginx-light hey`.
//!
//! `cargo bench -p trellis --all-features --bench messages`. After `--`, the path of an installed command replaces the one that cargo builds.
//! The CPU time of a tool includes its start, and not its server.

mod command;
mod cpu;

use std::{
    fs,
    net::{SocketAddr, TcpListener, TcpStream},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    thread::{self, sleep},
    time::Duration,
};

use tokio_tungstenite::tungstenite::{Message, accept};

const ROUNDS: usize = 3;
const SECONDS: u32 = 5;
const RATE: u32 = 2_000;
/// The connections of `k6` and `hey`.
const CONNECTIONS: u32 = 20;
const STUB_REQUESTS: u32 = 100_000;
/// The first field of `stat` with the time of the process itself.
const OWN_FIELD: usize = 14;
const HEALTH: &str = r#"syntax = "proto3"; package grpc.health.v1;
    service Health { rpc Check(Asked) returns (Told); }
    message Asked { string service = 1; } message Told { int32 status = 1; }"#;

/// A server that ends when it is dropped.
struct Server(Child);

struct Bench<'a> {
    folder: &'a Path,
    command: PathBuf,
}

fn main() {
    let folder = tempfile::tempdir().expect("a folder can be created");
    let bench = Bench {
        folder: folder.path(),
        command: command::measured(),
    };
    bench.write(
        "apps/peer.toml",
        "image = 'none'\nports.http = 80\nready = ['tcp http']",
    );
    bench.grpc();
    let socket = serve_sockets();
    bench.socket(socket);
    bench.waits(socket);
    bench.stub();
}

impl Bench<'_> {
    fn grpc(&self) {
        let address = free_address();
        let url = format!("http://{address}");
        let mut etcd = self.tool("etcd");
        etcd.args([
            "--listen-client-urls",
            &url,
            "--advertise-client-urls",
            &url,
        ]);
        etcd.args(["--listen-peer-urls", &format!("http://{}", free_address())]);
        let _etcd = Server::start(etcd, address);
        self.write("health.proto", HEALTH);
        let script = format!(
            "import grpc from 'k6/net/grpc';
            const client = new grpc.Client();
            client.load(['.'], 'health.proto');
            export const options = {{ scenarios: {{ calls: {{
                executor: 'constant-arrival-rate', rate: {RATE}, duration: '{SECONDS}s', preAllocatedVUs: {CONNECTIONS} }} }} }};
            export default function () {{
                if (__ITER == 0) client.connect('{address}', {{ plaintext: true }});
                if (client.invoke('grpc.health.v1.Health/Check', {{}}).status != grpc.StatusOK) throw 'failed';
            }}"
        );
        let load = format!("grpc http:grpc.health.v1.Health/Check {RATE} times a second");
        self.compare("a gRPC call", address, &load, &script, "iterations");
    }

    fn socket(&self, address: SocketAddr) {
        let every_ms = 1_000 * CONNECTIONS / RATE;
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
        let load = format!("ws / {RATE} times a second:\n\"\"\"\n{{\"ping\": 1}}\n\"\"\"");
        self.compare(
            "a message and its reply",
            address,
            &load,
            &script,
            "ws_msgs_received",
        );
    }

    /// `counter` is the metric of `k6` that counts the answers.
    fn compare(&self, what: &str, address: SocketAddr, load: &str, script: &str, counter: &str) {
        self.write("k6.js", script);
        let steps = format!(
            "When I keep sending {load}\nAnd the cluster runs for {SECONDS} seconds\nThen no request has failed"
        );
        let rounds = [(); ROUNDS].map(|()| {
            let ours = self.scenario_us(address, &steps) / f64::from(RATE * SECONDS);
            let mut k6 = self.tool("k6");
            k6.args([
                "run",
                "--quiet",
                "--no-usage-report",
                "--address=",
                "--summary-export=k6.json",
                "k6.js",
            ]);
            let all_us = cpu_us(k6);
            let summary = fs::read(self.folder.join("k6.json")).expect("k6 has written it");
            let summary: serde_json::Value = serde_json::from_slice(&summary).expect("it is JSON");
            let count = summary["metrics"][counter]["count"].as_f64();
            (ours, all_us / count.expect("k6 has had answers"))
        });
        report(what, "k6", rounds);
    }

    fn waits(&self, address: SocketAddr) {
        for condition in ["/ containing last", r#"`any(. == "last")`"#] {
            let [few, many] = [2_000, 20_000].map(|count| {
                let steps =
                    format!("Then PEER answers ws /{count} with {condition} within 1 minute");
                self.scenario_us(address, &steps) / 1e3
            });
            let ratio = many / few;
            println!(
                "a wait for {condition}: {few:.0} ms, and {many:.0} ms for ten times the messages, ratio {ratio:.1}"
            );
        }
    }

    fn stub(&self) {
        let address = free_address();
        let config = format!(
            "daemon off; master_process off; pid pid; events {{}}
            http {{ access_log off; server {{ listen {address}; return 200 '{{}}'; }} }}"
        );
        self.write("nginx.conf", &config);
        let mut nginx = self.tool("/usr/sbin/nginx");
        nginx.args(["-e", "stderr", "-c", "nginx.conf", "-p", "."]);
        let nginx = Server::start(nginx, address);
        let mut up = self.tool(&self.command);
        let mut up = Server(
            up.args(["up", "stub", "--nodes", "1"])
                .spawn()
                .expect("it starts"),
        );
        let (pid, url) = loop {
            std::assert_matches!(up.0.try_wait(), Ok(None), "the cluster has ended");
            sleep(Duration::from_millis(200));
            let mut status = self.tool(&self.command);
            let status = status
                .args(["status", "--json"])
                .stdout(Stdio::piped())
                .output();
            let status = serde_json::from_slice(&status.expect("it starts").stdout);
            let status: serde_json::Value = status.unwrap_or_default();
            let node = &status[0]["nodes"][0];
            let pid = node["instance"]
                .as_str()
                .and_then(|it| it.trim_start_matches("pid ").parse().ok());
            if let Some((pid, url)) = pid.zip(node["endpoints"]["http"].as_str()) {
                break (pid, url.to_owned());
            }
        };
        let rounds = [(); ROUNDS].map(|()| {
            let theirs = self.served_us(nginx.0.id().into(), &format!("http://{address}"));
            (self.served_us(pid, &url), theirs)
        });
        let mut down = self.tool(&self.command);
        down.arg("down");
        cpu_us(down);
        report("a request to a stub", "nginx", rounds);
    }

    /// The CPU time of the server `pid` for one request.
    fn served_us(&self, pid: u64, url: &str) -> f64 {
        let before = cpu::ticks(&pid.to_string(), OWN_FIELD);
        let mut hey = self.tool("hey");
        let options = format!("-n {STUB_REQUESTS} -c {CONNECTIONS} -m POST -d {{\"cart\":1}}");
        hey.args(options.split(' '))
            .arg(format!("{}/charges", url.trim_end_matches('/')));
        cpu_us(hey);
        f64::from((cpu::ticks(&pid.to_string(), OWN_FIELD) - before) * cpu::TICK_MS) * 1e3
            / f64::from(STUB_REQUESTS)
    }

    fn scenario_us(&self, address: SocketAddr, steps: &str) -> f64 {
        let feature = format!(
            "Feature: F\nScenario: S\nGiven external nodes:\n| node | url |\n| PEER | http://{address} |\nAnd the nodes are ready\n{steps}"
        );
        self.write("bench.feature", &feature);
        let mut test = self.tool(&self.command);
        test.args(["test", "bench.feature"]);
        cpu_us(test)
    }

    fn tool(&self, program: impl AsRef<Path>) -> Command {
        let mut command = Command::new(program.as_ref());
        command.current_dir(self.folder);
        command.env("TRELLIS_STATE", self.folder.join("state"));
        command.stdout(Stdio::null()).stderr(Stdio::null());
        command
    }

    fn write(&self, file: &str, text: &str) {
        fs::create_dir_all(self.folder.join("apps")).expect("the folder is writable");
        fs::write(self.folder.join(file), text).expect("the folder is writable");
    }
}

impl Server {
    fn start(mut command: Command, address: SocketAddr) -> Self {
        let mut server = Self(command.spawn().expect("it is installed"));
        while TcpStream::connect(address).is_err() {
            std::assert_matches!(server.0.try_wait(), Ok(None), "{command:?} has ended");
            sleep(Duration::from_millis(10));
        }
        server
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// A WebSocket at `/COUNT` sends so many messages, about 2,000 a second, and then `last`. Each one returns what it gets.
fn serve_sockets() -> SocketAddr {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let address = listener.local_addr().expect("it is bound");
    let serve = |stream: TcpStream| -> Option<()> {
        let mut head = [0; 20];
        stream.peek(&mut head).ok()?;
        stream.set_nodelay(true).ok()?;
        let count = String::from_utf8_lossy(&head[5..])
            .split(' ')
            .next()?
            .parse();
        let mut socket = accept(stream).ok()?;
        if let Ok(count) = count {
            for id in 0_u32..count {
                socket
                    .send(Message::text(format!(r#"{{"id": {id}}}"#)))
                    .ok()?;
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

fn free_address() -> SocketAddr {
    let address = TcpListener::bind("127.0.0.1:0").and_then(|it| it.local_addr());
    address.expect("a port is free")
}

fn cpu_us(mut command: Command) -> f64 {
    let before = cpu::ticks_of_children();
    let output = command.stdout(Stdio::piped()).output();
    let output = output.expect("it is installed");
    let printed = String::from_utf8_lossy(&output.stdout);
    assert!(output.status.success(), "{command:?} has failed: {printed}");
    f64::from((cpu::ticks_of_children() - before) * cpu::TICK_MS) * 1e3
}

/// Prints the round with the median ratio.
fn report(what: &str, peer: &str, mut rounds: [(f64, f64); ROUNDS]) {
    rounds.sort_by(|a, b| (a.0 / a.1).total_cmp(&(b.0 / b.1)));
    let (ours, theirs) = rounds[ROUNDS / 2];
    let ratio = ours / theirs;
    println!("{what}: trellis {ours:.0} us, {peer} {theirs:.0} us, ratio {ratio:.2}");
}
