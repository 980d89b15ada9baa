//! Finds out whether batches of UDP datagrams cross the router. QUIC sends those.
//!
//! Before Linux 6.2, the header of a packet socket cannot describe such a batch, and the kernel drops it.

use std::{io, net::UdpSocket};

use socket2::{Domain, Type};

use crate::{
    Host, LocalNetwork, NetworkError, activation::CROSSES_WITHIN, control::During as _, sys,
};

const DATAGRAM_BYTES: u16 = 100;

/// Sends a batch through `network`, which is used up by that.
pub(crate) fn probe(network: LocalNetwork) -> Result<bool, NetworkError> {
    let add = |name: &str| network.add(&name.parse().expect("it is a node name"));
    let (from, to) = (add("PROBE_1")?, add("PROBE_2")?);
    batch_crosses(&from, &to).during("send a packet through the router")
}

fn batch_crosses(from: &Host, to: &Host) -> io::Result<bool> {
    let (sender, receiver) = sockets(from, to)?;
    if sys::batch_datagrams(&sender, DATAGRAM_BYTES).is_err() {
        // Programs cannot send batches on this kernel either.
        return Ok(true);
    }
    sender.send(&[0; 2 * DATAGRAM_BYTES as usize])?;
    // A single packet follows, so that a lost batch needs no timeout.
    sender.send(&[0])?;
    Ok(receive(&receiver)? == usize::from(DATAGRAM_BYTES))
}

/// The length of the next datagram.
fn receive(receiver: &UdpSocket) -> io::Result<usize> {
    receiver.recv(&mut [0; 2_000])
}

/// A sender that is connected to a receiver.
fn sockets(from: &Host, to: &Host) -> io::Result<(UdpSocket, UdpSocket)> {
    let receiver = to.socket(Domain::IPV4, Type::DGRAM)?;
    receiver.bind(&std::net::SocketAddr::from((to.address(), 0)).into())?;
    let sender = from.socket(Domain::IPV4, Type::DGRAM)?;
    sender.connect(&receiver.local_addr()?)?;
    receiver.set_read_timeout(Some(CROSSES_WITHIN))?;
    Ok((sender.into(), receiver.into()))
}

#[cfg(test)]
#[path = "../../../tests/support/skip.rs"]
mod skip;

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::{Impairment, Namespaces, NetworkControl as _, NetworkFault, router::Router};

    /// `None` where namespaces are denied.
    fn namespaces() -> Option<Arc<Namespaces>> {
        let created = Namespaces::create().and_then(|namespaces| {
            LocalNetwork::create(&namespaces)?.add(&"A".parse().unwrap())?;
            Ok(namespaces)
        });
        let skip = |error: &_| skip::skip(&format!("{error}; {}", Namespaces::REMEDY));
        created.inspect_err(skip).ok()
    }

    /// Sends 200 datagrams in batches of 10, and returns the number of frames that the router has seen.
    async fn frames_for_batches(network: &LocalNetwork, from: &Host, to: &Host) -> u64 {
        let (a, b) = ("A".parse().unwrap(), "B".parse().unwrap());
        let frames = async || network.counters().await.unwrap().link(&a, &b).sent;
        let (sender, receiver) = sockets(from, to).unwrap();
        let before = frames().await;
        sys::batch_datagrams(&sender, DATAGRAM_BYTES).unwrap();
        for _ in 0..20 {
            sender.send(&[7; 10 * DATAGRAM_BYTES as usize]).unwrap();
            for _ in 0..10 {
                assert_eq!(receive(&receiver).unwrap(), usize::from(DATAGRAM_BYTES));
            }
        }
        frames().await - before
    }

    fn hosts(network: &LocalNetwork) -> [Arc<Host>; 2] {
        ["A", "B"].map(|name| network.add(&name.parse().unwrap()).unwrap())
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn batches_cross_whole_from_linux_6_2() {
        let Some(namespaces) = namespaces() else {
            return;
        };
        let release = std::fs::read_to_string("/proc/sys/kernel/osrelease").unwrap();
        let numbers = release.split('.').map_while(|it| it.parse::<u32>().ok());
        let network = LocalNetwork::create(&namespaces).unwrap();
        let [a, b] = hosts(&network);
        let frames = frames_for_batches(&network, &a, &b).await;
        // An older kernel may have the change too.
        assert!(frames == 20 || numbers.lt([6, 2]), "{frames} on {release}");
    }

    #[test]
    fn the_probe_has_the_same_result_for_each_new_network() {
        let Some(namespaces) = namespaces() else {
            return;
        };
        let probe = || LocalNetwork::create(&namespaces).unwrap().passes_batches();
        let first = probe();
        std::thread::scope(|threads| {
            for _ in 0..4 {
                threads.spawn(|| (0..10).for_each(|_| assert_eq!(probe(), first)));
            }
        });
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn nodes_send_single_packets_if_the_kernel_drops_batches_also_after_a_fault() {
        let Some(namespaces) = namespaces() else {
            return;
        };
        let network = LocalNetwork::probed(&namespaces, Router::start_as_on_linux_6_1).unwrap();
        let [a, b] = hosts(&network);
        assert_eq!(frames_for_batches(&network, &a, &b).await, 200);

        let loss = Impairment::Loss("2 %".parse().unwrap());
        for faults in [
            vec![NetworkFault::Impair("A".parse().unwrap(), loss)],
            vec![],
        ] {
            network.apply(&faults.into_iter().collect()).await.unwrap();
        }
        assert_eq!(frames_for_batches(&network, &a, &b).await, 200);
    }
}
