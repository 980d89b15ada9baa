//! Which nodes a request is meant for, in an application whose kinds have different ports.

use trellis_requests::Request;

use super::client::NodeClient;
use crate::file::{AppFile, ports_of};

impl AppFile {
    /// Whether its own nodes have the port `name`, whatever those of its kinds have.
    pub(crate) fn has_port(&self, name: &str) -> bool {
        self.ports.iter().any(|it| it.endpoint.as_str() == name)
    }

    /// The names of its ports and of those of its kinds.
    pub fn port_names(&self) -> impl Iterator<Item = &str> {
        let ports = self.all_kinds().flat_map(|file| &file.ports);
        ports.map(|port| port.endpoint.as_str())
    }
}

impl NodeClient {
    /// Whether the kind of its node has `request` and its port.
    #[doc(hidden)]
    pub fn takes_request(&self, request: &Request) -> bool {
        request.for_kind(self.node().kind.as_ref()).is_ok() && !self.lacks_port_of(request)
    }

    /// Whether `request` needs a port that only other kinds have.
    ///
    /// A port that no kind has is a mistake, and so is one that a borrowed node should have. Both are reported when the request is sent.
    #[doc(hidden)]
    pub fn lacks_port_of(&self, request: &Request) -> bool {
        let is_of_other_kinds = |port: &str| {
            self.node().kind.is_some()
                && !self.file.has_port(port)
                && self.cluster.file.port_names().any(|it| it == port)
        };
        match request.for_kind(self.node().kind.as_ref()) {
            Ok(own) => own.port().is_some_and(is_of_other_kinds),
            Err(_) => ports_of(request).iter().any(|it| is_of_other_kinds(it)),
        }
    }
}
