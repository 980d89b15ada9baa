//! The rules of a stub: which response a request gets, and which faults have met no request.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use hyper::{
    HeaderMap, StatusCode,
    header::{CONTENT_TYPE, HeaderName, HeaderValue},
};
use trellis_apps::{StubRule, UnmetRule};
use trellis_bootstrap::DynError;
use trellis_requests::{Condition, StubRequest};

use super::{Response, pattern::Pattern};

/// The number of different requests that an unmet rule shows.
const MISSED_MAX: usize = 3;

pub(super) struct Rule {
    pub(super) written: StubRule,
    /// That of [`trellis_apps::STEP_HEADER`], if a step has set it. An error from `setup` belongs to the service that the stub stands for.
    pub(super) group: Option<u64>,
    pub(super) condition: Option<Condition>,
    pattern: Pattern,
    status: StatusCode,
    headers: HeaderMap,
    body: Bytes,
    uses: AtomicU64,
}

/// The rules in the order in which they were set.
#[derive(Default)]
pub(super) struct Rules(Vec<Told>);

struct Told {
    rule: Arc<Rule>,
    /// Whether a later rule takes all its requests.
    is_replaced: bool,
    /// The first requests that may have been meant for it.
    missed: Vec<String>,
}

impl Rule {
    /// # Errors
    /// An invalid pattern, condition, status or header.
    pub(super) fn new(written: StubRule, group: Option<u64>) -> Result<Self, DynError> {
        let status = StatusCode::from_u16(written.status)?;
        let mut headers = HeaderMap::new();
        for (name, value) in &written.headers {
            let value = HeaderValue::from_bytes(value.as_bytes())?;
            headers.append(name.parse::<HeaderName>()?, value);
        }
        if written.times == Some(0) {
            return Err("with `times` 0, the rule would never apply".into());
        }
        // RFC 9110, 15.3.5, 15.3.6 and 15.4.5.
        let has_body = !matches!(written.status, 204 | 205 | 304);
        let body = if has_body { &written.body } else { "" };
        let condition = written.having.as_ref().map(Condition::parse);
        let condition = condition.transpose()?;
        condition
            .iter()
            .try_for_each(StubRequest::check_condition)?;
        Ok(Self {
            condition,
            pattern: written.like.parse()?,
            body: Bytes::copy_from_slice(body.as_bytes()),
            uses: AtomicU64::new(0),
            written,
            group,
            status,
            headers,
        })
    }

    /// The response to a request without a rule.
    pub(super) fn default_response() -> Response {
        let mut response = Response::new("{}".into());
        let json = HeaderValue::from_static("application/json");
        response.headers_mut().insert(CONTENT_TYPE, json);
        response
    }

    pub(super) fn response(&self) -> Response {
        let mut response = Response::new(self.body.clone().into());
        *response.status_mut() = self.status;
        response.headers_mut().clone_from(&self.headers);
        response
    }

    pub(super) fn delay(&self) -> Option<Duration> {
        Some(Duration::from_millis(self.written.after_ms)).filter(|it| !it.is_zero())
    }

    pub(super) fn is_used_up(&self) -> bool {
        self.written.times.is_some_and(|times| self.uses() >= times)
    }

    fn uses(&self) -> u64 {
        self.uses.load(Ordering::Relaxed)
    }

    fn is_unmet_fault(&self) -> bool {
        let is_fault = self.written.status >= 400 || self.delay().is_some();
        self.group.is_some() && is_fault && self.uses() == 0
    }

    fn replaces(&self, earlier: &Self) -> bool {
        let (new, old) = (&self.written, &earlier.written);
        new.like == old.like
            && new.times.or(old.times).is_none()
            && (new.having.is_none() || new.having == old.having)
    }
}

impl Rules {
    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn truncate(&mut self, length: usize) {
        self.0.truncate(length);
    }

    pub(super) fn iter(&self) -> impl DoubleEndedIterator<Item = &Arc<Rule>> + Clone {
        self.0.iter().map(|it| &it.rule)
    }

    pub(super) fn push(&mut self, rule: Rule) {
        for earlier in &mut self.0 {
            earlier.is_replaced |= rule.replaces(&earlier.rule);
        }
        self.0.push(Told {
            rule: Arc::new(rule),
            is_replaced: false,
            missed: Vec::new(),
        });
    }

    /// The rules that may apply to a request. Those for the next requests come first and in their order, and then the others from the last.
    pub(super) fn candidates(&self, method: &str, target: &str) -> Vec<Arc<Rule>> {
        let counted = self.iter().filter(|it| it.written.times.is_some());
        let lasting = self.iter().rev().filter(|it| it.written.times.is_none());
        let usable = counted.chain(lasting).filter(|it| !it.is_used_up());
        let matching = usable.filter(|it| it.pattern.matches(method, target));
        matching.cloned().collect()
    }

    /// Notes that `request` has got the response of the rule at `position`, or else the default one.
    pub(super) fn note_response(&mut self, position: Option<usize>, request: impl Fn() -> String) {
        let used = position.and_then(|it| self.0.get(it));
        let used_group = used.map(|told| {
            told.rule.uses.fetch_add(1, Ordering::Relaxed);
            told.rule.group.unwrap_or_default()
        });
        for told in &mut self.0 {
            // A group may describe more of a service than the scenario needs, but a later fault is there to change it.
            let is_later = used_group.is_none_or(|it| Some(it) < told.rule.group);
            let may_be_meant = is_later || told.rule.written.times.is_some();
            let is_waiting = may_be_meant && !told.is_replaced && told.rule.is_unmet_fault();
            if is_waiting && told.missed.len() < MISSED_MAX && !told.missed.contains(&request()) {
                told.missed.push(request());
            }
        }
    }

    pub(super) fn unmet(&self) -> Vec<UnmetRule> {
        let unmet = self.0.iter();
        unmet
            .filter(|it| it.rule.is_unmet_fault() && !it.missed.is_empty())
            .map(|it| UnmetRule {
                rule: it.rule.written.clone(),
                missed: it.missed.clone(),
            })
            .collect()
    }
}
