//! A schema, and the search for a method in it.

use std::sync::Arc;

use prost_reflect::{DescriptorPool, MethodDescriptor};
use protox::file::File;
use trellis_requests::{
    RequestError,
    grpc::{Method, Schema},
};
use trellis_settings::suggest;

use crate::method::Described;

/// The standard health service, which many servers have without reflection.
const HEALTH: &str = r#"syntax = "proto3";
package grpc.health.v1;
service Health {
  rpc Check(HealthCheckRequest) returns (HealthCheckResponse);
  rpc Watch(HealthCheckRequest) returns (stream HealthCheckResponse);
}
message HealthCheckRequest { string service = 1; }
message HealthCheckResponse {
  enum ServingStatus { UNKNOWN = 0; SERVING = 1; NOT_SERVING = 2; SERVICE_UNKNOWN = 3; }
  ServingStatus status = 1;
}"#;

#[derive(Debug)]
pub(crate) struct Protos(pub(crate) DescriptorPool);

pub(crate) fn health() -> Protos {
    let file = File::from_source("health.proto", HEALTH).expect("it is valid");
    let mut pool = DescriptorPool::new();
    pool.add_file_descriptor_proto(file.into())
        .expect("it is complete");
    Protos(pool)
}

/// The service and the method with which `path` ends.
pub(crate) fn names_in(path: &str) -> (&str, &str) {
    let mut parts = path.rsplit('/');
    let method = parts.next().unwrap_or_default();
    (parts.next().unwrap_or_default(), method)
}

impl Protos {
    fn descriptor(&self, path: &str) -> Result<Option<MethodDescriptor>, RequestError> {
        let (name, method) = names_in(path);
        let Some(service) = self.0.get_service_by_name(name) else {
            return match self.0.services().find(|it| it.name() == name) {
                Some(meant) => Err(RequestError::Schema(format!(
                    "a service is named with its package; write {}/{method}",
                    meant.full_name()
                ))),
                None => Ok(None),
            };
        };
        let methods: Vec<_> = service.methods().collect();
        if let Some(found) = methods.iter().find(|it| it.name() == method) {
            return Ok(Some(found.clone()));
        }
        let help = suggest(method, methods.iter().map(MethodDescriptor::name));
        Err(RequestError::Schema(format!(
            "{name} has no method {method}; {help}"
        )))
    }
}

impl Schema for Protos {
    fn method(&self, path: &str) -> Result<Option<Arc<dyn Method>>, RequestError> {
        let descriptor = self.descriptor(path)?;
        Ok(descriptor.map(|it| Arc::new(Described::new(it)) as _))
    }
}
