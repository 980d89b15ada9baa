//! The fields of a file or a kind as they are written, for finding those that have no effect, or that it only inherits.

use std::{collections::BTreeSet, fmt, sync::LazyLock};

use regex::Regex;
use sha2::{Digest as _, Sha256};
use toml::{Table, Value};
use trellis_domain::KindName;

use super::{
    AppFile, Content,
    inheritance::{Heir, is_turned_off},
    source::Source,
    with_nested,
};

/// The fields that decide how a node runs and how it is asked.
#[derive(Clone, Default)]
pub(super) struct Written {
    pub(super) fields: Table,
    /// The checks that it has left out where it wrote a table again, such as `replica.digest`.
    implied: BTreeSet<String>,
}

impl AppFile {
    /// Whether it inherits the `key` of `identity` or `replica`, although it writes that table again without it.
    ///
    /// The author may have saved the repetition, or meant a version of the system that lacks the value. Only the nodes can tell.
    pub(crate) fn implies(&self, key: &str) -> bool {
        self.written.implied.contains(key)
    }

    /// Notes on the keys of `identity` and `replica` that count only if the nodes report them.
    #[doc(hidden)]
    pub fn implied_key_notes(&self) -> &[String] {
        &self.implied_key_notes
    }

    /// Whether a template names the address of cfgsync, from which its nodes then fetch their files.
    pub(crate) fn fetches_files(&self) -> bool {
        static USE: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(r"\{[{%][^}]*\bcfgsync\.url\b").expect("the expression is valid")
        });
        has_template(&self.written.fields, &|text| {
            text.contains("cfgsync") && USE.is_match(text)
        })
    }

    /// Its fields that only the owner of a kept cluster uses, in all kinds, as a text.
    pub(crate) fn fields_of_start(&self) -> String {
        const KEYS: [&str; 12] = [
            "program",
            "image",
            "args",
            "env",
            "ports",
            "files",
            "values",
            "nodes",
            "init",
            "setup",
            "after_start",
            "reset",
        ];
        let fields = self
            .all_kinds()
            .map(|it| KEYS.map(|key| it.written.fields.get(key)));
        // Another checkout has other scripts, and another build.
        let has_own_files = self
            .files_of_start()
            .iter()
            .any(|it| it.starts_with(&self.folder));
        let folder = self.folder.canonicalize().ok().filter(|_| has_own_files);
        // The owner has read the files with `from` once.
        let contents = self.all_kinds().flat_map(|it| it.files.values());
        let checksums = contents.map(|content| match content {
            Content::Template(text) => Sha256::digest(text),
            Content::Bytes(bytes, _) => Sha256::digest(bytes),
        });
        let start = (Vec::from_iter(fields), Vec::from_iter(checksums), folder);
        format!("{start:?}")
    }
}

impl Written {
    /// Those of `kind` in `source`, with the inherited ones.
    pub(super) fn of(source: &Source, kind: Option<&KindName>) -> Self {
        let mut fields = source.written.clone();
        let kinds = fields.remove("kinds");
        let own = kind.and_then(|kind| kinds.as_ref()?.get(kind.as_str())?.as_table());
        Heir::Kind.merge(&mut fields, own.cloned().unwrap_or_default());
        fields.remove("after");
        fields.remove("install");
        let implied = implied_keys(&fields, &source.unmerged, kind);
        Self { fields, implied }
    }

    /// A note on the keys that `heir` implies, apart from those of its `file`.
    pub(super) fn note(&self, heir: &str, file: &Self) -> Option<String> {
        let keys: Vec<_> = self
            .implied
            .difference(&file.implied)
            .map(|key| format!("`{key}`"))
            .collect();
        (!keys.is_empty()).then(|| {
            format!("{heir} inherits {} only as far as its nodes report the values; repeat each key that is required", keys.join(", "))
        })
    }

    /// Whether a node would be the same with either. A template may ask for the kind.
    pub(super) fn is_same(&self, other: &Self) -> bool {
        self.fields == other.fields && !self.mentions("kind")
    }

    /// Whether a template contains `word`.
    pub(super) fn mentions(&self, word: &str) -> bool {
        has_template(&self.fields, &|text| text.contains(word))
    }

    /// Whether a template names `path` in the folder of the file, or a folder that contains it.
    pub(super) fn hands_over(&self, path: &str) -> bool {
        static USE: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(r#"\bapp\.dir(?:\s*\}\}/([^\s"'{]*))?"#).expect("the expression is valid")
        });
        let path = path.trim_start_matches("./");
        has_template(&self.fields, &|text| {
            let mut named = USE.captures_iter(text).map(|found| found.get(1));
            named.any(|start| start.is_none_or(|start| path.starts_with(start.as_str())))
        })
    }

    /// Whether a template names `values.NAME`, or uses the table as a whole.
    pub(super) fn may_read_value(&self, name: &str) -> bool {
        static USE: LazyLock<Regex> = LazyLock::new(|| {
            Regex::new(r"\bvalues(?:\.(\w+)(\()?|\s*[\[|}%)])").expect("the expression is valid")
        });
        has_template(&self.fields, &|text| {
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

/// The keys of `identity` and `replica` that are in the `merged` fields of `kind`, and not in the `unmerged` file.
fn implied_keys(merged: &Table, unmerged: &Table, kind: Option<&KindName>) -> BTreeSet<String> {
    let own = kind.and_then(|kind| unmerged.get("kinds")?.get(kind.as_str()));
    let mut implied = BTreeSet::new();
    for name in ["identity", "replica"] {
        let stated = own.and_then(|it| it.get(name)).or(unmerged.get(name));
        let table = merged.get(name).and_then(Value::as_table);
        for (key, value) in table.into_iter().flatten() {
            if !is_turned_off(value) && stated.and_then(|it| it.get(key)) != Some(value) {
                implied.insert(format!("{name}.{key}"));
            }
        }
    }
    implied
}

/// Whether `test` holds for a template among the keys and values of `table`.
fn has_template(table: &Table, test: &dyn Fn(&str) -> bool) -> bool {
    let holds = |text: &str| (text.contains("{{") || text.contains("{%")) && test(text);
    with_nested(table.values()).any(|value| match value {
        Value::String(text) => holds(text),
        Value::Table(inner) => inner.keys().any(|key| holds(key)),
        _ => false,
    })
}
