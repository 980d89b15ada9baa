//! The addresses of a node, as applications of 9009a13 read them.

use std::collections::BTreeMap;

use trellis_domain::EndpointName;

use crate::{Address, NodePlan};

/// Deprecated.
impl NodePlan {
    /// The address of the endpoint `name` for peers.
    #[deprecated = "use `port`, which also has the address to listen on"]
    pub fn address(&self, name: &str) -> Option<&Address> {
        self.port(name).ok().map(|port| &port.address)
    }

    /// The addresses for peers, by endpoint name.
    #[deprecated = "use the field `ports`"]
    pub fn addresses(&self) -> BTreeMap<EndpointName, Address> {
        self.as_peer().addresses
    }
}
