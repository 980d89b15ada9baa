//! Problems in features, rendered with an excerpt of the source.

use std::{
    collections::{BTreeSet, HashMap},
    fmt,
    path::Path,
    sync::Arc,
};

use miette::{Diagnostic, LabeledSpan, NamedSource, SourceCode, SourceSpan};
use readable::abridged;
use thiserror::Error;
use trellis_gherkin::{ParseError, ParseErrorKind};
use trellis_settings::render;

use super::undefined::Undefined;

/// The maximum number of other locations that a problem lists.
const LOCATIONS_MAX: usize = 3;

/// A mistake in a feature that prevents the run.
#[derive(Debug, Clone, Error)]
#[error("{message}")]
pub struct Problem {
    message: String,
    label: String,
    help: Option<String>,
    /// `None` for an unreadable path or a summary.
    pub(crate) location: Option<Location>,
    text: Option<FeatureText>,
    /// The number of occurrences in the suite.
    count: usize,
    is_unreadable: bool,
}

/// A line of a feature file.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Location {
    file: String,
    line: usize,
}

/// The text of a feature file with its displayed path. Cheap to clone.
#[derive(Debug, Clone)]
pub(crate) struct FeatureText(Arc<NamedSource<Arc<str>>>);

impl FeatureText {
    /// Wraps the text of the feature at the path `name`.
    pub(crate) fn new(name: &Path, text: impl Into<Arc<str>>) -> Self {
        let source = NamedSource::new(name.to_string_lossy(), text.into());
        Self(Arc::new(source))
    }

    pub(crate) fn at(&self, line: usize) -> Location {
        let file = self.0.name().to_owned();
        Location { file, line }
    }

    /// The span of a line, without surrounding whitespace.
    fn span(&self, line: usize) -> SourceSpan {
        let text = self.as_str();
        let mut begin = 0;
        for (number, raw) in text.split_inclusive('\n').enumerate() {
            if number + 1 == line {
                let indent = raw.len() - raw.trim_start().len();
                return (begin + indent, raw.trim().len()).into();
            }
            begin += raw.len();
        }
        (text.trim_end().len(), 0).into()
    }

    pub(crate) fn as_str(&self) -> &str {
        self.0.inner()
    }
}

impl fmt::Display for Location {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.line)
    }
}

impl Problem {
    /// A problem of line `line` of a feature.
    pub(crate) fn new(text: &FeatureText, line: usize, message: impl Into<String>) -> Self {
        Self {
            location: Some(text.at(line)),
            text: Some(text.clone()),
            ..Self::of_suite(message.into(), 1)
        }
    }

    /// A problem with `count` occurrences and no excerpt.
    pub(crate) fn of_suite(message: String, count: usize) -> Self {
        Self {
            message,
            label: "here".into(),
            help: None,
            location: None,
            text: None,
            count,
            is_unreadable: false,
        }
    }

    /// A file or folder that cannot be read, which `message` names.
    pub(crate) fn unreadable(message: String) -> Self {
        Self {
            is_unreadable: true,
            ..Self::of_suite(message, 1)
        }
    }

    /// An error of the parser.
    pub(crate) fn not_gherkin(text: &FeatureText, error: &ParseError) -> Self {
        let message = match &error.kind {
            ParseErrorKind::UnexpectedLine { .. } | ParseErrorKind::UnexpectedEnd { .. } => {
                format!("the feature is not Gherkin: {error}")
            }
            _ => error.to_string(),
        };
        Self {
            is_unreadable: true,
            ..Self::new(text, error.location.line, message)
        }
    }

    /// This problem with `label` below the marked words.
    #[must_use]
    pub(crate) fn with_label(mut self, label: impl Into<String>) -> Self {
        self.label = label.into();
        self
    }

    /// This problem with advice.
    #[must_use]
    pub(crate) fn with_help(mut self, help: impl Into<Option<String>>) -> Self {
        self.help = help.into();
        self
    }

    /// Adds all locations of the problem.
    #[must_use]
    pub(crate) fn with_locations(mut self, locations: &BTreeSet<Location>) -> Self {
        self.count = locations.len().max(1);
        let shown = self.location.as_ref();
        let others = locations.iter().filter(|location| Some(*location) != shown);
        let also = match abridged(others, ", ", LOCATIONS_MAX) {
            named if named.is_empty() => return self,
            named => format!("the same at {named}"),
        };
        self.help = Some(match self.help {
            Some(help) => format!("{help}\n{also}"),
            None => also,
        });
        self
    }

    /// The number of occurrences in the suite.
    pub fn count(&self) -> usize {
        self.count
    }

    /// Whether scenarios are unknown because a file or folder cannot be read.
    pub fn is_unreadable(&self) -> bool {
        self.is_unreadable
    }

    /// The location and the message, without an excerpt.
    pub fn brief(&self) -> String {
        match &self.location {
            Some(location) => format!("{location}: {}", self.message),
            None => self.message.clone(),
        }
    }

    /// Renders it with an excerpt.
    pub fn render(&self, colored: bool) -> String {
        render(self, colored).unwrap_or_else(|| format!("{}\n", self.brief()))
    }
}

impl Diagnostic for Problem {
    fn help<'a>(&'a self) -> Option<Box<dyn fmt::Display + 'a>> {
        Some(Box::new(self.help.as_ref()?))
    }

    fn source_code(&self) -> Option<&dyn SourceCode> {
        Some(&*self.text.as_ref()?.0)
    }

    fn labels(&self) -> Option<Box<dyn Iterator<Item = LabeledSpan> + '_>> {
        let span = self.text.as_ref()?.span(self.location.as_ref()?.line);
        let label = LabeledSpan::new_with_span(Some(self.label.clone()), span);
        Some(Box::new(std::iter::once(label)))
    }
}

/// The problems of a suite. A repeated problem is shown once, with its other locations.
#[derive(Debug, Default)]
pub(crate) struct Problems {
    known: HashMap<String, (Problem, BTreeSet<Location>)>,
    pub(crate) undefined: Undefined,
}

impl Problems {
    pub(crate) fn add(&mut self, problem: Problem) {
        let location = problem.location.clone();
        let (_, locations) = self
            .known
            .entry(problem.message.clone())
            .or_insert_with(|| (problem, BTreeSet::new()));
        locations.extend(location);
    }

    pub(crate) fn extend(&mut self, problems: impl IntoIterator<Item = Problem>) {
        problems.into_iter().for_each(|it| self.add(it));
    }

    /// All of them, by file and line.
    pub(crate) fn into_sorted(self) -> Vec<Problem> {
        let known = self.known.into_values();
        let mut problems: Vec<Problem> = known
            .map(|(problem, locations)| problem.with_locations(&locations))
            .chain(self.undefined.into_problems())
            .collect();
        let order = |it: &Problem| (it.location.is_none(), it.location.clone(), it.to_string());
        problems.sort_by_cached_key(order);
        problems
    }
}
