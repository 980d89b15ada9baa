//! Connections from this machine to pods.

use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use tokio::{
    io::copy_bidirectional,
    net::{TcpListener, TcpStream},
    task::JoinSet,
    time::sleep,
};
use tokio_util::sync::CancellationToken;
use tracing::debug;

use crate::api::in_words;

/// A pod that may be replaced by another one.
#[async_trait]
pub(crate) trait Target: Send + Sync + 'static {
    /// The pods of its namespace.
    fn api(&self) -> &Api<Pod>;

    /// Waits until the current pod runs, and returns its name. `None` if there is none.
    async fn running(&self) -> Option<String>;
}

/// Forwards connections on a free port of the loopback to `port` of the current pod, until `end`. A connection waits for a pod that is starting.
pub(crate) async fn forward(
    target: Arc<dyn Target>,
    port: u16,
    end: CancellationToken,
) -> io::Result<SocketAddr> {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move {
        end.run_until_cancelled(accept(target, port, listener))
            .await
    });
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
    let Some(pod) = target.running().await else {
        return;
    };
    let mut forwarder = match target.api().portforward(&pod, &[port]).await {
        Ok(forwarder) => forwarder,
        Err(error) => {
            debug!(pod, port, error = in_words(&error), "cannot forward a port");
            return;
        }
    };
    if let Some(mut inside) = forwarder.take_stream(port) {
        // Either side may close the connection at any time.
        let _ = copy_bidirectional(&mut stream, &mut inside).await;
    }
}
