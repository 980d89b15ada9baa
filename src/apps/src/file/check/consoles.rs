//! Validates the consoles of `[client.transaction]` and `[client.log]`.

use std::ops::Range;

use super::{Checked, Checker};
use crate::file::{
    keys::Console,
    raw::{RawClient, RawLog, RawRequest, Spanned, Text},
    vocabulary::Scope,
};

/// The key of a statement, its text, and the operands that it must use.
type Statement<'a> = (&'static str, Option<&'a Text>, &'static [&'static str]);

impl Checker<'_> {
    /// Its console; none if it has a request instead.
    pub(super) fn transaction_console(&self, client: &RawClient) -> Checked<Option<Console>> {
        let Some(raw) = &client.transaction else {
            return Ok(None);
        };
        let of_console = [
            &raw.console,
            &raw.begin,
            &raw.append,
            &raw.read,
            &raw.commit,
            &raw.echo,
        ];
        let of_console = of_console.into_iter().flatten().next();
        let has_request = raw.request.is_some() || raw.body.is_some() || !raw.headers.is_empty();
        if let Some(key) = of_console.filter(|_| has_request) {
            let error = self.at(
                key.span(),
                "a transaction has a console or a request, not both",
            );
            return Err(error.with_help("remove one of them"));
        }
        if raw.request.is_some() {
            return Ok(None);
        }
        let statements: [Statement<'_>; 5] = [
            ("begin", raw.begin.as_ref(), &[]),
            ("append", raw.append.as_ref(), &["key", "value"]),
            ("read", raw.read.as_ref(), &["key"]),
            ("commit", raw.commit.as_ref(), &[]),
            ("echo", raw.echo.as_ref(), &["mark"]),
        ];
        let console = self.console(raw.console.as_ref(), &statements, &raw.span());
        console.map(Some)
    }

    /// Its console; none if it has requests instead.
    pub(super) fn log_console(&self, client: &RawClient) -> Checked<Option<Console>> {
        let has_console = |log: &&Spanned<RawLog>| log.console.is_some() || log.echo.is_some();
        let Some(raw) = client.log.as_ref().filter(has_console) else {
            return Ok(None);
        };
        let text = |raw: &Spanned<RawRequest>| match raw.get_ref() {
            RawRequest::Short(text) => Ok(Spanned::new(raw.span(), text.clone())),
            RawRequest::Long { .. } => {
                Err(self.at(raw.span(), "with a console, expected a statement in quotes"))
            }
        };
        let (send, poll) = (text(&raw.send)?, text(&raw.poll)?);
        let statements: [Statement<'_>; 3] = [
            ("send", Some(&send), &["log", "value"]),
            ("poll", Some(&poll), &["log", "after"]),
            ("echo", raw.echo.as_ref(), &["mark"]),
        ];
        let console = self.console(raw.console.as_ref(), &statements, &raw.span());
        console.map(Some)
    }

    fn console(
        &self,
        command: Option<&Text>,
        statements: &[Statement<'_>],
        table: &Range<usize>,
    ) -> Checked<Console> {
        let missing = |name: &str| {
            let names: Vec<&str> = statements.iter().map(|it| it.0).collect();
            let help = format!("a `console` needs the statements `{}`", names.join("`, `"));
            self.at(table.clone(), format!("missing key `{name}`"))
                .with_help(help)
        };
        let command =
            self.lasting_command(command.ok_or_else(|| missing("console"))?, "console")?;
        let checked = statements.iter().map(|(name, text, operands)| {
            let text = text.ok_or_else(|| missing(name))?;
            let (template, span) = (text.get_ref(), text.span());
            let checker = self.with_operands(operands);
            checker.template(template, &span, Scope::Private)?;
            self.require_operands(&[template], operands, span)?;
            Ok((*name, template.clone()))
        });
        let statements = checked.collect::<Checked<_>>()?;
        Ok(Console {
            command,
            statements,
        })
    }
}
