//! Validates the tables `[client]` and `[replica]`.

use std::{collections::BTreeMap, time::Duration};

use super::{Checked, Checker};
use crate::{
    data::{template, value::ValueRef},
    file::{
        keys::{DriverCommand, KeyAccess, KeyRequests, Sign, Signs},
        raw::{RawClient, RawDriver, RawFile, RawRequest, Spanned},
        replica::ReplicaField,
    },
    request::Request,
};

/// The default of `client.driver.start_within`.
const DRIVER_START_WITHIN: Duration = Duration::from_secs(30);

impl Checker<'_> {
    pub(super) fn client(&self, table: &Spanned<RawClient>) -> Checked<KeyAccess> {
        let raw = table.get_ref();
        if let Some(driver) = &raw.driver {
            let others = raw.requests().map(Spanned::span);
            let others = others.chain(raw.signs().map(Spanned::span));
            return match others
                .chain(raw.follow_redirects.iter().map(Spanned::span))
                .next()
            {
                Some(span) => Err(self.at(span, "a [client] with a `driver` has no other keys")),
                None => self.driver(driver),
            };
        }
        let (Some(write), Some(read)) = (&raw.write, &raw.read) else {
            let key = if raw.write.is_none() { "write" } else { "read" };
            let error = self.at(table.span(), format!("missing key `{key}`"));
            return Err(error.with_help("[client] needs `write` and `read`, or a `driver`"));
        };
        let optional = |raw: &Option<_>, operands| {
            let request = raw.as_ref().map(|raw| self.key_request(raw, operands));
            request.transpose()
        };
        let keys = KeyRequests {
            write: self.key_request(write, &["key", "value"])?,
            read: self.key_request(read, &["key"])?,
            local_read: optional(&raw.local_read, &["key"][..])?,
            cas: optional(&raw.cas, &["key", "value", "old"][..])?,
            signs: self.signs(raw)?,
            follows_redirects: raw
                .follow_redirects
                .as_ref()
                .is_some_and(|it| *it.get_ref()),
        };
        let requests = [Some(&keys.write), Some(&keys.read), keys.cas.as_ref()];
        if let Some(key) = &raw.follow_redirects
            && requests.iter().flatten().all(|it| it.port().is_none())
        {
            let error = self.at(key.span(), "commands have no redirects");
            return Err(error.with_help("remove `follow_redirects`"));
        }
        Ok(KeyAccess::Requests(Box::new(keys)))
    }

    fn driver(&self, raw: &Spanned<RawDriver>) -> Checked<KeyAccess> {
        let (text, has_cas, start_within) = match raw.get_ref() {
            RawDriver::Short(command) => (command, false, None),
            RawDriver::Long {
                command,
                cas,
                start_within,
            } => (command, *cas, *start_within),
        };
        let request = Spanned::new(raw.span(), RawRequest::Short(text.clone()));
        let command = self.key_request(&request, &[])?;
        if command.port().is_some() || command.filter.is_some() {
            let error = self.at(raw.span(), "a driver is a command without a filter");
            return Err(error.with_help("for example \"run ./client {{ node.client.address }}\""));
        }
        let start_within = start_within.unwrap_or(DRIVER_START_WITHIN);
        if start_within.is_zero() {
            let span = self.span_of(&raw.span(), "start_within");
            return Err(self.at(span, "no driver starts within 0 seconds"));
        }
        Ok(KeyAccess::Driver(Box::new(DriverCommand {
            command,
            has_cas,
            start_within,
        })))
    }

    pub(super) fn replica(&self, raw: &RawFile) -> Checked<BTreeMap<ReplicaField, ValueRef>> {
        let mut values = BTreeMap::new();
        for (field, text) in &raw.replica {
            if *field == ReplicaField::Leader && !raw.roles.contains_key("leader") {
                return Err(self.at(text.span(), "`replica.leader` needs `roles.leader`"));
            }
            values.extend(self.value(Some(text))?.map(|value| (*field, value)));
        }
        // A role such as `status/leader = {{ node.name }}` also shows which leader each node follows.
        let role = raw
            .roles
            .get("leader")
            .map(|role| role.get_ref().replace([' ', '"'], ""));
        let named = role
            .as_ref()
            .and_then(|role| role.strip_suffix("={{node.name}}"));
        if let Some(Ok(value)) = named
            .filter(|it| !it.ends_with(['!', '<', '>']))
            .map(str::parse)
            && !values.contains_key(&ReplicaField::Id)
        {
            values.entry(ReplicaField::Leader).or_insert(value);
        }
        Ok(values)
    }

    /// A request that ignores its node or one of its `operands` would let checks pass without evidence.
    fn key_request(
        &self,
        raw: &Spanned<RawRequest>,
        operands: &'static [&'static str],
    ) -> Checked<Request> {
        let mut checker = self.clone();
        checker.known.operands = operands;
        let samples = operands
            .iter()
            .map(|name| ((*name).to_owned(), (*name).into()));
        checker.variables.extend(samples);
        let mut request = checker.request(raw, None)?.with_plain_jq();
        request.escapes = true;
        let texts = request.templates().into_iter();
        let used: Vec<String> = texts
            .flat_map(|text| template::variables_in(text).unwrap_or_default())
            .collect();
        let uses = |name: &str| used.iter().any(|used| used.split('.').next() == Some(name));
        if let Some(unused) = operands.iter().find(|name| !uses(name)) {
            let error = self.at(raw.span(), format!("the request does not use `{unused}`"));
            return Err(error.with_help(format!(
                "write {{{{ {unused} }}}} into its path, body or arguments"
            )));
        }
        if request.port().is_none() && !uses("node") {
            let error = self.at(raw.span(), "the command is the same for all nodes");
            return Err(
                error.with_help("pass the address of the node, as in {{ node.client.address }}")
            );
        }
        Ok(request)
    }

    fn signs(&self, raw: &RawClient) -> Checked<Signs> {
        if let (Some(first), None) = (raw.mismatch.first(), &raw.cas) {
            return Err(self.at(first.span(), "`mismatch` needs `cas`"));
        }
        for (index, sign) in raw.signs().enumerate() {
            let invalid = |message: &str| Err(self.at(sign.span(), message));
            match sign.get_ref() {
                Sign::Text(text) if text.trim().is_empty() => {
                    return invalid("an empty text would match every answer");
                }
                Sign::Text(text) => self.literal(text, &sign.span(), "an error text")?,
                Sign::Status(0 | 200..=299) => {
                    return invalid("this status is a success; list a text of the answer");
                }
                status @ Sign::Status(_)
                    if raw.signs().take(index).any(|it| it.get_ref() == status) =>
                {
                    return invalid(
                        "this status is listed twice; tell the answers apart by a text",
                    );
                }
                Sign::Status(_) => {}
            }
        }
        let list = |signs: &[Spanned<Sign>]| signs.iter().map(|it| it.get_ref().clone()).collect();
        Ok(Signs {
            refused: list(&raw.refused),
            no_quorum: list(&raw.no_quorum),
            mismatch: list(&raw.mismatch),
        })
    }
}
