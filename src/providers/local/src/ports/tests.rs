//! Tests of the kernel's behaviour for ports that are bound without listening.

use std::{
    collections::BTreeSet,
    net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket},
    sync::Barrier,
    thread,
};

use proptest::prelude::*;

use super::*;
use crate::forks;

const HOST: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

/// Outside of the ephemeral ports, and small, so that the threads below compete for ports.
const CROWDED: RangeInclusive<u16> = 23_100..=23_199;

fn any() -> PortPool {
    PortPool::new(HOST, None)
}

fn tcp() -> HeldPort {
    any().reserve(Transport::Tcp).unwrap()
}

#[test]
fn a_server_can_listen_on_a_reserved_port_repeatedly() {
    let _none = forks::none();
    let port = tcp();
    for _ in 0..50 {
        let server = TcpListener::bind(port.address).unwrap();
        let client = TcpStream::connect(port.address).unwrap();
        // The server closes first, so its side stays in TIME_WAIT.
        drop((server.accept().unwrap(), server));
        drop(client);
    }
}

#[test]
fn a_reserved_port_refuses_connections() {
    let refused = TcpStream::connect(tcp().address).unwrap_err();
    assert_eq!(refused.kind(), io::ErrorKind::ConnectionRefused);
}

#[test]
fn a_listening_process_is_detected() {
    let _none = forks::none();
    let mut port = tcp();
    assert!(!port.reclaim());
    let listener = TcpListener::bind(port.address).unwrap();
    assert!(port.reclaim());
    drop(listener);
    let everywhere = TcpListener::bind((Ipv4Addr::UNSPECIFIED, port.number())).unwrap();
    assert!(port.reclaim());
    drop(everywhere);
    assert!(!port.reclaim());
}

#[test]
fn the_system_does_not_choose_a_reserved_port() {
    let held: Vec<HeldPort> = (0..200).map(|_| tcp()).collect();
    let held: BTreeSet<u16> = held
        .iter()
        .map(HeldPort::number)
        .zip(&held)
        .map(|(n, _)| n)
        .collect();
    assert_eq!(held.len(), 200);
    let server = TcpListener::bind((HOST, 0)).unwrap();
    let mut open = Vec::new();
    // More than the distance between reserved ports, so that a kernel that ignores them would choose some.
    for _ in 0..2000 {
        let reusing = socket(HOST, Transport::Tcp).unwrap();
        reusing.set_reuse_address(true).unwrap();
        reusing.bind(&SocketAddr::new(HOST, 0).into()).unwrap();
        let bound = reusing.local_addr().unwrap().as_socket().unwrap();
        let client = TcpStream::connect(server.local_addr().unwrap()).unwrap();
        let accepted = server.accept().unwrap();
        for given in [bound.port(), client.local_addr().unwrap().port()] {
            assert!(!held.contains(&given), "{given} was given out twice");
        }
        open.push(reusing);
        drop((client, accepted));
    }
}

/// All threads reserve ports, start servers on them and release them, in one narrow range and with ports of the system.
fn reserve_concurrently(transport: Transport) {
    let _none = forks::none();
    let barrier = Barrier::new(8);
    let reserved = Mutex::new(BTreeSet::new());
    thread::scope(|scope| {
        for number in 0..8 {
            let (barrier, reserved) = (&barrier, &reserved);
            scope.spawn(move || {
                // Each thread has its own pool, like concurrent harnesses.
                let pool = PortPool::new(HOST, (number % 2 == 0).then_some(CROWDED));
                barrier.wait();
                for _ in 0..300 {
                    let mut port = pool.reserve(transport).unwrap();
                    assert!(
                        reserved.lock().insert(port.number()),
                        "{} has two holders",
                        port.number()
                    );
                    if transport == Transport::Tcp {
                        assert!(!port.reclaim(), "{} is listened on", port.number());
                        drop(TcpListener::bind(port.address).unwrap());
                    }
                    reserved.lock().remove(&port.number());
                    drop(port);
                }
            });
        }
    });
}

#[test]
fn concurrent_reservations_never_share_a_tcp_port() {
    reserve_concurrently(Transport::Tcp);
}

#[test]
fn concurrent_reservations_never_share_a_udp_port() {
    reserve_concurrently(Transport::Udp);
}

#[test]
fn an_exhausted_range_is_an_error() {
    let pool = PortPool::new(HOST, Some(23_200..=23_202));
    let _all: Vec<HeldPort> = (0..3)
        .map(|_| pool.reserve(Transport::Tcp).unwrap())
        .collect();
    let error = pool.reserve(Transport::Tcp).unwrap_err();
    assert!(
        error.starts_with("none of 23200-23202 is free at 127.0.0.1"),
        "{error}"
    );
    let other = PortPool::new(HOST, Some(23_200..=23_202));
    other.reserve(Transport::Tcp).unwrap_err();
}

#[test]
fn a_foreign_address_is_an_error() {
    let error = PortPool::new("192.0.2.1".parse().unwrap(), None).reserve(Transport::Tcp);
    assert!(error.unwrap_err().contains("192.0.2.1"));
}

#[test]
fn a_udp_port_is_free_while_its_node_runs() {
    let _none = forks::none();
    let mut port = any().reserve(Transport::Udp).unwrap();
    UdpSocket::bind(port.address).unwrap_err();
    port.release_for_node();
    let node = UdpSocket::bind(port.address).unwrap();
    assert!(port.reclaim());
    drop(node);
    assert!(!port.reclaim());
    UdpSocket::bind(port.address).unwrap_err();
}

proptest! {
    #[test]
    fn no_two_holders_share_a_port(steps in proptest::collection::vec((any_step(), 0usize..8), 1..60)) {
        let _none = forks::none();
        let pools = [
            PortPool::new(HOST, Some(23_210..=23_219)),
            PortPool::new(HOST, Some(23_214..=23_222)),
            any(),
        ];
        let mut held: Vec<HeldPort> = Vec::new();
        for (step, which) in steps {
            match step {
                Step::Reserve => held.extend(pools[which % 3].reserve(Transport::Tcp)),
                Step::Release if !held.is_empty() => drop(held.swap_remove(which % held.len())),
                Step::Serve if !held.is_empty() => {
                    let port = &held[which % held.len()];
                    prop_assert!(TcpListener::bind(port.address).is_ok());
                }
                _ => {}
            }
            let distinct: BTreeSet<u16> = held.iter().map(HeldPort::number).collect();
            prop_assert_eq!(distinct.len(), held.len());
        }
    }
}

#[derive(Debug, Clone, Copy)]
enum Step {
    Reserve,
    Release,
    Serve,
}

fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![Just(Step::Reserve), Just(Step::Release), Just(Step::Serve)]
}
