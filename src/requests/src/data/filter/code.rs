//! The code of a filter, and the recorded lists and objects that reach it as data.

use std::{
    collections::BTreeMap,
    fmt,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    sync::Arc,
};

use readable::shortened;

use super::digits::with_fitting_digits;
use crate::data::filled::Filled;

/// A shorter list or object is a literal of the code, where its keys are checked for misspellings.
const DATA_BYTES_MIN: usize = 100;
/// The number of characters of a longer one in a message.
const SHOWN_CHARS_MAX: usize = 80;

/// The JSON of each variable, by its name.
pub(crate) type Bindings = BTreeMap<String, String>;

/// A jq program. The parser of jq recurses for each item of a list, so long values are bound to variables.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Code {
    /// The program as it runs, with variables for its long values.
    pub(crate) text: String,
    pub(super) bindings: Arc<Bindings>,
    shown: String,
}

impl Code {
    /// The filter of a step, in which digits without a type fit both a number and a string.
    pub(crate) fn of_step(code: &Filled) -> Self {
        Self {
            shown: Self::shown(&code.with_digits_as_numbers()),
            ..Self::of(&with_fitting_digits(code))
        }
    }

    /// The filter of an application file, in which such digits are a string.
    pub(crate) fn of(code: &Filled) -> Self {
        let mut bindings = Bindings::new();
        let text = code.json_with(|value| {
            let json = value.json();
            if !is_data(&json) {
                return json;
            }
            // Named by its content, so that two programs can be joined, and differ if their values do.
            let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(&json);
            let name = format!("$recorded_{hash:x}");
            bindings.insert(name.clone(), json);
            name
        });
        Self {
            text,
            bindings: Arc::new(bindings),
            shown: Self::shown(code),
        }
    }

    /// `code` for a message.
    pub(crate) fn shown(code: &Filled) -> String {
        code.json_with(|value| abridged(value.json()))
    }

    /// The program that passes the result of this one to `next`.
    #[must_use]
    pub fn followed_by(&self, next: &Self) -> Self {
        let mut bindings = Bindings::clone(&self.bindings);
        bindings.extend(Bindings::clone(&next.bindings));
        Self {
            // The first one may end in a comment.
            text: format!("{}\n| {}", self.text, next.text),
            bindings: Arc::new(bindings),
            shown: format!("{self} | {next}"),
        }
    }

    /// The program and its long values, each on a line, to search them for words.
    pub fn with_bound_values(&self) -> String {
        let values = self.bindings.values();
        values.fold(self.text.clone(), |all, json| all + "\n" + json)
    }
}

impl From<&str> for Code {
    fn from(text: &str) -> Self {
        Self {
            text: text.to_owned(),
            bindings: Arc::default(),
            shown: text.to_owned(),
        }
    }
}

/// As the user has written it, with the beginning of each long value.
impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.shown)
    }
}

fn is_data(json: &str) -> bool {
    json.len() >= DATA_BYTES_MIN && json.starts_with(['[', '{'])
}

fn abridged(json: String) -> String {
    if !is_data(&json) {
        return json;
    }
    // A secret that is cut in two would no longer be recognised.
    shortened(&readable::masked(&json), SHOWN_CHARS_MAX) + &json[json.len() - 1..]
}
