//! How a cluster usually answers each request. A sign of an error that a request has always had is a part of its data.

pub(crate) mod signs;
pub(crate) mod writes;

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

use trellis_domain::KindName;

use self::signs::{Fields, Sign, is_data};

/// An error may repeat a field or two of its request or its node, such as an id.
const KEPT_FIELDS_MIN: usize = 3;

/// By the text of the request.
#[derive(Debug, Default)]
pub(crate) struct UsualResponses(Mutex<BTreeMap<String, Vec<Usual>>>);

/// The successes of one request on the nodes of one kind.
#[derive(Debug, Clone)]
pub(crate) struct Usual {
    kind: Option<KindName>,
    /// The sign that all of them had.
    pub(crate) sign: Option<Sign>,
    /// The fields with data of the first.
    fields: Vec<String>,
    /// The number of responses to load that had a sign, and counted as successes.
    suspects: u64,
}

impl UsualResponses {
    pub(crate) fn of(&self, kind: Option<&KindName>, request: &str) -> Option<Usual> {
        let all = self.all();
        let mut kinds = all.get(request)?.iter();
        kinds.find(|it| it.kind.as_ref() == kind).cloned()
    }

    /// Adds a success with this `body` and its `sign`.
    pub(crate) fn learn(
        &self,
        kind: Option<&KindName>,
        request: &str,
        body: &str,
        sign: Option<Sign>,
        is_load: bool,
    ) {
        let suspects = u64::from(is_load && sign.is_some());
        let mut all = self.all();
        let mut kinds = all.get_mut(request).into_iter().flatten();
        if let Some(usual) = kinds.find(|it| it.kind.as_ref() == kind) {
            usual.sign = usual.sign.and(sign);
            usual.suspects += suspects;
            return;
        }
        let fields = Fields::of(body);
        let names = fields.names().filter(|it| is_data(it));
        all.entry(request.to_owned()).or_default().push(Usual {
            kind: kind.cloned(),
            sign,
            fields: names.map(str::to_owned).collect(),
            suspects,
        });
    }

    /// The number of responses to load that counted as successes, until a later one showed that their sign is not usual.
    pub(crate) fn refuted(&self, request: Option<&str>) -> u64 {
        let all = self.all();
        let meant = all
            .iter()
            .filter(|(text, _)| request.is_none_or(|it| it == *text));
        let kinds = meant.flat_map(|(_, kinds)| kinds);
        kinds
            .filter(|it| it.sign.is_none())
            .map(|it| it.suspects)
            .sum()
    }

    fn all(&self) -> MutexGuard<'_, BTreeMap<String, Vec<Usual>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Usual {
    /// Whether a response with this `sign` and these `fields` is like the earlier ones. A report with errors can turn into a real error.
    pub(crate) fn includes(&self, sign: Sign, fields: &Fields) -> bool {
        self.sign == Some(sign) && (self.fields.is_empty() || self.is_mostly_in(fields, 1))
    }

    /// Whether these `fields` have so much of the usual data that a new sign beside them is only a warning.
    pub(crate) fn outweighs_sign(&self, fields: &Fields) -> bool {
        self.is_mostly_in(fields, KEPT_FIELDS_MIN)
    }

    fn is_mostly_in(&self, fields: &Fields, kept_min: usize) -> bool {
        let kept = self.fields.iter().filter(|it| fields.has(it)).count();
        kept >= kept_min && kept > self.fields.len() / 2
    }
}
