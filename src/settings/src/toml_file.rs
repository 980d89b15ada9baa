//! Reads TOML files with serde. Errors show the location in the file.
//!
//! No error shows a value, because any value may be a secret.

mod tagged;

use std::{collections::BTreeMap, fs, ops::Range, path::Path, sync::Arc, time::Duration};

use miette::{Diagnostic, GraphicalReportHandler, GraphicalTheme, NamedSource, SourceSpan};
use schemars::JsonSchema;
use serde::{
    Deserialize, Deserializer,
    de::{DeserializeOwned, Error as _},
};
use thiserror::Error;

/// Names that are less similar are not suggested for each other.
const SIMILARITY_MIN: f64 = 0.8;

/// Why a TOML file cannot be used.
#[derive(Debug, Error, Diagnostic)]
#[error("{message}")]
pub struct TomlError {
    message: String,
    #[help]
    help: Option<String>,
    #[source_code]
    text: Option<Arc<NamedSource<String>>>,
    #[label("here")]
    span: Option<SourceSpan>,
}

impl TomlError {
    /// An error at `span` of `text`, the content of `file`.
    pub fn at(file: &Path, text: &str, span: Range<usize>, message: impl Into<String>) -> Self {
        let hidden = text.split_inclusive('\n').map(hide_value).collect();
        Self {
            message: message.into(),
            help: None,
            text: Some(Arc::new(NamedSource::new(file.to_string_lossy(), hidden))),
            span: Some(span.into()),
        }
    }

    /// The same error with `help`.
    #[must_use]
    pub fn with_help(self, help: impl Into<String>) -> Self {
        let help = Some(help.into());
        Self { help, ..self }
    }

    /// The same error with values in its excerpt, for the file `file` with the content `text`, which has no secrets.
    #[must_use]
    pub fn showing_values(self, file: &Path, text: &str) -> Self {
        let text = NamedSource::new(file.to_string_lossy(), text.to_owned());
        let text = Some(Arc::new(text));
        Self { text, ..self }
    }

    /// The message with line, column and a marked excerpt, for a terminal or as plain text.
    pub fn render(&self, colored: bool) -> String {
        render(self, colored).unwrap_or_else(|| format!("{self}\n"))
    }
}

/// Reads the content of `file`.
///
/// # Errors
/// A file that cannot be read.
pub fn read_text(file: &Path) -> Result<String, TomlError> {
    // The parser would keep the carriage returns in multi-line strings.
    let text = fs::read_to_string(file).map(|text| text.replace("\r\n", "\n"));
    text.map_err(|error| TomlError {
        message: format!("cannot read {}: {error}", file.display()),
        help: None,
        text: None,
        span: None,
    })
}

/// Parses `text`, the content of the TOML file `file`.
///
/// # Errors
/// The first error.
pub fn parse_toml<T: DeserializeOwned>(file: &Path, text: &str) -> Result<T, TomlError> {
    let at = |span: Option<Range<usize>>, message| {
        TomlError::at(file, text, span.unwrap_or_default(), message)
    };
    let document = toml::Deserializer::parse(text)
        .map_err(|error| at(error.span(), format!("not TOML: {}", error.message())))?;
    T::deserialize(document).map_err(|mut error| {
        // Without the text, the error ends with the path of the table.
        error.set_input(None);
        let shown = error.to_string();
        let path = shown.trim_end().rsplit_once("\nin `");
        let path = path.map_or("", |(_, path)| path.trim_end_matches('`'));
        let (path, span) = match tagged::locate::<T>(text, path, error.message()) {
            Some((Some(key), span)) => (format!("{path}.{key}"), Some(span)),
            Some((None, span)) => (path.to_owned(), Some(span)),
            None => (path.to_owned(), error.span()),
        };
        let (message, help) = explain(&path, error.message());
        TomlError {
            help,
            ..at(span, message)
        }
    })
}

/// Rewrites a message of serde about the table `path`: without the found value, and with the nearest known key as help.
pub fn explain(path: &str, message: &str) -> (String, Option<String>) {
    let is_key = |c: char| c.is_alphanumeric() || "_-".contains(c);
    let (problem, expected) = message.split_once(", expected ").unwrap_or((message, ""));
    if let Some(key) = problem.strip_prefix("unknown field ") {
        let key = key.trim_matches('`');
        let known = expected.split(|c| !is_key(c));
        let known = known.filter(|word| !["", "one", "of", "or"].contains(word));
        let dot = if path.is_empty() { "" } else { "." };
        let message = format!("unknown key {path}{dot}{key}");
        return (message, Some(suggest(key, known)));
    }
    let shows_value = problem.starts_with("invalid ") || problem.starts_with("unknown variant ");
    let message = if shows_value && !expected.is_empty() {
        format!("expected {}", in_plain_words(expected))
    } else {
        message.replace("missing field", "missing key")
    };
    let colon = if path.is_empty() { "" } else { ": " };
    (format!("{path}{colon}{message}"), None)
}

/// Replaces the name of a Rust type in a message of serde.
fn in_plain_words(expected: &str) -> &str {
    let is_table = ["struct ", "internally tagged enum "].map(|it| expected.starts_with(it));
    match expected {
        "u8" => "a whole number from 0 to 255",
        "u16" => "a whole number from 0 to 65535",
        "u32" => "a whole number from 0 to 4294967295",
        "u64" | "usize" => "a whole number, 0 or more",
        "i32" | "i64" | "isize" => "a whole number",
        "a nonzero u16" => "a whole number from 1 to 65535",
        "f32" | "f64" => "a number",
        "a boolean" => "true or false",
        "a sequence" => "a list",
        "a map" => "a table",
        "path string" => "a path",
        "variant identifier" => "a string",
        _ if expected.starts_with("a nonzero u") => "a whole number, 1 or more",
        _ if is_table.contains(&true) => "a table",
        _ => expected,
    }
}

/// Suggests the most similar known name, or lists all known names.
pub fn suggest<'a>(wrong: &str, known: impl Iterator<Item = &'a str>) -> String {
    let known: Vec<&str> = known.collect();
    let similar = known.iter().map(|name| {
        let similarity = strsim::jaro_winkler(&wrong.to_lowercase(), &name.to_lowercase());
        (similarity, name)
    });
    let nearest = similar.max_by(|(a, _), (b, _)| a.total_cmp(b));
    match nearest {
        Some((similarity, name)) if similarity >= SIMILARITY_MIN => format!("did you mean {name}?"),
        Some(_) => format!("known: {}", known.join(", ")),
        None => "there are none".to_owned(),
    }
}

/// A line of a file with `*` for every letter and digit that is not in a key or heading. Byte offsets are unchanged.
fn hide_value(line: &str) -> String {
    let is_key = |text: &str| {
        let mut text = text.chars();
        text.all(|c| c.is_alphanumeric() || c.is_whitespace() || "_-.[]".contains(c))
    };
    let shown = match line.split_once('=') {
        Some((key, _)) if is_key(key) => key.len(),
        None if is_key(line) && line.trim_start().starts_with('[') => line.len(),
        _ => 0,
    };
    let (key, value) = line.split_at(shown);
    let hide = |c: char| match c {
        '"' | '\'' | '[' | ']' | '{' | '}' | ',' | '=' => c.to_string(),
        c if c.is_whitespace() => c.to_string(),
        c => "*".repeat(c.len_utf8()),
    };
    key.to_owned() + &value.chars().map(hide).collect::<String>()
}

/// Renders a diagnostic with the marked source, for a terminal or as plain text. `None` if the source cannot be rendered.
pub fn render(diagnostic: &dyn Diagnostic, colored: bool) -> Option<String> {
    let theme = if colored {
        GraphicalTheme::unicode()
    } else {
        GraphicalTheme::unicode_nocolor()
    };
    let handler = GraphicalReportHandler::new_themed(theme)
        .with_links(false)
        // Terminals wrap by themselves, and programs look for whole sentences.
        .with_wrap_lines(false)
        .with_context_lines(1);
    let mut text = String::new();
    let rendered = handler.render_report(&mut text, diagnostic);
    rendered.ok().map(|()| text)
}

/// Deserialises a duration such as `"1m 30s"`, for `#[serde(deserialize_with)]`.
///
/// # Errors
/// Anything else.
pub fn deserialize_duration<'de, D: Deserializer<'de>>(
    deserializer: D,
) -> Result<Option<Duration>, D::Error> {
    let text = String::deserialize(deserializer)?;
    let duration = humantime::parse_duration(&text);
    duration
        .map(Some)
        .map_err(|_| D::Error::custom("expected a duration such as \"3s\" or \"1m 30s\""))
}

/// A table of texts, numbers and booleans, all as text.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize, JsonSchema)]
#[serde(from = "BTreeMap<String, Scalar>")]
#[schemars(with = "BTreeMap<String, Scalar>")]
pub struct Scalars(pub BTreeMap<String, String>);

#[derive(Deserialize, JsonSchema)]
#[serde(untagged, expecting = "expected a text, a number, true or false")]
enum Scalar {
    Text(String),
    Integer(i64),
    Float(f64),
    Boolean(bool),
}

impl From<BTreeMap<String, Scalar>> for Scalars {
    fn from(table: BTreeMap<String, Scalar>) -> Self {
        let text = |value| match value {
            Scalar::Text(text) => text,
            Scalar::Integer(number) => number.to_string(),
            // The debug format keeps `1.0`.
            Scalar::Float(number) => format!("{number:?}"),
            Scalar::Boolean(value) => value.to_string(),
        };
        let table = table.into_iter();
        Self(table.map(|(key, value)| (key, text(value))).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_name_no_rust_types() {
        for (text, expected) in [
            (
                "run.nodes = 0",
                "run.nodes: expected a whole number, 1 or more",
            ),
            (
                "run.retry = -1",
                "run.retry: expected a whole number, 0 or more",
            ),
            (
                "run.docker_cpus = 'a'",
                "run.docker_cpus: expected a number",
            ),
            ("run.keep = 1", "run.keep: expected true or false"),
            ("run.out = 1", "run.out: expected a path"),
            ("run = 1", "run: expected a table"),
            ("nodes = 1", "nodes: expected a table"),
        ] {
            let error = parse_toml::<crate::Settings>("a.toml".as_ref(), text).unwrap_err();
            assert_eq!(error.to_string(), expected);
        }
    }

    #[test]
    fn excerpts_show_keys_and_no_values() {
        for (line, shown) in [
            ("[nodes.A]\n", "[nodes.A]\n"),
            (
                "url = \"http://h/KEY\" # KEY\n",
                "url = \"************\" * ***\n",
            ),
            ("token=KEY==\n", "token=***==\n"),
            ("  \"KEY==\",\n", "  \"***==\",\n"),
            ("[\"KEY\"]\n", "[\"***\"]\n"),
            ("é = \"é\"\n", "é = \"**\"\n"),
        ] {
            assert_eq!(hide_value(line), shown);
        }
    }
}
