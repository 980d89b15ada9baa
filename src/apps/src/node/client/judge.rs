//! Whether a response with a successful status is a success. Every reader decides that here.
//!
//! What the user wrote comes first, and then the standard of JSON-RPC. A guess comes last, and makes a response unknown.

use std::time::Duration;

use trellis_domain::NodeHandle;

use super::{NodeClient, RequestError};
use crate::{
    data::json,
    node::cluster::ClusterState,
    request::{
        Request, RequestKind,
        answer::{Answer, Received},
        guess::signs::{Fields, Sign, is_empty},
        rpc,
    },
};

/// What a response is used for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Purpose {
    Ready,
    Setup,
    /// A single request, whose response the caller looks at.
    Step,
    Watch,
    Load,
    /// A write of a client, a fault, or a request about a chain.
    Operation,
    /// A read, a poll or a dequeue of a client.
    Lookup,
}

/// Whether only a guess keeps `answer` from being a success, so that nobody can be blamed for it.
pub fn is_unknown(client: &NodeClient, answer: &Answer) -> bool {
    client.guesses() && answer.is_error_in_body() && !answer.is_rpc_error()
}

/// Whether `answer` has any sign of an error, even one that counts as data.
pub fn looks_like_error(client: &NodeClient, answer: &Answer) -> bool {
    let is_ordinary_page = |sign: Sign| sign == Sign::Page && !sign.is_all_of(&answer.text);
    client.guesses() && Sign::of(&answer.text).is_some_and(|it| !is_ordinary_page(it))
}

/// Whether all responses to `request` had a sign of an error, which therefore counted as data.
pub fn always_looks_like_error(client: &NodeClient, request: &Request) -> bool {
    let text = client.own(request).unwrap_or(request).text();
    let usual = client.cluster.usual.of(client.node.kind.as_ref(), text);
    matches!(
        usual.and_then(|it| it.sign),
        Some(Sign::Message | Sign::Flag)
    )
}

/// How many responses to load in the cluster of `node` looked like errors, and counted as successes only because they came first.
///
/// With a `request`, only those to that request.
pub fn doubtful_successes(node: &NodeHandle, request: Option<&Request>) -> u64 {
    let cluster = node.context.get::<ClusterState>();
    cluster.map_or(0, |it| it.usual.refuted(request.map(Request::text)))
}

/// Whether `answer` is unknown only because of a false flag, which may mean that there was nothing to do.
pub fn is_only_denial(client: &NodeClient, answer: &Answer) -> bool {
    is_unknown(client, answer) && Sign::of(&answer.text) == Some(Sign::Flag)
}

impl NodeClient {
    /// Whether its file leaves open what an error looks like.
    pub(crate) fn guesses(&self) -> bool {
        self.file.error.is_none()
    }

    /// Makes `received` a failure if its body is an error, or may be one.
    pub(crate) async fn judge(
        &self,
        request: &Request,
        received: &mut Received,
        purpose: Purpose,
        within: Duration,
    ) -> Result<(), RequestError> {
        let is_command = matches!(request.kind, RequestKind::Command(_));
        if !received.answer.is_success || is_command && request.expected.is_some() {
            return Ok(());
        }
        let body = received.body();
        let has_seen_keys = &self.cluster.has_error_keys;
        if let Some(error) = &self.file.error
            && Box::pin(error.matches(body, received.form_for(request), within, has_seen_keys))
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
        let is_error = if request.rpc.is_some() {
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

    /// Whether `body` has a sign of an error that is not known to be data. Learns from the responses that have none.
    fn is_suspect(&self, request: &Request, body: &str, purpose: Purpose) -> bool {
        if !self.guesses() || request.expected.is_some() || purpose == Purpose::Setup {
            return false;
        }
        let kind = self.node.kind.as_ref();
        let sign = Sign::of(body);
        if let Some(sign) = sign {
            let usual = self.cluster.usual.of(kind, request.text());
            let fields = Fields::of(body);
            match (
                purpose,
                sign,
                usual.filter(|it| !it.includes(sign, &fields)),
            ) {
                // Probes and steps may ask for any text.
                (Purpose::Ready | Purpose::Step, Sign::Page | Sign::Line, _) => return false,
                // Taken for a value or for a missing key, even the first error would blame the store.
                (Purpose::Lookup, Sign::Message | Sign::Flag, _) => return true,
                // A scenario that only reads may find pages that were stored before it.
                (Purpose::Lookup, Sign::Page, _) if self.cluster.missing_keys().has_written() => {
                    return true;
                }
                _ if sign.is_all_of(body) => return true,
                (Purpose::Ready, ..) => return false,
                // A node may add its troubles to its status, as etcd does while it has no leader.
                (Purpose::Watch, _, Some(other)) => return !other.outweighs_sign(&fields),
                (_, _, Some(_)) => return true,
                (_, _, None) => {}
            }
        }
        let usual = &self.cluster.usual;
        usual.learn(kind, request.text(), body, sign, purpose == Purpose::Load);
        false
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
    // An error may come with the empty value of each field, which is no stored value.
    result.is_ok_and(|it| !(json::has_missing(&it) || purpose == Purpose::Lookup && is_empty(&it)))
}
