//! The file from which editors complete and check steps, in the form that Cucumber's language service reads.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
};

use cucumber::codegen::inventory;
use readable::joined;
use trellis_apps::AppFile;

use super::{Harness, glue::regular_expression, options::HarnessOptions, screen::Screen};
use crate::{
    check::{OwnPhrases, Selection},
    phrase::{ParameterType, PhraseDoc},
    world::{Definition, Definitions, SuiteApp},
};

/// The place of the file in a project.
pub const EDITOR_FILE: &str = ".trellis/steps.rs";
const FIRST_LINE: &str =
    "// The phrases of the trellis command, for editors. This file is not compiled.";

/// A Rust file with all parameter types and phrases of this program, in the form that Cucumber's language service reads.
pub fn editor_glue() -> String {
    file_text(Definitions::get().all(), [])
}

impl Harness {
    /// The text of the file for editors in its project. It has all phrases if the project cannot be read; a run says why.
    #[doc(hidden)]
    pub fn editor_file(mut self) -> String {
        let mut of_project = || {
            let mut options = HarnessOptions::parse_as("trellis", ["trellis".into()]).ok()?;
            options.complete(&self.features).ok()?;
            self.load_apps(&options).ok()?;
            self.editor_text()
        };
        of_project().unwrap_or_else(editor_glue)
    }

    /// Updates the file, if `trellis init` has written one.
    pub(super) fn renew_editor_file(&self, options: &HarnessOptions, screen: &Screen) {
        // A test program has other steps than the command, and `--apps` names the files of another project.
        if !self.is_standalone || options.given_apps.is_some() {
            return;
        }
        let path = self.features.with_file_name(EDITOR_FILE);
        if let Ok(old) = fs::read_to_string(&path)
            && old.starts_with(FIRST_LINE)
            && let Some(new) = self.editor_text()
            && !old.lines().eq(new.lines())
            // The run does not need the file, and its checkout may be read-only.
            && fs::write(&path, new).is_ok()
        {
            screen.error_line(format_args!(
                "note: updated the phrases for editors in {EDITOR_FILE}"
            ));
        }
    }

    /// It depends on all features, and not on those that a run selects. `None` without an application.
    fn editor_text(&self) -> Option<String> {
        let texts = Selection::default().texts(&self.features);
        let texts: Vec<String> = texts.map_or_default(Iterator::collect);
        let is_named = |name: &str| texts.iter().any(|text| text.contains(name));
        self.apps.load_shipped(is_named).ok()?;
        let apps: Vec<&SuiteApp> = self
            .apps
            .loaded()
            .filter(|app| self.is_own(app) || is_named(app.name().as_str()))
            .collect();
        let usable = Definitions::get()
            .all()
            .filter(|phrase| apps.iter().any(|app| phrase.is_usable_with(app)));
        let files: Vec<_> = apps.iter().map(|app| app.file()).collect();
        (!apps.is_empty()).then(|| file_text(usable, files.iter().map(|file| &**file)))
    }
}

fn file_text<'a>(
    definitions: impl Iterator<Item = &'static Definition>,
    files: impl IntoIterator<Item = &'a AppFile>,
) -> String {
    // Sorted, so that the file changes only with the phrases.
    let parameters: BTreeSet<String> = inventory::iter::<ParameterType>().map(parameter).collect();
    // Each phrase can follow the name of a cluster, but an editor would offer a second form of each.
    let mut steps = BTreeMap::from([(step("expr", "in {word}, {}"), None)]);
    for definition in definitions {
        let item = match regular_expression(definition) {
            Some(regex) => step("regex", &regex),
            None => step("expr", &definition.expression),
        };
        steps.insert(item, PhraseDoc::of(&definition.expression));
    }
    for file in files {
        // Without their steps, which may contain a password.
        let (own, _) = OwnPhrases::of(file);
        steps.extend(own.all().map(|it| (step("expr", &it.expression), None)));
    }
    let steps = steps.into_iter().map(|(item, doc)| match doc {
        Some(doc) => format!("{}\n{item}", comment(doc)),
        None => item,
    });
    let header = format!(
        "{FIRST_LINE}\n// `trellis test` and `trellis init --editor` keep it up to date.\n"
    );
    joined([header].into_iter().chain(parameters).chain(steps), "\n")
}

fn comment(doc: &PhraseDoc) -> String {
    let text = format!("/// {}\n```gherkin\n{}\n```", doc.meaning, doc.example);
    text.replace('\n', "\n/// ")
}

fn parameter(parameter: &ParameterType) -> String {
    let regex = escaped(parameter.regex).replace('"', "\\\"");
    format!(
        "#[param(name = \"{}\", regex = \"{regex}\")]\nstruct Parameter;\n",
        parameter.name
    )
}

fn step(key: &str, pattern: &str) -> String {
    let pattern = escaped(pattern);
    let literal = if pattern.contains('"') {
        format!("r#\"{pattern}\"#")
    } else {
        format!("\"{pattern}\"")
    };
    format!("#[given({key} = {literal})]\nfn step() {{}}\n")
}

/// The service undoes only the escape of the backslash. It reads `\"` as a regular expression does.
fn escaped(text: &str) -> String {
    text.replace('\\', "\\\\")
}
