//! Why preflight rejects a scenario.

use std::fmt;

use thiserror::Error;
use trellis_domain::{NodeName, Refusal};

use crate::{Incompatibility, UnknownField, error::lines};

/// A rejected operation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PlannedRefusal {
    /// The step: file, line and text.
    pub step: String,
    /// The reason.
    pub refusal: Refusal,
}

/// A rejected scenario.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ValidationError {
    /// Operations that are not allowed or not supported.
    #[error("{} be carried out:{}", steps(.0), lines(.0, "\n  "))]
    Refused(Vec<PlannedRefusal>),
    /// Nodes on different networks.
    #[error("the nodes are incompatible:{}", lines(.0, "\n  "))]
    Incompatible(Vec<Incompatibility>),
    /// Unknown network identities in a scenario that does not allow them.
    #[error("some nodes do not report their whole network identity, which this scenario requires:{}", lines(.0, "\n  "))]
    Unknown(Vec<UnknownField>),
    /// A managed node in a container or pod, which has its own loopback addresses.
    #[error(
        "{node} has its own network and cannot reach {peer} at {address}; specify an address of {peer} that other machines can use, or run with `--on local`"
    )]
    Loopback {
        /// The managed node.
        node: NodeName,
        /// The borrowed node.
        peer: NodeName,
        /// Its address.
        address: String,
    },
}

fn steps(refusals: &[PlannedRefusal]) -> String {
    match refusals.len() {
        1 => "a step cannot".to_owned(),
        n => format!("{n} steps cannot"),
    }
}

impl fmt::Display for PlannedRefusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.step, self.refusal)
    }
}
