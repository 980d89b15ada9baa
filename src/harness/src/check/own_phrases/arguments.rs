//! Inserts the arguments of a phrase into its steps, so that none is read as syntax.

use std::{mem, sync::LazyLock};

use cucumber::gherkin::Step;
use regex::{Captures, Regex};
use trellis_requests::{
    Form, SEQUENCE, Tag, Text,
    json::{parse_json, written_number},
    untyped,
};
use trellis_settings::{CellError, resolve_cell};

use super::columns::Row;
use crate::{
    phrase::compile,
    world::{
        arguments::{Operand, Source, Variable, split_at_env},
        names::ARGUMENT_PREFIX,
    },
};

/// `{name}` or `{name:type}`, unless it is escaped or part of a template.
static BRACES: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"\\.|\{\{.*?\}\}|\{(?<name>\w*)(?::(?<type>\w+))?\}")
        .expect("the expression is valid")
});
/// The most parameters and columns together.
pub(super) const ARGUMENTS_MAX: usize = 16;
/// The words after which a condition has its literal.
const OPERATORS: [&str; 8] = ["=", "!=", "<", "<=", ">", ">=", "containing", "matching"];

/// The type of `true`, `false`, `null` and numbers, unless a crate has registered its own.
const JSON: &str = "json";
/// The type of the name of a transaction, which templates get as its id. The same holds for it.
const TRANSACTION: &str = "transaction";

#[derive(Debug, Clone)]
pub(super) struct Parameter {
    pub(super) name: String,
    /// The name of its type.
    pub(super) kind: String,
    /// Whether the phrase has it as `{name}`, and not only in templates.
    pub(super) is_in_braces: bool,
}

#[derive(Clone)]
pub(crate) struct Argument<'a> {
    parameter: &'a Parameter,
    pub(super) value: String,
    /// Whether it comes from a cell or a word, and so has no quotes that make it a string.
    pub(super) is_untyped: bool,
}

impl Parameter {
    pub(super) fn new(name: &str, kind: &str) -> Self {
        Self {
            name: name.to_owned(),
            kind: kind.to_owned(),
            is_in_braces: false,
        }
    }

    pub(super) fn is_json(&self) -> bool {
        static IS_OURS: LazyLock<bool> = LazyLock::new(|| compile("{json}").is_none());
        self.kind == JSON && *IS_OURS
    }

    pub(super) fn is_transaction(&self) -> bool {
        static IS_OURS: LazyLock<bool> = LazyLock::new(|| compile("{transaction}").is_none());
        self.kind == TRANSACTION && *IS_OURS
    }

    /// Whether a feature writes it in quotes, unless it is a cell.
    pub(super) fn is_quoted(&self) -> bool {
        self.kind == "string" || self.is_transaction()
    }

    /// Whether one of `texts` has it as `{name}`.
    pub(super) fn is_in(&self, texts: &[String]) -> bool {
        let mut all = texts.iter().flat_map(|it| BRACES.find_iter(it));
        all.any(|it| it.as_str() == format!("{{{}}}", self.name))
    }

    /// The same, or in a tag.
    pub(super) fn is_used_in(&self, texts: &[String]) -> bool {
        let has_it = |tag: &Tag| self.is_operand_of(tag);
        let has_tag = |text: &String| Text::from(text).tags().iter().any(has_it);
        self.is_in(texts) || texts.iter().any(has_tag)
    }

    fn is_operand_of(&self, tag: &Tag) -> bool {
        tag.is_closed && tag.names.contains(&self.name) && self.name != SEQUENCE
    }
}

impl<'a> Argument<'a> {
    /// # Errors
    /// A value of the type `json` that is not JSON.
    pub(super) fn new(parameter: &'a Parameter, value: String) -> Result<Self, String> {
        if parameter.is_json() && parse_json(&value).is_err() {
            return Err(format!(
                "expects JSON for {{{}}}, such as true, null, 12 or a text in double quotes, but got {value:?}",
                parameter.name
            ));
        }
        Ok(Self {
            parameter,
            value,
            is_untyped: parameter.kind == "word",
        })
    }

    /// It under the name of its parameter.
    pub(super) fn variable(&self) -> Variable {
        Variable {
            name: self.parameter.name.clone(),
            source: self.source(),
            written: self.value.clone(),
        }
    }

    /// `value` as a feature would have it.
    fn written(&self, value: String) -> String {
        if !self.parameter.is_quoted() {
            return value;
        }
        let quote = if value.contains("\\\"") { '\'' } else { '"' };
        format!("{quote}{}{quote}", escaped(&value, quote))
    }

    /// As a variable, which keeps its type in a condition and in JSON.
    fn source(&self) -> Source {
        if self.parameter.is_transaction() {
            return Source::Transaction(self.value.clone());
        }
        let typed = match &*self.parameter.kind {
            "count" | "int" | "float" => written_number(&self.value),
            _ if self.parameter.is_json() => {
                written_number(&self.value).or_else(|| parse_json(&self.value).ok())
            }
            _ => None,
        };
        if let Some(value) = typed {
            return Source::Value(value);
        }
        let (text, environment) = self.split();
        Source::Text {
            text: text.into(),
            environment: environment.map(str::to_owned),
            is_untyped: self.is_untyped,
        }
    }

    /// Its text, and the `env(NAME)` at its end.
    fn split(&self) -> (&str, Option<&str>) {
        let is_whole =
            |rest: &str| !matches!(resolve_cell(rest, |_| None), Err(CellError::NoName { .. }));
        let split = split_at_env(&self.value).filter(|(_, rest)| is_whole(rest));
        split.map_or((&self.value, None), |(text, rest)| (text, Some(rest)))
    }

    /// Whether it keeps its type after the operator of a condition. Any other word is read as a part of the condition.
    fn is_literal(&self) -> bool {
        self.parameter.is_quoted()
            || matches!(self.source(), Source::Value(_))
            || self.is_untyped && !untyped(self.value.clone()).is_string()
    }

    /// Whether it uses a variable that only a request can fill in, such as `sequence`.
    fn is_template(&self) -> bool {
        let is_of_request =
            |it: &Tag| it.content == SEQUENCE || it.form != Form::Raw && it.names.is_empty();
        Text::from(&self.value).tags().iter().any(is_of_request)
    }
}

fn escaped(text: &str, quote: char) -> String {
    text.replace(quote, &format!("\\{quote}"))
}

/// The expression without the names of its parameters, and the parameters.
pub(super) fn parameters_of(written: &str) -> Result<(String, Vec<Parameter>), String> {
    let mut parameters: Vec<Parameter> = Vec::new();
    let expression = BRACES.replace_all(written, |found: &Captures<'_>| {
        let Some(name) = found.name("name") else {
            return found[0].to_owned();
        };
        let kind = found.name("type").unwrap_or(name).as_str();
        let parameter = Parameter::new(name.as_str(), kind);
        let kind = match kind {
            _ if parameter.is_json() => "word",
            _ if parameter.is_quoted() => "string",
            other => other,
        };
        parameters.push(parameter);
        format!("{{{kind}}}")
    });
    if parameters.len() > ARGUMENTS_MAX {
        return Err(format!("has more than {ARGUMENTS_MAX} parameters"));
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
        let distance = |it: &Parameter| strsim::osa_distance(&it.name, name);
        let nearest = parameters.iter().map(distance).min().unwrap_or(usize::MAX);
        let is_type = !name.is_empty() && compile(&format!("{{{name}}}")).is_some();
        nearest > 0 && (is_type || nearest <= name.len() / 3)
    })
}

/// A set of the arguments of a phrase, with a bit for each.
pub(super) type Arguments = u32;
pub(super) const NONE: Arguments = 0;
pub(super) const ALL: Arguments = !0;

/// Puts the arguments of one use of a phrase into one of its steps.
pub(super) struct Filling<'a> {
    /// Keeps the names of its variables apart from those of the phrases around it.
    pub(super) depth: usize,
    /// Those that get a name, unless they stand alone as an argument of the step.
    pub(super) named: Arguments,
    /// The others that get a sample in such places, if their text could be read as syntax.
    pub(super) sampled: Arguments,
    pub(super) arguments: &'a [Argument<'a>],
    /// A row of the step's table that refers to a column is repeated for each of these, whose cells count as further arguments.
    pub(super) rows: &'a [Row<'a>],
}

/// The variables to which a filled step refers.
#[derive(Default)]
pub(super) struct Variables {
    /// Those for `env(NAME)` and for tags, whose values only the run knows.
    pub(super) late: Vec<Variable>,
    /// Those that stand for the named arguments.
    pub(super) named: Vec<Variable>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Part {
    Line,
    DocString,
    Cell,
}

impl Filling<'_> {
    pub(super) fn step(&self, template: &Step) -> (Step, Variables) {
        let mut variables = Variables::default();
        let mut fill = |text: &str, part, row: Option<usize>| {
            let cells = row.map_or(&[][..], |row| &self.rows[row]);
            let arguments: Vec<_> = self.arguments.iter().chain(cells).collect();
            let text = self.with_expressions(text, &arguments, &mut variables);
            self.with_arguments(&text, part, &arguments, &mut variables)
        };
        let mut step = template.clone();
        step.value = fill(&step.value, Part::Line, None);
        if let Some(text) = &mut step.docstring {
            *text = fill(text, Part::DocString, None);
        }
        if let Some(table) = &mut step.table {
            for cells in mem::take(&mut table.rows) {
                let mut columns = self.rows.first().into_iter().flatten();
                let fill_row = |row| {
                    cells
                        .iter()
                        .map(|text| fill(text, Part::Cell, row))
                        .collect()
                };
                if columns.any(|it| it.parameter.is_used_in(&cells)) {
                    table
                        .rows
                        .extend((0..self.rows.len()).map(Some).map(fill_row));
                } else {
                    table.rows.extend([None].map(fill_row));
                }
            }
        }
        (step, variables)
    }

    /// `text` with a variable for each tag that uses an argument.
    fn with_expressions(
        &self,
        text: &str,
        arguments: &[&Argument<'_>],
        variables: &mut Variables,
    ) -> String {
        Text::from(text).replaced(|tag, written| {
            let used = arguments
                .iter()
                .filter(|it| it.parameter.is_operand_of(tag));
            let operands = used.map(|it| Operand {
                name: it.parameter.name.clone(),
                source: it.source(),
                is_doubtful: it.parameter.is_in_braces && !it.parameter.is_transaction(),
            });
            let operands: Vec<Operand> = operands.collect();
            if operands.is_empty() {
                return written.to_owned();
            }
            let source = Source::Expression(tag.clone(), operands);
            self.add(&mut variables.late, "late", source, written)
        })
    }

    /// `text` with an argument, or with its variable, for each `{name}`.
    fn with_arguments(
        &self,
        text: &str,
        part: Part,
        arguments: &[&Argument<'_>],
        variables: &mut Variables,
    ) -> String {
        let insert = |found: &Captures<'_>| {
            let is_it = |it: &&Argument<'_>| found[0] == format!("{{{}}}", it.parameter.name);
            let Some(index) = arguments.iter().position(is_it) else {
                return found[0].to_owned();
            };
            let argument = arguments[index];
            let before = &text[..found.get_match().start()];
            let after = &text[found.get_match().end()..];
            let quote = open_quote(before).filter(|_| part == Part::Line);
            let stands_alone = part == Part::Line
                && quote.is_none()
                && before.chars().next_back().is_none_or(|it| it == ' ')
                && after.chars().next().is_none_or(|it| " ,:".contains(it));
            let follows_operator = before
                .split_whitespace()
                .next_back()
                .is_some_and(|it| OPERATORS.contains(&it));
            let is_data = match part {
                Part::Line => !stands_alone || follows_operator && argument.is_literal(),
                Part::DocString => true,
                Part::Cell => !argument.is_template(),
            };
            if is_data && self.named >> index & 1 == 1 {
                let source = argument.source();
                return self.add(&mut variables.named, "named", source, &argument.value);
            }
            let is_plain = |it: char| it.is_alphanumeric() || "_-.".contains(it);
            if is_data && self.sampled >> index & 1 == 1 && !argument.value.chars().all(is_plain) {
                return "0".to_owned();
            }
            let (text, environment) = argument.split();
            let secret = environment.map(|cell| {
                let source = Source::Text {
                    text: "".into(),
                    environment: Some(cell.to_owned()),
                    is_untyped: argument.is_untyped,
                };
                self.add(&mut variables.late, "late", source, cell)
            });
            let value = text.to_owned() + &secret.unwrap_or_default();
            match quote {
                Some(quote) => escaped(&value, quote),
                None if stands_alone => argument.written(value),
                None => value,
            }
        };
        BRACES.replace_all(text, insert).into_owned()
    }

    /// Returns the tag of the new variable.
    fn add(
        &self,
        variables: &mut Vec<Variable>,
        group: &str,
        source: Source,
        written: &str,
    ) -> String {
        let index = variables.len();
        let variable = Variable {
            name: format!("{ARGUMENT_PREFIX}{group}_{}_{index}", self.depth),
            source,
            written: written.to_owned(),
        };
        let tag = variable.tag();
        variables.push(variable);
        tag
    }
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
