//! The cost and the accuracy of network faults, each against its baseline in the same run.
//!
//! `cargo bench -p tests --bench network`. The rows about the start of a cluster need `etcd`.

use std::{
    io::{Read as _, Write as _},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket},
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use socket2::{Domain, Socket, Type};
use trellis::{
    LocalConfig, LocalDeployer, StepResult,
    network::{Impairment, NetworkControl as _, NetworkFault},
    scenario::{DeployScenario as _, NetworkFaults, Scenario, Topology},
};
use trellis_network::{Host, LocalNetwork, Namespaces};

/// The file that `trellis init etcd` writes.
const ETCD: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../src/systems/apps/etcd.toml");
const ROUNDS: usize = 5;
const SECOND: Duration = Duration::from_secs(1);

/// A sender and a receiver: in two namespaces, or on the loopback.
#[derive(Clone, Copy)]
struct Pair<'a>(Option<[&'a Host; 2]>);

fn main() -> StepResult {
    trellis::systems::serve_as_node();
    measure()
}

#[tokio::main]
async fn measure() -> StepResult {
    let network = LocalNetwork::create(&Namespaces::create()?)?;
    let (a, b) = (network.add(&"A".parse()?)?, network.add(&"B".parse()?)?);
    let (bare, routed) = (Pair(None), Pair(Some([&a, &b])));
    let [plain, through] = medians(|| [bare, routed].map(|it| it.throughput(SECOND) / 1e9));
    let ratio = through / plain;
    println!(
        "TCP Gbit/s: loopback {plain:.1}, router {through:.1}, ratio {ratio:.2} (goal >= 0.35)"
    );
    let [plain, through] = medians(|| [bare, routed].map(|it| it.round_trip_ms(2_000)));
    let added = through - plain;
    println!(
        "round trip ms: loopback {plain:.3}, router {through:.3}, added {added:.3} (goal < 0.2)"
    );

    let impair = async |impairment| {
        let fault = NetworkFault::Impair("A".parse()?, impairment);
        StepResult::Ok(network.apply(&[fault].into_iter().collect()).await?)
    };
    for millis in [2, 10, 100] {
        let (delay, jitter) = (Duration::from_millis(millis.into()), Duration::ZERO);
        impair(Impairment::Delay { delay, jitter }).await?;
        accuracy(
            "delay ms",
            millis,
            (routed.round_trip_ms(11) - through) / 2.0,
        );
    }
    for percent in [5, 30] {
        impair(Impairment::Loss(percent.to_string().parse()?)).await?;
        accuracy("loss %", percent, routed.loss_percent());
    }
    for megabits in [1, 10, 100] {
        impair(Impairment::Rate(format!("{megabits} Mbit/s").parse()?)).await?;
        accuracy("rate Mbit/s", megabits, routed.throughput(5 * SECOND) / 1e6);
    }
    println!("lost by overload: {}", network.counters().await?.overload());
    // 30 etcd nodes overload a small machine, also without namespaces.
    for (name, app, nodes) in [("etcd", ETCD, 3), ("openraft-kv", "openraft-kv", 30)] {
        let mut times = [Vec::new(), Vec::new()];
        // The random election timeout of etcd needs more rounds.
        for round in 0..6 * ROUNDS {
            times[round % 2].push(boot_seconds(app, nodes, round % 2 == 1).await?);
        }
        let [plain, routed] = times.map(median);
        let ratio = routed / plain;
        println!(
            "boot of {nodes} {name} nodes, s: plain {plain:.2}, namespaces {routed:.2}, ratio {ratio:.2} (goal <= 1.25)"
        );
    }
    Ok(())
}

fn accuracy(what: &str, asked: u32, measured: f64) {
    let error = (measured / f64::from(asked) - 1.0) * 100.0;
    println!("{what}: asked {asked}, measured {measured:.2}, {error:+.1} % (goal within 10 %)");
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

fn medians(measure: impl Fn() -> [f64; 2]) -> [f64; 2] {
    let rounds: Vec<[f64; 2]> = (0..ROUNDS).map(|_| measure()).collect();
    [0, 1].map(|side| median(rounds.iter().map(|round| round[side]).collect()))
}

/// The time until all nodes are ready, including the check of the backend.
async fn boot_seconds(app: &str, nodes: usize, has_faults: bool) -> StepResult<f64> {
    let mut scenario = Scenario::builder("boot")
        .topology(Topology::full_mesh(nodes))
        .application(trellis::applications().find(app)?)
        .run_for(Duration::from_millis(10));
    if has_faults {
        let soon = Duration::from_millis(1);
        scenario = scenario.workload(NetworkFaults::isolations(soon..soon, soon));
    }
    let scenario = scenario.build()?;
    let begun = Instant::now();
    let runner = LocalDeployer::new(LocalConfig::default())
        .deploy(&scenario)
        .await?;
    let took = begun.elapsed();
    runner.run().await?;
    Ok(took.as_secs_f64())
}

impl Pair<'_> {
    fn sockets(self, kind: Type) -> [Socket; 2] {
        [0, 1].map(|side| {
            let (socket, ip) = match self.0.map(|hosts| hosts[side]) {
                Some(host) => (host.socket(Domain::IPV4, kind), host.address()),
                None => (Socket::new(Domain::IPV4, kind, None), Ipv4Addr::LOCALHOST),
            };
            let socket = socket.unwrap();
            socket.bind(&SocketAddr::from((ip, 0)).into()).unwrap();
            socket
        })
    }

    fn connection(self) -> (TcpStream, TcpStream) {
        let [client, server] = self.sockets(Type::STREAM);
        server.listen(1).unwrap();
        client.connect(&server.local_addr().unwrap()).unwrap();
        let (server, _) = TcpListener::from(server).accept().unwrap();
        (client.into(), server)
    }

    /// Bits of payload a second, as the receiver counts them.
    fn throughput(self, time: Duration) -> f64 {
        let (client, mut server) = self.connection();
        let client = Arc::new(client);
        let sender = Arc::clone(&client);
        let sending = thread::spawn(move || {
            let block = vec![0; 128 << 10];
            while (&*sender).write_all(&block).is_ok() {}
        });
        let (begun, mut buffer, mut bytes) = (Instant::now(), vec![0; 128 << 10], 0.0);
        while begun.elapsed() < time {
            bytes += f64::from(u32::try_from(server.read(&mut buffer).unwrap()).unwrap());
        }
        let rate = bytes * 8.0 / begun.elapsed().as_secs_f64();
        client.shutdown(std::net::Shutdown::Both).unwrap();
        sending.join().unwrap();
        rate
    }

    /// The median of `count` exchanges of one byte.
    fn round_trip_ms(self, count: usize) -> f64 {
        let (mut client, mut server) = self.connection();
        thread::spawn(move || {
            while server
                .read_exact(&mut [0])
                .and_then(|()| server.write_all(&[0]))
                .is_ok()
            {}
        });
        let exchange = |_| {
            let begun = Instant::now();
            client.write_all(&[0]).unwrap();
            client.read_exact(&mut [0]).unwrap();
            begun.elapsed().as_secs_f64() * 1e3
        };
        median((0..count).map(exchange).collect())
    }

    /// The share of datagrams that do not arrive. They are sent in bursts that fit all buffers.
    fn loss_percent(self) -> f64 {
        const BURSTS: u32 = 400;
        const BURST: u32 = 100;
        let [sender, receiver] = self.sockets(Type::DGRAM).map(UdpSocket::from);
        sender.connect(receiver.local_addr().unwrap()).unwrap();
        receiver
            .set_read_timeout(Some(Duration::from_millis(5)))
            .unwrap();
        let mut received = 0_u32;
        for _ in 0..BURSTS {
            (0..BURST).for_each(|_| drop(sender.send(&[0])));
            while receiver.recv(&mut [0]).is_ok() {
                received += 1;
            }
        }
        100.0 - f64::from(received) * 100.0 / f64::from(BURSTS * BURST)
    }
}
