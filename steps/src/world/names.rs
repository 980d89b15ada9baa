//! Variables: recorded values in steps, tables and bodies, written `{{ name }}`.

use std::{collections::BTreeMap, sync::Arc};

use readable::__private::joined;
use regex::Captures;
use serde_json::Value;
use trellis_apps::{
    __private::{
        CookieJar, SEQUENCE, TAG, insert_recorded, names_in_backticks, names_to_fill, roots_in,
    },
    data,
};
use trellis_sessions::{StepError, StepResult};

use super::{Definition, Extension, TrellisWorld};
use crate::phrase::{NodesRef, StepArguments, table_of};

/// The arguments of an own phrase are recorded under names that begin like this.
pub(crate) const ARGUMENT_PREFIX: &str = "_argument_";

/// The state of the phrases about requests and values, for the whole scenario.
#[derive(Default)]
pub(crate) struct ValueState {
    /// The headers of requests from now on.
    pub(crate) headers: BTreeMap<String, String>,
    /// Set once requests keep cookies.
    pub(crate) cookies: Option<Arc<CookieJar>>,
    /// Recorded values, by name.
    pub(crate) recorded: BTreeMap<String, Value>,
}

impl Extension for ValueState {}

/// `text` with the recorded values that it names.
pub(crate) fn fill(world: &TrellisWorld, text: &str) -> StepResult<String> {
    let empty = ValueState::default();
    world.extension::<ValueState>().unwrap_or(&empty).fill(text)
}

/// The same, but if that fails, the text stays as it is.
pub(crate) fn filled(world: &TrellisWorld, text: &str) -> String {
    fill(world, text).unwrap_or_else(|_| text.to_owned())
}

/// The names in `text`, except node variables such as `node.name`.
pub(crate) fn in_text(text: &str) -> Vec<String> {
    let names = TAG
        .captures_iter(text)
        .filter_map(|found| found.name("name"));
    let names = names.map(|name| name.as_str().to_owned());
    names.filter(|name| is_name(name)).collect()
}

/// The names that `text` has only in expressions, such as `{{ name | lower }}`. Without a recorded value, those stay text.
pub(crate) fn in_expressions(text: &str) -> Vec<String> {
    if !text.contains("{{") {
        return Vec::new();
    }
    let plain = in_text(text);
    let mut names = roots_in(&data::without_comments(text));
    names.retain(|name| !plain.contains(name));
    names
}

/// The same for the parameters and the table of `step`, if it is one of our assertions.
pub(crate) fn in_assertion(definition: &Definition, step: &StepArguments) -> Vec<String> {
    let texts = asserted_texts(definition, step);
    texts.iter().flat_map(|text| in_expressions(text)).collect()
}

/// The parameters and cells of one of our assertions that have a template.
fn asserted_texts(definition: &Definition, step: &StepArguments) -> Vec<String> {
    if !definition.is_assertion || !definition.is_shipped() {
        return Vec::new();
    }
    let rows = table_of(step);
    let texts = step.values.iter().chain(rows.iter().flatten());
    texts.filter(|it| it.contains("{{")).cloned().collect()
}

/// Those with which the step could pass because they match nothing. A misspelt name in any other fails the step by itself.
pub(crate) fn denied_texts(definition: &Definition, step: &StepArguments) -> Vec<String> {
    let may_be_none = |value: &String| value.parse().is_ok_and(|it: NodesRef| it.may_be_none());
    let mut texts = asserted_texts(definition, step);
    texts.retain(|text| {
        text.contains(" != ")
            || !names_in_backticks(text).is_empty()
            || step.values.iter().any(may_be_none)
            || definition.declaration.is_some_and(|it| (it.denies)(step))
    });
    texts
}

/// Tells the user about each of these names that no step has recorded.
pub(crate) fn note_unrecorded(world: &TrellisWorld, names: Vec<String>) {
    let state = world.extension::<ValueState>();
    for name in names {
        if !state.is_some_and(|it| it.recorded.contains_key(&name)) {
            world.report(&format!(
                "note: no step has recorded {name:?}, so the expression with it is plain text"
            ));
        }
    }
}

/// The recorded values whose fields `text` reads, as in `{{ order.id }}`.
///
/// # Errors
/// The first variable of application files, such as `node.name`.
pub(crate) fn with_fields(text: &str) -> Result<Vec<String>, String> {
    let mut names = Vec::new();
    for tag in TAG.captures_iter(text) {
        let expression = tag.name("name").map_or("", |it| it.as_str());
        if expression.starts_with("env(") {
            return Err(expression.to_owned());
        }
        if expression
            .split_once('.')
            .is_some_and(|(it, _)| is_name(it))
        {
            names.extend(names_to_fill(&tag[0]).ok_or(expression)?);
        }
    }
    Ok(names)
}

/// Whether it is a valid name for a recorded value.
pub(crate) fn is_name(text: &str) -> bool {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    !text.is_empty() && !text.starts_with(|c: char| c.is_ascii_digit()) && text.chars().all(is_word)
}

/// The text with a sample in place of each name, for the check before a run.
pub(crate) fn sampled(text: &str) -> String {
    let sample =
        |found: &Captures<'_>| found.name("raw").map_or("0", |raw| raw.as_str()).to_owned();
    TAG.replace_all(text, sample).into_owned()
}

impl ValueState {
    /// Fills recorded values into a plain text.
    ///
    /// # Errors
    /// An unknown name.
    pub(crate) fn fill(&self, text: &str) -> StepResult<String> {
        Ok(data::fill_text(&self.with_placeholders(text, false)?))
    }

    /// The same for a condition or a reference to a value. A value that is its whole literal keeps its type.
    pub(crate) fn fill_condition(&self, text: &str) -> StepResult<String> {
        Ok(data::fill_condition(&self.with_placeholders(text, false)?))
    }

    /// The same for a regular expression, in which a value matches only itself.
    pub(crate) fn fill_pattern(&self, text: &str) -> StepResult<String> {
        self.fill(text)?;
        let filled = TAG.replace_all(text, |found: &Captures<'_>| {
            regex::escape(&self.fill(&found[0]).unwrap_or_default())
        });
        Ok(filled.into_owned())
    }

    /// The same for JSON.
    pub(crate) fn fill_json(&self, text: &str) -> StepResult<String> {
        Ok(data::fill_json(&self.with_placeholders(text, false)?))
    }

    /// The template for a request, a header, a body or a command. The values are inserted when it is sent.
    pub(crate) fn template(&self, text: &str) -> StepResult<String> {
        Ok(data::without_comments(&self.with_placeholders(text, true)?))
    }

    /// In a template, raw blocks are left to the engine.
    fn with_placeholders(&self, text: &str, is_template: bool) -> StepResult<String> {
        for name in in_text(text) {
            if !(self.recorded.contains_key(&name) || is_template && name == SEQUENCE) {
                let known = known_names(self.recorded.keys());
                return Err(StepError::mistake(format!(
                    "unknown recorded value {name:?}; known: {known}"
                )));
            }
        }
        insert_recorded(text, &self.recorded, is_template).map_err(StepError::mistake)
    }
}

/// The names that an error offers in place of an unknown one.
pub(crate) fn known_names(names: impl IntoIterator<Item: ToString>) -> String {
    let names = names.into_iter().map(|it| it.to_string());
    let names = names.filter(|it| !it.starts_with(ARGUMENT_PREFIX));
    let listed = Some(joined(names, ", ")).filter(|it| !it.is_empty());
    listed.unwrap_or_else(|| "none".to_owned())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_string_at_the_end_of_a_text_gets_no_quotes() {
        let mut state = ValueState::default();
        state.recorded.insert("token".to_owned(), json!("abc"));
        assert_eq!(state.fill("Bearer {{ token }}").unwrap(), "Bearer abc");
    }

    #[test]
    fn a_raw_block_names_no_value() {
        let (state, text) = (ValueState::default(), "{% raw %}{{ a }}{% endraw %}");
        assert_eq!(in_text(&format!("{text} {{{{ b }}}}")), ["b"]);
        assert_eq!(state.fill(text).unwrap(), "{{ a }}");
        assert_eq!(state.template(text).unwrap(), text);
    }

    #[test]
    fn a_value_keeps_its_type_when_it_stands_alone() {
        let recorded = [("id", json!("3")), ("count", json!(3))];
        let recorded = recorded
            .map(|(name, value)| (name.to_owned(), value))
            .into();
        let state = ValueState {
            recorded,
            ..ValueState::default()
        };
        for (text, expected) in [
            ("/a = {{ id }}", "/a = \"3\""),
            ("/a = {{count}}", "/a = 3"),
            ("/a = v{{ id }}", "/a = \"v3\""),
            ("/{{ id }}/b = 1", "/3/b = 1"),
            ("{{ node.name }}", "{{ node.name }}"),
        ] {
            assert_eq!(state.fill_condition(text).unwrap(), expected);
        }
        let error = state.fill("{{ ip }}").unwrap_err().to_string();
        assert!(error.contains("known: count, id"), "{error}");
    }
}
