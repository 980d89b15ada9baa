//! Validates `needs`.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use trellis_domain::KindName;
use trellis_settings::suggest;

use super::{Checked, Checker};
use crate::file::{
    needed::NeededNodes,
    raw::{RawFile, RawNeed, Spanned},
    sample::NeededOutline,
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
    pub(super) fn needed_outlines(
        &self,
        raw: &RawFile,
    ) -> Checked<BTreeMap<String, NeededOutline>> {
        let mut outlines = BTreeMap::new();
        let mut owners = BTreeMap::new();
        for (name, need) in &raw.needs {
            let outline = self.needed_outline(name, need)?;
            let nodes = &outline.nodes;
            for node in nodes.names.iter().chain([&nodes.cluster]) {
                let owner = *owners.entry(node.clone()).or_insert(name);
                if owner != name {
                    let message =
                        format!("{node} is a name in both `needs.{owner}` and `needs.{name}`");
                    return Err(self
                        .at(need.span(), message)
                        .with_help("rename one of them"));
                }
            }
            if nodes.names.len() > 1 && nodes.cluster.as_str() == "NODE" {
                let message = "NODE_1 would be a node of both this dependency and the application";
                return Err(self
                    .at(need.span(), message)
                    .with_help("rename the dependency"));
            }
            outlines.insert(name.clone(), outline);
        }
        Ok(outlines)
    }

    fn needed_file(&self, need: &Spanned<RawNeed>) -> Checked<PathBuf> {
        self.literal(need.file(), &need.span(), "`needs`")?;
        let path = self.folder().join(need.file());
        if !path.is_file() && need.file() == STUB {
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

    fn needed_outline(&self, name: &str, need: &Spanned<RawNeed>) -> Checked<NeededOutline> {
        let source = Source::load(&self.needed_file(need)?)?;
        let checker = Checker::new(&source);
        let wanted = need.kinds().map_err(|it| self.at(need.span(), it))?;
        let nodes = NeededNodes::new(name, wanted);
        let nodes = nodes.map_err(|error| self.at(need.span(), error.to_string()))?;
        if nodes.kinds.is_empty() {
            let outlines = vec![checker.outline(&source.raw, None)?; nodes.names.len()];
            return Ok(NeededOutline { nodes, outlines });
        }
        let kinds = checker.merged(&source.raw, &source.written)?;
        let outline = |wanted: &KindName| {
            let Some(raw) = kinds.get(wanted) else {
                let message = format!("{} has no kind {:?}", need.file(), wanted.as_str());
                let help = suggest(wanted.as_str(), kinds.keys().map(KindName::as_str));
                return Err(self.at(need.span(), message).with_help(help));
            };
            checker.outline(raw, Some(wanted))
        };
        let outlines = nodes.kinds.values().map(outline).collect::<Checked<_>>()?;
        Ok(NeededOutline { nodes, outlines })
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
        needed.any(|needed| is_circular(&file.with_file_name(needed.file()), dependents));
    dependents.pop();
    is_circular
}
