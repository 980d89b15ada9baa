//! Variables: recorded values in steps, tables and bodies, written `{{ name }}`.

use std::sync::LazyLock;

use regex::{Captures, Regex};
use serde_json::Value;

use super::ValueState;
use crate::{StepError, StepResult};

static NAME: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(r"\{\{\s*([^{}]*?)\s*\}\}").expect("the expression is valid"));

/// The names in `text`, except node variables such as `node.name`.
pub(super) fn in_text(text: &str) -> Vec<String> {
    let names = NAME.captures_iter(text).map(|found| found[1].to_owned());
    names.filter(|name| is_name(name)).collect()
}

/// Whether it is a valid name for a recorded value.
pub(super) fn is_name(text: &str) -> bool {
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    !text.is_empty() && !text.starts_with(|c: char| c.is_ascii_digit()) && text.chars().all(is_word)
}

/// The text with a sample in place of each name, for the check before a run.
pub(super) fn sampled(text: &str) -> String {
    NAME.replace_all(text, "0").into_owned()
}

impl ValueState {
    /// Fills in recorded values as text.
    ///
    /// # Errors
    /// An unknown name.
    pub(super) fn fill(&self, text: &str) -> StepResult<String> {
        self.substitute(text, |_, value, _| value.to_owned())
    }

    /// The same for a condition. A value that is its whole literal keeps its type.
    pub(super) fn fill_condition(&self, text: &str) -> StepResult<String> {
        self.substitute(text, |before, value, after| {
            if before.ends_with(' ') && after.is_empty() {
                Value::from(value).to_string()
            } else {
                value.to_owned()
            }
        })
    }

    /// The same for a command. Outside of quotes, a value stays within one argument.
    pub(super) fn fill_command(&self, text: &str) -> StepResult<String> {
        self.substitute(text, |before, value, _| match shlex::try_quote(value) {
            Ok(quoted) if shlex::split(before).is_some() => quoted.into_owned(),
            _ => value.to_owned(),
        })
    }

    /// `format` gets each string value between the text before and after it.
    fn substitute(&self, text: &str, format: fn(&str, &str, &str) -> String) -> StepResult<String> {
        for name in in_text(text) {
            if !self.recorded.contains_key(&name) {
                let known: Vec<&str> = self.recorded.keys().map(String::as_str).collect();
                let known = known.join(", ");
                return Err(StepError::new(format!(
                    "unknown recorded value {name:?}; known: {known}"
                )));
            }
        }
        let filled = NAME.replace_all(text, |found: &Captures<'_>| {
            let Some(value) = self.recorded.get(&found[1]) else {
                return found[0].to_owned();
            };
            let whole = found.get(0).expect("group 0 always exists");
            match value {
                Value::String(value) => format(&text[..whole.start()], value, &text[whole.end()..]),
                value => value.to_string(),
            }
        });
        Ok(filled.into_owned())
    }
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
    fn a_value_is_one_argument_of_a_command() {
        let mut state = ValueState::default();
        state.recorded.insert("v".to_owned(), json!("a \"b\""));
        let command = state.fill_command("put '{{ v }}' {{ v }}").unwrap();
        assert_eq!(
            shlex::split(&command).unwrap(),
            ["put", "a \"b\"", "a \"b\""]
        );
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
            ("/a = v{{ id }}", "/a = v3"),
            ("/{{ id }}/b = 1", "/3/b = 1"),
            ("{{ node.name }}", "{{ node.name }}"),
        ] {
            assert_eq!(state.fill_condition(text).unwrap(), expected);
        }
        let error = state.fill("{{ ip }}").unwrap_err().to_string();
        assert!(error.contains("known: count, id"), "{error}");
    }
}
