//! The moment at which a request has been written to its connection.
//!
//! `hyper` has no event for that. But it takes a body only on an open connection, after any TLS handshake, and drops its bytes when it has written them.

use std::sync::Arc;

use bytes::Bytes;
use http_body_util::{BodyExt as _, Full};
use reqwest::{Body, Request};
use tokio::sync::Notify;

use crate::Connections;

/// Tells when one request has been written.
#[derive(Clone, Default)]
pub struct Departure(Arc<Notify>);

struct Unwritten {
    content: Vec<u8>,
    departure: Departure,
}

impl Departure {
    /// The connections for that request.
    pub fn connections(&self) -> Connections {
        let mut connections = Connections::default();
        connections.departure = Some(self.clone());
        connections
    }

    /// Waits until the request has been written, or has failed. Poll the request first to tell these apart.
    pub async fn wait(&self) {
        self.0.notified().await;
    }
}

impl Connections {
    /// The bytes of a body, which report to the [`Departure`] of these connections when they are dropped.
    pub fn departing(&self, content: Vec<u8>) -> Bytes {
        match self.departure.clone() {
            Some(departure) => Bytes::from_owner(Unwritten { content, departure }),
            None => content.into(),
        }
    }

    /// Prepares a `request` that needs a client instead of these connections, so that it also reports to their [`Departure`].
    pub fn prepare_for_client(&self, request: &mut Request) {
        if self.departure.is_none() {
            return;
        }
        let bytes = self.departing(content_of(request).to_vec());
        // `Full` drops empty bytes at once, so the closure holds them for as long as the body lives.
        let body = Full::new(bytes.clone()).map_err(move |never| {
            let _ = &bytes;
            never
        });
        *request.body_mut() = Some(Body::wrap(body));
    }
}

pub(crate) fn content_of(request: &Request) -> &[u8] {
    request.body().and_then(Body::as_bytes).unwrap_or_default()
}

impl AsRef<[u8]> for Unwritten {
    fn as_ref(&self) -> &[u8] {
        &self.content
    }
}

impl Drop for Unwritten {
    fn drop(&mut self) {
        self.departure.0.notify_one();
    }
}
