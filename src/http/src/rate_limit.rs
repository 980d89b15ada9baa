//! Rate limits of peers (`Retry-After`).

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant, SystemTime},
};

use reqwest::{
    StatusCode,
    header::{HeaderMap, RETRY_AFTER},
};

/// The pause after a 429 status without `Retry-After`.
const DEFAULT_PAUSE: Duration = Duration::from_secs(10);

/// The time before which a peer rejects requests. Peers may block clients that ignore it.
#[derive(Debug, Default)]
pub struct RateLimit(Mutex<Option<Instant>>);

/// The rate limit of each peer, by address.
static BY_ADDRESS: Mutex<BTreeMap<String, Arc<RateLimit>>> = Mutex::new(BTreeMap::new());

impl RateLimit {
    /// The rate limit of the peer at `address`, shared by all clients of this process.
    pub fn of(address: &str) -> Arc<Self> {
        let mut known = BY_ADDRESS.lock().unwrap_or_else(PoisonError::into_inner);
        known.retain(|_, rate_limit| {
            Arc::strong_count(rate_limit) > 1 || rate_limit.remaining().is_some()
        });
        Arc::clone(known.entry(address.to_owned()).or_default())
    }

    /// The remaining pause, if any.
    pub fn remaining(&self) -> Option<Duration> {
        let until = (*self.until())?;
        let left = until.saturating_duration_since(Instant::now());
        (!left.is_zero()).then_some(left)
    }

    /// Records a response and returns the pause that the peer requests: `Retry-After` of statuses 429 and 503, or ten seconds after a 429 without it.
    pub fn record(&self, status: StatusCode, headers: &HeaderMap) -> Option<Duration> {
        let retry_after = headers.get(RETRY_AFTER).and_then(|value| {
            let value = value.to_str().ok()?;
            parse(value, SystemTime::now())
        });
        let pause = match status {
            StatusCode::TOO_MANY_REQUESTS => retry_after.unwrap_or(DEFAULT_PAUSE),
            StatusCode::SERVICE_UNAVAILABLE => retry_after?,
            _ => return None,
        };
        // A pause too long for the clock is limited to one day.
        let until = Instant::now().checked_add(pause);
        let until = until.or_else(|| Instant::now().checked_add(Duration::from_hours(24)));
        *self.until() = until;
        self.remaining()
    }

    fn until(&self) -> MutexGuard<'_, Option<Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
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

    #[test]
    fn the_pause_is_as_long_as_the_peer_requests() {
        let rate_limit = RateLimit::default();
        for (status, headers) in [
            (StatusCode::OK, headers("60")),
            (StatusCode::SERVICE_UNAVAILABLE, HeaderMap::new()),
            (StatusCode::TOO_MANY_REQUESTS, headers("0")),
        ] {
            assert_eq!(rate_limit.record(status, &headers), None);
            assert_eq!(rate_limit.remaining(), None);
        }
        for (status, headers, seconds) in [
            (StatusCode::TOO_MANY_REQUESTS, HeaderMap::new(), 10),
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
