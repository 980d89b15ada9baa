//! Explains a selection that matches nothing, in whole or in part, and suggests tags for misspelt ones.

use std::collections::BTreeSet;

use cucumber::gherkin::{Feature, tagexpr::TagOperation};

use crate::{check::Selection, world::ScenarioRef};

/// The minimum similarity of a suggested tag, from 0 to 1.
const SIMILARITY_MIN: f64 = 0.8;

/// The message for filters that match no scenario of `features`.
pub(crate) fn explain(selection: &Selection, features: &[Feature]) -> String {
    let Selection {
        inputs,
        skips,
        names,
        ..
    } = selection;
    let tags = selection.tags.as_ref();
    let positional = inputs.iter().chain(&selection.filters);
    let mut filters: Vec<String> = positional.map(|it| format!("{it:?}")).collect();
    filters.extend(skips.iter().map(|skip| format!("--skip {skip:?}")));
    filters.extend(tags.map(|tags| format!("--tags '{}'", shown(tags))));
    filters.extend(names.iter().map(|name| format!("--name '{name}'")));
    let text = format!("no scenario matches {}", filters.join(" with "));
    let unknown = unknown_tags(&tags.map_or_default(tags_of), features);
    [vec![text], unknown].concat().join("; ")
}

/// The message for the filters and tags of a selection, and the tags for `retries`, that match none of `features`.
///
/// A tag that excludes scenarios, such as `not @wip`, may match none.
pub(crate) fn unmatched(
    selection: &Selection,
    retries: Option<&TagOperation>,
    features: &[Feature],
) -> Option<String> {
    let matches = |filter: &str| {
        let mut scenarios = features.iter().flat_map(ScenarioRef::all);
        scenarios.any(|scenario| selection.is_named(&scenario.full_name(), filter))
    };
    let filters = selection.filters.iter().filter(|filter| !matches(filter));
    let filters = filters.map(|filter| format!("no scenario matches {filter:?}"));
    let skips = selection.skips.iter().filter(|skip| !matches(skip));
    let skips = skips.map(|skip| format!("no scenario matches --skip {skip:?}"));
    let names = selection.names.iter().filter(|name| {
        let mut scenarios = features.iter().flat_map(ScenarioRef::all);
        !scenarios.any(|it| name.is_match(&it.scenario.name))
    });
    let names = names.map(|name| format!("no scenario matches --name '{name}'"));
    let tags = selection.tags.iter();
    let wanted = tags.flat_map(|tags| wanted_tags(tags, true));
    let wanted: Vec<&str> = wanted
        .chain(retries.into_iter().flat_map(tags_of))
        .collect();
    let unknown = unknown_tags(&wanted, features);
    let parts: Vec<String> = filters.chain(skips).chain(names).chain(unknown).collect();
    (!parts.is_empty()).then(|| parts.join("; "))
}

/// A message for each of `tags` that no scenario has.
fn unknown_tags(tags: &[&str], features: &[Feature]) -> Vec<String> {
    let scenarios = features.iter().flat_map(ScenarioRef::all);
    let known: BTreeSet<&str> = scenarios.flat_map(ScenarioRef::tags).collect();
    let unknown = tags.iter().filter(|tag| !known.contains(*tag));
    let messages = unknown.map(|tag| match nearest(tag, &known) {
        Some(nearest) => format!("no scenario has the tag @{tag}, did you mean @{nearest}?"),
        None => format!("no scenario has the tag @{tag}"),
    });
    messages.collect()
}

fn nearest<'a>(tag: &str, known: &BTreeSet<&'a str>) -> Option<&'a str> {
    let alike = known
        .iter()
        .map(|known| (strsim::jaro_winkler(tag, known), *known));
    let alike = alike.filter(|(similarity, _)| *similarity >= SIMILARITY_MIN);
    alike
        .max_by(|(a, _), (b, _)| a.total_cmp(b))
        .map(|(_, known)| known)
}

fn tags_of(expression: &TagOperation) -> Vec<&str> {
    [true, false].map(|it| wanted_tags(expression, it)).concat()
}

/// The tags whose presence helps `expression` to have the value `result`.
fn wanted_tags(expression: &TagOperation, result: bool) -> Vec<&str> {
    match expression {
        TagOperation::And(left, right) | TagOperation::Or(left, right) => {
            [wanted_tags(left, result), wanted_tags(right, result)].concat()
        }
        TagOperation::Not(inner) => wanted_tags(inner, !result),
        TagOperation::Tag(tag) if result => vec![tag],
        TagOperation::Tag(_) => Vec::new(),
    }
}

fn shown(expression: &TagOperation) -> String {
    match expression {
        TagOperation::And(left, right) => format!("({} and {})", shown(left), shown(right)),
        TagOperation::Or(left, right) => format!("({} or {})", shown(left), shown(right)),
        TagOperation::Not(inner) => format!("not {}", shown(inner)),
        TagOperation::Tag(tag) => format!("@{tag}"),
    }
}

#[cfg(test)]
mod tests {
    use cucumber::gherkin::GherkinEnv;

    use super::*;

    #[test]
    fn a_misspelt_tag_is_named_with_the_nearest_one() {
        let text = "@smoke\nFeature: F\n  @slow\n  Scenario: S\n    Given a step\n";
        let features = [Feature::parse(text, GherkinEnv::default()).unwrap()];
        let selection = Selection {
            tags: Some("@smok and not @slow".parse().unwrap()),
            ..Selection::default()
        };
        assert_eq!(
            explain(&selection, &features),
            "no scenario matches --tags '(@smok and not @slow)'; no scenario has the tag @smok, did you mean @smoke?"
        );
    }
}
