//! Validates the tables `[client]` and `[replica]`.

use std::collections::BTreeMap;

use super::{Checked, Checker};
use crate::{
    ReplicaField, Request, ValueRef,
    file::raw::{RawClient, RawDriver, RawFile, RawRequest, Spanned, Text},
    keys::{KeyAccess, KeyRequests},
    template,
};

impl Checker<'_> {
    pub(super) fn client(&self, table: &Spanned<RawClient>) -> Checked<KeyAccess> {
        let raw = table.get_ref();
        if let Some(driver) = &raw.driver {
            let texts = raw.refused.iter().chain(&raw.no_quorum).map(Text::span);
            return match raw.requests().map(Spanned::span).chain(texts).next() {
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
        Ok(KeyAccess::Requests(Box::new(KeyRequests {
            write: self.key_request(write, &["key", "value"])?,
            read: self.key_request(read, &["key"])?,
            local_read: optional(&raw.local_read, &["key"][..])?,
            cas: optional(&raw.cas, &["key", "value", "old"][..])?,
            refused: self.error_texts(&raw.refused)?,
            no_quorum: self.error_texts(&raw.no_quorum)?,
        })))
    }

    fn driver(&self, raw: &Spanned<RawDriver>) -> Checked<KeyAccess> {
        let (text, has_cas) = match raw.get_ref() {
            RawDriver::Short(command) => (command, false),
            RawDriver::Long { command, cas } => (command, *cas),
        };
        let request = Spanned::new(raw.span(), RawRequest::Short(text.clone()));
        let command = Box::new(self.key_request(&request, &[])?);
        if command.port().is_some() || command.filter.is_some() {
            let error = self.at(raw.span(), "a driver is a command without a filter");
            return Err(error.with_help("for example \"run ./client {{ node.client.address }}\""));
        }
        Ok(KeyAccess::Driver { command, has_cas })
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
        let mut request = checker.request(raw, None)?;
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

    fn error_texts(&self, texts: &[Text]) -> Checked<Vec<String>> {
        let text = |text: &Text| match text.get_ref().trim() {
            "" => Err(self.at(text.span(), "an empty text would match every answer")),
            _ => Ok(text.get_ref().clone()),
        };
        texts.iter().map(text).collect()
    }
}
