//! Real packets between network namespaces, through the router.

#[path = "../../../tests/support/skip.rs"]
mod skip;

use std::{
    fs,
    io::{self, Read as _, Write as _},
    net::{Ipv4Addr, SocketAddr, TcpListener, TcpStream, UdpSocket},
    os::unix::fs::MetadataExt as _,
    process::Command,
    sync::Arc,
    thread,
    time::{Duration, Instant},
};

use socket2::{Domain, Socket, Type};
use trellis_domain::NodeName;
use trellis_network::{
    Disk, Host, Impairment, LocalNetwork, NamedPort, Namespaces, NetworkControl as _, NetworkFault,
    NetworkState,
};

/// Longer than any wait on a busy machine.
const SOON: Duration = Duration::from_secs(30);

struct Fixture {
    namespaces: Arc<Namespaces>,
    network: LocalNetwork,
    a: Arc<Host>,
    b: Arc<Host>,
}

fn node(name: &str) -> NodeName {
    name.parse().unwrap()
}

/// Two nodes, A and B; `None` where namespaces are denied.
fn fixture() -> Option<Fixture> {
    let created = Namespaces::create().and_then(|namespaces| {
        let network = LocalNetwork::create(&namespaces)?;
        Ok(Fixture {
            a: network.add(&node("A"))?,
            b: network.add(&node("B"))?,
            network,
            namespaces,
        })
    });
    if let Err(error) = &created {
        skip::skip(&format!("{error}; {}", Namespaces::REMEDY));
    }
    created.ok()
}

impl Fixture {
    async fn apply(&self, faults: impl IntoIterator<Item = NetworkFault>) {
        let state = faults.into_iter().collect();
        self.network.apply(&state).await.unwrap();
    }

    /// Waits until the router has seen `count` packets from A to B.
    async fn counters_after(&self, count: u64) -> trellis_network::LinkCounters {
        let deadline = Instant::now() + SOON;
        loop {
            let counters = self.network.counters().await.unwrap();
            let link = counters.link(&node("A"), &node("B"));
            if link.sent >= count {
                return link;
            }
            assert!(Instant::now() < deadline, "{counters:?}");
            thread::yield_now();
        }
    }

    /// The output of a shell script that runs as a node.
    fn shell(&self, script: &str) -> String {
        let mut shell = Command::new("sh");
        self.namespaces.enter(&mut shell, Some(&self.a)).unwrap();
        let output = shell.args(["-c", script]).output().unwrap();
        String::from_utf8([output.stdout, output.stderr].concat()).unwrap()
    }
}

fn bind(socket: Socket, address: impl Into<SocketAddr>) -> Socket {
    socket.bind(&address.into().into()).unwrap();
    socket.set_read_timeout(Some(SOON)).unwrap();
    socket
}

fn udp(host: &Host) -> UdpSocket {
    let socket = host.socket(Domain::IPV4, Type::DGRAM).unwrap();
    bind(socket, (host.address(), 0)).into()
}

fn listen(host: &Host, port: u16) -> TcpListener {
    let socket = host.socket(Domain::IPV4, Type::STREAM).unwrap();
    let socket = bind(socket, (host.address(), port));
    socket.listen(8).unwrap();
    socket.into()
}

fn connect(host: &Host, address: SocketAddr) -> io::Result<TcpStream> {
    let socket = host.socket(Domain::IPV4, Type::STREAM)?;
    socket.connect_timeout(&address.into(), SOON)?;
    socket.set_read_timeout(Some(SOON))?;
    Ok(socket.into())
}

fn send(from: &UdpSocket, to: &UdpSocket, text: &str) {
    let to = to.local_addr().unwrap();
    from.send_to(text.as_bytes(), to).unwrap();
}

fn receive(socket: &UdpSocket) -> String {
    let mut buffer = vec![0; 1 << 16];
    let length = socket.recv(&mut buffer).unwrap();
    String::from_utf8_lossy(&buffer[..length]).into_owned()
}

/// Sends `bytes` through a connection, and checks that all arrive.
fn transfer(mut from: TcpStream, mut to: TcpStream, bytes: usize) {
    let sent: Vec<u8> = (0..=250).cycle().take(bytes).collect();
    let mut received = vec![0; bytes];
    thread::scope(|scope| {
        scope.spawn(|| from.write_all(&sent).unwrap());
        to.read_exact(&mut received).unwrap();
    });
    assert!(sent == received);
}

fn impair(impairment: Impairment) -> NetworkFault {
    NetworkFault::Impair(node("A"), impairment)
}

fn delay(delay: Duration) -> NetworkFault {
    let jitter = Duration::ZERO;
    impair(Impairment::Delay { delay, jitter })
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cut_drops_one_direction_until_it_is_healed() {
    let Some(net) = fixture() else { return };
    let (a, b) = (udp(&net.a), udp(&net.b));
    let (from, to) = (node("A"), node("B"));
    net.apply([NetworkFault::Cut { from, to }]).await;
    send(&a, &b, "dropped");
    send(&b, &a, "the other way");
    assert_eq!(receive(&a), "the other way");
    assert_eq!(net.counters_after(1).await.to_string(), "1 sent, 1 cut");
    net.apply([]).await;
    let fragmented = "x".repeat(20_000);
    send(&a, &b, &fragmented);
    assert_eq!(receive(&b), fragmented);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fault_on_one_port_spares_the_other_ports_and_the_other_protocol() {
    let Some(net) = fixture() else { return };
    let a = udp(&net.a);
    let gossip = udp(&net.b);
    let other = udp(&net.b);
    let address = gossip.local_addr().unwrap();
    let listener = listen(&net.b, address.port());
    let port = |name: &str, is_udp| NamedPort::new(name.parse().unwrap(), address.port(), is_udp);
    let ports = vec![port("gossip", true), port("http", false)];
    net.network.name_ports(&node("B"), ports).await.unwrap();
    let whole = NetworkFault::Isolate(node("A"));
    let cut = whole.clone().on_port("gossip".parse().ok());
    net.apply([cut.clone(), delay(Duration::from_millis(1))])
        .await;

    let three_fragments = "x".repeat(4_000);
    send(&a, &gossip, &three_fragments);
    send(&gossip, &a, "dropped");
    send(&a, &other, "there");
    send(&other, &a, "back");
    assert_eq!([receive(&other), receive(&a)], ["there", "back"]);
    transfer(
        connect(&net.a, address).unwrap(),
        listener.accept().unwrap().0,
        1_000,
    );
    let counters = net.network.counters().await.unwrap();
    let credited = |fault| NetworkState::default().counters_of(fault, &counters).cut;
    assert_eq!([credited(&cut), credited(&whole)], [4, 0], "{counters:?}");

    net.apply([]).await;
    send(&a, &gossip, "healed");
    assert_eq!(receive(&gossip), "healed");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_isolation_applies_to_a_node_that_is_added_later() {
    let Some(net) = fixture() else { return };
    net.apply([NetworkFault::Isolate(node("A"))]).await;
    let late = net.network.add(&node("C")).unwrap();
    let (a, b, c) = (udp(&net.a), udp(&net.b), udp(&late));
    send(&c, &a, "dropped");
    send(&c, &b, "passed");
    assert_eq!(receive(&b), "passed");
    let counters = net.network.counters().await.unwrap();
    assert_eq!(counters.link(&node("C"), &node("A")).cut, 1);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_node_gets_its_first_datagram_and_no_other_is_counted() {
    const NODES: u64 = 40;
    // The kernel activates links late while other networks change theirs.
    let nets: Option<Vec<_>> = (0..8).map(|_| fixture()).collect();
    let Some(nets) = nets else { return };
    thread::scope(|threads| {
        for net in &nets {
            threads.spawn(|| {
                let a = udp(&net.a);
                for _ in 0..NODES {
                    let late = net.network.add(&node("C")).unwrap();
                    let c = udp(&late);
                    send(&a, &c, "first");
                    assert_eq!(receive(&c), "first");
                }
            });
        }
    });
    for net in &nets {
        let counters = net.network.counters().await.unwrap();
        assert_eq!(counters.link(&node("A"), &node("C")).sent, NODES);
        assert_eq!(counters.link(&node("C"), &node("A")).sent, 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn tcp_stays_intact_under_every_impairment() {
    let Some(net) = fixture() else { return };
    let listener = listen(&net.b, 0);
    let loss = impair(Impairment::Loss("2 %".parse().unwrap()));
    let rate = impair(Impairment::Rate("80 Mbit/s".parse().unwrap()));
    // Not before Linux 6.2.
    let mut has_batches = false;
    for fault in [
        None,
        Some(delay(Duration::from_millis(2))),
        Some(loss),
        Some(rate),
    ] {
        net.apply(fault.clone()).await;
        let client = connect(&net.a, listener.local_addr().unwrap()).unwrap();
        let (server, peer) = listener.accept().unwrap();
        assert_eq!(peer.ip(), net.a.address());
        let before = net.counters_after(0).await;
        transfer(client, server, 2 << 20);
        let during = net.counters_after(0).await.since(&before);
        let is_batched = during.sent < (2 << 20) / 1_500;
        let Some(fault) = fault else {
            has_batches = is_batched;
            continue;
        };
        assert!(fault.touched(&during) > 0, "{fault}: {during}");
        let keeps_batches = has_batches && during.delayed > 0;
        assert_eq!(is_batched, keeps_batches, "{fault}: {during}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_delay_holds_a_packet_back_and_healing_releases_it() {
    let Some(net) = fixture() else { return };
    let (a, b) = (udp(&net.a), udp(&net.b));
    net.apply([delay(Duration::from_millis(200))]).await;
    let sent = Instant::now();
    send(&a, &b, "late");
    assert_eq!(receive(&b), "late");
    assert!(sent.elapsed() >= Duration::from_millis(200));
    net.apply([delay(Duration::from_mins(1))]).await;
    send(&a, &b, "held");
    assert_eq!(net.counters_after(2).await.delayed, 2);
    net.apply([]).await;
    assert_eq!(receive(&b), "held");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_harness_reaches_an_isolated_node_at_its_own_address() {
    let Some(net) = fixture() else { return };
    net.apply([NetworkFault::Isolate(node("A"))]).await;
    let publish = |kind| {
        let socket = Socket::new(Domain::IPV4, kind, None).unwrap();
        let socket = bind(socket, (net.a.address(), 0));
        let address = socket.local_addr().unwrap().as_socket().unwrap();
        net.a.publish(socket).unwrap();
        address
    };
    let address = publish(Type::STREAM);
    let closed = TcpStream::connect(address).and_then(|mut stream| stream.read(&mut [0]));
    assert_eq!(closed.unwrap_err().kind(), io::ErrorKind::ConnectionReset);
    let listener = listen(&net.a, address.port());
    let client = TcpStream::connect(address).unwrap();
    let (server, peer) = listener.accept().unwrap();
    assert_eq!(peer.ip(), Ipv4Addr::LOCALHOST);
    transfer(client, server, 1 << 20);

    let address = publish(Type::DGRAM);
    let server: UdpSocket = bind(net.a.socket(Domain::IPV4, Type::DGRAM).unwrap(), address).into();
    let client = Socket::new(Domain::IPV4, Type::DGRAM, None).unwrap();
    let client: UdpSocket = bind(client, (Ipv4Addr::LOCALHOST, 0)).into();
    send(&client, &server, "question");
    let (_, asker) = server.recv_from(&mut [0; 16]).unwrap();
    server.send_to(b"answer", asker).unwrap();
    assert_eq!(receive(&client), "answer");
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_reach_declared_addresses_outside_and_no_others() {
    let Some(net) = fixture() else { return };
    for (name, ip) in [("localhost", "127.0.0.1"), ("127.9.9.9", "127.9.9.9")] {
        let outside = TcpListener::bind((ip, 0)).unwrap();
        let address = outside.local_addr().unwrap();
        assert!(connect(&net.a, address).is_err());
        net.network.reach(name, address.port()).await.unwrap();
        let late = net.network.add(&node("C")).unwrap();
        for host in [&net.a, &late] {
            let client = connect(host, address).unwrap();
            transfer(client, outside.accept().unwrap().0, 100);
        }
    }
    let host = fs::read_to_string("/etc/hosts").unwrap();
    assert_eq!(
        net.shell("cat /etc/hosts"),
        host + "\n127.0.0.1 localhost\n"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_keeps_its_user_and_its_working_directory() {
    let Some(net) = fixture() else { return };
    let user = rustix::process::geteuid().as_raw();
    let folder = std::env::current_dir().unwrap();
    let expected = format!("{user}\n{}\n", folder.display());
    assert_eq!(net.shell("id -u; pwd -P"), expected);
    let devices = net.shell("cat /proc/net/dev");
    assert!(devices.contains(" wire:"), "{devices}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_disk_is_limited_filled_and_freed() {
    let Some(net) = fixture() else { return };
    let home = tempfile::tempdir().unwrap();
    let mut disk = Disk::mount(&net.namespaces, home.path()).unwrap();
    let write = |name: &str, mebibytes: u32| {
        let (file, bytes) = (home.path().join(name), mebibytes << 20);
        let script = format!(
            "head -c {bytes} /dev/zero 2>&- >{} && echo ok",
            file.display()
        );
        net.shell(&script) == "ok\n"
    };
    disk.fill().unwrap();
    assert!(!write("a", 1));
    disk.free().unwrap();
    assert!(write("a", 20));
    let error = disk.limit(8 << 20).unwrap_err().to_string();
    assert!(error.contains("holds 20 MiB to 8 MiB: choose a"), "{error}");
    disk.fill().unwrap();
    disk.limit(24 << 20).unwrap();
    assert!(!write("b", 1));
    disk.free().unwrap();
    assert!(write("b", 4) && !write("c", 1));
    assert!(disk.free().is_err());
    assert_eq!(fs::read(disk.path().join("b")).unwrap().len(), 4 << 20);
    assert_eq!(fs::read_dir(home.path()).unwrap().count(), 0);
}

/// A node must not find free space after a write has failed for the lack of it.
#[tokio::test]
async fn a_disk_gives_no_space_back_while_it_is_filled_beside_a_writer() {
    let Some(net) = fixture() else { return };
    let home = tempfile::tempdir().unwrap();
    let mut disk = Disk::mount(&net.namespaces, home.path()).unwrap();
    disk.limit(64 << 20).unwrap();
    let mut file = fs::File::create(disk.path().join("a")).unwrap();
    let free_mebibytes = |file: &fs::File| {
        let disk = rustix::fs::fstatvfs(file).unwrap();
        (disk.f_bavail * disk.f_frsize) >> 20
    };
    let mut least = free_mebibytes(&file);
    thread::scope(|scope| {
        let filling = scope.spawn(|| disk.fill().unwrap());
        while !filling.is_finished() {
            let _ = file.write(&[1; 256]);
            let free = free_mebibytes(&file);
            // A write may reserve a huge page for a moment.
            assert!(free <= least + 4, "{free} MiB are free after {least} MiB");
            least = least.min(free);
        }
    });
    let error = file.write_all(&[1; 16_384]).unwrap_err();
    assert_eq!(error.kind(), io::ErrorKind::StorageFull);
}

/// A process that another thread is starting has a copy of each descriptor, until it runs its program.
#[tokio::test]
async fn a_disk_is_freed_while_its_descriptors_have_copies() {
    let Some(net) = fixture() else { return };
    let home = tempfile::tempdir().unwrap();
    let mut disk = Disk::mount(&net.namespaces, home.path()).unwrap();
    disk.limit(8 << 20).unwrap();
    disk.fill().unwrap();
    let device = fs::metadata(disk.path()).unwrap().dev();
    let copies: Vec<fs::File> = fs::read_dir("/proc/self/fd")
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .filter(|path| fs::metadata(path).is_ok_and(|it| it.is_file() && it.dev() == device))
        .map(|path| fs::File::options().write(true).open(path).unwrap())
        .collect();
    assert!(!copies.is_empty());
    disk.free().unwrap();
    let file = home.path().join("a");
    let script = format!("echo text >{} && echo ok", file.display());
    assert_eq!(net.shell(&script), "ok\n");
}
