//! Lines: blanks, columns, tags and table cells of a single line.

use crate::{Cell, Location, ParseError, ParseErrorKind, TableRow, Tag};

/// A line of a feature file.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Line<'s> {
    /// From 1.
    pub(crate) number: usize,
    /// The unchanged text.
    pub(crate) raw: &'s str,
    /// Without the blanks around it.
    pub(crate) text: &'s str,
    /// The characters before `text`.
    pub(crate) indent: usize,
}

impl<'s> Line<'s> {
    pub(crate) fn new(number: usize, raw: &'s str) -> Self {
        let unindented = raw.trim_start();
        let indent = raw[..raw.len() - unindented.len()].chars().count();
        Self {
            number,
            raw,
            text: unindented.trim_end(),
            indent,
        }
    }

    pub(crate) fn location(&self) -> Location {
        self.at(0)
    }

    /// The location that is `characters` after the beginning of the text.
    fn at(&self, characters: usize) -> Location {
        Location {
            line: self.number,
            column: self.indent + characters + 1,
        }
    }

    /// The line without `indent` blanks; a line that has fewer loses those.
    pub(crate) fn unindented(&self, indent: usize) -> &'s str {
        let kept = indent.min(self.indent);
        let start = self.raw.char_indices().nth(kept);
        start.map_or("", |(start, _)| &self.raw[start..])
    }

    /// The tags of a line that begins with `@`.
    pub(crate) fn tags(&self) -> Result<Vec<Tag>, ParseError> {
        let text = without_comment(self.text);
        let mut tags = Vec::new();
        let mut column = 0;
        for part in text.split('@').skip(1) {
            let name = part.trim_end();
            let location = self.at(column);
            if name.contains(char::is_whitespace) {
                let kind = ParseErrorKind::WhitespaceInTag(format!("@{name}"));
                return Err(ParseError { location, kind });
            }
            if !name.is_empty() {
                let name = format!("@{name}");
                tags.push(Tag { location, name });
            }
            column += part.chars().count() + 1;
        }
        Ok(tags)
    }

    /// The cells of a line that begins with `|`.
    pub(crate) fn row(&self) -> TableRow {
        let mut cells = Vec::new();
        let mut cell = String::new();
        let mut start = 1;
        let mut characters = self.text.chars().enumerate().skip(1);
        while let Some((index, character)) = characters.next() {
            match character {
                '|' => {
                    cells.push(self.cell(start, &cell));
                    cell.clear();
                    start = index + 1;
                }
                '\\' => match characters.next() {
                    Some((_, 'n')) => cell.push('\n'),
                    Some((_, escaped @ ('|' | '\\'))) => cell.push(escaped),
                    Some((_, other)) => cell.extend(['\\', other]),
                    None => cell.push('\\'),
                },
                other => cell.push(other),
            }
        }
        TableRow {
            location: self.location(),
            cells,
            ignored: cell.trim().to_owned(),
        }
    }

    fn cell(&self, start: usize, text: &str) -> Cell {
        // A line break can only come from an escape, so it is kept.
        let is_blank = |character: char| character.is_whitespace() && character != '\n';
        let unindented = text.trim_start_matches(is_blank);
        let indent = text[..text.len() - unindented.len()].chars().count();
        Cell {
            column: self.at(start + indent).column,
            value: unindented.trim_end_matches(is_blank).to_owned(),
        }
    }
}

/// A comment may follow tags, after a blank: a tag may have a `#` in it.
fn without_comment(text: &str) -> &str {
    let mut after_blank = false;
    for (index, character) in text.char_indices() {
        if character == '#' && after_blank {
            return &text[..index];
        }
        after_blank = character.is_whitespace();
    }
    text
}
