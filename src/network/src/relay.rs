//! Relays carry TCP connections and UDP datagrams into a network namespace or out of it. They bypass the router, so no rule applies to them.

use std::{
    collections::{BTreeMap, HashMap},
    io,
    net::SocketAddr,
    sync::{Arc, Weak},
    time::Duration,
};

use parking_lot::Mutex;
use socket2::{Domain, SockRef, Socket, Type};
use tokio::{
    io::copy_bidirectional_with_sizes,
    net::{TcpListener, TcpSocket, TcpStream, UdpSocket},
    task::{JoinSet, spawn_blocking},
    time::{sleep, timeout},
};
use tokio_util::task::AbortOnDropHandle;

/// The size of the largest datagram, and of the buffers of a connection.
const BUFFER_BYTES: usize = 64 << 10;
/// How long a UDP client is remembered after the last answer to it.
const IDLE_MAX: Duration = Duration::from_mins(2);
/// The number of UDP clients of one port; datagrams of further ones are dropped.
const CLIENTS_MAX: usize = 1_024;
/// The pause after an error of the listening socket, such as a lack of descriptors.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// Opens an unconnected socket on the far side. May block.
pub(crate) type Open = Arc<Opener>;
type Opener = dyn Fn(Domain, Type) -> io::Result<Socket> + Send + Sync;

/// The ports of nodes that this process relays. Their addresses are unique on the machine.
static PUBLISHED: Mutex<BTreeMap<SocketAddr, Weak<Opener>>> = Mutex::new(BTreeMap::new());

/// A relay of one port. Dropping it ends it and its connections.
pub(crate) type Relay = AbortOnDropHandle<()>;

/// Relays what arrives at the bound socket `near` to `target`. Requires a tokio runtime.
pub(crate) fn start(near: Socket, target: SocketAddr, open: Open) -> io::Result<Relay> {
    const BACKLOG: i32 = 4_096;
    near.set_nonblocking(true)?;
    let task = if near.r#type()? == Type::STREAM {
        near.listen(BACKLOG)?;
        tokio::spawn(accept(TcpListener::from_std(near.into())?, target, open))
    } else {
        let near = Arc::new(UdpSocket::from_std(near.into())?);
        tokio::spawn(forward_datagrams(near, target, open))
    };
    Ok(AbortOnDropHandle::new(task))
}

/// Makes `address` known to [`connect_past_relay`] for as long as `open` lives.
pub(crate) fn publish(address: SocketAddr, open: &Open) {
    let mut published = PUBLISHED.lock();
    published.retain(|_, open| open.strong_count() > 0);
    published.insert(address, Arc::downgrade(open));
}

/// Connects to the node itself if this process relays `address`; `None` otherwise.
///
/// A relay accepts before it knows whether the node listens, so only this connection shows that.
pub async fn connect_past_relay(address: SocketAddr) -> Option<io::Result<TcpStream>> {
    let open = PUBLISHED.lock().get(&address)?.upgrade()?;
    Some(connect_far(open, address).await)
}

async fn connect_far(open: Open, target: SocketAddr) -> io::Result<TcpStream> {
    let far = far_socket(open, target, Type::STREAM).await?;
    TcpSocket::from_std_stream(far.into()).connect(target).await
}

async fn far_socket(open: Open, target: SocketAddr, kind: Type) -> io::Result<Socket> {
    let socket = spawn_blocking(move || open(Domain::for_address(target), kind)).await??;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

async fn accept(listener: TcpListener, target: SocketAddr, open: Open) {
    let mut connections = JoinSet::new();
    loop {
        let Ok((mut near, _)) = listener.accept().await else {
            sleep(RETRY_AFTER).await;
            continue;
        };
        while connections.try_join_next().is_some() {}
        let open = Arc::clone(&open);
        connections.spawn(async move {
            if connect(&mut near, target, open).await.is_err() {
                // A reset, so that the client does not take it for an empty answer.
                let _ = SockRef::from(&near).set_linger(Some(Duration::ZERO));
            }
        });
    }
}

async fn connect(near: &mut TcpStream, target: SocketAddr, open: Open) -> io::Result<()> {
    let mut far = connect_far(open, target).await?;
    // An answer in several parts would wait for delayed acknowledgements.
    near.set_nodelay(true)?;
    far.set_nodelay(true)?;
    copy_bidirectional_with_sizes(near, &mut far, BUFFER_BYTES, BUFFER_BYTES).await?;
    Ok(())
}

/// Gives each client a socket of its own on the far side, so that answers find their way back.
async fn forward_datagrams(near: Arc<UdpSocket>, target: SocketAddr, open: Open) {
    let mut clients: HashMap<SocketAddr, Weak<UdpSocket>> = HashMap::new();
    let (mut answers, mut buffer) = (JoinSet::new(), vec![0; BUFFER_BYTES]);
    loop {
        let Ok((length, client)) = near.recv_from(&mut buffer).await else {
            sleep(RETRY_AFTER).await;
            continue;
        };
        let mut far = clients.get(&client).and_then(Weak::upgrade);
        if far.is_none() {
            while answers.try_join_next().is_some() {}
            clients.retain(|_, far| far.strong_count() > 0);
            if clients.len() < CLIENTS_MAX
                && let Ok(new) = connect_datagrams(target, Arc::clone(&open)).await
            {
                clients.insert(client, Arc::downgrade(&new));
                answers.spawn(answer(Arc::clone(&new), Arc::clone(&near), client));
                far = Some(new);
            }
        }
        if let Some(far) = far {
            // UDP promises no delivery.
            let _ = far.send(&buffer[..length]).await;
        }
    }
}

async fn connect_datagrams(target: SocketAddr, open: Open) -> io::Result<Arc<UdpSocket>> {
    let far = far_socket(open, target, Type::DGRAM).await?;
    far.connect(&target.into())?;
    Ok(Arc::new(UdpSocket::from_std(far.into())?))
}

async fn answer(far: Arc<UdpSocket>, near: Arc<UdpSocket>, client: SocketAddr) {
    let mut buffer = vec![0; BUFFER_BYTES];
    while let Ok(received) = timeout(IDLE_MAX, far.recv(&mut buffer)).await {
        // An error reports an earlier datagram that nothing received.
        if let Ok(length) = received {
            let _ = near.send_to(&buffer[..length], client).await;
        }
    }
}
