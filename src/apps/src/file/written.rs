//! The fields of a file or a kind as they are written, for finding those that have no effect.

use std::{fmt, sync::LazyLock};

use regex::Regex;
use toml::{Table, Value};
use trellis_domain::KindName;

use super::inheritance::Heir;

/// The fields that decide how a node runs and how it is asked.
#[derive(Clone, Default)]
pub(super) struct Written(pub(super) Table);

impl Written {
    /// Those of `kind` in `file`, with the inherited ones.
    pub(super) fn of(file: &Table, kind: Option<&KindName>) -> Self {
        let mut fields = file.clone();
        let kinds = fields.remove("kinds");
        let own = kind.and_then(|kind| kinds.as_ref()?.get(kind.as_str())?.as_table());
        Heir::Kind.merge(&mut fields, own.cloned().unwrap_or_default());
        fields.remove("after");
        fields.remove("install");
        Self(fields)
    }

    /// Whether a node would be the same with either. A template may ask for the kind.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        self.0 == other.0 && !self.mentions("kind")
    }

    /// Whether a template contains `word`.
    pub(super) fn mentions(&self, word: &str) -> bool {
        has_template(&self.0, &|text| text.contains(word))
    }

    /// Whether a template names `values.NAME`, or uses the table as a whole.
    pub(super) fn may_read_value(&self, name: &str) -> bool {
        static USE: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(r"\bvalues(?:\.(\w+)(\()?|\s*[\[|}%)])").expect("the expression is valid")
        });
        has_template(&self.0, &|text| {
            USE.captures_iter(text).any(|found| {
                let member = found.get(1).filter(|_| found.get(2).is_none());
                member.is_none_or(|member| member.as_str() == name)
            })
        })
    }
}

/// It may have a private key.
impl fmt::Debug for Written {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Written").finish_non_exhaustive()
    }
}

/// Whether `test` holds for a template among the keys and values of `table`.
fn has_template(table: &Table, test: &dyn Fn(&str) -> bool) -> bool {
    let holds = |text: &str| (text.contains("{{") || text.contains("{%")) && test(text);
    let mut open: Vec<&Value> = table.values().collect();
    while let Some(value) = open.pop() {
        match value {
            Value::String(text) if holds(text) => return true,
            Value::Table(inner) if inner.keys().any(|key| holds(key)) => return true,
            Value::Table(inner) => open.extend(inner.values()),
            Value::Array(items) => open.extend(items),
            _ => {}
        }
    }
    false
}
