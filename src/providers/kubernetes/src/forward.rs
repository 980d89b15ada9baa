//! Connections from the harness to pods: through the API server, or directly inside the cluster.

use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use futures::FutureExt as _;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    task::{JoinSet, unconstrained},
    time::sleep,
};
use tokio_util::sync::CancellationToken;
use tracing::debug;
use trellis_macros::async_trait;

use crate::api::{explain, is_inside};

/// A pod that may be replaced by another one.
#[async_trait]
pub(crate) trait Target: Send + Sync + 'static {
    /// The pods of its namespace.
    fn api(&self) -> &Api<Pod>;

    /// Waits until the current pod runs, and returns its name, with its address if that is known. `None` if there is none.
    async fn running(&self) -> Option<(String, Option<IpAddr>)>;
}

/// Forwards connections on a free port of the loopback to `port` of the current pod, until `end`. Without a running pod, a connection is closed at once, so that it does not count as an open port.
pub(crate) async fn forward(
    target: Arc<dyn Target>,
    port: u16,
    end: CancellationToken,
) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let address = listener.local_addr()?;
    tokio::spawn(end.run_until_cancelled_owned(accept(target, port, listener)));
    Ok(address)
}

async fn accept(target: Arc<dyn Target>, port: u16, listener: TcpListener) {
    const RETRY_AFTER: Duration = Duration::from_millis(100);
    // They end with the listener.
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            // An error affects only one connection.
            Ok((stream, _)) = listener.accept() => {
                connections.spawn(connect(target.clone(), port, stream));
            }
            Some(_) = connections.join_next() => {}
            else => sleep(RETRY_AFTER).await,
        }
    }
}

async fn connect(target: Arc<dyn Target>, port: u16, mut stream: TcpStream) {
    // An answer in several parts would wait for delayed acknowledgements.
    let _ = stream.set_nodelay(true);
    let Some((pod, ip)) = unconstrained(target.running()).now_or_never().flatten() else {
        return;
    };
    // Not the service: until the cluster routes its address, a connection leaves the cluster.
    if let Some(ip) = ip.filter(|_| is_inside()) {
        if let Ok(mut pod) = TcpStream::connect((ip, port)).await {
            let _ = pod.set_nodelay(true);
            let _ = copy_bidirectional(&mut stream, &mut pod).await;
        }
        return;
    }
    let mut forwarder = match target.api().portforward(&pod, &[port]).await {
        Ok(forwarder) => forwarder,
        Err(error) => {
            debug!(pod, port, error = explain(&error), "cannot forward a port");
            return;
        }
    };
    if let Some(mut inside) = forwarder.take_stream(port) {
        // Either side may close the connection at any time.
        let _ = copy_bidirectional(&mut stream, &mut inside).await;
    }
}
