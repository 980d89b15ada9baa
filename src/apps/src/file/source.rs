//! The text of an application file, together with the files that it `extends`.

use std::{
    iter,
    ops::Range,
    path::{Path, PathBuf},
};

use toml::Table;
use trellis_settings::{TomlError, parse_versioned_toml};

use super::{
    inheritance::{Heir, dropped_checks},
    raw::RawFile,
    stub::{STUB, text_of},
};

/// A file with the fields that it inherits.
pub(super) struct Source {
    /// The texts of all files, one after the other. The spans of `raw` are in this text.
    pub(super) text: String,
    /// The file itself, and then each that is extended, with its place in `text`.
    parts: Vec<(PathBuf, Range<usize>)>,
    pub(super) raw: RawFile,
    /// The same fields as they are written, which shows whether one is empty or absent.
    pub(super) written: Table,
    /// The same if each field replaced the inherited one as a whole.
    pub(super) unmerged: Table,
    /// A note for each file whose checks are not all inherited.
    pub(super) dropped_checks: Vec<String>,
}

impl Source {
    pub(super) fn load(file: &Path) -> Result<Self, TomlError> {
        Self::parse(file, &text_of(file)?)
    }

    pub(super) fn parse(file: &Path, text: &str) -> Result<Self, TomlError> {
        let written: Table = text.parse().unwrap_or_default();
        let mut source = Self {
            text: text.to_owned(),
            parts: vec![(file.to_owned(), 0..text.len())],
            raw: parsed(file, text)?,
            unmerged: written.clone(),
            written,
            dropped_checks: Vec::new(),
        };
        while let Some(name) = source.raw.extends.clone() {
            let base = source.base(name.get_ref());
            let base = base.map_err(|message| source.error(name.span(), message))?;
            source.inherit(&base)?;
        }
        Ok(source)
    }

    /// The path of the file itself.
    pub(super) fn file(&self) -> &Path {
        &self.parts[0].0
    }

    pub(super) fn files(&self) -> impl Iterator<Item = PathBuf> {
        let bases = self.parts[1..].iter().map(|(file, _)| file.clone());
        iter::once(self.file().to_owned()).chain(bases.filter(|it| it != Path::new(STUB)))
    }

    /// The file that has `span`, its text, and the span within that.
    pub(super) fn locate(&self, span: Range<usize>) -> (&Path, &str, Range<usize>) {
        let mut parts = self.parts.iter().rev();
        let found = parts.find(|(_, part)| part.start <= span.start);
        let (file, part) = found.expect("the first part begins at 0");
        let within = span.start - part.start..span.end.min(part.end) - part.start;
        (file, &self.text[part.clone()], within)
    }

    pub(super) fn error(&self, span: Range<usize>, message: impl Into<String>) -> TomlError {
        let (file, text, span) = self.locate(span);
        TomlError::at(file, text, span, message).showing_values(file, text)
    }

    /// The path of the file `name`. It must be beside the others, so that a relative path means the same in all.
    fn base(&self, name: &str) -> Result<PathBuf, String> {
        let base = self.file().with_file_name(name);
        if name.contains('/') {
            Err("`extends` names a file in the same folder, such as \"base.toml\"".to_owned())
        } else if self.parts.iter().any(|(file, _)| *file == base) {
            Err(format!("{name} extends itself"))
        } else if base.is_file() {
            Ok(base)
        } else if name == STUB {
            Ok(STUB.into())
        } else {
            Err(format!("cannot find the file {}", base.display()))
        }
    }

    /// Takes from `file` the fields that it does not have yet.
    fn inherit(&mut self, file: &Path) -> Result<(), TomlError> {
        let text = text_of(file)?;
        // First by itself, so that an error has the right place.
        parsed(file, &text)?;
        let text = text.trim_start_matches('\u{feff}');
        self.text.push('\n');
        let begin = self.text.len();
        self.text.push_str(text);
        self.parts.push((file.to_owned(), begin..self.text.len()));
        let base = parsed(file, &(" ".repeat(begin) + text))?;

        let inherited: Table = text.parse().unwrap_or_default();
        let mut fields = inherited.clone();
        Heir::File.merge(&mut fields, self.written.clone());
        self.raw = base.overridden(&self.raw, &self.written, &fields);
        self.dropped_checks.extend(dropped_checks(
            &self.file().display().to_string(),
            &inherited,
            &fields,
        ));
        self.written = fields;
        for (key, value) in inherited {
            self.unmerged.entry(key).or_insert(value);
        }
        Ok(())
    }
}

fn parsed(file: &Path, text: &str) -> Result<RawFile, TomlError> {
    parse_versioned_toml(file, text).map_err(|error| error.showing_values(file, text))
}
