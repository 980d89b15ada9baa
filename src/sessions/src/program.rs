//! External programs that applications need.
//!
//! The harness decides whether a scenario without its program is skipped.

use std::path::PathBuf;

use trellis_bootstrap::find_program;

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

    /// Whether it is an executable file, at its path or on the search path.
    pub fn is_installed(&self) -> bool {
        find_program(&self.name).is_some()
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
