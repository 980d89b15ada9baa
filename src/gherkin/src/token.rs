//! Tokens: the kinds of lines, and how to recognise them in a language.

use std::fmt;

use crate::{
    Location, ParseError, ParseErrorKind, Step, TableRow, Tag, language::Language, line::Line,
};

const DELIMITERS: [&str; 2] = ["\"\"\"", "```"];

/// The kind of a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum TokenKind {
    /// The end of the file.
    End,
    /// A blank line.
    Empty,
    /// A line that begins with `#`.
    Comment,
    /// `# language: ..`.
    Language,
    /// Tags.
    Tags,
    /// `Feature:`.
    Feature,
    /// `Rule:`.
    Rule,
    /// `Background:`.
    Background,
    /// `Scenario:` or `Scenario Outline:`.
    Scenario,
    /// `Examples:`.
    Examples,
    /// A step.
    Step,
    /// The delimiter of a doc string.
    DocString,
    /// A table row.
    TableRow,
    /// Free text.
    Text,
}

impl fmt::Display for TokenKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::End => "the end of the file",
            Self::Empty => "a blank line",
            Self::Comment => "a comment",
            Self::Language => "a language",
            Self::Tags => "tags",
            Self::Feature => "a feature",
            Self::Rule => "a rule",
            Self::Background => "a background",
            Self::Scenario => "a scenario",
            Self::Examples => "examples",
            Self::Step => "a step",
            Self::DocString => "a doc string delimiter",
            Self::TableRow => "a table row",
            Self::Text => "text",
        })
    }
}

/// A parsed line.
#[derive(Debug)]
pub(crate) enum Token<'s> {
    End,
    Empty,
    Comment,
    Language(&'static Language),
    Tags(Vec<Tag>),
    Title(Title<'s>),
    Step(Step),
    DocString {
        delimiter: &'static str,
        rest: &'s str,
    },
    TableRow(TableRow),
    Text,
}

/// A keyword with a colon, and the name after it.
#[derive(Debug)]
pub(crate) struct Title<'s> {
    pub(crate) location: Location,
    pub(crate) keyword: &'static str,
    pub(crate) name: &'s str,
    pub(crate) is_outline: bool,
}

impl<'s> Token<'s> {
    /// Reads `line` as a token of `kind`; `None` if it is of another kind. `line` is `None` at the end of the file.
    ///
    /// `open` is the delimiter of the doc string that the line is in.
    pub(crate) fn read(
        kind: TokenKind,
        line: Option<&Line<'s>>,
        language: &'static Language,
        open: Option<&'static str>,
    ) -> Result<Option<Self>, ParseError> {
        let Some(line) = line else {
            return Ok((kind == TokenKind::End).then_some(Self::End));
        };
        let titles = &language.titles;
        let title = |keywords| title(line, keywords, false).map(Self::Title);
        Ok(match kind {
            TokenKind::Empty => line.text.is_empty().then_some(Self::Empty),
            TokenKind::Comment => line.text.starts_with('#').then_some(Self::Comment),
            TokenKind::Language => read_language(line)?.map(Self::Language),
            TokenKind::Tags if line.text.starts_with('@') => Some(Self::Tags(line.tags()?)),
            TokenKind::TableRow if line.text.starts_with('|') => Some(Self::TableRow(line.row())),
            TokenKind::End | TokenKind::Tags | TokenKind::TableRow => None,
            TokenKind::Feature => title(&titles.feature),
            TokenKind::Rule => title(&titles.rule),
            TokenKind::Background => title(&titles.background),
            TokenKind::Examples => title(&titles.examples),
            TokenKind::Scenario => title(&titles.scenario)
                .or_else(|| self::title(line, &titles.scenario_outline, true).map(Self::Title)),
            TokenKind::Step => step(line, language).map(Self::Step),
            TokenKind::DocString => delimiter(line, open),
            TokenKind::Text => Some(Self::Text),
        })
    }
}

fn step(line: &Line<'_>, language: &Language) -> Option<Step> {
    let (keyword, step_type) = language.step_keyword(line.text)?;
    Some(Step {
        location: line.location(),
        keyword,
        step_type,
        text: line.text[keyword.len()..].trim().to_owned(),
        doc_string: None,
        table: Vec::new(),
    })
}

fn title<'s>(line: &Line<'s>, keywords: &[&'static str], is_outline: bool) -> Option<Title<'s>> {
    keywords.iter().find_map(|keyword| {
        let name = line.text.strip_prefix(keyword)?.strip_prefix(':')?;
        Some(Title {
            location: line.location(),
            keyword,
            name: name.trim(),
            is_outline,
        })
    })
}

/// A doc string ends with the delimiter that it began with.
fn delimiter<'s>(line: &Line<'s>, open: Option<&'static str>) -> Option<Token<'s>> {
    let mut candidates = DELIMITERS
        .into_iter()
        .filter(|delimiter| open.is_none_or(|open| open == *delimiter));
    candidates.find_map(|delimiter| {
        let rest = line.text.strip_prefix(delimiter)?.trim();
        Some(Token::DocString { delimiter, rest })
    })
}

fn read_language(line: &Line<'_>) -> Result<Option<&'static Language>, ParseError> {
    let name = || {
        let rest = line.text.strip_prefix('#')?.trim_start();
        let rest = rest.strip_prefix("language")?.trim_start();
        let name = rest.strip_prefix(':')?.trim();
        let is_name = |c: char| c.is_ascii_alphabetic() || c == '-' || c == '_';
        (!name.is_empty() && name.chars().all(is_name)).then_some(name)
    };
    let Some(name) = name() else {
        return Ok(None);
    };
    match Language::find(name) {
        Some(language) => Ok(Some(language)),
        None => Err(ParseError {
            location: line.location(),
            kind: ParseErrorKind::UnknownLanguage(name.to_owned()),
        }),
    }
}
