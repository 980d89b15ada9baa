//! The cookies of a scenario.
//!
//! The nodes of a cluster count as one site, because their addresses depend on the backend. So `Domain` and `Secure` are ignored for them.
//! An external node is a site of its own.

use std::{borrow::Cow, cmp::Reverse, fmt, sync::LazyLock};

use cookie_store::{CookieStore, RawCookie};
use parking_lot::Mutex;
use readable::{conceal_after, conceal_named, is_distinct, without_values};
use regex::Regex;
use reqwest::header::{COOKIE, HeaderMap, HeaderValue, SET_COOKIE};
use trellis_domain::{NodeHandle, Origin};
use url::Url;

use super::Request;
use crate::data::json::{self, Value};

/// As in RFC 6265, 6.1.
const COOKIES_MAX: usize = 3_000;
/// How many occurrences of a cookie in one body are remembered. Messages show only the beginning of a body.
const PLACES_MAX: usize = 100;

/// The cookies that responses have set.
#[derive(Default)]
pub struct CookieJar {
    cookies: Mutex<CookieStore>,
    is_snapshot: bool,
}

impl CookieJar {
    /// A copy that no response changes, for load.
    #[must_use]
    pub fn snapshot(&self) -> Self {
        Self {
            cookies: Mutex::new(self.cookies.lock().clone()),
            is_snapshot: true,
        }
    }

    /// Keeps the cookies of a response of `node` from `url`.
    pub fn store(&self, node: &NodeHandle, url: &Url, headers: &HeaderMap) {
        if self.is_snapshot {
            return;
        }
        conceal_cookies(headers);
        let site = site_of(node, url);
        let mut cookies = self.cookies.lock();
        for mut cookie in cookies_in(headers) {
            if !is_external(node) {
                cookie.unset_domain();
            }
            if cookies.iter_unexpired().count() < COOKIES_MAX {
                // It refuses a cookie that has already expired, or that is for another domain.
                let _ = cookies.insert_raw(&cookie, &site);
            }
        }
    }

    fn header_for(&self, site: &Url) -> Option<HeaderValue> {
        let cookies = self.cookies.lock();
        let mut sent = cookies.matches(site);
        sent.sort_by_key(|it| (Reverse(it.path.len()), it.name()));
        let pairs = sent.iter().map(|it| it.stripped().to_string());
        let all = pairs.reduce(|all, pair| all + "; " + &pair)?;
        HeaderValue::from_bytes(all.as_bytes()).ok()
    }
}

impl fmt::Debug for CookieJar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CookieJar").finish_non_exhaustive()
    }
}

impl Request {
    /// Gives `http` the cookies for `node` and its path, unless the user has written that header.
    #[doc(hidden)]
    pub fn set_cookies(&self, node: &NodeHandle, http: &mut reqwest::Request) {
        if let Some(to) = self.kind.destination()
            && let Some(jar) = &to.cookies
            && to.header("cookie").is_none()
        {
            match jar.header_for(&site_of(node, http.url())) {
                Some(value) => http.headers_mut().insert(COOKIE, value),
                None => http.headers_mut().remove(COOKIE),
            };
        }
    }
}

/// The address under which the jar knows `url` of `node`.
fn site_of(node: &NodeHandle, url: &Url) -> Url {
    if is_external(node) {
        return url.clone();
    }
    let mut site = Url::parse("https://nodes.invalid").expect("it is a URL");
    site.set_path(url.path());
    site
}

fn is_external(node: &NodeHandle) -> bool {
    let mut origins = node.origins.iter();
    origins.all(|it| matches!(it, Origin::External { .. }))
}

/// The valid cookies that a response sets.
pub fn cookies_in(headers: &HeaderMap) -> impl Iterator<Item = RawCookie<'_>> {
    headers
        .get_all(SET_COOKIE)
        .into_iter()
        .filter_map(|it| RawCookie::parse(in_gmt(str::from_utf8(it.as_bytes()).ok()?)).ok())
}

/// RFC 6265, 5.1.1, ignores the zone of `Expires`, but the parser knows only one.
fn in_gmt(cookie: &str) -> Cow<'_, str> {
    static ZONE: LazyLock<Regex> = LazyLock::new(|| {
        let zone = r"(?i)(;\s*expires=[^;]*:\d\d) *(?:UTC?|Z|[+-]\d{4})";
        Regex::new(zone).expect("the expression is valid")
    });
    ZONE.replace(cookie, "$1 GMT")
}

/// Keeps the cookies that a response sets out of all later output.
pub fn conceal_cookies(headers: &HeaderMap) {
    cookies_in(headers).for_each(|it| conceal_named(it.name(), it.value_trimmed()));
}

/// Conceals the cookies that a response sets, where its `body` has them too. A message may quote the body.
pub fn conceal_quoted(headers: &HeaderMap, body: &str) {
    for cookie in cookies_in(headers) {
        let value = cookie.value_trimmed();
        if quotes(body, value) {
            conceal_named(cookie.name(), value);
            body.match_indices(value)
                .map(|(start, _)| &body[..start])
                .filter(|before| !before.ends_with(char::is_alphanumeric))
                .take(PLACES_MAX)
                .for_each(|before| conceal_after(before, value));
        }
    }
}

/// The values of the cookies that a response sets.
pub fn cookie_values(headers: &HeaderMap) -> Vec<String> {
    cookies_in(headers)
        .map(|cookie| cookie.value_trimmed().to_owned())
        .collect()
}

/// Whether `body` has this value of a cookie or a header. These are strings, so the cookie `1` is not the number 1 of JSON.
pub fn quotes(body: &str, value: &str) -> bool {
    let has_word = |text: &str| without_values(text, &[value]) != text;
    if is_distinct(value) {
        return body.contains(value);
    }
    has_word(body)
        && match json::read(body) {
            Ok(parsed @ (Value::Array(_) | Value::Object(_))) => has_string(&parsed, &has_word),
            _ => true,
        }
}

fn has_string(value: &Value, test: &dyn Fn(&str) -> bool) -> bool {
    match value {
        Value::String(text) => test(text),
        Value::Array(items) => items.iter().any(|it| has_string(it, test)),
        Value::Object(fields) => fields.values().any(|it| has_string(it, test)),
        _ => false,
    }
}
