//! Error pages, which proxies may send with the status 200.

use std::sync::{Mutex, PoisonError};

use trellis_domain::KindName;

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
            return is_pageless;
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
