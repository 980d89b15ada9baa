//! Rate limits of peers: their pauses (`Retry-After`), and a pace that stays below them.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, SystemTime},
};

use parking_lot::Mutex;
use reqwest::{
    StatusCode,
    header::{HeaderMap, RETRY_AFTER},
};
use tokio::time::{Instant, sleep_until};

/// The time between requests after a first refusal. Each further one that follows an answer doubles it.
const SPACING_FIRST: Duration = Duration::from_millis(250);
const SPACING_MAX: Duration = Duration::from_secs(16);
/// The same after the status 503, which nginx gives for its limits, but which may also be an outage.
const SPACING_MAX_IF_UNAVAILABLE: Duration = Duration::from_secs(2);
/// A shorter time between requests becomes none.
const SPACING_MIN: Duration = Duration::from_millis(20);
/// After this many answers in a row, the time between requests shrinks by a quarter.
const ANSWERS_TO_SPEED_UP: u32 = 10;
/// The pause after a 429 status without `Retry-After`. It doubles while no answer follows.
const PAUSE_FIRST: Duration = Duration::from_secs(1);
/// The longest pause; the clock could not hold any.
const PAUSE_MAX: Duration = Duration::from_hours(24);

/// When a peer accepts requests. Peers may block clients that ignore it.
#[derive(Debug, Default)]
pub struct RateLimit(Mutex<Pace>);

#[derive(Debug, Default)]
struct Pace {
    /// The end of the pause.
    until: Option<Instant>,
    /// The time between two requests.
    spacing: Duration,
    last_request: Option<Instant>,
    /// The number of answers since `spacing` changed.
    answers: u32,
    /// The number of refusals since the last answer.
    refusals: u32,
}

impl Pace {
    fn remaining(&self) -> Option<Duration> {
        let left = self.until?.saturating_duration_since(Instant::now());
        (!left.is_zero()).then_some(left)
    }

    fn slow_down(&mut self, spacing_max: Duration) {
        // Further refusals say nothing about the pace: they were sent together, or the peer is down.
        if self.refusals == 0 && self.spacing < spacing_max {
            self.spacing = (2 * self.spacing).clamp(SPACING_FIRST, spacing_max);
        }
        self.refusals = self
            .refusals
            .saturating_add(self.remaining().is_none().into());
        self.answers = 0;
    }

    fn speed_up(&mut self) {
        self.refusals = 0;
        self.answers = (self.answers + 1) % ANSWERS_TO_SPEED_UP;
        if self.answers == 0 {
            let spacing = Some(self.spacing * 3 / 4).filter(|it| *it >= SPACING_MIN);
            self.spacing = spacing.unwrap_or_default();
        }
    }
}

/// The rate limit of each peer, by address.
static BY_ADDRESS: Mutex<BTreeMap<String, Arc<RateLimit>>> = Mutex::new(BTreeMap::new());

impl RateLimit {
    /// The rate limit of the peer at `address`, shared by all clients of this process.
    pub fn of(address: &str) -> Arc<Self> {
        let mut known = BY_ADDRESS.lock();
        known.retain(|_, rate_limit| {
            Arc::strong_count(rate_limit) > 1 || rate_limit.remaining().is_some()
        });
        Arc::clone(known.entry(address.to_owned()).or_default())
    }

    /// The remaining pause, if any.
    pub fn remaining(&self) -> Option<Duration> {
        self.0.lock().remaining()
    }

    /// Waits until the pace allows a request. During a pause it does not wait, and returns what is left of that.
    pub async fn turn(&self) -> Result<(), Duration> {
        loop {
            let next = {
                let (mut pace, now) = (self.0.lock(), Instant::now());
                pace.remaining().map_or(Ok(()), Err)?;
                // No turn is reserved, since a caller may not wait for it.
                let next = pace.last_request.map(|last| last + pace.spacing);
                let Some(next) = next.filter(|next| *next > now) else {
                    pace.last_request = Some(now);
                    return Ok(());
                };
                next
            };
            sleep_until(next).await;
        }
    }

    /// Records a response and returns the pause that the peer requests: `Retry-After` of statuses 429 and 503.
    /// After a 429 without it, the pause is a second, and grows if more follow. Both statuses slow the pace.
    pub fn record(&self, status: StatusCode, headers: &HeaderMap) -> Option<Duration> {
        let retry_after = headers.get(RETRY_AFTER).and_then(|value| {
            let value = value.to_str().ok()?;
            parse(value, SystemTime::now())
        });
        let mut pace = self.0.lock();
        let pause = match status {
            StatusCode::TOO_MANY_REQUESTS => {
                pace.slow_down(SPACING_MAX);
                let doubled = PAUSE_FIRST * 2_u32.pow(pace.refusals.clamp(1, 5) - 1);
                retry_after.unwrap_or(doubled)
            }
            StatusCode::SERVICE_UNAVAILABLE => {
                pace.slow_down(SPACING_MAX_IF_UNAVAILABLE);
                retry_after?
            }
            // Requests that were sent together are answered together.
            _ if pace.remaining().is_some() => return None,
            _ => {
                pace.speed_up();
                return None;
            }
        };
        pace.until = Some(Instant::now() + pause.min(PAUSE_MAX));
        pace.remaining()
    }
}

/// Parses a number of seconds or a date.
fn parse(value: &str, now: SystemTime) -> Option<Duration> {
    if let Ok(seconds) = value.trim().parse() {
        return Some(Duration::from_secs(seconds));
    }
    let date = httpdate::parse_http_date(value.trim()).ok()?;
    Some(date.duration_since(now).unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn headers(retry_after: &str) -> HeaderMap {
        let value = retry_after.parse().unwrap();
        HeaderMap::from_iter([(RETRY_AFTER, value)])
    }

    #[test]
    fn seconds_and_dates_are_parsed() {
        let now = SystemTime::UNIX_EPOCH + Duration::from_secs(784_111_777);
        let minute = Some(Duration::from_mins(1));
        assert_eq!(parse("60", now), minute);
        assert_eq!(parse("Sun, 06 Nov 1994 08:50:37 GMT", now), minute);
        assert_eq!(
            parse("Sat, 05 Nov 1994 08:50:37 GMT", now),
            Some(Duration::ZERO)
        );
        assert_eq!(parse("soon", now), None);
    }

    #[test]
    fn all_clients_of_a_peer_share_its_rate_limit() {
        let limited = StatusCode::TOO_MANY_REQUESTS;
        RateLimit::of("http://peer-1").record(limited, &headers("600"));
        assert!(RateLimit::of("http://peer-1").remaining().is_some());
        assert!(RateLimit::of("http://peer-2").remaining().is_none());
    }

    #[tokio::test(start_paused = true)]
    async fn requests_slow_down_after_each_refusal_and_speed_up_again() {
        let rate_limit = RateLimit::default();
        let spacing = async || {
            rate_limit.turn().await.unwrap();
            let began = Instant::now();
            rate_limit.turn().await.unwrap();
            began.elapsed().as_millis()
        };
        assert_eq!(spacing().await, 0);
        for (status, expected) in [(429, 250), (429, 500), (503, 1_000)] {
            rate_limit.record(StatusCode::OK, &HeaderMap::new());
            for _ in 0..16 {
                rate_limit.record(status.try_into().unwrap(), &headers("2"));
            }
            tokio::time::sleep(rate_limit.turn().await.unwrap_err()).await;
            assert_eq!(spacing().await, expected);
        }
        for _ in 0..300 {
            rate_limit.record(StatusCode::OK, &HeaderMap::new());
        }
        assert_eq!(spacing().await, 0);
    }

    #[test]
    fn the_pause_is_as_long_as_the_peer_requests() {
        let rate_limit = RateLimit::default();
        for (status, headers) in [
            (StatusCode::SERVICE_UNAVAILABLE, HeaderMap::new()),
            (StatusCode::TOO_MANY_REQUESTS, headers("0")),
            (StatusCode::OK, headers("60")),
        ] {
            assert_eq!(rate_limit.record(status, &headers), None);
            assert_eq!(rate_limit.remaining(), None);
        }
        for (status, headers, seconds) in [
            (StatusCode::TOO_MANY_REQUESTS, HeaderMap::new(), 1),
            (StatusCode::SERVICE_UNAVAILABLE, headers("60"), 60),
            (StatusCode::TOO_MANY_REQUESTS, headers("600"), 600),
            (
                StatusCode::TOO_MANY_REQUESTS,
                headers("18446744073709551615"),
                86_400,
            ),
        ] {
            rate_limit.record(status, &headers).unwrap();
            let (left, retry_after) = (
                rate_limit.remaining().unwrap(),
                Duration::from_secs(seconds),
            );
            assert!(left <= retry_after && left + Duration::from_secs(1) > retry_after);
        }
    }
}
