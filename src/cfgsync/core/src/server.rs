//! Server: the HTTP routes in front of a [`NodeConfigSource`](crate::NodeConfigSource).

mod limits;
mod listener;
mod prefer;
mod refusal;
mod request;
mod resolve;
mod router;
mod state;

pub use limits::ServerLimits;
pub use listener::listen;
pub use router::build_cfgsync_router;
pub use state::{CfgsyncServerState, UnprotectedError, serve_cfgsync};
