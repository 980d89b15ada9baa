//! Sends a request again that a node had no room for.

use std::time::Duration;

use trellis_chain::{SourceError, SourceErrorKind};
use trellis_clock::{Instant, sleep};

/// How long a node may limit the rate. Most quotas are renewed each minute.
const LIMITED_FOR: Duration = Duration::from_secs(70);
/// How long it may answer with the status 503, which nginx gives for its limits, but which may also be an outage.
const UNAVAILABLE_FOR: Duration = Duration::from_secs(5);
/// The pause if the node asks for none.
const PAUSE: Duration = Duration::from_millis(100);

/// Repeats `call` while the node sheds load, after each pause that it asks for. It must be harmless to execute the call twice.
///
/// # Errors
/// Any other error, or a limit that lasts too long.
pub async fn until_admitted<T, F>(call: impl Fn() -> F) -> Result<T, SourceError>
where
    F: Future<Output = Result<T, SourceError>>,
{
    repeat(call, pause_and_patience).await
}

/// The same for a call that must be executed at most once, such as one that pays.
///
/// # Errors
/// Also a bare 503, which a gateway may send after the node has executed the call.
pub async fn until_admitted_once<T, F>(call: impl Fn() -> F) -> Result<T, SourceError>
where
    F: Future<Output = Result<T, SourceError>>,
{
    let unless_503 =
        |error: &SourceError| pause_and_patience(error).filter(|_| error.code() != Some(503));
    repeat(call, unless_503).await
}

async fn repeat<T, F>(
    call: impl Fn() -> F,
    pause_and_patience: fn(&SourceError) -> Option<(Duration, Duration)>,
) -> Result<T, SourceError>
where
    F: Future<Output = Result<T, SourceError>>,
{
    let began = Instant::now();
    loop {
        let answer = call().await;
        match answer.as_ref().err().and_then(pause_and_patience) {
            Some((pause, patience)) if began.elapsed().saturating_add(pause) <= patience => {
                sleep(pause).await;
            }
            _ => return answer,
        }
    }
}

/// Whether the node had no room for the call.
pub(super) fn is_shed(error: &SourceError) -> bool {
    pause_and_patience(error).is_some()
}

fn pause_and_patience(error: &SourceError) -> Option<(Duration, Duration)> {
    match error.kind {
        SourceErrorKind::RateLimited { retry_after } => Some((retry_after, LIMITED_FOR)),
        // With `Retry-After: 0`.
        SourceErrorKind::Node { code: 429, .. } => Some((PAUSE, LIMITED_FOR)),
        SourceErrorKind::Node { code: 503, .. } => Some((PAUSE, UNAVAILABLE_FOR)),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_call_that_was_shed_is_repeated_and_not_for_ever() {
        let limited = |seconds| SourceErrorKind::RateLimited {
            retry_after: Duration::from_secs(seconds),
        };
        let status = |code| SourceErrorKind::Node {
            code,
            message: String::new(),
        };
        let timed_out = SourceErrorKind::TimedOut { within: PAUSE };
        for (kind, lasts_s, is_admitted, took_s) in [
            (limited(30), 45, true, 60),
            (limited(30), 99, false, 60),
            (limited(600), 1, false, 0),
            (status(429), 20, true, 20),
            (status(503), 2, true, 2),
            (status(503), 20, false, 5),
            (status(400), 1, false, 0),
            (timed_out, 1, false, 0),
        ] {
            let error = SourceError {
                node: "NODE_1".into(),
                call: "submit".to_owned(),
                kind,
            };
            let began = Instant::now();
            let call = || {
                let is_over = began.elapsed().as_secs() >= lasts_s;
                std::future::ready(is_over.ok_or_else(|| error.clone()))
            };

            let answer = until_admitted(call).await;

            assert_eq!(
                (answer.is_ok(), began.elapsed().as_secs()),
                (is_admitted, took_s),
                "{error}"
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_payment_is_not_repeated_after_a_status_that_may_come_from_a_gateway() {
        for (code, expected_calls) in [(429, 2), (503, 1)] {
            let calls = std::cell::Cell::new(0);
            let error = SourceError {
                node: "NODE_1".into(),
                call: "transfer".to_owned(),
                kind: SourceErrorKind::Node {
                    code,
                    message: String::new(),
                },
            };
            let call = || {
                let is_first = calls.replace(calls.get() + 1) == 0;
                std::future::ready(if is_first { Err(error.clone()) } else { Ok(()) })
            };

            let answer = until_admitted_once(call).await;

            assert_eq!((answer.is_ok(), calls.get()), (code == 429, expected_calls));
        }
    }
}
