//! The manifest: the projections of a node and their programs, checked as a whole before anything is read from a stream.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    sync::Arc,
};

use serde::{Deserialize, Serialize, de::IgnoredAny};
use serde_json::Value;
use thiserror::Error;

use crate::{
    program::{CompileError, Program, read_module},
    quarantine::PoisonPolicy,
    settings::{check_version, is_plain, read_document},
    types::ViewTable,
};

/// The default gas limit for one event.
const GAS_MAX: u64 = 100_000;
/// How long the name of a type may be, which is part of names in metrics and in NATS.
const TYPE_BYTES_MAX: usize = 64;

/// All problems of a manifest.
#[derive(Debug, Error)]
#[error("cannot load the manifest {}: {}", file.display(), problems.join("; "))]
pub struct ManifestError {
    file: PathBuf,
    problems: Vec<String>,
}

/// The projections of a node.
#[derive(Clone)]
pub struct ProjectionManifest {
    projections: Vec<Projection>,
}

/// One projection.
#[derive(Clone)]
pub struct Projection {
    /// The type of its views, and the generation that the manifest declares.
    pub table: ViewTable,
    /// The compiled program.
    pub program: Arc<Program>,
    /// The program as it was written.
    pub text: ProgramText,
    /// The handling of events that cannot be applied.
    pub policy: PoisonPolicy,
}

/// A program as it was written, with its gas limit.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ProgramText {
    /// The program.
    pub source: Value,
    /// How much gas it may use for one event.
    pub gas_max: u64,
}

impl ProgramText {
    /// Compiles it.
    ///
    /// # Errors
    /// The first mistake.
    pub fn compile(&self) -> Result<Arc<Program>, CompileError> {
        Program::compile(&self.source, self.gas_max).map(Arc::new)
    }
}

#[derive(Deserialize)]
struct Versioned {
    version: Option<Value>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Document {
    #[serde(rename = "version")]
    _version: Option<IgnoredAny>,
    projections: Vec<Entry>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    view_type: String,
    generation: Option<u32>,
    /// The program, or the name of its file in the folder of the manifest.
    program: Value,
    #[serde(default)]
    poison: PoisonPolicy,
    gas_max: Option<u64>,
}

impl ProjectionManifest {
    /// Reads the manifest in `file` and compiles its programs.
    ///
    /// # Errors
    /// A file that cannot be read, or all problems of its projections.
    pub fn load(file: &Path) -> Result<Self, ManifestError> {
        let invalid = |problems| ManifestError {
            file: file.to_owned(),
            problems,
        };
        let document = read_document(file)
            .and_then(|Versioned { version }| check_version(version.as_ref()))
            .and_then(|()| read_document::<Document>(file));
        let document = document.map_err(|problem| invalid(vec![problem]))?;
        let folder = file.parent().unwrap_or(Path::new(""));
        let (mut types, mut projections, mut problems) = (BTreeSet::new(), Vec::new(), Vec::new());
        for entry in document.projections {
            let name = entry.view_type.clone();
            if !types.insert(name.clone()) {
                problems.push(format!("{name} is declared twice"));
            }
            match projection(entry, folder) {
                Ok(projection) => projections.push(projection),
                Err(reason) => problems.push(format!("{name}: {reason}")),
            }
        }
        if types.is_empty() {
            problems.push("there are no projections".to_owned());
        }
        if !problems.is_empty() {
            return Err(invalid(problems));
        }
        Ok(Self { projections })
    }

    /// The projections.
    pub fn projections(&self) -> &[Projection] {
        &self.projections
    }

    /// The projection whose views are of the type `name`.
    pub fn find(&self, name: &str) -> Option<&Projection> {
        let mut projections = self.projections.iter();
        projections.find(|projection| projection.table.view_type.as_str() == name)
    }
}

fn projection(entry: Entry, folder: &Path) -> Result<Projection, String> {
    let name = &entry.view_type;
    if name.is_empty() || name.len() > TYPE_BYTES_MAX || !name.chars().all(is_plain) {
        let reason = format!("view_type must be 1 to {TYPE_BYTES_MAX} letters, digits, _ and -");
        return Err(reason);
    }
    let source = match entry.program {
        Value::String(name) => {
            let file = folder.join(name);
            let is_module = file
                .extension()
                .is_some_and(|it| it == "wasm" || it == "wat");
            let source = if is_module {
                read_module(&file)
            } else {
                read_document(&file)
            };
            source.map_err(|reason| format!("cannot read {}: {reason}", file.display()))?
        }
        program => program,
    };
    let text = ProgramText {
        source,
        gas_max: entry.gas_max.unwrap_or(GAS_MAX),
    };
    Ok(Projection {
        table: ViewTable::new(&entry.view_type.into(), entry.generation.unwrap_or(1)),
        program: text.compile().map_err(|error| error.to_string())?,
        text,
        policy: entry.poison,
    })
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    fn load(manifest: &str) -> Result<ProjectionManifest, ManifestError> {
        let folder = tempfile::tempdir().unwrap();
        let program = "language: dag/v1\nkey: {event: aggregate_id}\nview: {event: payload}\n";
        fs::write(folder.path().join("last.yaml"), program).unwrap();
        let file = folder.path().join("manifest.yaml");
        fs::write(&file, manifest).unwrap();
        ProjectionManifest::load(&file)
    }

    #[test]
    fn programs_are_inline_or_in_files_relative_to_the_manifest() {
        let manifest = load(
            "projections:\n- {view_type: last, program: last.yaml}\n- {view_type: one, generation: 2, poison: halt, program: {language: dag/v1, key: k, view: 1}}\n",
        )
        .unwrap();
        assert_eq!(manifest.find("last").unwrap().policy, PoisonPolicy::ParkKey);
        let one = manifest.find("one").unwrap();
        assert_eq!((one.policy, one.table.generation), (PoisonPolicy::Halt, 2));
        assert!(manifest.find("two").is_none());
    }

    #[test]
    fn all_problems_are_named_at_once() {
        let error = load(
            "projections:\n- {view_type: a, program: missing.yaml}\n- {view_type: b, program: {language: dag/v1, key: k, view: {fly: 1}}}\n- {view_type: 'c:d', program: last.yaml}\n- {view_type: e, program: {language: other, key: k, view: 1}}\n- {view_type: f, program: last.yaml}\n- {view_type: f, generation: 2, program: last.yaml}\n",
        )
        .err()
        .unwrap()
        .to_string();
        for part in [
            "missing.yaml",
            "b: at view.fly: unknown operation",
            "c:d: view_type must",
            "\"other\" is not dag/v1",
            "f is declared twice",
        ] {
            assert!(error.contains(part), "{part} is not in {error}");
        }
        assert!(load("projections: []").is_err());
    }
}
