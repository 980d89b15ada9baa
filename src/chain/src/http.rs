//! HTTP requests to one node, with limits on time and size.
//!
//! Proxies, redirects and TLS are handled by `node-http`.

mod client;
mod config;
mod json;

pub use self::config::{HttpAuth, HttpConfig, HttpConfigError};
pub(crate) use self::{
    client::{HttpClient, NO_MESSAGE},
    json::decode,
};
