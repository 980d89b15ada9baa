//! The filters of a run as the user wrote them, for messages.

use std::env;

use clap::{ArgMatches, parser::ValueSource};

use super::HarnessOptions;
use crate::check::Selection;

pub(super) const TAGS_VARIABLE: &str = "CUCUMBER_FILTER_TAGS";

/// A tag expression, or a pattern for names.
#[derive(Debug, Clone)]
pub(super) struct Written {
    /// Its option or variable, as it stands before the value.
    source: String,
    text: String,
}

impl Written {
    /// The tag expressions, of which the last one applies.
    pub(super) fn tags(matches: &ArgMatches) -> Vec<Self> {
        let of_variable = env::var(TAGS_VARIABLE).ok().map(|text| Self {
            source: format!("{TAGS_VARIABLE}="),
            text,
        });
        let given = Self::given(matches, "tags");
        of_variable.into_iter().chain(given).collect()
    }

    /// The values of `option` on the command line.
    pub(super) fn given(matches: &ArgMatches, option: &str) -> Vec<Self> {
        let is_given = matches.value_source(option) == Some(ValueSource::CommandLine);
        let values = matches.get_raw(option).filter(|_| is_given);
        let written = values.into_iter().flatten().map(|text| Self {
            source: format!("--{option} "),
            text: text.to_string_lossy().into_owned(),
        });
        written.collect()
    }

    fn is_filter(&self) -> bool {
        !self.text.trim().is_empty()
    }

    fn shown(&self) -> String {
        format!("{}'{}'", self.source, self.text)
    }
}

impl HarnessOptions {
    /// A warning for each filter that a later one replaces.
    pub(crate) fn dropped_filters(&self) -> Vec<String> {
        let tags = dropped(&self.written_tags, |first, last| {
            format!("to apply both, use --tags '({first}) and ({last})'")
        });
        let names = dropped(&self.written_names, |first, last| {
            format!("to select both, use --name '{first}|{last}'")
        });
        [tags, names].concat()
    }

    /// The filters that apply.
    pub(crate) fn shown_filters(&self, selection: &Selection) -> String {
        let last = [self.written_tags.last(), self.written_names.last()];
        let last = last.into_iter().flatten().filter(|it| it.is_filter());
        let mut shown: Vec<String> = last.map(Written::shown).collect();
        shown.extend(
            selection
                .filters
                .iter()
                .map(|it| format!("the filter {it:?}")),
        );
        shown.extend(selection.skips.iter().map(|it| format!("--skip {it:?}")));
        shown.join(" and ")
    }
}

fn dropped(all: &[Written], advice: fn(&str, &str) -> String) -> Vec<String> {
    let Some((last, earlier)) = all.split_last() else {
        return Vec::new();
    };
    let warning = |first: &Written| {
        let text = format!("{} replaces {}", last.shown(), first.shown());
        if last.is_filter() {
            format!("{text}; {}", advice(&first.text, &last.text))
        } else {
            text
        }
    };
    let earlier = earlier
        .iter()
        .filter(|it| it.is_filter() && it.text != last.text);
    earlier.map(warning).collect()
}
