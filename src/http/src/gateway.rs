//! Classifies the answers of a chain's node, or of a gateway in front of it, for all interfaces.
//!
//! Providers have many dialects for a limit, and some codes mean anything. So for a public peer, each unknown error slows the pace.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use reqwest::{
    StatusCode,
    header::{HeaderMap, LOCATION, RETRY_AFTER},
};
use serde_json::Value;
use url::Url;

use crate::RateLimit;

/// The answer of a node of the Bitcoin family whose queue of 16 requests is full, with the status 500 or 503. It has not executed the call.
///
/// Requests that ran into a time limit stay in that queue while the node is busy, for example with mining.
pub const QUEUE_FULL: &str = "Work queue depth exceeded";
/// The pause before such a call is sent again.
pub const QUEUE_FULL_PAUSE: Duration = Duration::from_millis(100);

/// The status and the codes of JSON-RPC that are known to mean a limit.
const LIMITS: [i64; 6] = [429, -32005, -32007, -32016, -32029, -32999];
/// Those that are known not to: a missing route, method or block.
const ABSENCES: [i64; 6] = [404, 405, -32601, -5, -8, 4444];
/// A longer success is not searched for an error.
const ERROR_BYTES_MAX: usize = 4_096;
const SHOWN_CHARS_MAX: usize = 120;

/// The address of a node, and its pace.
pub struct Gateway {
    url: Url,
    rate_limit: Arc<RateLimit>,
    is_public: AtomicBool,
}

/// An answer without a result.
#[derive(Debug, PartialEq, Eq)]
pub enum Refusal {
    /// It limits the rate, and needs this pause.
    Limited(Duration),
    /// The status 401 or 403.
    Unauthorised(u16),
    /// A redirect, with its status and its target.
    Redirected(u16, Option<Url>),
    /// Any other error, with its code of JSON-RPC or else its status, and its message.
    Error(i64, String),
}

impl Gateway {
    /// It shares its pace with all others at `url`.
    pub fn at(url: Url) -> Self {
        Self {
            rate_limit: RateLimit::of(url.as_str()),
            url,
            is_public: AtomicBool::default(),
        }
    }

    /// Lets unknown errors slow the pace. Those of a node under test must not delay its observers.
    pub fn treat_as_public(&self) {
        self.is_public.store(true, Relaxed);
    }

    /// Waits until the pace allows a request.
    ///
    /// # Errors
    /// The rest of a pause, which it does not await.
    pub async fn turn(&self) -> Result<(), Duration> {
        self.rate_limit.turn().await
    }

    /// What an answer is, unless it is a success. The pace follows it.
    pub fn classify(
        &self,
        status: StatusCode,
        headers: &HeaderMap,
        body: &[u8],
    ) -> Option<Refusal> {
        let Some((code, message)) = error_in(status, body) else {
            self.rate_limit.record(status, headers);
            return None;
        };
        let is_unavailable = status == StatusCode::SERVICE_UNAVAILABLE;
        let is_limit = status == StatusCode::TOO_MANY_REQUESTS
            || LIMITS.contains(&code)
            || !is_unavailable && headers.contains_key(RETRY_AFTER);
        let counts_as = if is_limit {
            StatusCode::TOO_MANY_REQUESTS
        } else if is_unavailable || self.is_public.load(Relaxed) && !ABSENCES.contains(&code) {
            StatusCode::SERVICE_UNAVAILABLE
        } else {
            StatusCode::OK
        };
        let pause = self.rate_limit.record(counts_as, headers);
        Some(match (pause, status.as_u16()) {
            (Some(pause), _) => Refusal::Limited(pause),
            (_, status @ (401 | 403)) => Refusal::Unauthorised(status),
            (_, status @ 300..=399) => {
                let target = headers
                    .get(LOCATION)
                    .and_then(|it| self.url.join(it.to_str().ok()?).ok());
                Refusal::Redirected(status, target)
            }
            _ => Refusal::Error(code, message),
        })
    }
}

fn error_in(status: StatusCode, body: &[u8]) -> Option<(i64, String)> {
    let body = body.trim_ascii();
    let seems_good = status.is_success() && !body.starts_with(b"<");
    if seems_good && (body.len() > ERROR_BYTES_MAX || !body.windows(7).any(|it| it == b"\"error\""))
    {
        return None;
    }
    let answer: Value = serde_json::from_slice(body).unwrap_or_default();
    let error = &answer["error"];
    if let Some(code) = error["code"].as_i64() {
        let message = error["message"].as_str().unwrap_or_default();
        return Some((code, message.to_owned()));
    }
    let text = String::from_utf8_lossy(body)
        .chars()
        .take(SHOWN_CHARS_MAX)
        .collect();
    let has_error = error.is_object() || error.as_str().is_some_and(|it| !it.is_empty());
    (!seems_good || has_error).then_some((status.as_u16().into(), text))
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_known_errors_leave_the_pace_of_a_public_peer() {
        let rpc = |code| format!(r#"{{"error": {{"code": {code}, "message": "no"}}}}"#);
        let error = |code, text: &str| Some(Refusal::Error(code, text.to_owned()));
        let limited = |seconds| Some(Refusal::Limited(Duration::from_secs(seconds)));
        let moved = Some(Refusal::Redirected(301, "http://b.invalid/".parse().ok()));
        let cases = [
            (
                200,
                None,
                r#"{"result": 1, "error": null}"#.to_owned(),
                None,
                false,
            ),
            (404, None, rpc(-32601), error(-32601, "no"), false),
            (200, None, rpc(-31000), error(-31000, "no"), true),
            (200, None, "<p>".to_owned(), error(200, "<p>"), true),
            (200, None, rpc(-32007), limited(1), true),
            (200, Some((RETRY_AFTER, "7")), rpc(-1), limited(7), true),
            (401, None, rpc(-1), Some(Refusal::Unauthorised(401)), true),
            (
                301,
                Some((LOCATION, "//b.invalid")),
                String::new(),
                moved,
                true,
            ),
        ];
        for (index, (status, header, body, expected, slows)) in cases.into_iter().enumerate() {
            let gateway = Gateway::at(format!("http://a.invalid/{index}").parse().unwrap());
            gateway.treat_as_public();
            gateway.turn().await.unwrap();
            let headers = header
                .into_iter()
                .map(|(name, it)| (name, it.parse().unwrap()))
                .collect();
            let found = gateway.classify(
                StatusCode::from_u16(status).unwrap(),
                &headers,
                body.as_bytes(),
            );
            let began = Instant::now();
            let is_slower = gateway.turn().await.is_err() || !began.elapsed().is_zero();
            assert_eq!((found, is_slower), (expected, slows), "{body}");
        }
    }
}
