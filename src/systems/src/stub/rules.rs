//! The rules of a stub: which response a request gets, and which faults were never served.
//!
//! An error or a delay that a scenario sets in its own steps must be served to a request. A
//! background may describe more than a scenario needs, so its faults are only reported if a more
//! general rule has taken their requests.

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
use serde::{Deserialize, Serialize};
use trellis_apps::{AssertedAbsence, StubRule, StubSelection, UnmetRule};
use trellis_bootstrap::DynError;

use super::{Response, selector::Selector};

/// The number of different requests that an unmet rule shows.
const MISSED_MAX: usize = 3;

pub(super) struct Rule {
    pub(super) written: StubRule,
    /// The value of [`trellis_apps::STEP_HEADER`], if a step has set the rule. An error from
    /// `setup` belongs to the service that the stub stands for.
    pub(super) step: Option<u64>,
    pub(super) selector: Selector,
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
    /// The first requests that may have been meant for it.
    missed: Vec<String>,
    has_missed_threshold: bool,
    hidden_by: Option<StubSelection>,
}

/// Why a request that has reached a fault has not got its response.
#[derive(Serialize, Deserialize)]
pub(super) enum Miss {
    /// The request has the number that the condition compares, so the rule is not misspelt.
    Threshold,
    /// The request matches, but the rule for these requests takes precedence.
    HiddenBy(StubSelection),
}

impl Rule {
    /// # Errors
    /// An invalid pattern, condition, status or header.
    pub(super) fn new(written: StubRule, step: Option<u64>) -> Result<Self, DynError> {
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
        Ok(Self {
            selector: Selector::new(written.selection())?,
            body: Bytes::copy_from_slice(body.as_bytes()),
            uses: AtomicU64::new(0),
            written,
            step,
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

    /// Whether the rule is an error or a delay from a step, and no request has received it yet.
    fn is_unserved_fault(&self) -> bool {
        self.step.is_some() && self.written.is_fault() && self.uses() == 0
    }

    /// Whether a step of the scenario itself has set it, rather than a background.
    fn is_of_scenario(&self) -> bool {
        self.step.is_some_and(|step| step > 0)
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

    pub(super) fn position(&self, rule: &Arc<Rule>) -> Option<usize> {
        self.iter().position(|it| Arc::ptr_eq(it, rule))
    }

    pub(super) fn push(&mut self, rule: Rule) {
        self.0.push(Told {
            rule: Arc::new(rule),
            missed: Vec::new(),
            has_missed_threshold: false,
            hidden_by: None,
        });
    }

    /// The rules that may apply to a request. Those for the next requests come first and in their order, and then the others from the last.
    pub(super) fn candidates(&self, method: &str, target: &str) -> Vec<Arc<Rule>> {
        let counted = self.iter().filter(|it| it.written.times.is_some());
        let lasting = self.iter().rev().filter(|it| it.written.times.is_none());
        let usable = counted.chain(lasting).filter(|it| !it.is_used_up());
        let matching = usable.filter(|it| it.selector.pattern.matches(method, target));
        matching.cloned().collect()
    }

    /// Whether it matters if `rule` also matches a request that gets the response of `winner`.
    pub(super) fn may_hide(&self, winner: &Rule, rule: &Arc<Rule>) -> bool {
        let Some(position) = self.position(rule) else {
            return false;
        };
        if !rule.is_unserved_fault() || self.0[position].hidden_by.is_some() {
            return false;
        }
        if rule.is_of_scenario() {
            return true;
        }
        // A background is overridden on purpose by an exception, by an outage that the scenario
        // tests, or by a rule for the same requests.
        let is_outage = winner.is_of_scenario() && winner.written.is_fault();
        let is_replaced = self.iter().skip(position + 1).any(|later| {
            later.written.times.is_none()
                && later.selector.covers(&rule.selector)
                && rule.selector.covers(&later.selector)
        });
        winner.written.times.is_none()
            && winner.selector.covers(&rule.selector)
            && !is_outage
            && !is_replaced
    }

    /// Whether `miss` changes what is known about the rule at `position`.
    pub(super) fn is_news(&self, position: usize, miss: &Miss) -> bool {
        let told = &self.0[position];
        told.rule.is_unserved_fault()
            && match miss {
                Miss::Threshold => !told.has_missed_threshold,
                Miss::HiddenBy(_) => told.hidden_by.is_none(),
            }
    }

    pub(super) fn note_miss(&mut self, position: usize, miss: Miss) {
        let told = &mut self.0[position];
        match miss {
            Miss::Threshold => told.has_missed_threshold = true,
            Miss::HiddenBy(other) => told.hidden_by = Some(other),
        }
    }

    /// Notes that `request` has got the response of the rule at `position`, or else the default one.
    pub(super) fn note_response(&mut self, position: Option<usize>, request: impl Fn() -> String) {
        if let Some(told) = position.and_then(|it| self.0.get(it)) {
            told.rule.uses.fetch_add(1, Ordering::Relaxed);
        }
        for told in &mut self.0 {
            if told.rule.is_unserved_fault()
                && told.missed.len() < MISSED_MAX
                && !told.missed.contains(&request())
            {
                told.missed.push(request());
            }
        }
    }

    /// The faults that should have been served, unless a later step has asserted that none of their
    /// requests came.
    ///
    /// # Errors
    /// An absence with an invalid pattern or condition.
    pub(super) fn unmet(&self, absences: Vec<AssertedAbsence>) -> Result<Vec<UnmetRule>, DynError> {
        let absences = absences
            .into_iter()
            .map(|it| Ok((it.step, Selector::new(it.selection)?)))
            .collect::<Result<Vec<_>, DynError>>()?;
        let is_unmet = |told: &&Told| {
            let rule = &told.rule;
            let is_absent = absences.iter().any(|(step, selector)| {
                rule.step <= Some(*step) && selector.covers(&rule.selector)
            });
            let is_needed = rule.is_of_scenario() && !told.has_missed_threshold && !is_absent;
            rule.is_unserved_fault() && (is_needed || told.hidden_by.is_some())
        };
        let unmet = self.0.iter().filter(is_unmet).map(|told| UnmetRule {
            rule: told.rule.written.clone(),
            missed: told.missed.clone(),
            hidden_by: told.hidden_by.clone(),
        });
        Ok(unmet.collect())
    }
}
