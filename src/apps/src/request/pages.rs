//! Error pages, which proxies may send with the status 200.

use std::sync::{LazyLock, Mutex, PoisonError};

use regex::Regex;
use trellis_domain::KindName;

use super::answer::Answer;

/// Finds the error pages of one cluster. Some requests always get a page, so it remembers those that got anything else.
#[derive(Debug, Default)]
pub(crate) struct ErrorPages(Mutex<Vec<(Option<KindName>, String)>>);

impl ErrorPages {
    /// Whether `body`, from a node of this `kind`, is one.
    pub(crate) fn includes(&self, kind: Option<&KindName>, request: &str, body: &str) -> bool {
        let mut pageless = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let is_pageless = pageless
            .iter()
            .any(|it| it.0.as_ref() == kind && it.1 == request);
        if is_page(body) {
            return is_pageless || announces_outage(body, request);
        }
        if !is_pageless {
            pageless.push((kind.cloned(), request.to_owned()));
        }
        false
    }
}

pub(crate) fn is_page(text: &str) -> bool {
    let begins_with = |tag: &str| {
        text.trim_start()
            .get(..tag.len())
            .is_some_and(|it| it.eq_ignore_ascii_case(tag))
    };
    begins_with("<html") || begins_with("<!doctype html")
}

/// Whether the title, the heading or the bare text of `page` tells of an outage that `request` has not asked about.
pub(crate) fn announces_outage(page: &str, request: &str) -> bool {
    static OUTAGE: LazyLock<Regex> = LazyLock::new(|| {
        let words =
            "maintenance|unavailable|bad gateway|gateway time|server error|back soon|try again";
        let pattern = format!(r"(?i)<(?:title|h1|body|html)[^>]*>[^<]{{0,80}}?({words})");
        Regex::new(&pattern).expect("the pattern is valid")
    });
    OUTAGE
        .captures(page)
        .is_some_and(|it| !request.to_lowercase().contains(&it[1].to_lowercase()))
}

impl Answer {
    /// Whether it is a page with the status of a success, even if it is an error page.
    pub(crate) fn is_served_page(&self) -> bool {
        matches!(self.status, 0 | 200..300) && is_page(&self.text)
    }
}
