//! Operands in statements: their type, the quotes that Trellis cannot add, and what was sent in the end.

use std::sync::LazyLock;

use regex::Regex;
use trellis_consistency::Action;
use trellis_requests::{Body, Escape, Filled, Request, RequestKind, Variables, data, template};

use super::{Call, KeyClient, KeyConnection, PROBE_KEY, call::READ};
use crate::{ShellCommand, file::keys::KeyAccess, node::client::NodeClient};

/// As many as the longest transaction of the preflight has.
const STATEMENTS_KEPT: usize = 6;

impl KeyConnection {
    /// The last statements that consoles and the input of commands have got.
    pub fn last_statements(&self) -> Vec<String> {
        self.statements.lock().clone()
    }
}

impl NodeClient {
    /// Why a step's `request` may have failed although its node is right.
    #[doc(hidden)]
    pub fn broken_statement(&self, request: &Request) -> Option<String> {
        let body = unescaped_body(self.own(request).ok()?)?;
        // XML is escaped.
        let statement = Filled::from_template(body);
        let value = statement
            .unescaped_value()
            .filter(|_| !body.trim_start().starts_with('<'))?;
        Some(format!(
            r#"the value {value:?} was inserted without quoting, so it may have broken the statement; escape it, as in {{{{ name | replace("'", "''") }}}}"#
        ))
    }
}

impl KeyClient {
    /// Why a write may have reached its node with another key or value than these.
    pub fn quoting_doubt(&self, key: &str, value: &str) -> Option<String> {
        let KeyAccess::Requests(keys) = self.client.file.client.as_ref()? else {
            return None;
        };
        let bodies: Vec<_> = ["write", "read"]
            .into_iter()
            .filter_map(|name| keys.requests.get(name))
            .filter_map(unescaped_body)
            .map(|it| it.replace(char::is_whitespace, ""))
            .collect();
        let (name, text) = [("key", key), ("value", value)]
            .into_iter()
            .find(|(name, text)| {
                let bare = format!("{{{{{name}}}}}");
                text.contains(['\'', '"', '`', '\\', '\n', '\r'])
                    && bodies.iter().any(|it| it.contains(&bare) && *it != bare)
            })?;
        Some(format!(
            r#"the {name} {text:?} was inserted into a statement without quoting, so the node may have got another one; escape it in the file, as in {{{{ {name} | replace("'", "''") }}}}"#
        ))
    }

    /// What it sends to read `key`: a request with its body, or a driver with its line.
    pub fn read_in_shell(&self, key: &str) -> Option<ShellCommand> {
        let call = Call::new(key, &READ);
        match self.client.file.client.as_ref()? {
            KeyAccess::Requests(keys) => self
                .client
                .as_shell_command(call.request(keys).ok()?, &call.operands()),
            KeyAccess::Driver(_) => self.client.driver_in_shell(&call.to_json()),
        }
    }

    /// Makes an offset that came as digits in a text a number, if one of the `templates` computes with it. Others may rely on the text.
    pub(super) fn typed(&self, mut operands: Variables, templates: &[&str]) -> Variables {
        // These operators also take a text, and give a wrong result for it.
        static OPERATOR: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(r"\{[{%][^}]*(?:after\b[^|}]*(?:[*<>]|[=!]= *\d|is (?:number|integer)|\] *\| *m(?:ax|in))|[*<>] *after\b)").expect("the pattern is valid")
        });
        if let Some(number) = operands
            .get("after")
            .and_then(|it| it.as_str()?.parse::<u64>().ok())
        {
            let variables = self.client.variables(&operands);
            if templates
                .iter()
                .any(|it| OPERATOR.is_match(it) || template::render(it, &variables).is_err())
            {
                operands.insert("after".to_owned(), number.into());
            }
        }
        operands
    }

    /// The operands of `call` for `request`, whose input is noted as a statement.
    pub(super) fn operands_for(&self, request: &Request, call: Call<'_>) -> Variables {
        let mut operands = call.operands();
        if matches!(call.action, Action::Poll { .. }) {
            operands = self.typed(operands, &request.templates());
        }
        if call.key != PROBE_KEY
            && let Some(input) = request.input()
        {
            self.note_statement(|| {
                data::fill_text(
                    &template::render(input, &self.client.variables(&operands)).unwrap_or_default(),
                )
            });
        }
        operands
    }

    pub(super) fn note_statement(&self, statement: impl FnOnce() -> String) {
        // The clients of a history send too many, and have passed the preflight.
        if let Some(connection) = self.client.connection.as_ref().filter(|it| !it.is_patient) {
            let statement = statement();
            let mut kept = connection.statements.lock();
            if kept.len() == STATEMENTS_KEPT {
                kept.remove(0);
            }
            kept.push(statement);
        }
    }
}

fn unescaped_body(request: &Request) -> Option<&String> {
    match &request.kind {
        RequestKind::Http { to, body, .. }
        | RequestKind::WebSocket { to, body }
        | RequestKind::Grpc { to, body } => match body {
            Some(Body::Text(text)) if Escape::of_body(text, &to.headers) == Escape::Nothing => {
                Some(text)
            }
            _ => None,
        },
        _ => request.input(),
    }
}
