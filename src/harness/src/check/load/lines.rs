//! Selects scenarios by line, as in `a.feature:12`.

use trellis_gherkin::{Document, Location, Pickle, Scenario, Tag};

/// The innermost block around a line, identified by the line of its keyword.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Block {
    /// The line is above the first scenario.
    Feature,
    Rule(usize),
    Scenario(usize),
    /// The line is in examples, but at none of their rows.
    Examples(usize),
    Row(usize),
}

impl Block {
    /// The block at `line` of `document`.
    pub(super) fn at(line: usize, document: &Document) -> Self {
        let Some(feature) = &document.feature else {
            return Self::Feature;
        };
        let mut block = Self::Feature;
        for scenario in &feature.scenarios {
            block = block.or_in(scenario, line);
        }
        for rule in &feature.rules {
            if start(rule.location, &rule.tags) <= line {
                block = Self::Rule(rule.location.line);
            }
            for scenario in &rule.scenarios {
                block = block.or_in(scenario, line);
            }
        }
        block
    }

    /// The block at `line` in `scenario`, unless the line is above it.
    fn or_in(self, scenario: &Scenario, line: usize) -> Self {
        if start(scenario.location, &scenario.tags) > line {
            return self;
        }
        let mut begun = scenario.examples.iter();
        let examples = begun.rfind(|examples| start(examples.location, &examples.tags) <= line);
        let Some(examples) = examples else {
            return Self::Scenario(scenario.location.line);
        };
        let mut rows = examples.rows.iter();
        if rows.any(|row| row.location.line == line) {
            Self::Row(line)
        } else {
            Self::Examples(examples.location.line)
        }
    }

    /// Whether the block contains `pickle`.
    pub(super) fn has(self, pickle: &Pickle<'_>) -> bool {
        match self {
            Self::Feature => true,
            Self::Rule(line) => pickle.rule.is_some_and(|rule| rule.location.line == line),
            Self::Scenario(line) => pickle.scenario.location.line == line,
            Self::Examples(line) => {
                let example = pickle.example;
                example.is_some_and(|example| example.examples.location.line == line)
            }
            Self::Row(line) => pickle.location().line == line,
        }
    }
}

/// The tags above a title belong to its block.
fn start(title: Location, tags: &[Tag]) -> usize {
    tags.first().map_or(title.line, |tag| tag.location.line)
}
