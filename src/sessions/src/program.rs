//! External programs that applications need.
//!
//! The harness decides whether a scenario without its program is skipped.

use std::{
    env,
    ffi::OsStr,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};

/// An external program, with its installation command.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct Program {
    name: PathBuf,
    install: String,
    /// What is wrong with it, if it is no program; then `install` has the reason and the remedy.
    problem: Option<&'static str>,
}

impl Program {
    /// The program `name`, a path or a name to be found on the search path, and the command that installs it.
    pub fn named(name: impl Into<PathBuf>, install: impl Into<String>) -> Self {
        Self {
            name: name.into(),
            install: install.into(),
            problem: None,
        }
    }

    /// Something other than a program that this machine denies, such as namespaces. `advice` has the reason and the remedy.
    pub fn denied(subject: &str, advice: String) -> Self {
        Self {
            problem: Some("is denied"),
            ..Self::named(subject, advice)
        }
    }

    /// The backend that a scenario names, in a run on another one.
    #[doc(hidden)]
    pub fn other_backend(name: &str) -> Self {
        Self {
            problem: Some("is not the backend of this run"),
            ..Self::named(
                name,
                "choose it with --on, or remove the step `deployer is`",
            )
        }
    }

    /// Whether it is an executable file, at its path or on `search_path`.
    pub fn is_on(&self, search_path: Option<&OsStr>) -> bool {
        if self.name.components().count() > 1 {
            return is_program(&self.name);
        }
        let folders = search_path.into_iter().flat_map(env::split_paths);
        folders
            .map(|folder| folder.join(&self.name))
            .any(|path| is_program(&path))
    }

    /// The message if it is missing.
    pub fn missing_message(&self) -> String {
        let problem = self.problem.unwrap_or("is not on this machine");
        format!("{} {problem}", self.name.display())
    }

    /// How to get it, as the end of a message.
    pub fn advice(&self) -> String {
        if self.install.is_empty() {
            return "install it, or correct its name in the application".to_owned();
        }
        let label = if self.problem.is_some() {
            ""
        } else {
            "to install it: "
        };
        format!("{label}{}", self.install)
    }

    /// The command that installs it.
    pub fn install(&self) -> &str {
        &self.install
    }
}

fn is_program(path: &Path) -> bool {
    let metadata = path.metadata();
    metadata.is_ok_and(|found| found.is_file() && found.permissions().mode() & 0o111 != 0)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn a_program_is_a_file_on_the_search_path_that_may_be_run() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("tool");
        let search_path = env::join_paths([Path::new("/nonexistent"), folder.path()]).unwrap();
        let is_on = |name: &Path| Program::named(name, "").is_on(Some(&search_path));

        assert!(!is_on(Path::new("tool")));
        fs::write(&path, "").unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o644)).unwrap();
        assert!(!is_on(Path::new("tool")) && !is_on(&path));
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        assert!(is_on(Path::new("tool")) && is_on(&path));
        assert!(!Program::named("tool", "").is_on(None));
        assert!(!is_on(folder.path()), "a folder is not a program");
    }
}
