//! The ports of nodes. A fault gives the name of a port, and packets have its number, which may differ on each node.

use serde::{Deserialize, Serialize};
use trellis_domain::EndpointName;

/// A port of a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NamedPort {
    name: EndpointName,
    number: u16,
    is_udp: bool,
}

impl NamedPort {
    /// The port `name`, which other nodes reach at `number`.
    pub fn new(name: EndpointName, number: u16, is_udp: bool) -> Self {
        Self {
            name,
            number,
            is_udp,
        }
    }
}

/// The name of the port with this `number`.
///
/// The protocol only chooses between two ports with one number, because many programs use TCP and UDP on a port that is declared once.
pub(crate) fn name_of(ports: &[NamedPort], number: u16, is_udp: bool) -> Option<&EndpointName> {
    let numbered = ports.iter().filter(|port| port.number == number);
    let best = numbered.max_by_key(|port| port.is_udp == is_udp);
    best.map(|port| &port.name)
}
