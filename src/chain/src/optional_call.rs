//! Calls that a gateway may not serve. Their result is known, not served, or still unknown, and one error decides nothing.

use std::time::Duration;

use parking_lot::Mutex;
use trellis_clock::Instant;

use crate::{SourceError, SourceErrorKind};

/// After so many plain refusals, a call is not served.
const REFUSALS_MAX: u32 = 3;
/// The same after other errors for this long, and at least so many.
const ERRORS_FOR: Duration = Duration::from_secs(10);
const ERRORS_MIN: u32 = 4;

/// What one node has answered to one call.
#[derive(Debug)]
pub struct OptionalCall<T>(Mutex<State<T>>);

#[derive(Debug)]
enum State<T> {
    Unknown {
        refusals: u32,
        errors: u32,
        since: Option<Instant>,
    },
    Known(T, Instant),
    NotServed,
}

impl<T> Default for OptionalCall<T> {
    fn default() -> Self {
        Self(Mutex::new(State::Unknown {
            refusals: 0,
            errors: 0,
            since: None,
        }))
    }
}

impl<T: Clone> OptionalCall<T> {
    /// The result of `call`, which is made until that is known; `None` if it is not served.
    ///
    /// # Errors
    /// It is still unknown.
    pub async fn once(
        &self,
        call: impl Future<Output = Result<T, SourceError>>,
    ) -> Result<Option<T>, SourceError> {
        self.every(Duration::MAX, call).await
    }

    /// The same for a result that holds only for this `interval`.
    ///
    /// # Errors
    /// It is still unknown, or unknown again.
    pub async fn every(
        &self,
        interval: Duration,
        call: impl Future<Output = Result<T, SourceError>>,
    ) -> Result<Option<T>, SourceError> {
        match &*self.0.lock() {
            State::Known(value, at) if at.elapsed() < interval => return Ok(Some(value.clone())),
            State::NotServed => return Ok(None),
            _ => {}
        }
        let answer = call.await;
        self.0.lock().enter(answer)
    }
}

impl<T: Clone> State<T> {
    fn enter(&mut self, answer: Result<T, SourceError>) -> Result<Option<T>, SourceError> {
        let error = match answer {
            Ok(value) => {
                *self = Self::Known(value.clone(), Instant::now());
                return Ok(Some(value));
            }
            Err(error) => error,
        };
        let Self::Unknown {
            refusals,
            errors,
            since,
        } = self
        else {
            return Err(error);
        };
        match error.kind {
            SourceErrorKind::RateLimited { .. } => return Err(error),
            SourceErrorKind::Unsupported
            | SourceErrorKind::Unauthorised { .. }
            | SourceErrorKind::Redirected { .. }
            | SourceErrorKind::Node {
                code: 404 | 405 | -32601,
                ..
            } => *refusals += 1,
            _ => *errors += 1,
        }
        let lasted = since.get_or_insert_with(Instant::now).elapsed();
        if *refusals < REFUSALS_MAX && (*errors < ERRORS_MIN || lasted < ERRORS_FOR) {
            return Err(error);
        }
        *self = Self::NotServed;
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_call_is_not_served_after_three_refusals_or_ten_seconds_of_errors() {
        let second = Duration::from_secs(1);
        for (kind, expected) in [
            (SourceErrorKind::Unsupported, 2),
            (SourceErrorKind::TimedOut { within: second }, 10),
            (
                SourceErrorKind::RateLimited {
                    retry_after: second,
                },
                100,
            ),
        ] {
            let error = SourceError {
                node: "A".into(),
                call: String::new(),
                kind,
            };
            let call = OptionalCall::<()>::default();
            let mut errors = 0;
            while errors < 100 && call.once(async { Err(error.clone()) }).await.is_err() {
                errors += 1;
                tokio::time::sleep(second).await;
            }
            assert_eq!(errors, expected, "{error}");
        }
    }
}
