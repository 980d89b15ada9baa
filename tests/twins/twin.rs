//! Reads the twins from the feature files of this folder.

use std::{fmt, fs};

use trellis_domain::VerdictKind;
use trellis_gherkin::{Document, Pickle};

use crate::root;

const FOLDER: &str = "tests/twins";
const FAILS_WITH: &str = "# fails with: ";

/// One scenario, or one row of an outline.
pub(crate) struct Twin {
    /// Its file and line, as in the event log.
    pub(crate) id: String,
    /// The text of the step that it tests.
    pub(crate) phrase: String,
    /// The number of steps before that one.
    pub(crate) position: usize,
    /// A text that the error must contain.
    pub(crate) fails_with: String,
    tags: Vec<String>,
}

impl Twin {
    pub(crate) fn all() -> Vec<Self> {
        let entries = fs::read_dir(root().join(FOLDER)).expect("the folder can be listed");
        let mut paths: Vec<_> = entries.flatten().map(|entry| entry.path()).collect();
        paths.retain(|path| path.extension().is_some_and(|it| it == "feature"));
        paths.sort();
        let mut twins = Vec::new();
        for path in paths {
            let file = path
                .strip_prefix(root().join("tests"))
                .expect("it is in the folder");
            let file = file.display().to_string();
            let text = fs::read_to_string(&path).expect("a feature can be read");
            let document = trellis_gherkin::parse(&text);
            let document = document.unwrap_or_else(|errors| panic!("{file}: {errors}"));
            let pickles = document.pickles();
            twins.extend(pickles.map(|pickle| Self::of(&file, &document, &pickle)));
        }
        twins
    }

    fn of(file: &str, document: &Document, pickle: &Pickle<'_>) -> Self {
        let id = format!("{file}:{}", pickle.location().line);
        let mut steps: Vec<String> = pickle.steps().map(|it| it.text().into_owned()).collect();
        let invariant = steps.iter().rposition(|step| is_invariant(step));
        let position = invariant.or(steps.len().checked_sub(1));
        let position = position.unwrap_or_else(|| panic!("{id} has no steps"));
        let twin = Self {
            id,
            phrase: steps.swap_remove(position),
            position,
            fails_with: fails_with(document, pickle),
            tags: pickle.tags().map(|tag| tag.name.clone()).collect(),
        };
        let has_one_kind = twin.has_tag("@false") != twin.has_tag("@silent");
        assert!(has_one_kind, "{twin} needs either @false or @silent");
        twin
    }

    pub(crate) fn has_tag(&self, tag: &str) -> bool {
        let mut tags = self.tags.iter();
        tags.any(|it| it.trim_start_matches('@') == tag.trim_start_matches('@'))
    }

    /// The kind of its failure; `None` for the phrase of a fixture, which need not have one.
    pub(crate) fn kind(&self) -> Option<VerdictKind> {
        let mut kinds = [
            VerdictKind::Violation,
            VerdictKind::Inconclusive,
            VerdictKind::Mistake,
        ]
        .into_iter();
        let tagged = kinds.find(|it| self.has_tag(&it.to_string()));
        let usual = VerdictKind::of_unmet(self.has_tag("@false"));
        (!self.has_tag("@own-phrases")).then(|| tagged.unwrap_or(usual))
    }

    /// Whether its phrase may fail after its own step.
    pub(crate) fn is_invariant(&self) -> bool {
        is_invariant(&self.phrase)
    }
}

impl fmt::Display for Twin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} `{}`", self.id, self.phrase)
    }
}

fn is_invariant(step: &str) -> bool {
    step.starts_with("from now on")
}

/// The text of the comment above the scenario and its tags, with the values of the example.
fn fails_with(document: &Document, pickle: &Pickle<'_>) -> String {
    let scenario = pickle.scenario;
    let first = scenario
        .tags
        .first()
        .map_or(scenario.location, |it| it.location);
    let mut comments = document.comments.iter();
    let comment = comments.find(|it| it.location.line + 1 == first.line);
    let text = comment.and_then(|it| it.text.trim().strip_prefix(FAILS_WITH));
    let mut text = text.unwrap_or_default().to_owned();
    if let Some(example) = pickle.example {
        let names = example.examples.header.iter().flat_map(|row| &row.cells);
        for (name, cell) in names.zip(&example.row.cells) {
            text = text.replace(&format!("<{}>", name.value), &cell.value);
        }
    }
    text
}
