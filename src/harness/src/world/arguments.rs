//! The arguments of an own phrase as variables of its steps.

use std::collections::BTreeMap;

use regex::regex;
use trellis_requests::{Filled, Tag, Text, json::Value, untyped};
use trellis_sessions::{StepError, StepResult};

use super::{TrellisWorld, records::recorded_transaction};
use crate::phrase::Template;

/// A value that is recorded under a hidden name before a step runs.
#[derive(Debug, Clone)]
pub(crate) struct Variable {
    pub(crate) name: String,
    pub(crate) source: Source,
    /// What it stands for, for messages and for steps that insert no values.
    pub(crate) written: String,
}

#[derive(Debug, Clone)]
pub(crate) enum Source {
    /// A number, or an argument of the type `json`.
    Value(Value),
    Text {
        text: Text,
        /// The `env(NAME)` that follows the text.
        environment: Option<String>,
        /// Whether digits also stand for a number.
        is_untyped: bool,
    },
    /// The id of the transaction with this name.
    Transaction(String),
    /// A tag of the phrase that uses its arguments.
    Expression(Tag, Vec<Operand>),
}

#[derive(Debug, Clone)]
pub(crate) struct Operand {
    pub(crate) name: String,
    pub(crate) source: Source,
    /// Whether a recorded value of that name could be meant instead.
    pub(crate) is_doubtful: bool,
}

/// The text before an `env(` that begins a word, and the rest. Within a tag, `env` is the function of templates.
pub fn split_at_env(cell: &str) -> Option<(&str, &str)> {
    let last = || regex!(r"\benv\(").find_iter(cell).last();
    let start = cell.contains("env(").then(last)??.start();
    Some(cell.split_at(start)).filter(|(_, rest)| !rest.contains("}}"))
}

impl Variable {
    /// The tag by which a step refers to it.
    pub(crate) fn tag(&self) -> String {
        format!("{{{{{}}}}}", self.name)
    }
}

impl Source {
    /// The arguments that it uses, and that could be taken for recorded values.
    pub(crate) fn doubtful_names(&self) -> Vec<&str> {
        let Self::Expression(_, operands) = self else {
            return Vec::new();
        };
        let own = operands.iter().filter(|it| it.is_doubtful);
        let within = operands.iter().flat_map(|it| it.source.doubtful_names());
        own.map(|it| it.name.as_str()).chain(within).collect()
    }

    /// The texts whose names must be looked up for its value.
    pub(crate) fn templates(&self) -> Vec<Template> {
        match self {
            Self::Value(_) | Self::Transaction(_) => Vec::new(),
            Self::Text { text, .. } => vec![Template::plain(text.clone())],
            Self::Expression(tag, operands) => {
                let is_operand = |name: &&String| operands.iter().any(|it| it.name == **name);
                let others = tag.names.iter().filter(|name| !is_operand(name));
                let others = others.map(|name| Template::plain(format!("{{{{{name}}}}}")));
                let within = operands.iter().flat_map(|it| it.source.templates());
                others.chain(within).collect()
            }
        }
    }
}

impl TrellisWorld {
    pub(crate) fn record_argument(&mut self, variable: &Variable) -> StepResult {
        let value = self.value_of(&variable.source)?;
        let state = self.value_state();
        state.recorded.insert(variable.name.clone(), value);
        Ok(())
    }

    pub(crate) fn forget_argument(&mut self, variable: &Variable) {
        let state = self.value_state();
        state.recorded.remove(&variable.name);
    }

    /// The value of the variable that `cell` names as `env(NAME)`. No output shows it from now on.
    #[doc(hidden)]
    pub fn secret_of(&self, cell: &str) -> StepResult<String> {
        let value = self.suite.settings.cell(cell)?.text().to_owned();
        readable::conceal(&value);
        Ok(value)
    }

    fn value_of(&mut self, source: &Source) -> StepResult<Value> {
        match source {
            Source::Value(value) => Ok(value.clone()),
            Source::Transaction(name) => Ok(recorded_transaction(self, name)?.text.into()),
            Source::Text {
                text,
                environment,
                is_untyped,
            } => {
                let mut text = self.value_state().fill(text)?;
                if let Some(cell) = environment {
                    text += &self.secret_of(cell)?;
                }
                Ok(if *is_untyped {
                    untyped(text)
                } else {
                    text.into()
                })
            }
            Source::Expression(tag, operands) => self.result_of(tag, operands),
        }
    }

    fn result_of(&mut self, tag: &Tag, operands: &[Operand]) -> StepResult<Value> {
        let recorded = &self.value_state().recorded;
        let known = tag.names.iter().filter_map(|it| recorded.get_key_value(it));
        let mut values: BTreeMap<String, Value> =
            known.map(|(name, it)| (name.clone(), it.clone())).collect();
        for Operand { name, source, .. } in operands {
            values.insert(name.clone(), self.value_of(source)?);
        }
        let value = tag.value(&values).map_err(StepError::mistake)?;
        let value = value.ok_or_else(|| {
            StepError::mistake(format!(
                "unknown recorded value in {{{{ {} }}}}",
                tag.content
            ))
        })?;
        tag.pass_on_secrecy(&value, &values, &Filled::default());
        Ok(value)
    }
}
