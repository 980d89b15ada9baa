//! The syntax tree of a feature file, with the location of each part.

/// A position in a feature file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Location {
    /// The line, from 1.
    pub line: usize,
    /// The column in characters, from 1; 0 at the end of the file.
    pub column: usize,
}

/// A feature file.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Document {
    /// The feature; a file may also be empty or contain only comments.
    pub feature: Option<Feature>,
    /// All comments, in order.
    pub comments: Vec<Comment>,
}

/// A line that begins with `#`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Comment {
    /// The start of its line.
    pub location: Location,
    /// The whole line, with its indentation.
    pub text: String,
}

/// `Feature:` and everything below it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Feature {
    /// The location of the keyword.
    pub location: Location,
    /// Its tags.
    pub tags: Vec<Tag>,
    /// The language of its keywords, such as `en`.
    pub language: &'static str,
    /// The keyword, without the colon.
    pub keyword: &'static str,
    /// The text after the colon.
    pub name: String,
    /// The free text below the title, with its indentation.
    pub description: String,
    /// The steps that run before each scenario, also before those of rules.
    pub background: Option<Background>,
    /// The scenarios that belong to no rule.
    pub scenarios: Vec<Scenario>,
    /// The rules, which follow all other scenarios.
    pub rules: Vec<Rule>,
}

/// `Rule:` and everything below it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rule {
    /// The location of the keyword.
    pub location: Location,
    /// Its tags, which its scenarios inherit.
    pub tags: Vec<Tag>,
    /// The keyword, without the colon.
    pub keyword: &'static str,
    /// The text after the colon.
    pub name: String,
    /// The free text below the title, with its indentation.
    pub description: String,
    /// The steps that run before each of its scenarios, after those of the feature.
    pub background: Option<Background>,
    /// Its scenarios.
    pub scenarios: Vec<Scenario>,
}

/// `Background:` and its steps.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Background {
    /// The location of the keyword.
    pub location: Location,
    /// The keyword, without the colon.
    pub keyword: &'static str,
    /// The text after the colon.
    pub name: String,
    /// The free text below the title, with its indentation.
    pub description: String,
    /// Its steps.
    pub steps: Vec<Step>,
}

/// `Scenario:` or `Scenario Outline:`, with its steps and examples.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scenario {
    /// The location of the keyword.
    pub location: Location,
    /// Its tags.
    pub tags: Vec<Tag>,
    /// The keyword, without the colon.
    pub keyword: &'static str,
    /// Whether the keyword is one for outlines only. Any scenario with examples is expanded.
    pub is_outline: bool,
    /// The text after the colon.
    pub name: String,
    /// The free text below the title, with its indentation.
    pub description: String,
    /// Its steps, not expanded.
    pub steps: Vec<Step>,
    /// Its example tables.
    pub examples: Vec<Examples>,
}

/// `Examples:` and its table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Examples {
    /// The location of the keyword.
    pub location: Location,
    /// Its tags, which the scenarios of its rows inherit.
    pub tags: Vec<Tag>,
    /// The keyword, without the colon.
    pub keyword: &'static str,
    /// The text after the colon.
    pub name: String,
    /// The free text below the title, with its indentation.
    pub description: String,
    /// The names of the columns.
    pub header: Option<TableRow>,
    /// One scenario each.
    pub rows: Vec<TableRow>,
}

/// A step, such as `Given a cluster of 3 nodes`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Step {
    /// The location of the keyword.
    pub location: Location,
    /// The keyword with the blank after it, where its language writes one.
    pub keyword: &'static str,
    /// The type of the step; `None` for `And` and `But`, which repeat the type of the previous step.
    pub step_type: Option<StepType>,
    /// The text after the keyword.
    pub text: String,
    /// The text block below it.
    pub doc_string: Option<DocString>,
    /// The rows of the table below it, or none.
    pub table: Vec<TableRow>,
}

/// The type of a step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum StepType {
    /// `Given`.
    Context,
    /// `When`.
    Action,
    /// `Then`.
    Outcome,
    /// `*`, which has no type.
    Unknown,
}

/// A text block between `"""` or between three backticks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DocString {
    /// The location of the opening delimiter.
    pub location: Location,
    /// The delimiter.
    pub delimiter: &'static str,
    /// The text after the opening delimiter, such as `json`.
    pub media_type: Option<String>,
    /// The text, without the indentation of the opening delimiter.
    pub content: String,
    /// The text after the closing delimiter, which the reference drops.
    pub ignored: String,
}

/// A row of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TableRow {
    /// The location of the first `|`.
    pub location: Location,
    /// Its cells.
    pub cells: Vec<Cell>,
    /// The text after the last `|`, which the reference drops.
    pub ignored: String,
}

/// A cell of a table.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cell {
    /// The column of its text, in the line of its row.
    pub column: usize,
    /// The text without the blanks around it, escapes resolved.
    pub value: String,
}

/// A tag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Tag {
    /// The location of its `@`.
    pub location: Location,
    /// The tag, with its `@`.
    pub name: String,
}
