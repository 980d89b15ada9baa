//! The filters of a run as the user wrote them, for messages.

use clap::{ArgMatches, parser::ValueSource};

use super::HarnessOptions;
use crate::check::Selection;

pub(super) const TAGS_VARIABLE: &str = "CUCUMBER_FILTER_TAGS";

/// The tag expressions, and the patterns for names, each after its option or variable.
pub(super) fn written(matches: &ArgMatches) -> Vec<String> {
    let [tags, names] = ["tags", "name"].map(|option| {
        let source = match matches.value_source(option) {
            Some(ValueSource::EnvVariable) => format!("{TAGS_VARIABLE}="),
            _ => format!("--{option} "),
        };
        let values = matches.get_raw(option).into_iter().flatten();
        let texts = values.map(|it| it.to_string_lossy());
        let texts = texts.filter(|it| !it.trim().is_empty());
        texts
            .map(|text| format!("{source}'{text}'"))
            .collect::<Vec<_>>()
    });
    let names = (!names.is_empty()).then(|| names.join(" or "));
    tags.into_iter().chain(names).collect()
}

impl HarnessOptions {
    /// The filters that apply.
    pub(crate) fn shown_filters(&self, selection: &Selection) -> String {
        let mut shown = self.written_filters.clone();
        let filters = selection.filters.iter();
        shown.extend(filters.map(|it| format!("the filter {it:?}")));
        shown.extend(selection.skips.iter().map(|it| format!("--skip {it:?}")));
        shown.join(" and ")
    }
}
