//! Validates the tables `[faults.NAME]` and `[membership]`.

use std::{collections::BTreeMap, ops::Range, time::Duration};

use trellis_requests::Request;

use super::{Checked, Checker};
use crate::file::{
    administration::{FaultRequests, Membership},
    raw::{RawFile, RawRequest, Spanned},
    sample::Outline,
    uses,
};

/// The default of `within`.
const WITHIN: Duration = Duration::from_secs(30);

impl Checker<'_> {
    pub(super) fn faults(&self, raw: &RawFile) -> Checked<BTreeMap<String, FaultRequests>> {
        let mut faults = BTreeMap::new();
        for (name, table) in &raw.faults {
            let is_letter = |c: char| c.is_ascii_alphanumeric() || "_-".contains(c);
            if name.is_empty() || !name.chars().all(is_letter) {
                let message = format!("{name:?} cannot be the name of a fault");
                let error = self.at(table.span(), message);
                return Err(error.with_help("use letters, digits, _ and -"));
            }
            let fault = table.get_ref();
            let request = |raw| self.escaped_request(raw);
            let checked = FaultRequests {
                inject: request(&fault.inject)?,
                heal: fault.heal.as_ref().map(request).transpose()?,
                confirm: fault.confirm.as_ref().map(request).transpose()?,
                within: self.within(fault.within, &table.span())?,
            };
            faults.insert(name.clone(), checked);
        }
        Ok(faults)
    }

    pub(super) fn membership(&self, raw: &RawFile, own: &Outline) -> Checked<Option<Membership>> {
        let Some(table) = &raw.membership else {
            return Ok(None);
        };
        let raw = table.get_ref();
        if raw.add.is_none() && raw.announce.is_none() {
            let error = self.at(table.span(), "missing key `add`");
            return Err(error.with_help("[membership] needs `add`, `announce`, or both"));
        }
        let optional = |raw: &Option<_>, has_started| {
            let request = raw
                .as_ref()
                .map(|it| self.member_request(it, own, has_started));
            request.transpose()
        };
        Ok(Some(Membership {
            announce: optional(&raw.announce, false)?,
            add: optional(&raw.add, true)?,
            remove: self.member_request(&raw.remove, own, true)?,
            within: self.within(raw.within, &table.span())?,
        }))
    }

    /// Only a member that `has_started` has an id.
    fn member_request(
        &self,
        raw: &Spanned<RawRequest>,
        own: &Outline,
        has_started: bool,
    ) -> Checked<Request> {
        let mut checker = self.with_operands(&["member"]);
        let member = own.member(has_started);
        checker.variables.insert("member".to_owned(), member);
        let request = checker.escaped_request(raw)?;
        if !uses(&request.templates(), "member") {
            let error = self.at(raw.span(), "the request does not use `member`");
            let help = "`node` is the node that gets the request; name the one that joins or leaves, as in {{ member.name }}";
            return Err(error.with_help(help));
        }
        Ok(request)
    }

    /// A request in which inserted values are escaped.
    pub(super) fn escaped_request(&self, raw: &Spanned<RawRequest>) -> Checked<Request> {
        let mut request = self.request(raw, None)?;
        request.escapes = true;
        Ok(request)
    }

    fn within(&self, within: Option<Duration>, table: &Range<usize>) -> Checked<Duration> {
        match within.unwrap_or(WITHIN) {
            Duration::ZERO => Err(self.at(table.clone(), "`within` must be more than 0 seconds")),
            within => Ok(within),
        }
    }
}
