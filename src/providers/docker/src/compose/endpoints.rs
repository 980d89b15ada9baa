//! The endpoints of a container: the ports that it publishes, and the container itself.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use bollard::models::ContainerInspectResponse;
use trellis_bootstrap::{Address, DynError};
use trellis_domain::{EndpointName, NodeHandle};

use super::model::ServicePort;
use crate::container::{PublishedPort, addresses};

/// The endpoint with the name of the container. It also identifies services without ports.
const CONTAINER: &str = "container";

/// The endpoints of the TCP ports `numbers`, which are in the order of the file.
///
/// A port has the name that the file gives it. Without one, the first is `http`, the port of requests that name none, and each other is `tcp-9000`.
///
/// # Errors
/// A port name that is not valid for an endpoint.
pub(super) fn ports(
    numbers: impl IntoIterator<Item = u16>,
    specified: &[ServicePort],
) -> Result<Vec<PublishedPort>, DynError> {
    let mut is_first = true;
    let port = |number: u16| {
        let specified = specified.iter().find(|port| port.target == number);
        let (name, protocol) = specified.map_or((None, None), |port| {
            (port.name.clone(), port.app_protocol.clone())
        });
        let name = match name {
            Some(name) => name,
            None if mem::take(&mut is_first) => "http".to_owned(),
            None => format!("tcp-{number}"),
        };
        Ok(PublishedPort {
            endpoint: name.parse()?,
            scheme: protocol.unwrap_or_else(|| "http".to_owned()),
            inside: format!("{number}/tcp"),
        })
    };
    let mut seen = BTreeSet::new();
    let numbers = numbers.into_iter().filter(|number| seen.insert(*number));
    numbers.map(port).collect()
}

/// The TCP ports that a container publishes.
pub(super) fn published(container: &ContainerInspectResponse) -> BTreeSet<u16> {
    let settings = container.network_settings.as_ref();
    let ports = settings.and_then(|settings| settings.ports.as_ref());
    let published = ports.into_iter().flatten().filter(|(_, at)| at.is_some());
    published
        .filter_map(|(port, _)| port.strip_suffix("/tcp")?.parse().ok())
        .collect()
}

/// The endpoint of the container `name`.
pub(super) fn container_endpoint(name: &str) -> (EndpointName, Address) {
    let address = Address {
        host: name.to_owned(),
        port: 0,
        scheme: "docker".into(),
    };
    (CONTAINER.parse().expect("it is an endpoint name"), address)
}

/// The addresses of a running container for the harness.
pub(super) fn all_addresses(
    name: &str,
    ports: &[PublishedPort],
    container: &ContainerInspectResponse,
) -> BTreeMap<EndpointName, Address> {
    let mut all = addresses(ports, container);
    all.extend([container_endpoint(name)]);
    all
}

/// The name of the container that runs a node.
pub(super) fn container_of(node: &NodeHandle) -> Result<String, DynError> {
    let endpoint = node.required_endpoint(CONTAINER)?;
    let url = endpoint.url().expose();
    Ok(url.host_str().unwrap_or_default().to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn ports_are_named_by_the_file_or_by_their_number() {
        let ip = |ip: &str, port: &str| json!({"HostIp": ip, "HostPort": port});
        let container = serde_json::from_value(json!({"NetworkSettings": {"Ports": {
            "80/tcp": [ip("0.0.0.0", "32768"), ip("::", "32768")],
            "81/tcp": [ip("10.0.0.1", "32769")],
            "9000/tcp": [ip("127.0.0.1", "32770")],
            "53/udp": [ip("127.0.0.1", "32771")],
            "5432/tcp": null,
        }}}))
        .unwrap();
        let admin = ServicePort {
            name: Some("admin".to_owned()),
            target: 81,
            protocol: None,
            app_protocol: Some("https".to_owned()),
        };
        let ports = ports(published(&container), &[admin]).unwrap();
        let addresses = all_addresses("shop-Web_1", &ports, &container);
        let shown = addresses.iter().map(|(name, address)| {
            let endpoint = address.endpoint(name.clone()).unwrap();
            format!("{name}={}", endpoint.url().expose())
        });
        assert_eq!(
            shown.collect::<Vec<_>>(),
            [
                "admin=https://10.0.0.1:32769/",
                "container=docker://shop-Web_1:0",
                "http=http://127.0.0.1:32768/",
                "tcp-9000=http://127.0.0.1:32770/"
            ]
        );
    }
}
