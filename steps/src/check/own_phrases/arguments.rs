//! Inserts the arguments of a phrase into its steps, so that none is read as syntax.

use std::{mem, sync::LazyLock};

use cucumber::gherkin::Step;
use regex::{Captures, Regex};
use serde_json::Value;
use trellis_apps::__private::written_number;

use super::columns::Row;
use crate::{phrase::compile, world::names::ARGUMENT_PREFIX};

/// `{name}` or `{name:type}`, unless it is escaped or part of a template.
static BRACES: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\\.|\{\{.*?\}\}|\{(?<name>\w*)(?::(?<type>\w+))?\}")
        .expect("the expression is valid")
});
/// A step may be tried with each subset of the arguments.
const PARAMETERS_MAX: usize = 8;
/// The most parameters and columns together.
pub(super) const ARGUMENTS_MAX: usize = 16;
/// The words after which a condition has its literal.
const OPERATORS: [&str; 8] = ["=", "!=", "<", "<=", ">", ">=", "containing", "matching"];

/// Arguments by the names under which a step refers to them.
pub(super) type Named = Vec<(String, Value)>;

#[derive(Debug, Clone)]
pub(super) struct Parameter {
    pub(super) name: String,
    /// The name of its type.
    pub(super) kind: String,
}

#[derive(Clone)]
pub(super) struct Argument<'a> {
    parameter: &'a Parameter,
    value: String,
}

impl Parameter {
    pub(super) fn is_in(&self, steps: &[String]) -> bool {
        let mut all = steps.iter().flat_map(|it| BRACES.find_iter(it));
        all.any(|it| it.as_str() == format!("{{{}}}", self.name))
    }
}

impl<'a> From<(&'a Parameter, String)> for Argument<'a> {
    fn from((parameter, value): (&'a Parameter, String)) -> Self {
        Self { parameter, value }
    }
}

impl Argument<'_> {
    /// As a feature would have it.
    fn written(&self) -> String {
        if self.parameter.kind != "string" {
            return self.value.clone();
        }
        let quote = if self.value.contains("\\\"") {
            '\''
        } else {
            '"'
        };
        format!("{quote}{}{quote}", self.escaped(quote))
    }

    /// As a recorded value, which keeps its type in a condition and in JSON.
    fn typed(&self) -> Value {
        self.number().unwrap_or_else(|| self.value.clone().into())
    }

    fn number(&self) -> Option<Value> {
        let is_number = ["count", "int", "float"].contains(&&*self.parameter.kind);
        written_number(&self.value).filter(|_| is_number)
    }

    fn escaped(&self, quote: char) -> String {
        self.value.replace(quote, &format!("\\{quote}"))
    }
}

/// The expression without the names of its parameters, and the parameters.
pub(super) fn parameters_of(written: &str) -> Result<(String, Vec<Parameter>), String> {
    let mut parameters: Vec<Parameter> = Vec::new();
    let expression = BRACES.replace_all(written, |found: &Captures<'_>| {
        let Some(name) = found.name("name") else {
            return found[0].to_owned();
        };
        let kind = found.name("type").unwrap_or(name).as_str();
        parameters.push(Parameter {
            name: name.as_str().to_owned(),
            kind: kind.to_owned(),
        });
        format!("{{{kind}}}")
    });
    if parameters.len() > PARAMETERS_MAX {
        return Err(format!("has more than {PARAMETERS_MAX} parameters"));
    }
    for (index, Parameter { name, .. }) in parameters.iter().enumerate() {
        if parameters[..index].iter().any(|it| it.name == *name) {
            return Err(format!(
                "has {{{name}}} twice; name them, as in {{from:node}} and {{to:node}}"
            ));
        }
    }
    Ok((expression.into_owned(), parameters))
}

/// A word in braces that is none of the `parameters`, and looks like one. As text, it would let a claim of absence pass.
pub(super) fn stray<'a>(steps: &'a [String], parameters: &[Parameter]) -> Option<&'a str> {
    let found = steps.iter().flat_map(|it| BRACES.captures_iter(it));
    let found = found.filter(|it| it.name("type").is_none());
    let mut names = found.filter_map(|it| Some(it.name("name")?.as_str()));
    names.find(|name| {
        let distances = || {
            parameters
                .iter()
                .map(|it| strsim::osa_distance(&it.name, name))
        };
        let is_type = !name.is_empty() && compile(&format!("{{{name}}}")).is_some();
        distances().all(|it| it > 0) && (is_type || distances().any(|it| it <= name.len() / 3))
    })
}

/// `template` with the `arguments`, and those of them that it refers to like recorded values.
///
/// One that stands alone is written as in a feature. One within a text, a path, a condition or a body gets a name if its bit is set in `may_name`, and is otherwise inserted there.
/// A row of its table that refers to a column is repeated for each of `rows`, whose cells count as further arguments.
pub(super) fn filled(
    template: &Step,
    arguments: &[Argument<'_>],
    rows: &[Row<'_>],
    may_name: u32,
) -> (Step, Named) {
    let mut named = Vec::new();
    let mut fill = |text: &str, is_line: bool, row: Option<usize>| {
        let cells = row.map_or(&[][..], |row| &rows[row]);
        let arguments: Vec<_> = arguments.iter().chain(cells).collect();
        let insert = |found: &Captures<'_>| {
            let is_it = |it: &&Argument<'_>| found[0] == format!("{{{}}}", it.parameter.name);
            let Some(index) = arguments.iter().position(is_it) else {
                return found[0].to_owned();
            };
            let (argument, place) = (arguments[index], found.get_match().range());
            let (before, after) = (&text[..place.start], &text[place.end..]);
            let quote = open_quote(before).filter(|_| is_line);
            let stands_alone = before.chars().next_back().is_none_or(|it| it == ' ')
                && after.chars().next().is_none_or(|it| " ,:".contains(it));
            let is_literal = (argument.parameter.kind == "string" || argument.number().is_some())
                && before
                    .split_whitespace()
                    .next_back()
                    .is_some_and(|it| OPERATORS.contains(&it));
            match (may_name >> index & 1 == 1, quote) {
                (false, None) if is_line && stands_alone => argument.written(),
                (_, None) if is_line && stands_alone && !is_literal => argument.written(),
                (true, _) => {
                    let name = format!(
                        "{ARGUMENT_PREFIX}{}",
                        row.unwrap_or(0) * ARGUMENTS_MAX + index
                    );
                    named.push((name.clone(), argument.typed()));
                    format!("{{{{{name}}}}}")
                }
                (false, Some(quote)) => argument.escaped(quote),
                (false, None) => argument.value.clone(),
            }
        };
        BRACES.replace_all(text, insert).into_owned()
    };
    let mut step = template.clone();
    step.value = fill(&step.value, true, None);
    if let Some(text) = &mut step.docstring {
        *text = fill(text, false, None);
    }
    if let Some(table) = &mut step.table {
        for cells in mem::take(&mut table.rows) {
            let mut columns = rows.first().into_iter().flatten();
            let fill_row = |row| cells.iter().map(|text| fill(text, false, row)).collect();
            if columns.any(|it| it.parameter.is_in(&cells)) {
                table.rows.extend((0..rows.len()).map(Some).map(fill_row));
            } else {
                table.rows.extend([None].map(fill_row));
            }
        }
    }
    (step, named)
}

/// The quote of the text that is open at the end of `before`. An apostrophe within a word opens none.
fn open_quote(before: &str) -> Option<char> {
    let (mut open, mut last, mut characters) = (None, ' ', before.chars());
    while let Some(character) = characters.next() {
        match (open, character) {
            (Some(_), '\\') => _ = characters.next(),
            (Some(quote), _) if quote == character => open = None,
            (None, '"' | '\'') if !last.is_alphanumeric() => open = Some(character),
            _ => {}
        }
        last = character;
    }
    open
}
