//! The gRPC client: JSON in and out, with a schema from reflection or from `.proto` files.
//!
//! A program that links this crate has it. [`trellis_requests::grpc`] has its interface.

mod channel;
mod editions;
mod json;
mod method;
mod pool;
mod protos;
mod reflection;
mod response;
mod sources;
mod types;

use std::{path::PathBuf, sync::Arc};

use ctor::declarative::ctor;
use futures::future::BoxFuture;
use trellis_requests::{
    RequestError,
    grpc::{self, Method, Schema, Target},
};

struct Client;

impl grpc::Client for Client {
    fn compile(&self, paths: &[PathBuf]) -> Result<Arc<dyn Schema>, String> {
        Ok(Arc::new(protos::Protos(sources::compile(paths)?)))
    }

    fn reflect<'a>(
        &self,
        target: Target<'a>,
    ) -> BoxFuture<'a, Result<Arc<dyn Method>, RequestError>> {
        Box::pin(reflection::method(target))
    }
}

ctor! {
    #[ctor(unsafe)]
    fn before_main() {
        grpc::install(&Client);
    }
}
