//! The HTTP client for nodes and peers.
//!
//! All requests to nodes use a client from here, so that network problems are handled once:
//!
//! - Loopback and private addresses are requested directly, all others through the proxies in `HTTP_PROXY`, `HTTPS_PROXY`, `ALL_PROXY` and `NO_PROXY`.
//! - Responses may be compressed with gzip; other compression is an error ([`body`]).
//! - A redirect is followed only if it keeps the method, the body and the host, and not within [`without_redirects`].
//! - The system's certificates are read at the first `https` request.
//! - [`RateLimit`] respects `Retry-After`, and slows requests down after a 429; [`HttpError`] shows no address.
//!
//! Senders of thousands of requests a second also keep `Connections`, with the same behaviour at half the CPU time.
//!
//! Addresses are composed by `readable::NodeUrl`.

mod body;
mod client;
mod connections;
mod departure;
mod error;
mod gateway;
mod media_type;
mod private_tls;
mod proxy;
mod rate_limit;
mod tls;

pub use body::{BodyError, OpenResponse, body, decompressed, gunzip};
pub use client::{
    accept_gzip, builder, client, client_instead_of, followed_redirect, needs_new_connection,
    on_a_new_connection, unix_client, with_bearer, without_redirects,
};
pub use connections::{Connections, SendError, connect};
pub use departure::Departure;
pub use error::HttpError;
pub use gateway::{Gateway, QUEUE_FULL, QUEUE_FULL_PAUSE, Refusal};
pub use media_type::{is_json, media_type, media_type_in};
pub use private_tls::{PrivateTls, TlsConfig, TlsError};
pub use rate_limit::RateLimit;
