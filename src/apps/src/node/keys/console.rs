//! Transactions and logs through a console: a command such as `psql`, which reads statements and prints their results.
//!
//! Each statement is followed by one that prints a mark, so the output before the mark is its answer. A console ends at an error, and is replaced.

use std::time::Duration;

use trellis_clock::timeout;
use trellis_consistency::{Action, ClientKind};
use trellis_requests::{Escape, Variables, json::Value, template};

use super::{Call, KeyClient, PATIENT_WITHIN, call::key_operands};
use crate::{
    file::keys::{Console, KeyAccess, START_WITHIN, Signs},
    node::{
        driver::{First, Lease, MARK, Printed},
        keys::error::KeyError,
    },
};

/// No language has this statement.
const INVALID: &str = "trellis checks that an error ends this console;";
/// The lines with which SQL consoles continue a message.
const DETAILS: [&str; 8] = [
    "CONTEXT",
    "DETAIL",
    "HINT",
    "LINE",
    "LOCATION",
    "QUERY",
    "SQLSTATE",
    "STATEMENT",
];

impl KeyClient {
    /// Waits until its connection has a console for clients of this kind that has started, if the file has one. Cancel-safe.
    ///
    /// # Errors
    /// The console cannot be started, or has ended.
    pub async fn connect_console(&self, kind: ClientKind) -> Result<(), KeyError> {
        if let Some((console, _)) = self.console(kind) {
            self.lease_console(console, PATIENT_WITHIN).await?.release();
        }
        Ok(())
    }

    /// Checks that its console for transactions, if it has one, ends at an error. Otherwise an aborted transaction would count as committed.
    ///
    /// # Errors
    /// It goes on, or does not start.
    pub async fn check_console(&self) -> Result<(), KeyError> {
        let Some((console, _)) = self.console(ClientKind::Transactions) else {
            return Ok(());
        };
        let lease = self.lease_console(console, START_WITHIN).await?;
        if self.ends_at_errors(console, lease).await? {
            return Ok(());
        }
        Err(KeyError::Driver("the console goes on after an error; it must end, as psql does with `-v ON_ERROR_STOP=1`".to_owned()))
    }

    /// Tries that on `lease`, unless it is known.
    async fn ends_at_errors(&self, console: &Console, mut lease: Lease) -> Result<bool, KeyError> {
        let command = console.command.text();
        let known = &self.client.cluster.strict_consoles;
        if let Some(ends) = known.lock().get(command) {
            lease.release();
            return Ok(*ends);
        }
        let lines = format!("{INVALID}\n{}", self.echo(console)?);
        let ends = lease.say(&lines).await.is_err();
        known.lock().insert(command.to_owned(), ends);
        Ok(ends)
    }

    pub(super) fn console(&self, kind: ClientKind) -> Option<(&Console, &Signs)> {
        let KeyAccess::Requests(requests) = self.client.file.client.as_ref()? else {
            return None;
        };
        let console = match kind {
            ClientKind::Transactions => &requests.transaction_console,
            ClientKind::Logs => &requests.log_console,
            _ => &None,
        };
        Some((console.as_ref()?, &requests.signs))
    }

    /// The result of `call`, in the form that a driver gives.
    pub(super) async fn by_console(
        &self,
        (console, signs): (&Console, &Signs),
        call: Call<'_>,
    ) -> Result<Value, KeyError> {
        let statement = |name, operands| self.statement(console, name, &operands);
        let Action::Transaction { ops } = call.action else {
            let is_send = matches!(call.action, Action::Send { .. });
            let statement = statement(call.name(), call.operands())?;
            let answer = self.say(console, signs, call, &[statement]).await?.concat();
            let lines = answer.lines().map(str::trim).filter(|it| !it.is_empty());
            let message = |line: &str| {
                let parts = line.split_once(['|', ',', '\t', ' ']);
                parts.map_or(Value::Null, |(offset, text)| {
                    Value::from_iter([offset, text])
                })
            };
            return Ok(if is_send {
                answer.trim().into()
            } else {
                lines.map(message).collect()
            });
        };
        let mut statements = vec![statement("begin", Variables::new())?];
        for op in ops {
            let key = op.key().as_str();
            statements.push(match op.appended() {
                Some(value) => statement("append", key_operands(&[key, value]))?,
                None => statement("read", key_operands(&[key]))?,
            });
        }
        statements.push(statement("commit", Variables::new())?);
        let answers = self.say(console, signs, call, &statements).await?;
        let list = |answer: &String| {
            let values = answer.split([',', '\n']).map(str::trim);
            values.filter(|it| !it.is_empty()).collect::<Value>()
        };
        Ok(answers[1..=ops.len()].iter().map(list).collect())
    }

    /// The answer to each of the `statements`, all from one process.
    async fn say(
        &self,
        console: &Console,
        signs: &Signs,
        call: Call<'_>,
        statements: &[String],
    ) -> Result<Vec<String>, KeyError> {
        let within = self.answer_within();
        let echo = self.echo(console)?;
        let lease = self.lease_console(console, START_WITHIN.saturating_add(within));
        let mut lease = lease.await?;
        let run = async {
            let mut answers = Vec::new();
            let mut complaint = None;
            for statement in statements {
                self.note_statement(|| statement.clone());
                let said = lease.say(&format!("{statement}\n{echo}")).await;
                let printed = said.map_err(|printed| {
                    let is_last = answers.len() + 1 == statements.len();
                    let refusal = if is_last {
                        possible_refusal(call, statement, &echo, &printed)
                    } else {
                        &printed.errors
                    };
                    ended(statement, &printed.errors, signs, refusal)
                })?;
                if !printed.errors.is_empty() {
                    complaint = Some(format!("`{statement}`:{}", printed.errors));
                }
                answers.push(printed.output);
            }
            let Some(complaint) = complaint else {
                lease.release();
                return Ok(answers);
            };
            // Otherwise it was only a warning.
            if !self.ends_at_errors(console, lease).await? {
                return Err(KeyError::NoAnswer(format!(
                    "the console went on after an error at {complaint}"
                )));
            }
            Ok(answers)
        };
        let late = |_| KeyError::NoAnswer(format!("no answer within {within:?}"));
        timeout(within, run).await.map_err(late)?
    }

    async fn lease_console(&self, console: &Console, within: Duration) -> Result<Lease, KeyError> {
        let drivers = self.client.connection.clone().unwrap_or_default().drivers;
        let first = First::Echo(self.echo(console)?);
        self.client
            .lease(&drivers, &console.command, first, START_WITHIN, within)
            .await
    }

    fn echo(&self, console: &Console) -> Result<String, KeyError> {
        let mark = Variables::from([("mark".to_owned(), MARK.into())]);
        self.statement(console, "echo", &mark)
    }

    fn statement(
        &self,
        console: &Console,
        name: &str,
        operands: &Variables,
    ) -> Result<String, KeyError> {
        let mut texts = operands.values().filter_map(minijinja::Value::as_str);
        if let Some(text) = texts.find(|it| !needs_no_quoting(it)) {
            return Err(KeyError::Driver(format!(
                "{text:?} cannot be inserted into a statement; expected letters and digits, with one of -.:/_ between them"
            )));
        }
        let text = &console.statements[name];
        if let Some(statement) = Escape::Nothing.insert_operands(text, operands) {
            return Ok(statement);
        }
        let failed = |error| format!("cannot render {text:?}: {}", template::explain(&error));
        let operands = self.typed(operands.clone(), &[text]);
        let rendered = template::render(text, &self.client.variables(&operands));
        rendered.map_err(|error| KeyError::Driver(failed(error)))
    }
}

/// Trellis does not know how a console quotes. So it inserts only texts that cannot end a string or begin a comment.
fn needs_no_quoting(text: &str) -> bool {
    let mut words = text.split(['-', '.', ':', '/', '_']);
    words.all(|it| !it.is_empty() && it.bytes().all(|it| it.is_ascii_alphanumeric()))
}

/// The error output that can show a refusal, when a console has ended at the last `statement` of `call`. Nothing, if the error can have followed the commit.
fn possible_refusal<'a>(
    call: Call<'_>,
    statement: &str,
    echo: &str,
    printed: &'a Printed,
) -> &'a str {
    let is_single = !statement.trim().trim_end_matches(';').contains([';', '\n']);
    let is_its_error = match call.action {
        Action::Send { .. } => printed.output.trim().is_empty(),
        // A server can refuse `select 'mark'`, but never sees `\echo` or `.print`.
        Action::Transaction { ops } if ops.iter().any(|it| it.appended().is_some()) => {
            echo.trim_start().starts_with(['\\', '.', '!'])
        }
        _ => return &printed.errors,
    };
    if is_single && is_its_error {
        last_message(&printed.errors)
    } else {
        ""
    }
}

/// The message that has ended a console, with its details. Earlier ones were warnings.
fn last_message(errors: &str) -> &str {
    let mut rests = errors.rmatch_indices('\n').map(|(at, _)| &errors[at + 1..]);
    rests
        .find(|rest| {
            !rest.starts_with(char::is_whitespace) && !DETAILS.iter().any(|it| rest.starts_with(it))
        })
        .unwrap_or(errors)
}

/// The error of a console that has ended at `statement`. Only a listed text shows that nothing was committed.
fn ended(statement: &str, errors: &str, signs: &Signs, refusal: &str) -> KeyError {
    let [errors, refusal] =
        [errors, refusal].map(|it| it.split_whitespace().collect::<Vec<_>>().join(" "));
    let text = format!("the console ended at `{statement}`: {errors}");
    if signs.refused.iter().any(|sign| sign.is_in(&refusal)) {
        KeyError::Refused(text)
    } else {
        KeyError::NoAnswer(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_texts_without_syntax_are_inserted() {
        assert!(
            ["key-00001-a1", "17", "17-3", MARK]
                .into_iter()
                .all(needs_no_quoting)
        );
        for text in ["", "a'b", "a--b", "-1", "a b", "a;", "a\\", "a//b", "a\n"] {
            assert!(!needs_no_quoting(text), "{text:?}");
        }
    }
}
