//! Variables: recorded values in steps, tables and bodies, written `{{ name }}`.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use readable::joined;
use trellis_requests::{
    Condition, CookieJar, Filled, Form, SEQUENCE, Text, ValueRef, data, json::Value,
};
use trellis_sessions::{StepError, StepResult};

use super::{Extension, TrellisWorld};
use crate::phrase::{ConditionText, ValueText};

/// The arguments of an own phrase are recorded under names that begin like this.
pub(crate) const ARGUMENT_PREFIX: &str = "_argument_";

/// The state of the phrases about requests and values, for the whole scenario.
#[derive(Default)]
pub struct ValueState {
    /// The headers of requests from now on.
    pub headers: BTreeMap<String, String>,
    /// Set once requests keep cookies.
    pub cookies: Option<Arc<CookieJar>>,
    /// Recorded values, by name.
    pub recorded: BTreeMap<String, Value>,
    /// The request that each value of a response came from, in case it is a relative link.
    bases: BTreeMap<String, String>,
    /// The names among those that only a transaction has.
    transactions: BTreeSet<String>,
}

impl Extension for ValueState {}

impl TrellisWorld {
    #[doc(hidden)]
    pub fn value_state(&mut self) -> &mut ValueState {
        self.extension_mut()
    }
}

/// `text` with the recorded values that it names.
pub fn fill(world: &TrellisWorld, text: &str) -> StepResult<String> {
    let empty = ValueState::default();
    let state = world.extension::<ValueState>().unwrap_or(&empty);
    state.fill(&text.into())
}

/// The same, but if that fails, the text stays as it is.
pub fn filled(world: &TrellisWorld, text: &str) -> String {
    fill(world, text).unwrap_or_else(|_| text.to_owned())
}

/// The condition of a step, with its recorded values.
pub fn condition_of(world: &mut TrellisWorld, written: &ConditionText) -> StepResult<Condition> {
    let text = world.value_state().filled(written, false)?;
    Condition::parse(&text).map_err(StepError::mistake)
}

impl ValueState {
    /// Records `value` under `name`, in place of an earlier one.
    pub fn record(&mut self, name: String, value: Value) {
        self.transactions.remove(&name);
        self.bases.remove(&name);
        self.recorded.insert(name, value);
    }

    /// Records a value of the response to a request for `target`.
    pub fn record_from(&mut self, name: String, value: Value, target: Option<&str>) {
        self.record(name.clone(), value);
        self.bases.extend(target.map(|it| (name, it.to_owned())));
    }

    /// The template for a request, whose path may be a recorded link.
    pub fn request(&self, text: &Text) -> StepResult<String> {
        let request = self.filled(text, true)?;
        let name = text.tags().first().and_then(|tag| tag.names.first());
        let base = name.and_then(|name| self.bases.get(name));
        let resolved = base.and_then(|base| request.with_resolved_link(base));
        Ok(data::without_comments(
            &resolved.unwrap_or(request).template(),
        ))
    }

    /// Records the id of a transaction, unless a step has recorded a value of its own under that name.
    pub(crate) fn record_id(&mut self, name: String, id: String) {
        if !self.recorded.contains_key(&name) || self.transactions.contains(&name) {
            self.transactions.insert(name.clone());
            self.recorded.insert(name, id.into());
        }
    }

    /// Fills recorded values into a plain text.
    ///
    /// # Errors
    /// An unknown name.
    pub fn fill(&self, text: &Text) -> StepResult<String> {
        Ok(self.filled(text, false)?.to_string())
    }

    /// The same for JSON.
    pub fn fill_json(&self, text: &Text) -> StepResult<String> {
        Ok(self.filled(text, false)?.json())
    }

    /// The same for the value of an override.
    pub fn fill_override(&self, text: &str) -> StepResult<String> {
        Ok(self.filled(&text.into(), false)?.yaml())
    }

    /// The same for a method and a path, in which a value is percent-encoded.
    pub fn fill_request(&self, text: &Text) -> StepResult<String> {
        let request = self.filled(text, false)?.method_and_path();
        request.map_err(|it| StepError::mistake(format!("{it} is no path")))
    }

    /// The same for a reference to a value.
    pub fn value(&self, written: &ValueText) -> StepResult<ValueRef> {
        ValueRef::parse(&self.filled(written, false)?).map_err(StepError::mistake)
    }

    /// The same for a regular expression, in which a value matches only itself.
    pub fn fill_pattern(&self, text: &Text) -> StepResult<String> {
        self.fill(text)?;
        let literal = |tag: &str| regex::escape(&self.fill(&tag.into()).unwrap_or_default());
        Ok(text.replaced(|_, written| literal(written)))
    }

    /// The same for JSON that a response is compared with.
    pub fn expected_json(&self, text: &Text) -> StepResult<Value> {
        self.filled(text, false)?
            .expected_json()
            .map_err(|problem| {
                StepError::mistake(problem).within("the text below the step is not JSON")
            })
    }

    /// The template for a request, a header, a body or a command. The values are inserted when it is sent.
    pub fn template(&self, text: &Text) -> StepResult<String> {
        Ok(data::without_comments(&self.filled(text, true)?.template()))
    }

    /// Refuses an unknown name. The check has not seen the steps that a step in Rust runs.
    pub fn require<'a>(&self, names: impl IntoIterator<Item = &'a String>) -> StepResult {
        let is_unknown = |name: &&String| !self.recorded.contains_key(*name);
        let Some(name) = names.into_iter().find(is_unknown) else {
            return Ok(());
        };
        let known = known_names(self.recorded.keys());
        Err(StepError::mistake(format!(
            "unknown recorded value {name:?}; known: {known}"
        )))
    }

    /// `text` with its recorded values. In a template, the engine computes the other tags.
    pub fn filled(&self, text: &Text, is_template: bool) -> StepResult<Filled> {
        let tags = text.tags().iter();
        let needed =
            tags.filter(|it| !is_template || it.form == Form::Name && it.content != SEQUENCE);
        self.require(needed.flat_map(|it| &it.names))?;
        let filled = text.filled(&self.recorded, is_template);
        filled.map_err(StepError::mistake)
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
    use trellis_requests::value;

    use super::*;

    #[test]
    fn a_string_at_the_end_of_a_text_gets_no_quotes() {
        let mut state = ValueState::default();
        state.recorded.insert("token".to_owned(), value!("abc"));
        assert_eq!(
            state.fill(&"Bearer {{ token }}".into()).unwrap(),
            "Bearer abc"
        );
    }

    #[test]
    fn a_value_comes_before_a_transaction_of_its_name() {
        let mut state = ValueState::default();
        state.record("a".to_owned(), value!("value"));
        for id in ["first", "second"] {
            state.record_id("a".to_owned(), id.to_owned());
            state.record_id("b".to_owned(), id.to_owned());
        }
        assert_eq!(
            state.fill(&"{{ a }} {{ b }}".into()).unwrap(),
            "value second"
        );
    }

    #[test]
    fn a_raw_block_is_left_to_the_engine_only_in_a_template() {
        let state = ValueState::default();
        let text = Text::from("{% raw %}{{ a }}{% endraw %}");
        assert_eq!(state.fill(&text).unwrap(), "{{ a }}");
        assert_eq!(state.template(&text).unwrap(), text.as_str());
    }

    #[test]
    fn a_value_keeps_its_type_when_it_stands_alone() {
        let recorded = [("id", value!("3")), ("count", value!(3))];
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
            ("/a = \"{{ node.name }}\"", "/a = \"{{ node.name }}\""),
        ] {
            let filled = state.filled(&text.into(), false).unwrap();
            let condition = Condition::parse(&filled).unwrap();
            assert_eq!(condition.to_string(), expected);
        }
        let error = state.fill(&"{{ ip }}".into()).unwrap_err().to_string();
        assert!(error.contains("known: count, id"), "{error}");
    }
}
