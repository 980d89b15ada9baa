//! The text of an application file, together with the files that it `extends`.

use std::{
    iter,
    ops::Range,
    path::{Path, PathBuf},
};

use toml::{Table, de::DeTable};
use trellis_settings::{TomlError, parse_versioned_toml};

use super::{
    inheritance::{Heir, IgnoredField, dropped_checks, ignored_fields},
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
    /// The fields that inherited kinds replace, each with the message for a user of that kind.
    ignored: Vec<(IgnoredField, String)>,
}

/// One file by itself.
struct Layer {
    raw: RawFile,
    written: Table,
    /// The index of the file in `parts`.
    part: usize,
}

impl Source {
    pub(super) fn load(file: &Path) -> Result<Self, TomlError> {
        Self::parse(file, &text_of(file)?)
    }

    pub(super) fn parse(file: &Path, text: &str) -> Result<Self, TomlError> {
        let mut source = Self {
            text: text.to_owned(),
            parts: vec![(file.to_owned(), 0..text.len())],
            raw: RawFile::default(),
            written: Table::new(),
            unmerged: Table::new(),
            ignored: Vec::new(),
        };
        let mut layer = Layer {
            raw: parsed(file, text)?,
            written: text.parse().unwrap_or_default(),
            part: 0,
        };
        let mut heirs = Vec::new();
        while let Some(name) = &layer.raw.extends {
            let base = source.base(name.get_ref());
            let base = base.map_err(|message| source.error(name.span(), message))?;
            heirs.push(layer);
            layer = source.read_base(&base)?;
        }
        // The last base comes first, so that what one file has turned off stays off in its heirs.
        source.raw = layer.raw;
        source.unmerged.clone_from(&layer.written);
        source.written = layer.written;
        for heir in heirs.into_iter().rev() {
            source.extend_with(heir)?;
        }
        Ok(source)
    }

    /// Why no node may have this `kind`: it would ignore a field of an extending file.
    pub(super) fn refusal_of_kind(&self, kind: &str) -> Option<String> {
        let (_, message) = self.ignored.iter().find(|(it, _)| it.kind == kind)?;
        Some(message.clone())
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

    /// Reads a `file` that is extended, and appends its text.
    fn read_base(&mut self, file: &Path) -> Result<Layer, TomlError> {
        let text = text_of(file)?;
        // First by itself, so that an error has the right place.
        parsed(file, &text)?;
        let text = text.trim_start_matches('\u{feff}');
        self.text.push('\n');
        let begin = self.text.len();
        self.text.push_str(text);
        self.parts.push((file.to_owned(), begin..self.text.len()));
        Ok(Layer {
            raw: parsed(file, &(" ".repeat(begin) + text))?,
            written: text.parse().unwrap_or_default(),
            part: self.parts.len() - 1,
        })
    }

    /// Merges the fields of `heir` into those that it inherits.
    fn extend_with(&mut self, heir: Layer) -> Result<(), TomlError> {
        let mut merged = self.written.clone();
        Heir::File.merge(&mut merged, heir.written.clone());
        if let Some(dropped) = dropped_checks(&self.written, &merged) {
            let span = self.span_of_key(heir.part, dropped.field());
            let error = self.error(span, dropped.message("this file"));
            return Err(error.with_help(dropped.help()));
        }
        let has_own_kinds = heir.written.contains_key("kinds");
        self.ignored.retain(|(it, _)| {
            // Tables such as `values` are merged, so the ignored entry may still be there.
            let is_replaced = heir.written.get(&it.field) == merged.get(&it.field);
            !has_own_kinds && !is_replaced
        });
        for ignored in ignored_fields(&heir.written, &merged) {
            let message = self.describe(&ignored, heir.part, has_own_kinds);
            self.ignored.push((ignored, message));
        }
        self.raw = self.raw.overridden(&heir.raw, &heir.written, &merged);
        self.written = merged;
        self.unmerged.extend(heir.written);
        Ok(())
    }

    /// The message about an `ignored` field of the file with the index `part`.
    fn describe(&self, ignored: &IgnoredField, part: usize, has_own_kinds: bool) -> String {
        let IgnoredField { kind, field, path } = ignored;
        let (file, text, span) = self.locate(self.span_of_key(part, field));
        let line = text[..span.start].matches('\n').count() + 1;
        let base = self.parts[part + 1].0.display();
        let advice = if has_own_kinds {
            format!("set `{field}` in the table [kinds.{kind}] of that file too")
        } else {
            format!(
                "copy the kinds that you use into that file, and give [kinds.{kind}] the `{field}` that it should have"
            )
        };
        format!(
            "the kind {kind} would ignore `{path}` at {}:{line}, because it inherits its own `{field}` from {base}; {advice}",
            file.display()
        )
    }

    /// The span of a top-level `key` in the file with the index `part`.
    fn span_of_key(&self, part: usize, key: &str) -> Range<usize> {
        let part = self.parts[part].1.clone();
        let (table, _) = DeTable::parse_recoverable(&self.text[part.clone()]);
        let found = table.get_ref().keys().find(|it| it.get_ref() == key);
        let span = found.map_or(0..0, toml::Spanned::span);
        part.start + span.start..part.start + span.end
    }
}

fn parsed(file: &Path, text: &str) -> Result<RawFile, TomlError> {
    parse_versioned_toml(file, text).map_err(|error| error.showing_values(file, text))
}
