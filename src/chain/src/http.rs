//! HTTP requests to one node, with limits on time and size.
//!
//! Proxies, redirects and TLS are handled by `node-http`.

mod client;
mod config;
mod json;

pub use self::{
    client::{HttpClient, NO_MESSAGE},
    config::{HttpAuth, HttpConfig, HttpConfigError},
    json::decode,
};
