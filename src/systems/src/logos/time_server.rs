//! An SNTP server (RFC 4330) for one node.
//!
//! A Logos node reads the wall clock once, and then counts ticks. Only a time server corrects it after a pause, or passes on a wrong clock.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::UNIX_EPOCH,
};

use parking_lot::Mutex;
use tokio::{net::UdpSocket, task::JoinHandle};

const PACKET_BYTES: usize = 48;
const SECONDS_FROM_1900_TO_1970: i128 = 2_208_988_800;

/// In nanoseconds.
#[derive(Default)]
struct Offsets {
    current: i64,
    /// That of the last answer.
    told: Option<i64>,
}

/// It ends when it is dropped.
pub(super) struct TimeServer {
    pub(super) address: SocketAddr,
    offsets: Arc<Mutex<Offsets>>,
    task: JoinHandle<()>,
}

impl TimeServer {
    /// On a free port. Requires a tokio runtime.
    pub(super) fn start(host: IpAddr) -> io::Result<Self> {
        let socket = std::net::UdpSocket::bind((host, 0))?;
        socket.set_nonblocking(true)?;
        let offsets = Arc::default();
        Ok(Self {
            address: socket.local_addr()?,
            task: tokio::spawn(serve(UdpSocket::from_std(socket)?, Arc::clone(&offsets))),
            offsets,
        })
    }

    pub(super) fn set_offset(&self, offset_ns: i64) {
        self.offsets.lock().current = offset_ns;
    }

    pub(super) fn was_asked(&self) -> bool {
        self.offsets.lock().told.is_some()
    }

    /// Whether its client has yet to ask for a new offset.
    pub(super) fn has_news(&self) -> bool {
        let offsets = self.offsets.lock();
        offsets.told.is_some_and(|it| it != offsets.current)
    }
}

impl Drop for TimeServer {
    fn drop(&mut self) {
        self.task.abort();
    }
}

async fn serve(socket: UdpSocket, offsets: Arc<Mutex<Offsets>>) {
    let mut request = [0; PACKET_BYTES];
    while let Ok((length, client)) = socket.recv_from(&mut request).await {
        if length == PACKET_BYTES {
            let now = UNIX_EPOCH.elapsed().unwrap_or_default();
            let offset_ns = {
                let Offsets { current, told } = &mut *offsets.lock();
                *told.insert(*current)
            };
            let unix_ns = now.as_nanos().cast_signed() + i128::from(offset_ns);
            // The client asks again.
            let _ = socket.send_to(&answer(&request, unix_ns), client).await;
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

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn an_offset_is_news_until_the_client_has_asked_for_it() {
        let server = TimeServer::start([127, 0, 0, 1].into()).unwrap();
        let client = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        let seconds = async || {
            let mut packet = [0x23; PACKET_BYTES];
            client.send_to(&packet, server.address).await.unwrap();
            client.recv(&mut packet).await.unwrap();
            u32::from_be_bytes(packet.as_chunks().0[10])
        };
        let before = seconds().await;
        server.set_offset(-3_600_000_000_000);
        assert!(server.has_news());
        assert!((3_000..=3_600).contains(&before.wrapping_sub(seconds().await)));
        assert!(!server.has_news());
    }
}
