//! Server: one router, in front of a [`Deployment`](crate::Deployment) or a [`NodeConfigSource`](crate::NodeConfigSource).

pub(crate) mod deployment;
mod limits;
mod listener;
mod prefer;
mod refusal;
mod request;
mod router;
mod source;
mod state;

pub use limits::ServerLimits;
pub use listener::listen;
pub use state::{CfgsyncServerState, build_cfgsync_router, serve_cfgsync};
