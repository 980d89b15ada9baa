//! Requests that are declared as streams, and so stay open from step to step.

use super::{
    Request,
    kind::{Body, RequestKind},
};

/// The size of the largest message.
pub const MESSAGE_BYTES_MAX: usize = 4 << 20;

/// What a request has if it is a stream.
#[derive(Debug, Clone, Default)]
pub struct Streaming {
    /// The headers that its file gives it. Unlike those of the scenario, they tell streams apart.
    pub own_headers: Vec<String>,
    /// The message that the current step writes to the stream.
    pub message: Option<Body>,
}

impl Request {
    /// Turns each form of the request that `is_stream` accepts into a stream.
    #[doc(hidden)]
    #[must_use]
    pub fn into_stream(self, is_stream: fn(&Self) -> bool) -> Self {
        self.changed(|it| {
            if is_stream(it) {
                let stream = it.stream.get_or_insert_default();
                if let Some(to) = it.kind.destination() {
                    stream.own_headers = to.headers.keys().cloned().collect();
                }
            }
        })
    }

    /// Whether it is a stream for any kind of node.
    #[doc(hidden)]
    pub fn is_stream(&self) -> bool {
        self.forms().any(|it| it.stream.is_some())
    }

    /// Whether steps can write messages to it, if it is a stream.
    #[doc(hidden)]
    pub fn takes_messages(&self) -> bool {
        !matches!(
            self.kind,
            RequestKind::Http { .. } | RequestKind::JsonRpc { .. }
        )
    }
}
