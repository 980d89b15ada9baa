//! The files with which editors complete and check a project.

use std::{fs, io, path::Path};

use clap::ValueEnum as _;
use jsonc_parser::{
    ParseOptions,
    cst::{CstInputValue, CstNode, CstRootNode},
};
use trellis_harness::EDITOR_FILE;

use crate::command::{
    Trellis,
    console::print_progress,
    exit::{FAILED, Failure},
    schema::FileKind,
    test,
};

const SETTINGS: &str = ".vscode/settings.json";
/// The lists of the Cucumber extension, each with the entry that it needs.
const ENTRIES: [(&str, &str); 2] = [
    ("cucumber.features", "features/**/*.feature"),
    ("cucumber.glue", EDITOR_FILE),
];

/// Replaces the files in `.trellis`, and adds what is missing to the settings of VS Code.
pub(super) fn write_files(trellis: Trellis) -> Result<(), Failure> {
    let schemas = FileKind::value_variants().iter();
    let schemas = schemas.map(|kind| (kind.path(), kind.schema()));
    let phrases = test::harness(trellis).editor_file();
    for (path, text) in schemas.chain([(EDITOR_FILE, phrases)]) {
        write(path, &text)
            .map_err(|error| Failure::new(FAILED, format!("cannot write {path}: {error}")))?;
    }
    print_progress("wrote .trellis/");
    match update_settings() {
        Ok(true) => print_progress(format_args!("wrote {SETTINGS}")),
        Ok(false) => {}
        // The project works without them.
        Err(error) => {
            let entries = ENTRIES.map(|(key, entry)| format!("{key:?}: [{entry:?}]"));
            print_progress(format_args!(
                "note: cannot update {SETTINGS}: {}; add {} there",
                readable::line(&error.to_string()),
                entries.join(" and ")
            ));
        }
    }
    Ok(())
}

/// Keeps all other settings, entries and comments. Returns whether the file has changed.
fn update_settings() -> io::Result<bool> {
    let old = match fs::read_to_string(SETTINGS) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        read => read?,
    };
    let root = CstRootNode::parse(&old, &ParseOptions::default());
    let root = root.map_err(|error| io::Error::other(error.to_string()))?;
    let settings = root.object_value_or_create();
    let settings = settings.ok_or_else(|| io::Error::other("it is not a JSON object"))?;
    for (key, entry) in ENTRIES {
        let list = settings.array_value_or_create(key);
        let list = list.ok_or_else(|| io::Error::other(format!("{key} is not a list")))?;
        let text = |node: &CstNode| node.as_string_lit()?.decoded_value().ok();
        let is_entry = |node: &CstNode| text(node).is_some_and(|it| it == entry);
        if !list.elements().iter().any(is_entry) {
            list.append(CstInputValue::String(entry.to_owned()));
        }
    }
    let new = root.to_string();
    if new != old {
        write(SETTINGS, &new)?;
    }
    Ok(new != old)
}

pub(super) fn write(path: &str, text: &str) -> io::Result<()> {
    fs::create_dir_all(Path::new(path).with_file_name(""))?;
    fs::write(path, text)
}
