//! The files that an application file names, such as its program and its scripts.
//!
//! What those files load in turn is unknown; `project.rs` lists what they could load.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use trellis_bootstrap::find_program;
use trellis_requests::{Text, Variables, escape, template};

use super::{AppFile, with_nested};

/// The keys whose files a node reads at its start.
const OF_START: [&str; 6] = ["program", "args", "env", "files", "values", "nodes"];

impl AppFile {
    /// The files that it names, in all kinds.
    #[doc(hidden)]
    pub fn named_files(&self) -> BTreeSet<PathBuf> {
        only_files(self.paths_of_keys(|_| true))
    }

    /// Those from which its nodes start.
    pub(crate) fn files_of_start(&self) -> BTreeSet<PathBuf> {
        only_files(self.paths_of_start())
    }

    /// The same, with the folders that it names after `{{ app.dir }}`.
    pub(super) fn paths_of_start(&self) -> Vec<PathBuf> {
        self.paths_of_keys(|key| OF_START.contains(&key))
    }

    /// The files that `template` names: as a whole, after `{{ app.dir }}`, or as a word of a command after `run`.
    #[doc(hidden)]
    pub fn files_in(&self, template: &str) -> BTreeSet<PathBuf> {
        only_files(self.paths_in(template))
    }

    fn paths_in(&self, template: &str) -> Vec<PathBuf> {
        let variables = self.variables(None, &Variables::new());
        // A value that only a node or a scenario has ends a path.
        let text = Text::from(template).replaced(|_, tag| {
            template::render(tag, &variables).unwrap_or_else(|_| "\n".to_owned())
        });
        let mut paths = Vec::from_iter(Some(self.folder.join(&text)).filter(|it| it.is_file()));
        if let Some(folder) = self.folder.to_str().filter(|it| !it.is_empty()) {
            for rest in text.split(folder).skip(1) {
                let rest = rest.strip_prefix('/').unwrap_or_default();
                // In quotes, a name may have blanks.
                let quoted = rest.split(['"', '\'', '\n']).next().unwrap_or_default();
                let word = quoted.split([' ', '\t', '\r', ',', ';', ':', ')']).next();
                paths.push(self.folder.join(quoted));
                paths.extend(word.map(|it| self.folder.join(it)));
            }
        }
        let words = text.strip_prefix("run ").map(escape::words);
        if let Some((program, arguments)) = words.as_ref().and_then(|it| it.split_first()) {
            paths.extend(find_program(&self.path_of_command(program)));
            paths.extend(
                arguments
                    .iter()
                    .filter(|it| Path::new(it).is_relative())
                    .map(PathBuf::from),
            );
        }
        paths
    }

    fn paths_of_keys(&self, is_wanted: impl Fn(&str) -> bool) -> Vec<PathBuf> {
        let mut found = Vec::new();
        for file in self.all_kinds() {
            found.extend(file.program.as_deref().and_then(find_program));
            let fields = file.written.fields.iter().filter(|(key, _)| is_wanted(key));
            for value in with_nested(fields.map(|(_, value)| value)) {
                found.extend(value.as_str().into_iter().flat_map(|it| file.paths_in(it)));
            }
        }
        found
    }
}

fn only_files(paths: Vec<PathBuf>) -> BTreeSet<PathBuf> {
    paths.into_iter().filter(|it| it.is_file()).collect()
}
