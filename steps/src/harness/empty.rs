//! Explains an empty selection, and suggests tags for misspelt ones.

use std::collections::BTreeSet;

use cucumber::gherkin::{Feature, tagexpr::TagOperation};

use crate::{ScenarioRef, check::Selection};

/// The minimum similarity of a suggested tag, from 0 to 1.
const SIMILARITY_MIN: f64 = 0.8;

/// The message for filters that match no scenario of `features`.
pub(crate) fn explain(selection: &Selection, features: &[Feature]) -> String {
    let mut filters = Vec::new();
    filters.extend(selection.inputs.iter().map(|input| format!("{input:?}")));
    filters.extend(selection.filters.iter().map(|filter| format!("{filter:?}")));
    filters.extend(
        selection
            .skips
            .iter()
            .map(|skip| format!("--skip {skip:?}")),
    );
    let tags = selection.tags.as_ref();
    filters.extend(tags.map(|tags| format!("--tags '{}'", shown(tags))));
    let name = selection.name.as_ref();
    filters.extend(name.map(|name| format!("--name '{name}'")));
    let scenarios = features.iter().flat_map(ScenarioRef::all);
    let known: BTreeSet<&str> = scenarios.flat_map(ScenarioRef::tags).collect();
    let unknown = tags.map(tags_of).unwrap_or_default().into_iter();
    let unknown = unknown.filter(|tag| !known.contains(tag));
    let unknown = unknown.map(|tag| match nearest(tag, &known) {
        Some(nearest) => format!("no scenario has the tag @{tag}, did you mean @{nearest}?"),
        None => format!("no scenario has the tag @{tag}"),
    });
    let text = format!("no scenario matches {}", filters.join(" with "));
    [text]
        .into_iter()
        .chain(unknown)
        .collect::<Vec<_>>()
        .join("; ")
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
    match expression {
        TagOperation::And(left, right) | TagOperation::Or(left, right) => {
            [tags_of(left), tags_of(right)].concat()
        }
        TagOperation::Not(inner) => tags_of(inner),
        TagOperation::Tag(tag) => vec![tag],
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
