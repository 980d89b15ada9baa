//! Templates whose inserted values stay data: in a URL, a JSON body or a command line.

use std::{collections::BTreeMap, sync::LazyLock};

use minijinja::{Environment, Error, Value};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

use crate::template::{self, Variables};

/// All but the unreserved characters of RFC 3986.
const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'.')
    .remove(b'_')
    .remove(b'~');
/// Encloses a value, in hex, while a command is split into words. No argument can contain it.
const MARK: char = '\0';

/// The escaping of inserted values. The filter `safe` turns it off for one value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Escape {
    Nothing,
    /// A path, a query or a form.
    Url,
    /// The inside of a JSON string.
    Json,
    /// A part of one argument. Split the result with [`words`].
    Argument,
}

impl Escape {
    /// The escaping for the template of a body.
    pub(crate) fn of_body(body: &str, headers: &BTreeMap<String, String>) -> Self {
        let is_form = headers.iter().any(|(name, value)| {
            name.eq_ignore_ascii_case("content-type") && value.contains("x-www-form-urlencoded")
        });
        let body = body.trim_start();
        if is_form {
            Self::Url
        } else if body.starts_with(['{', '[', '"']) && !body.starts_with("{{") {
            Self::Json
        } else {
            Self::Nothing
        }
    }

    pub(crate) fn render(self, text: &str, variables: &Variables) -> Result<String, Error> {
        static URL: LazyLock<Environment<'static>> =
            LazyLock::new(|| engine(|text| utf8_percent_encode(text, RESERVED).to_string()));
        static JSON: LazyLock<Environment<'static>> = LazyLock::new(|| engine(inside_json_string));
        static ARGUMENT: LazyLock<Environment<'static>> =
            LazyLock::new(|| engine(|text| format!("{MARK}{}{MARK}", hex::encode(text))));
        let engine = match self {
            Self::Nothing => return template::render(text, variables),
            Self::Url => &URL,
            Self::Json => &JSON,
            Self::Argument => &ARGUMENT,
        };
        engine.render_str(text, Value::from(variables.clone()))
    }
}

/// The words of a rendered command; none if its quotes are unbalanced.
pub(crate) fn words(command: &str) -> Vec<String> {
    let decoded = |word: String| {
        let parts = word.split(MARK).enumerate();
        let parts = parts.map(|(index, part)| match hex::decode(part) {
            Ok(value) if index % 2 == 1 => String::from_utf8_lossy(&value).into_owned(),
            _ => part.to_owned(),
        });
        parts.collect()
    };
    let words = shlex::split(command).unwrap_or_default();
    words.into_iter().map(decoded).collect()
}

fn engine(escape: fn(&str) -> String) -> Environment<'static> {
    let mut engine = template::engine();
    engine.set_formatter(move |output, state, value| match value.as_str() {
        Some(text) if !value.is_safe() => Ok(output.write_str(&escape(text))?),
        _ => minijinja::escape_formatter(output, state, value),
    });
    engine
}

fn inside_json_string(text: &str) -> String {
    let quoted = serde_json::Value::from(text).to_string();
    quoted[1..quoted.len() - 1].to_owned()
}

#[cfg(test)]
mod tests {
    use proptest::{prelude::*, test_runner::RngSeed};

    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn any_value_arrives_unchanged(value in "[ -~\n\u{fc}]{0,12}") {
            let variables = Variables::from([("v".to_owned(), value.as_str().into())]);
            let render = |escape: Escape, text| escape.render(text, &variables).unwrap();

            let command = render(Escape::Argument, "set {{ v }} 'a {{ v }}' ab");
            prop_assert_eq!(words(&command), ["set", &value, &format!("a {value}"), "ab"]);

            let body = render(Escape::Json, r#"["{{ v }}"]"#);
            prop_assert_eq!(serde_json::from_str::<Vec<String>>(&body).unwrap(), [&*value]);

            let url: url::Url = render(Escape::Url, "http://node/?v={{ v }}").parse().unwrap();
            let pairs: Vec<_> = url.query_pairs().map(|(_, value)| value).collect();
            prop_assert_eq!(pairs, [&*value]);
        }
    }
}
