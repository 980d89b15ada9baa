//! Whether a response with a successful status is a success. Every reader decides that here.
//!
//! What the user wrote comes first, and then the standards of JSON-RPC and gRPC. A guess comes last, and makes a response unknown.

use std::time::Duration;

use parking_lot::MutexGuard;
use trellis_requests::{
    Answer, Fields, Guess, Purpose, Received, Request, RequestKind, Sign, is_empty, is_only_error,
    rpc,
};

use super::{NodeClient, RequestError};

impl NodeClient {
    /// Whether `answer` is unknown only because of a false flag, which may mean that there was nothing to do.
    #[doc(hidden)]
    pub fn is_only_denial(&self, answer: &Answer) -> bool {
        self.is_unknown(answer) && Sign::of(&answer.text) == Some(Sign::Flag)
    }

    /// Whether only a guess keeps `answer` from being a success, so that nobody can be blamed for it.
    #[doc(hidden)]
    pub fn is_unknown(&self, answer: &Answer) -> bool {
        self.guesses() && answer.is_error_in_body() && !answer.is_rpc_error()
    }

    /// Whether `answer` is unknown, or is a text about an error. A step may ask for such a text, but it proves no absence.
    #[doc(hidden)]
    pub fn looks_like_error(&self, answer: &Answer) -> bool {
        self.is_unknown(answer) || self.guesses() && is_only_error(&answer.text)
    }

    /// Whether a response to `request` had an error beside its data, and counted as a success.
    #[doc(hidden)]
    pub fn took_error_for_data(&self, request: &Request) -> bool {
        let text = self.own(request).unwrap_or(request).text();
        self.guess().is_some_and(|it| it.took_error_for_data(text))
    }

    /// Whether its file leaves open what an error looks like.
    #[doc(hidden)]
    pub fn guesses(&self) -> bool {
        self.file.error.is_none()
    }

    /// The guess about errors, which a file with `error` does not have.
    pub(crate) fn guess(&self) -> Option<MutexGuard<'_, Guess>> {
        self.guesses().then(|| self.cluster.guess.lock())
    }

    /// Makes `received` a failure if its body is an error, or may be one.
    #[doc(hidden)]
    pub async fn judge(
        &self,
        request: &Request,
        received: &mut Received,
        purpose: Purpose,
        within: Duration,
    ) -> Result<(), RequestError> {
        let is_command = matches!(request.kind, RequestKind::Command { .. });
        if !received.answer.is_success
            || received.messages.is_some()
            || is_command && request.expected.is_some()
        {
            return Ok(());
        }
        let body = received.body();
        let has_seen_keys = &self.cluster.has_error_keys;
        if let Some(error) = &self.file.error
            && error
                .matches(body, received.form_for(request), within, has_seen_keys)
                .await?
        {
            // A filter can ask for the error itself. No filter makes an operation of it.
            received.answer.is_success =
                matches!(purpose, Purpose::Ready | Purpose::Step | Purpose::Watch)
                    && Fields::of(body)
                        .names()
                        .any(|it| error.reads(it) && request.reads(it));
            return Ok(());
        }
        // Such a probe asks only whether anything serves requests.
        let is_served = purpose == Purpose::Ready
            && request.filter.is_none()
            && (is_command || Fields::of(body).rejects_request());
        let is_error = if matches!(
            request.kind,
            RequestKind::JsonRpc { .. } | RequestKind::Grpc { .. }
        ) {
            false
        } else if rpc::is_error(body) {
            !request.reads("error")
        } else {
            self.is_suspect(request, body, purpose)
                && !Box::pin(filter_decides(request, received, purpose, within)).await
        };
        received.answer.is_success = is_served || !is_error;
        Ok(())
    }

    fn is_suspect(&self, request: &Request, body: &str, purpose: Purpose) -> bool {
        let guess = self
            .guess()
            .filter(|_| request.expected.is_none() && purpose != Purpose::Setup);
        guess.is_some_and(|mut it| {
            it.is_suspect(self.node.kind.clone(), request.text(), body, purpose)
        })
    }
}

/// Whether the filter of `request` finds its key in a suspect response.
async fn filter_decides(
    request: &Request,
    received: &Received,
    purpose: Purpose,
    within: Duration,
) -> bool {
    match Sign::of(received.body()) {
        // The filter of an operation may be a plain `true`, and is not made for a page.
        Some(Sign::Page) if !matches!(purpose, Purpose::Watch | Purpose::Load) => return false,
        // Text has no keys.
        Some(Sign::Page | Sign::Line) => return request.filter.is_some(),
        _ => {}
    }
    let fields = Fields::of(received.body());
    if request.reads_outcome(&fields) {
        return true;
    }
    if !fields.names().any(|it| request.reads(it)) {
        return false;
    }
    let result = received.value(request, within).await;
    let is_lookup = matches!(purpose, Purpose::Lookup { .. });
    // An error may come with the empty value of each field, which is no stored value.
    result.is_ok_and(|it| !(it.has_missing() || is_lookup && is_empty(&it)))
}
