//! Batches of UDP datagrams between two test nodes, as QUIC sends them.

use std::io;

use tokio::{net::UdpSocket, time::timeout};

use crate::cluster::{SOON, ask};

const BATCHES: usize = 5;
const BATCH_DATAGRAMS: usize = 10;
const DATAGRAM_BYTES: u16 = 1_200;

/// Makes the node at `peer` send batches, and says how many of their datagrams arrive.
pub(crate) async fn receive_from(peer: &str) -> io::Result<String> {
    let towards_peer = UdpSocket::bind("0.0.0.0:0").await?;
    towards_peer.connect(peer).await?;
    let socket = UdpSocket::bind((towards_peer.local_addr()?.ip(), 0)).await?;
    let request = format!("send-batch {}", socket.local_addr()?);
    let (mut count, mut buffer) = (0, [0; 2 * DATAGRAM_BYTES as usize]);
    for _ in 0..BATCHES {
        ask(peer, &request).await?;
        for _ in 0..BATCH_DATAGRAMS {
            match timeout(SOON / 4, socket.recv(&mut buffer)).await {
                Ok(Ok(length)) if length == usize::from(DATAGRAM_BYTES) => count += 1,
                other => return Ok(format!("{other:?} after {count} datagrams")),
            }
        }
    }
    Ok(format!("{count} datagrams"))
}

/// Sends one batch.
pub(crate) async fn send_to(address: &str) -> io::Result<String> {
    let socket = UdpSocket::bind("0.0.0.0:0").await?;
    trellis_network::batch_datagrams(&socket, DATAGRAM_BYTES)?;
    let batch = [7; BATCH_DATAGRAMS * DATAGRAM_BYTES as usize];
    socket.send_to(&batch, address).await?;
    Ok("sent".to_owned())
}
