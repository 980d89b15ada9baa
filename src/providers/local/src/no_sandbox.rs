//! The types of `sandbox` for a system without namespaces. They have no values.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    process::Command,
    sync::Arc,
};

use trellis_bootstrap::{DiskChange, DynError, FaultSupport, NodePort, PortSpec, ProviderError};
use trellis_domain::{EndpointName, NodeName};
use trellis_network::{NetworkControl, NetworkError};

use crate::{errors::no_namespaces, ports::PortPool};

type Ports = BTreeMap<EndpointName, NodePort>;

#[derive(Debug)]
pub(crate) enum Sandbox {}

#[derive(Debug)]
pub(crate) enum NodeSandbox {}

impl Sandbox {
    pub(crate) fn create(_: FaultSupport) -> Result<Self, ProviderError> {
        Err(no_namespaces())
    }

    pub(crate) fn check(_: FaultSupport) -> Result<(), ProviderError> {
        Err(no_namespaces())
    }

    pub(crate) fn network(&self) -> Option<Arc<dyn NetworkControl>> {
        match *self {}
    }

    pub(crate) fn add(&self, _: &NodeName, _: &Path) -> Result<NodeSandbox, NetworkError> {
        match *self {}
    }
}

impl NodeSandbox {
    pub(crate) fn enter(&self, _: &mut Command) -> io::Result<()> {
        match *self {}
    }

    pub(crate) fn publish(&self, _: &PortPool, _: &[PortSpec]) -> Option<Result<Ports, DynError>> {
        match *self {}
    }

    pub(crate) fn data(&self) -> Option<PathBuf> {
        match *self {}
    }

    pub(crate) fn refuses_direct_io(&self) -> bool {
        match *self {}
    }

    pub(crate) fn change_disk(&self, _: DiskChange) -> Option<Result<(), NetworkError>> {
        match *self {}
    }
}
