//! An SNTP server (RFC 4330) for one node.
//!
//! A Logos node reads the wall clock once, and then counts ticks. Only a time server corrects it after a pause, or passes on a wrong clock.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering::Relaxed},
    },
    time::UNIX_EPOCH,
};

use tokio::{net::UdpSocket, task::JoinHandle};

const PACKET_BYTES: usize = 48;
const SECONDS_FROM_1900_TO_1970: i128 = 2_208_988_800;

/// It ends when it is dropped.
pub(super) struct TimeServer {
    pub(super) address: SocketAddr,
    offset_ns: Arc<AtomicI64>,
    task: JoinHandle<()>,
}

impl TimeServer {
    /// On a free port. Requires a tokio runtime.
    pub(super) fn start(host: IpAddr) -> io::Result<Self> {
        let socket = std::net::UdpSocket::bind((host, 0))?;
        socket.set_nonblocking(true)?;
        let offset_ns = Arc::default();
        Ok(Self {
            address: socket.local_addr()?,
            task: tokio::spawn(serve(UdpSocket::from_std(socket)?, Arc::clone(&offset_ns))),
            offset_ns,
        })
    }

    pub(super) fn set_offset(&self, offset_ns: i64) {
        self.offset_ns.store(offset_ns, Relaxed);
    }
}

impl Drop for TimeServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn serve(socket: UdpSocket, offset_ns: Arc<AtomicI64>) {
    let mut request = [0; PACKET_BYTES];
    while let Ok((length, client)) = socket.recv_from(&mut request).await {
        if length == PACKET_BYTES {
            let now_ns = UNIX_EPOCH
                .elapsed()
                .unwrap_or_default()
                .as_nanos()
                .cast_signed();
            // The client asks again.
            let _ = socket
                .send_to(
                    &answer(&request, now_ns + i128::from(offset_ns.load(Relaxed))),
                    client,
                )
                .await;
        }
    }
}

fn answer(request: &[u8; PACKET_BYTES], unix_ns: i128) -> Vec<u8> {
    const VERSION_BITS: u8 = 0b0011_1000;
    const SERVER_MODE: u8 = 4;
    const STRATUM: u8 = 1;
    // Seconds and their fraction, in 32 bits each.
    let time = ((unix_ns << 32) / 1_000_000_000 + (SECONDS_FROM_1900_TO_1970 << 32)).to_be_bytes();
    let (time, sent) = (&time[8..], &request[40..]);
    [
        &[request[0] & VERSION_BITS | SERVER_MODE, STRATUM][..],
        &[0; 14],
        time,
        sent,
        time,
        time,
    ]
    .concat()
}
