//! The parser: a state machine over lines, after the official grammar.
//!
//! Each state has a list of the tokens that can follow, and the first that a line matches is taken.
//! A line that matches none is an error and changes no state, so that the errors after it are found as well.

mod build;
mod state;

use crate::{
    Comment, Document, Location, ParseError, ParseErrorKind, ParseErrors, TokenKind,
    language::Language, line::Line, token::Token,
};

use build::Builder;
use state::{Block, State};

/// How many errors are reported for a file; the reference stops at the same number.
const ERRORS_MAX: usize = 11;

/// Reads a feature file.
///
/// # Errors
/// All errors of the file, up to 11.
pub fn parse(text: &str) -> Result<Document, ParseErrors> {
    let text = text.trim_prefix('\u{feff}');
    let lines = text.lines().enumerate();
    let mut parser = Parser {
        lines: lines
            .map(|(index, raw)| Line::new(index + 1, raw))
            .collect(),
        language: Language::find("en").expect("the data has English"),
        state: State::Start,
        builder: Builder::default(),
        comments: Vec::new(),
        errors: Vec::new(),
    };
    for index in 0..=parser.lines.len() {
        parser.line(index);
        if parser.errors.len() >= ERRORS_MAX {
            break;
        }
    }
    parser.finish()
}

struct Parser<'s> {
    lines: Vec<Line<'s>>,
    language: &'static Language,
    state: State,
    builder: Builder<'s>,
    comments: Vec<Comment>,
    errors: Vec<ParseError>,
}

impl<'s> Parser<'s> {
    fn line(&mut self, index: usize) {
        for kind in self.state.expected() {
            if let Some(token) = self.read(kind, index) {
                return self.accept(kind, token, index);
            }
        }
        let expected = self.state.expected().collect();
        let error = match self.lines.get(index) {
            Some(line) => ParseError {
                location: line.location(),
                kind: ParseErrorKind::UnexpectedLine {
                    found: line.text.to_owned(),
                    expected,
                },
            },
            None => ParseError {
                location: Location {
                    line: index + 1,
                    column: 0,
                },
                kind: ParseErrorKind::UnexpectedEnd { expected },
            },
        };
        self.error(error);
    }

    /// Reads a line as a token of `kind`. A malformed line is reported only once.
    fn read(&mut self, kind: TokenKind, index: usize) -> Option<Token<'s>> {
        let line = self.lines.get(index);
        let token = Token::read(kind, line, self.language, self.builder.open_delimiter());
        token.unwrap_or_else(|error| {
            self.error(error);
            None
        })
    }

    fn error(&mut self, error: ParseError) {
        if !self.errors.contains(&error) {
            self.errors.push(error);
        }
    }

    fn accept(&mut self, kind: TokenKind, token: Token<'s>, index: usize) {
        let next = match &token {
            Token::Tags(_) => State::Tags(self.tagged(index)),
            _ => self.state.after(kind),
        };
        if let (State::Description(block), false) = (self.state, next == self.state) {
            self.builder.end_description(block);
        }
        match token {
            Token::End | Token::Empty => {}
            Token::Comment => self.comments.push(Comment {
                location: Location {
                    line: index + 1,
                    column: 1,
                },
                text: self.lines[index].raw.to_owned(),
            }),
            Token::Language(language) => self.language = language,
            Token::Tags(tags) => self.builder.tags.extend(tags),
            Token::Title(title) => {
                let block = next.block().expect("a title begins a block");
                self.builder.title(block, title, self.language.name);
            }
            Token::Step(step) => self.builder.steps().push(step),
            Token::DocString { delimiter, rest } => {
                self.builder.delimiter(&self.lines[index], delimiter, rest);
            }
            Token::TableRow(row) => {
                if let Err(error) = self.builder.row(row, next) {
                    self.error(error);
                }
            }
            Token::Text => self.builder.text(&self.lines[index]),
        }
        self.state = next;
    }

    /// The block that the tags of a line belong to, which the next title shows.
    fn tagged(&mut self, index: usize) -> Block {
        match self.state {
            State::Start | State::Language => Block::Feature,
            State::Tags(block) => block,
            state => {
                let expects_examples = state.expected().any(|kind| kind == TokenKind::Examples);
                if expects_examples && self.is_followed_by(TokenKind::Examples, index) {
                    Block::Examples
                } else if self.is_followed_by(TokenKind::Scenario, index) {
                    Block::Scenario
                } else {
                    Block::Rule
                }
            }
        }
    }

    /// Whether the next line that is not blank, a comment or tags is of `kind`.
    fn is_followed_by(&mut self, kind: TokenKind, index: usize) -> bool {
        const SKIPPED: [TokenKind; 3] = [TokenKind::Empty, TokenKind::Comment, TokenKind::Tags];
        for index in index + 1..self.lines.len() {
            if self.read(kind, index).is_some() {
                return true;
            }
            if !SKIPPED.iter().any(|kind| self.read(*kind, index).is_some()) {
                return false;
            }
        }
        false
    }

    fn finish(mut self) -> Result<Document, ParseErrors> {
        if self.errors.is_empty() {
            return Ok(Document {
                feature: self.builder.feature,
                comments: self.comments,
            });
        }
        self.errors.sort_by_key(|error| error.location);
        Err(ParseErrors(self.errors))
    }
}
