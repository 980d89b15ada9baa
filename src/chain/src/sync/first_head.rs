//! How long a pass waits for a peer that has not given a head yet. It may be the only one that knows a higher block.

use std::time::Duration;

use tokio::time::Instant;

use super::facts::VALID_FOR;
use crate::error::SourceErrorKind;

/// For a peer that limits the rate, or is slow without an error. Most quotas are renewed each minute.
const IF_ALIVE: Duration = Duration::from_secs(70);
/// For the answer to the request after a first error.
const REPEATED_WITHIN: Duration = Duration::from_secs(3);

#[derive(Default)]
pub(super) struct FirstHead {
    /// The longest time that one of its errors is worth; `None` until its first request has ended.
    patience: Option<Duration>,
    /// Until its second request has ended, the latest time for that.
    repeated_by: Option<Instant>,
}

impl FirstHead {
    /// Notes an error, after which the peer is asked again at `next`.
    pub(super) fn failed(&mut self, error: &SourceErrorKind, next: Instant) {
        let now = Instant::now();
        let is_repeated_soon = self.patience.is_none() && next <= now + VALID_FOR;
        self.repeated_by = is_repeated_soon.then(|| next.max(now) + REPEATED_WITHIN);
        self.patience = self.patience.max(Some(match error {
            SourceErrorKind::RateLimited { retry_after } if *retry_after > IF_ALIVE => {
                Duration::ZERO
            }
            SourceErrorKind::RateLimited { .. } => IF_ALIVE,
            _ => VALID_FOR,
        }));
    }

    /// Whether a check that has `waited` for a part of the time `within` waits on.
    pub(super) fn is_awaited(
        &self,
        waited: Duration,
        within: Duration,
        are_others_current: bool,
    ) -> bool {
        // The rest is for the verdict, so that a dead peer fails no check.
        let patience = self.patience.unwrap_or(IF_ALIVE).min(within / 10 * 9);
        waited < patience
            || self.repeated_by.is_some_and(|it| Instant::now() < it)
            || self.patience.is_none() && !are_others_current
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[tokio::test]
    async fn a_peer_that_restarts_is_awaited_like_one_with_errors() {
        let client = node_http::builder().build().unwrap();
        let error = client.get("http://127.0.255.1:9").send().await.unwrap_err();
        let mut head = FirstHead::default();
        head.failed(
            &SourceErrorKind::Connection(Arc::new(error.into())),
            Instant::now(),
        );
        assert_eq!(head.patience, Some(VALID_FOR));
    }
}
