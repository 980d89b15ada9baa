//! The readiness probes of an application file. They run outside the node.

use std::{io, net::SocketAddr, path::Path, time::Duration};

use tokio::{io::AsyncReadExt as _, net::TcpStream};
use trellis_bootstrap::{BootstrapError, DynError, PortAccess, Probe, log_file};
use trellis_clock::timeout;
use trellis_domain::Endpoint;
use trellis_network::connect_past_relay;
use trellis_os::sockets;
use trellis_requests::{Condition, Variables, template};

use crate::{
    file::ready::Ready,
    node::client::{NodeClient, Purpose},
};

/// How long a probe may take, unless the file sets another limit.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// How long a connection must stay open: proxies of containers accept before the program listens, and then close.
const OPEN_FOR: Duration = Duration::from_millis(50);
/// The same for a port-forward, which closes only after a round trip to the cluster.
const FORWARD_OPEN_FOR: Duration = Duration::from_secs(1);

impl Ready {
    /// Probes once. `logs` is the folder with the logs of the nodes.
    pub(crate) async fn probe(
        &self,
        client: &NodeClient,
        variables: &Variables,
        logs: Option<&Path>,
        access: PortAccess,
    ) -> Result<Probe, DynError> {
        let node = client.node();
        let endpoint = |port: &str| node.required_endpoint(port);
        let (is_ready, seen) = match self {
            Self::Answers(request, condition) => {
                let condition = condition
                    .as_ref()
                    .map(|it| template::rendered(it, variables))
                    .transpose()?;
                let condition = condition.map(|it| it.parse::<Condition>()).transpose()?;
                let narrowed = condition
                    .as_ref()
                    .map(|it| request.clone().narrowed_to(&it.value))
                    .transpose()?;
                let request = narrowed.as_ref().unwrap_or(request);
                let sent = client.send_for(Purpose::Ready, request, variables, ANSWER_WITHIN);
                let answer = match sent.await {
                    Err(error) if node.is_managed() && error.is_not_installed() => {
                        return Err(BootstrapError::probe(node.name().clone(), error.into()).into());
                    }
                    answer => answer,
                };
                // With network faults, a relay accepts every connection, so a closed port looks like a reset.
                // A direct connection tells them apart.
                if answer.is_err()
                    && let Some(port) = request.port()
                    && let Some(Err(_)) = past_relay(endpoint(port)?).await
                {
                    let address = endpoint(port)?.address();
                    return Err(format!(
                        "nothing listens on {address}; with network faults, a node must listen on {{{{ node.{port}.listen }}}} or on all addresses"
                    )
                    .into());
                }
                let shown = client.rendered(request, variables);
                let answer = answer.map_err(|error| {
                    let port = request.port().and_then(|port| node.endpoint(port));
                    let port = port.map(|it| format!(" at port {} ({})", it.name(), it.address()));
                    let error = readable::in_one_line(&error);
                    format!("{shown}{}: {error}", port.unwrap_or_default())
                })?;
                let is_ready = match condition {
                    Some(condition) => {
                        // A filter can make any value of an error in which it does not find its key.
                        let is_readable = answer.is_success
                            || answer.has_good_status() && request.filter.is_none();
                        is_readable && condition.holds(condition.value.find(&answer.value).as_ref())
                    }
                    None => request.confirms(&answer),
                };
                let filter = request.filter.as_ref().filter(|_| is_ready);
                if let Some(key) = filter.and_then(|it| it.misspelt_in(&answer.text)) {
                    return Ok(Probe::NotYet(format!(
                        "the answer to {shown} has no `.{key}`, but a similar key; check its spelling, or give it a default with `//`"
                    )));
                }
                (is_ready, format!("{shown} returned {answer}"))
            }
            Self::Connects(port) => {
                let connects = connects(endpoint(port)?, access).await;
                (connects, format!("port {port} does not accept connections"))
            }
            Self::Bound(port) => {
                let is_bound = is_bound(endpoint(port)?, access).await;
                (is_bound, format!("no process listens on port {port}"))
            }
            Self::Logged(text) => {
                let text = &template::rendered(text, variables)?;
                let logs = logs.ok_or("cannot read the log of the node")?;
                let log = log_file(logs, node.name());
                let hint = trellis_logs::unread_reason(&log);
                let hint = hint.as_deref().unwrap_or("a program that buffers its output must flush it, and a log file must be named in `logs`");
                (
                    trellis_logs::has_since_start(&log, text)?,
                    format!("{text:?} is not logged; {hint}"),
                )
            }
        };
        Ok(if is_ready {
            Probe::Ready
        } else {
            Probe::NotYet(seen)
        })
    }
}

/// Whether the port accepts a connection and keeps it.
async fn connects(endpoint: &Endpoint, access: PortAccess) -> bool {
    let open_for = match access {
        PortAccess::PortForward => FORWARD_OPEN_FOR,
        PortAccess::Local | PortAccess::Proxy => OPEN_FOR,
    };
    let address = endpoint.address();
    let address = (address.host(), address.port());
    let connecting = async {
        match past_relay(endpoint).await {
            Some(connected) => connected,
            None => TcpStream::connect(address).await,
        }
    };
    let Ok(Ok(mut stream)) = timeout(ANSWER_WITHIN, connecting).await else {
        return false;
    };
    match timeout(open_for, stream.read(&mut [0])).await {
        // Still open, without data.
        Err(_) => true,
        Ok(read) => read.is_ok_and(|bytes| bytes > 0),
    }
}

async fn past_relay(endpoint: &Endpoint) -> Option<io::Result<TcpStream>> {
    let address = endpoint.address();
    connect_past_relay(SocketAddr::new(
        address.host().parse().ok()?,
        address.port(),
    ))
    .await
}

/// Whether the port is bound: by the socket table for local nodes, otherwise by connecting. A remote UDP port cannot be checked and counts as bound.
async fn is_bound(endpoint: &Endpoint, access: PortAccess) -> bool {
    let is_udp = endpoint.url().expose().scheme() == "udp";
    if access == PortAccess::Local {
        let port = endpoint.address().port();
        return if is_udp {
            sockets::has_udp_port(port)
        } else {
            sockets::listening().any(|(address, _)| address.port() == port)
        };
    }
    is_udp || connects(endpoint, access).await
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn a_proxy_without_a_program_behind_it_does_not_count() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("tcp://{}", listener.local_addr().unwrap());
        let endpoint = Endpoint::new("peer".parse().unwrap(), &url).unwrap();
        let (connects_at_all, ()) = tokio::join!(connects(&endpoint, PortAccess::Proxy), async {
            drop(listener.accept().await.unwrap());
        });
        assert!(!connects_at_all);
        assert!(
            connects(&endpoint, PortAccess::Proxy).await,
            "the backlog keeps it open"
        );
        drop(listener);
        assert!(!connects(&endpoint, PortAccess::Proxy).await);
    }
}
