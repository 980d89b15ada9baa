//! Validates `needs`.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use trellis_domain::KindName;
use trellis_settings::suggest;

use super::{Checked, Checker};
use crate::file::{
    raw::{RawFile, RawNeed, Spanned},
    sample::{Neighbours, Outline},
    source::Source,
    stub::STUB,
};

impl Checker<'_> {
    pub(super) fn needs(&self, raw: &RawFile) -> Checked<BTreeMap<String, PathBuf>> {
        let needs = raw.needs.iter();
        needs
            .map(|(name, need)| Ok((name.clone(), self.needed_file(need)?)))
            .collect()
    }

    /// What templates see of the applications in `needs`.
    pub(super) fn needed_outlines(&self, raw: &RawFile) -> Checked<BTreeMap<String, Outline>> {
        let needs = raw.needs.iter();
        needs
            .map(|(name, need)| Ok((name.clone(), self.needed_outline(need)?)))
            .collect()
    }

    fn needed_file(&self, need: &Spanned<RawNeed>) -> Checked<PathBuf> {
        self.literal(need.get_ref().file(), &need.span(), "`needs`")?;
        let path = self.folder().join(need.get_ref().file());
        if !path.is_file() && need.get_ref().file() == STUB {
            return Ok(STUB.into());
        }
        if !path.is_file() {
            let message = format!("cannot find the file {}", path.display());
            return Err(self.at(need.span(), message));
        }
        let mut dependents = self.source.file().canonicalize().into_iter().collect();
        if is_circular(&path, &mut dependents) {
            return Err(self.at(need.span(), "circular dependency in `needs`"));
        }
        Ok(path)
    }

    fn needed_outline(&self, need: &Spanned<RawNeed>) -> Checked<Outline> {
        let source = Source::load(&self.needed_file(need)?)?;
        let checker = Checker::new(&source);
        let Some(wanted) = need.get_ref().kind() else {
            return checker.outline(&source.raw, None);
        };
        let kinds = checker.merged(&source.raw, &source.written)?;
        let Some((kind, raw)) = kinds.iter().find(|(kind, _)| kind.as_str() == wanted) else {
            let message = format!("{} has no kind {wanted:?}", need.get_ref().file());
            let help = suggest(wanted, kinds.keys().map(KindName::as_str));
            return Err(self.at(need.span(), message).with_help(help));
        };
        checker.outline(raw, Some(kind))
    }
}

impl Neighbours {
    pub(super) fn needed_kinds(&self) -> BTreeMap<String, KindName> {
        let needs = self.needs.iter();
        needs
            .filter_map(|(name, outline)| Some((name.clone(), outline.kind.clone()?)))
            .collect()
    }
}

/// Whether the `needs` of `file` lead back to one of its `dependents`.
fn is_circular(file: &Path, dependents: &mut Vec<PathBuf>) -> bool {
    let Ok(path) = file.canonicalize() else {
        return false;
    };
    if dependents.contains(&path) {
        return true;
    }
    let raw = Source::load(file).ok().map(|source| source.raw);
    dependents.push(path);
    let mut needed = raw.iter().flat_map(|raw| raw.needs.values());
    let is_circular =
        needed.any(|needed| is_circular(&file.with_file_name(needed.get_ref().file()), dependents));
    dependents.pop();
    is_circular
}
