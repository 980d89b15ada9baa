//! Builds the document from the lines.

use crate::{
    Background, DocString, Examples, Feature, Location, ParseError, ParseErrorKind, Rule, Scenario,
    Step, TableRow, Tag, line::Line, token::Title,
};

use super::state::{Block, State};

/// The incomplete document. A new part belongs to the last one above it.
#[derive(Debug, Default)]
pub(super) struct Builder<'s> {
    pub(super) feature: Option<Feature>,
    /// The tags of the next title.
    pub(super) tags: Vec<Tag>,
    description: Vec<&'s str>,
    doc_string: Option<OpenDocString<'s>>,
    /// Whether the table that is read has an uneven row; the first of them is reported.
    is_uneven: bool,
}

#[derive(Debug)]
struct OpenDocString<'s> {
    location: Location,
    delimiter: &'static str,
    media_type: &'s str,
    indent: usize,
    lines: Vec<&'s str>,
}

const HAS_TITLE: &str = "the states allow this only below its title";

impl<'s> Builder<'s> {
    /// The delimiter of the doc string that is read.
    pub(super) fn open_delimiter(&self) -> Option<&'static str> {
        self.doc_string.as_ref().map(|open| open.delimiter)
    }

    pub(super) fn title(&mut self, block: Block, title: Title<'s>, language: &'static str) {
        let Title {
            location,
            keyword,
            name,
            is_outline,
        } = title;
        let name = name.to_owned();
        let description = String::new();
        let tags = std::mem::take(&mut self.tags);
        match block {
            Block::Feature => {
                self.feature = Some(Feature {
                    location,
                    tags,
                    language,
                    keyword,
                    name,
                    description,
                    background: None,
                    scenarios: Vec::new(),
                    rules: Vec::new(),
                });
            }
            Block::Rule => {
                self.feature().rules.push(Rule {
                    location,
                    tags,
                    keyword,
                    name,
                    description,
                    background: None,
                    scenarios: Vec::new(),
                });
            }
            Block::Background => {
                *self.scope().0 = Some(Background {
                    location,
                    keyword,
                    name,
                    description,
                    steps: Vec::new(),
                });
            }
            Block::Scenario => {
                self.scope().1.push(Scenario {
                    location,
                    tags,
                    keyword,
                    is_outline,
                    name,
                    description,
                    steps: Vec::new(),
                    examples: Vec::new(),
                });
            }
            Block::Examples => {
                self.scenario().examples.push(Examples {
                    location,
                    tags,
                    keyword,
                    name,
                    description,
                    header: None,
                    rows: Vec::new(),
                });
            }
        }
    }

    /// A line of a description or of a doc string.
    pub(super) fn text(&mut self, line: &Line<'s>) {
        match &mut self.doc_string {
            Some(open) => open.lines.push(line.unindented(open.indent)),
            None => self.description.push(line.raw),
        }
    }

    pub(super) fn end_description(&mut self, block: Block) {
        let mut lines = std::mem::take(&mut self.description);
        while lines.last().is_some_and(|line| line.trim().is_empty()) {
            lines.pop();
        }
        let description = lines.join("\n");
        *match block {
            Block::Feature => &mut self.feature().description,
            Block::Rule => {
                let rules = &mut self.feature().rules;
                &mut rules.last_mut().expect(HAS_TITLE).description
            }
            Block::Background => &mut self.scope().0.as_mut().expect(HAS_TITLE).description,
            Block::Scenario => &mut self.scenario().description,
            Block::Examples => &mut self.examples().description,
        } = description;
    }

    /// Begins or ends a doc string; `rest` follows the delimiter.
    pub(super) fn delimiter(&mut self, line: &Line<'s>, delimiter: &'static str, rest: &'s str) {
        let Some(open) = self.doc_string.take() else {
            self.doc_string = Some(OpenDocString {
                location: line.location(),
                delimiter,
                media_type: rest,
                indent: line.indent,
                lines: Vec::new(),
            });
            return;
        };
        let escaped: String = delimiter.chars().flat_map(|c| ['\\', c]).collect();
        self.last_step().doc_string = Some(DocString {
            location: open.location,
            delimiter,
            media_type: (!open.media_type.is_empty()).then(|| open.media_type.to_owned()),
            content: open.lines.join("\n").replace(&escaped, delimiter),
            ignored: rest.to_owned(),
        });
    }

    /// A table row, of examples or of a step.
    ///
    /// # Errors
    /// The first row of a table that is not as long as its heading.
    pub(super) fn row(&mut self, row: TableRow, state: State) -> Result<(), ParseError> {
        let (location, found) = (row.location, row.cells.len());
        let first = if state == State::ExampleRows {
            let examples = self.examples();
            if let Some(header) = &examples.header {
                let cells = header.cells.len();
                examples.rows.push(row);
                Some(cells)
            } else {
                examples.header = Some(row);
                None
            }
        } else {
            let table = &mut self.last_step().table;
            table.push(row);
            (table.len() > 1).then(|| table[0].cells.len())
        };
        let Some(expected) = first else {
            self.is_uneven = false;
            return Ok(());
        };
        if self.is_uneven || expected == found {
            return Ok(());
        }
        self.is_uneven = true;
        let kind = ParseErrorKind::UnevenRow { expected, found };
        Err(ParseError { location, kind })
    }

    fn feature(&mut self) -> &mut Feature {
        self.feature.as_mut().expect(HAS_TITLE)
    }

    /// The background and the scenarios of the last rule, or of the feature before its first one.
    fn scope(&mut self) -> (&mut Option<Background>, &mut Vec<Scenario>) {
        let feature = self.feature.as_mut().expect(HAS_TITLE);
        match feature.rules.last_mut() {
            Some(rule) => (&mut rule.background, &mut rule.scenarios),
            None => (&mut feature.background, &mut feature.scenarios),
        }
    }

    fn scenario(&mut self) -> &mut Scenario {
        self.scope().1.last_mut().expect(HAS_TITLE)
    }

    fn examples(&mut self) -> &mut Examples {
        self.scenario().examples.last_mut().expect(HAS_TITLE)
    }

    pub(super) fn steps(&mut self) -> &mut Vec<Step> {
        let (background, scenarios) = self.scope();
        match scenarios.last_mut() {
            Some(scenario) => &mut scenario.steps,
            None => &mut background.as_mut().expect(HAS_TITLE).steps,
        }
    }

    fn last_step(&mut self) -> &mut Step {
        self.steps().last_mut().expect(HAS_TITLE)
    }
}
