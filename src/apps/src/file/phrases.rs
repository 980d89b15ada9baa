//! The table `[phrases]`. Only the steps know what its entries mean.

use std::{collections::HashMap, path::PathBuf, sync::Arc};

use super::source::Source;

/// A phrase that an application file defines as a list of steps.
#[derive(Clone)]
#[non_exhaustive]
pub struct WrittenPhrase {
    /// Its expression, with the names of its parameters.
    pub expression: String,
    /// Its steps, without keywords.
    pub steps: Vec<String>,
    /// The file that defines it.
    pub file: PathBuf,
    /// The text of that file.
    pub text: Arc<str>,
    /// Its line there, from 1.
    pub line: usize,
}

impl WrittenPhrase {
    /// Those of `source`, in the order of their files.
    pub(super) fn all(source: &Source) -> Vec<Self> {
        let mut entries: Vec<_> = source.raw.phrases.iter().collect();
        entries.sort_by_key(|(_, steps)| steps.span().start);
        let mut files = HashMap::<_, (Arc<str>, Vec<usize>)>::new();
        let phrases = entries.into_iter().map(|(expression, steps)| {
            let (file, text, span) = source.locate(steps.span());
            let (text, line_ends) = files.entry(file).or_insert_with(|| {
                (
                    text.into(),
                    text.match_indices('\n').map(|it| it.0).collect(),
                )
            });
            Self {
                expression: expression.clone(),
                steps: steps.get_ref().clone(),
                file: file.to_owned(),
                text: Arc::clone(text),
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
