//! Retries of failed scenarios, by the tag `@retry` or by `--retry`.
//!
//! Cucumber retries for any tag that begins with `retry`, such as `@retry-logic`, which would hide a failure.

use std::time::Duration;

use cucumber::{
    event::Retries,
    gherkin::{Feature, Rule, Scenario},
    runner::basic::{Cli, RetryOptions},
    tag::Ext as _,
};

/// The tag `@retry`, with an optional `(N)` and an optional `.after(DURATION)`.
#[derive(Debug, Default, Clone, Copy)]
pub(crate) struct RetryTag {
    count: Option<usize>,
    after: Option<Duration>,
}

/// A tag that begins like [`RetryTag`] and does not continue so.
#[derive(Debug)]
pub(crate) struct Malformed;

impl RetryTag {
    /// Reads a tag without its `@`; `None` for any other tag.
    pub(crate) fn parse(tag: &str) -> Option<Result<Self, Malformed>> {
        let rest = tag.strip_prefix("retry")?;
        let is_meant = rest.is_empty() || rest.starts_with(['(', '.']);
        is_meant.then(|| Self::of_arguments(rest).ok_or(Malformed))
    }

    fn of_arguments(mut rest: &str) -> Option<Self> {
        let mut tag = Self::default();
        if let Some(count) = rest.strip_prefix('(') {
            let (count, after) = count.split_once(')')?;
            (tag.count, rest) = (Some(count.parse().ok()?), after);
        }
        if !rest.is_empty() {
            let after = rest.strip_circumfix(".after(", ')')?;
            tag.after = Some(humantime::parse_duration(after).ok()?);
        }
        Some(tag)
    }
}

/// The retries of a scenario. The nearest tag applies; the options supply what it leaves out.
pub(crate) fn options(
    feature: &Feature,
    rule: Option<&Rule>,
    scenario: &Scenario,
    cli: &Cli,
) -> Option<RetryOptions> {
    let tags = scenario.tags.iter();
    let tags = tags
        .chain(rule.iter().flat_map(|rule| &rule.tags))
        .chain(&feature.tags);
    let is_selected = match &cli.retry_tag_filter {
        Some(filter) => filter.eval(tags.clone()),
        None => cli.retry.is_some(),
    };
    let tag = tags.clone().find_map(|tag| RetryTag::parse(tag)?.ok());
    let tag = tag.or(is_selected.then(RetryTag::default))?;
    Some(RetryOptions {
        retries: Retries::initial(tag.count.or(cli.retry).unwrap_or(1)),
        after: tag.after.or(cli.retry_after),
    })
}
