//! Validates the tables `[client]` and `[replica]`.

use std::{collections::BTreeMap, ops::Range, sync::LazyLock};

use minijinja::value::Serde;
use regex::Regex;
use trellis_consistency::{ClientKind, ListAction};
use trellis_requests::{Request, ValueRef, template};

use super::{Checked, Checker};
use crate::file::{
    keys::{DriverCommand, KeyAccess, KeyRequests, START_WITHIN, Sign, Signs, ops_json},
    raw::{CLIENT_TABLES, DRIVER_FLAGS, RawClient, RawDriver, RawFile, RawRequest, Spanned, Text},
    replica::ReplicaField,
    uses,
};

impl Checker<'_> {
    pub(super) fn client(&self, table: &Spanned<RawClient>) -> Checked<KeyAccess> {
        let raw = table.get_ref();
        if let Some(driver) = &raw.driver {
            let others = raw.requests().into_iter().map(|it| it.span());
            let others = others.chain(raw.transaction.iter().map(Spanned::span));
            let others = others.chain(raw.signs().map(Spanned::span));
            let mut others = others.chain(raw.follow_redirects.iter().map(Spanned::span));
            return match others.next() {
                Some(span) => Err(self.at(span, "a [client] with a `driver` has no other keys")),
                None => self.driver(driver),
            };
        }
        let kinds = raw.kinds();
        let needs_keys = kinds.is_empty() || kinds.contains(&ClientKind::Keys);
        if needs_keys && (raw.write.is_none() || raw.read.is_none()) {
            let key = if raw.write.is_none() { "write" } else { "read" };
            let error = self.at(table.span(), format!("missing key `{key}`"));
            return Err(error.with_help(format!(
                "[client] needs `write` and `read`, a table {CLIENT_TABLES}, or a `driver`"
            )));
        }
        let transaction_console = self.transaction_console(raw)?;
        let log_console = self.log_console(raw)?;
        let mut requests = BTreeMap::new();
        for operation in raw.operations() {
            let is_statement = operation.kind == ClientKind::Logs && log_console.is_some();
            if !is_statement {
                let request = self.key_request(&operation.request, operation.operands)?;
                requests.insert(operation.name, request);
            }
        }
        let keys = KeyRequests {
            kinds,
            requests,
            transaction_console,
            log_console,
            signs: self.signs(raw)?,
            follows_redirects: raw.follow_redirects.as_deref() == Some(&true),
        };
        let mut requests = keys.requests.iter();
        if let Some(key) = &raw.follow_redirects
            && requests.all(|(name, request)| *name == "local_read" || request.port().is_none())
        {
            let error = self.at(key.span(), "commands have no redirects");
            return Err(error.with_help("remove `follow_redirects`"));
        }
        Ok(KeyAccess::Requests(Box::new(keys)))
    }

    fn driver(&self, raw: &Spanned<RawDriver>) -> Checked<KeyAccess> {
        let (text, has_cas, has_delete, start_within) = match raw.get_ref() {
            RawDriver::Short(command) => (command, false, false, None),
            RawDriver::Long {
                command,
                cas,
                delete,
                start_within,
                ..
            } => (command, *cas, *delete, *start_within),
        };
        let kinds = raw.kinds();
        if kinds.is_empty() || (has_cas || has_delete) && !kinds.contains(&ClientKind::Keys) {
            let span = self.span_of(&raw.span(), "keys");
            return Err(self.at(
                span,
                format!("a driver without keys needs {DRIVER_FLAGS}, and has no `cas` or `delete`"),
            ));
        }
        let command = self.lasting_command(&Spanned::new(raw.span(), text.clone()), "driver")?;
        let start_within = start_within.unwrap_or(START_WITHIN);
        if start_within.is_zero() {
            let span = self.span_of(&raw.span(), "start_within");
            return Err(self.at(span, "no driver starts within 0 seconds"));
        }
        Ok(KeyAccess::Driver(Box::new(DriverCommand {
            command,
            kinds,
            has_cas,
            has_delete,
            start_within,
        })))
    }

    /// The command of a driver or a console.
    pub(super) fn lasting_command(&self, text: &Text, noun: &str) -> Checked<Request> {
        let request = Spanned::new(text.span(), RawRequest::Short(text.get_ref().clone()));
        let command = self.key_request(&request, &[])?;
        if command.port().is_some() || command.filter.is_some() {
            let error = self.at(
                text.span(),
                format!("a {noun} is a command without a filter"),
            );
            return Err(error.with_help("for example \"run ./client {{ node.client.address }}\""));
        }
        Ok(command)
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
        if let Some(role) = raw.roles.get("leader")
            && let Some(named) = role.replace([' ', '"'], "").strip_suffix("={{node.name}}")
            && !named.ends_with(['!', '<', '>'])
            && let Ok(value) = named.parse()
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
        let checker = self.with_operands(operands);
        let request = checker.escaped_request(raw)?.with_plain_jq();
        self.require_operands(&request.templates(), operands, raw.span())?;
        if request.port().is_none() && !uses(&request.templates(), "node") {
            let error = self.at(raw.span(), "the command is the same for all nodes");
            return Err(
                error.with_help("pass the address or the folder of the node, as in {{ node.client.address }} or {{ node.data }}")
            );
        }
        Ok(request)
    }

    /// A checker for templates that have these operands.
    pub(super) fn with_operands(&self, operands: &'static [&'static str]) -> Self {
        let sample = |name: &str| match name {
            "after" | "count" | "height" | template::SEQUENCE => 1.into(),
            "height_hex" => "0x1".into(),
            "id" => sample_block_id(self.text).into(),
            // Digits are valid JSON with and without quotes.
            "owner" | "transaction" => "12".into(),
            "ops" => {
                let ops = [ListAction::append("key", "1"), ListAction::read("key")];
                minijinja::Value::from(Serde(ops_json(&ops)))
            }
            _ => name.into(),
        };
        let mut checker = self.clone();
        checker.known.operands = operands;
        let samples = operands.iter().map(|it| ((*it).to_owned(), sample(it)));
        checker.variables.extend(samples);
        checker
    }

    pub(super) fn require_operands(
        &self,
        templates: &[&str],
        operands: &[&str],
        span: Range<usize>,
    ) -> Checked {
        let Some(unused) = operands.iter().find(|name| !uses(templates, name)) else {
            return Ok(());
        };
        let error = self.at(span, format!("the request does not use `{unused}`"));
        Err(error.with_help(format!(
            "write {{{{ {unused} }}}} into its path, body, arguments or statement"
        )))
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

/// A block id with which to try the templates in the text of `file`.
///
/// If a template splits the id, to take the block number out of one such as `17-HASH`, each part of
/// the sample is a number. The whole is not, so that an id without quotes in JSON is still refused.
fn sample_block_id(file: &str) -> String {
    static SPLIT: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#"\bid\s*\|\s*split\(\s*\\?["']([^"'\\]+)"#).expect("the pattern is valid")
    });
    match SPLIT.captures(file) {
        Some(split) => format!("17{}42", &split[1]),
        None => "ab".repeat(32),
    }
}
