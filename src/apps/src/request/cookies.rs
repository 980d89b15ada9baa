//! The cookies of a scenario.
//!
//! All nodes count as one site, because their addresses depend on the backend. So `Domain` and `Secure` are ignored, which the jar of a browser cannot do.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    fmt,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use cookie::{Cookie, time::OffsetDateTime};
use reqwest::header::{COOKIE, HeaderMap, HeaderValue, SET_COOKIE};
use trellis_clock::Instant;
use url::Url;

use super::{Request, RequestKind, answer::Received};
use crate::data::text::{conceal_token, is_token};

/// As in RFC 6265, 6.1.
const COOKIES_MAX: usize = 3_000;

/// The cookies that responses have set.
#[derive(Default)]
pub struct CookieJar {
    cookies: Mutex<Cookies>,
    is_snapshot: bool,
}

/// By path and name, with longer paths before their prefixes.
type Cookies = BTreeMap<(Reverse<String>, String), Stored>;

#[derive(Clone)]
struct Stored {
    value: String,
    received: Instant,
    lifetime: Duration,
}

impl CookieJar {
    /// A copy that no response changes, for load.
    #[must_use]
    pub fn snapshot(&self) -> Self {
        Self {
            cookies: Mutex::new(self.cookies().clone()),
            is_snapshot: true,
        }
    }

    /// Keeps the cookies of a response from `url`.
    pub(crate) fn store(&self, url: &Url, headers: &HeaderMap) {
        if self.is_snapshot {
            return;
        }
        conceal_cookies(headers);
        let folder = url
            .path()
            .rsplit_once('/')
            .map(|(folder, _)| folder)
            .filter(|it| !it.is_empty());
        let mut cookies = self.cookies();
        for cookie in cookies_in(headers) {
            let path = cookie
                .path()
                .filter(|it| it.starts_with('/'))
                .or(folder)
                .unwrap_or("/");
            let key = (Reverse(path.to_owned()), cookie.name().to_owned());
            let stored = Stored {
                value: cookie.value().to_owned(),
                received: Instant::now(),
                lifetime: lifetime(&cookie),
            };
            if cookies.len() < COOKIES_MAX || cookies.contains_key(&key) {
                cookies.insert(key, stored);
            }
        }
    }

    fn header_for(&self, path: &str) -> Option<HeaderValue> {
        let mut cookies = self.cookies();
        cookies.retain(|_, it| it.received.elapsed() < it.lifetime);
        let pairs = cookies
            .iter()
            .filter_map(|((Reverse(scope), name), stored)| {
                let rest = path.strip_prefix(scope)?;
                (rest.is_empty() || rest.starts_with('/') || scope.ends_with('/'))
                    .then(|| format!("{name}={}", stored.value))
            });
        pairs.reduce(|all, pair| all + "; " + &pair)?.parse().ok()
    }

    fn cookies(&self) -> MutexGuard<'_, Cookies> {
        self.cookies.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl fmt::Debug for CookieJar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CookieJar").finish_non_exhaustive()
    }
}

impl Request {
    /// Gives `http` the cookies for its path, unless the user has written that header.
    pub(crate) fn set_cookies(&self, http: &mut reqwest::Request) {
        if let (Some(jar), RequestKind::Http { headers, .. }) = (&self.cookies, &self.kind)
            && !headers.keys().any(|it| it.eq_ignore_ascii_case("cookie"))
        {
            match jar.header_for(http.url().path()) {
                Some(value) => http.headers_mut().insert(COOKIE, value),
                None => http.headers_mut().remove(COOKIE),
            };
        }
    }
}

/// The valid cookies that a response sets.
pub(crate) fn cookies_in(headers: &HeaderMap) -> impl Iterator<Item = Cookie<'_>> {
    headers
        .get_all(SET_COOKIE)
        .into_iter()
        .filter_map(|it| Cookie::parse(str::from_utf8(it.as_bytes()).ok()?).ok())
}

pub(crate) fn conceal_cookies(headers: &HeaderMap) {
    cookies_in(headers).for_each(|it| conceal_token(it.value_trimmed()));
}

/// The values of the cookies that a response sets, and also has in its body, which a message may quote.
pub(crate) fn quoted_cookies(received: &Received) -> Vec<String> {
    cookies_in(&received.headers)
        .map(|cookie| cookie.value_trimmed().to_owned())
        .filter(|value| is_token(value) && received.answer.text.contains(value))
        .collect()
}

fn lifetime(cookie: &Cookie<'_>) -> Duration {
    let left = cookie
        .max_age()
        .or_else(|| Some(cookie.expires_datetime()? - OffsetDateTime::now_utc()));
    left.map_or(Duration::MAX, |it| it.try_into().unwrap_or_default())
}
