//! The readiness probes of an application file. They run outside the node.

use std::{fs, io, net::SocketAddr, path::Path, time::Duration};

use tokio::{io::AsyncReadExt as _, net::TcpStream};
use trellis_bootstrap::{BootstrapError, DynError, PortAccess, Probe, log_file};
use trellis_clock::timeout;
use trellis_domain::Endpoint;
use trellis_network::connect_past_relay;

use crate::{
    data::template::{self, Variables},
    file::ready::Ready,
    node::{client::NodeClient, log_scan},
    request::condition::Condition,
};

/// How long a probe may take, unless the file sets another limit.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// How long a connection must stay open: proxies of containers accept before the program listens, and then close.
const OPEN_FOR: Duration = Duration::from_millis(50);
/// The same for a port-forward, which closes only after a round trip to the cluster.
const FORWARD_OPEN_FOR: Duration = Duration::from_secs(1);
/// The state of a listening socket in `/proc/net/tcp`.
const LISTENING: &str = "0A";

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
                let answer = match client.send(request, variables, ANSWER_WITHIN).await {
                    Err(error) if node.is_managed() && error.is_not_installed() => {
                        return Err(BootstrapError::probe(node.name().clone(), error.into()).into());
                    }
                    answer => answer,
                };
                // The relay only reports a reset.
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
                let holds = match condition {
                    Some(condition) => {
                        let condition: Condition =
                            template::rendered(condition, variables)?.parse()?;
                        condition.holds(condition.value.find(&answer.value).as_ref())
                    }
                    None => request.confirms(&answer),
                };
                let is_ready = answer.is_success && holds;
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
                (
                    log_scan::has_since_start(&log, text)?,
                    format!(
                        "{text:?} is not logged; a program that buffers its output must flush it"
                    ),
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
        let kinds = if is_udp {
            ["udp", "udp6"]
        } else {
            ["tcp", "tcp6"]
        };
        let port = format!(":{:04X}", endpoint.address().port());
        return kinds.iter().any(|kind| {
            let sockets = fs::read_to_string(format!("/proc/net/{kind}"));
            has_socket(&sockets.unwrap_or_default(), &port, is_udp)
        });
    }
    is_udp || connects(endpoint, access).await
}

fn has_socket(sockets: &str, port: &str, is_udp: bool) -> bool {
    sockets.lines().skip(1).any(|line| {
        let mut columns = line.split_whitespace().skip(1);
        let local = columns.next().is_some_and(|local| local.ends_with(port));
        local && (is_udp || columns.nth(1) == Some(LISTENING))
    })
}

#[cfg(test)]
mod tests {
    use tokio::net::TcpListener;

    use super::*;

    #[test]
    fn only_listening_tcp_sockets_count() {
        let sockets = "  sl  local_address rem_address   st\n   0: 0100007F:1F90 00000000:0000 0A 0\n   1: 0100007F:1F91 0100007F:1F90 01 0\n";
        assert!(has_socket(sockets, ":1F90", false));
        assert!(!has_socket(sockets, ":1F91", false) && has_socket(sockets, ":1F91", true));
    }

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
