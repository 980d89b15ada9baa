//! The table `[phrases]`. Only the steps know what its entries mean.

use std::{
    collections::{BTreeMap, BTreeSet, HashMap},
    path::PathBuf,
    sync::Arc,
};

use schemars::JsonSchema;
use serde::Deserialize;

use super::{AppFile, source::Source};

#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a list of steps, or a table with the list `columns` and the lists `each_row` or `steps`"
)]
pub(super) enum RawPhrase {
    Steps(Vec<String>),
    WithTable {
        /// The columns of the data table, such as "name" or "price:int". Steps refer to a cell as `{name}`.
        columns: Vec<String>,
        /// Steps that run once. A row of their tables that refers to a column is repeated for each row of the data table.
        #[serde(default)]
        steps: Vec<String>,
        /// Steps that run for each row of the data table, after `steps`.
        #[serde(default)]
        each_row: Vec<String>,
    },
}

/// A phrase that an application file defines as a list of steps.
#[derive(Clone, Default)]
pub struct WrittenPhrase {
    /// Its expression, with the names of its parameters.
    pub expression: String,
    /// Its steps, without keywords.
    pub steps: Vec<String>,
    /// The columns of its data table, each with an optional type as in `price:int`.
    pub columns: Vec<String>,
    /// The steps that follow `steps` for each row of its data table.
    pub each_row: Vec<String>,
    /// The file that defines it.
    pub file: PathBuf,
    /// The text of that file.
    pub text: Arc<str>,
    /// Its line there, from 1.
    pub line: usize,
    /// Whether its file is a part of Trellis, and not of the project.
    pub is_shipped: bool,
}

impl AppFile {
    /// The same file as a part of Trellis.
    #[doc(hidden)]
    #[must_use]
    pub fn into_shipped(mut self) -> Self {
        for phrase in &mut self.phrases {
            phrase.is_shipped = true;
        }
        self
    }

    /// The recorded values or arguments that its named requests use, by the names of those that use any.
    #[doc(hidden)]
    pub fn recalled_by_requests(&self) -> BTreeMap<String, BTreeSet<String>> {
        let mut all = BTreeMap::<_, BTreeSet<_>>::new();
        for (name, request) in self.all_kinds().flat_map(|it| &it.requests) {
            for value in request.recalled() {
                all.entry(name.clone()).or_default().insert(value);
            }
        }
        all
    }

    /// A copy with the phrases of `other`, and with the named requests and watches that those may use.
    #[doc(hidden)]
    #[must_use]
    pub fn with_phrases_of(&self, other: &Self) -> Self {
        let mut file = self.clone();
        file.phrases.clone_from(&other.phrases);
        file.requests.extend(other.requests.clone());
        file.watch
            .retain(|(name, _)| other.watch.iter().all(|(own, _)| own != name));
        file.watch.splice(..0, other.watch.clone());
        file
    }
}

impl WrittenPhrase {
    /// Those of `source`, in the order of their files.
    pub(super) fn all(source: &Source) -> Vec<Self> {
        let mut entries: Vec<_> = source.raw.phrases.iter().collect();
        entries.sort_by_key(|(_, steps)| steps.span().start);
        let mut files = HashMap::<_, (Arc<str>, Vec<usize>)>::new();
        let phrases = entries.into_iter().map(|(expression, raw)| {
            let (file, text, span) = source.locate(raw.span());
            let (text, line_ends) = files.entry(file).or_insert_with(|| {
                (
                    text.into(),
                    text.match_indices('\n').map(|it| it.0).collect(),
                )
            });
            let (columns, steps, each_row) = match raw.get_ref().clone() {
                RawPhrase::Steps(steps) => (Vec::new(), steps, Vec::new()),
                RawPhrase::WithTable {
                    columns,
                    steps,
                    each_row,
                } => (columns, steps, each_row),
            };
            Self {
                expression: expression.clone(),
                steps,
                columns,
                each_row,
                file: file.to_owned(),
                text: Arc::clone(text),
                is_shipped: false,
                line: line_ends.partition_point(|end| *end < span.start) + 1,
            }
        });
        phrases.collect()
    }
}

/// The text of its file may have a private key.
impl std::fmt::Debug for WrittenPhrase {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.expression.fmt(f)
    }
}
