//! A state that has failed: its text on the screen, and the folder with its report.

use std::{
    env,
    fmt::Write as _,
    fs::{self, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::{self, Path, PathBuf},
};

use readable::{
    markdown::{block, code},
    quoted,
};
use trellis_bootstrap::{Aftermath, SUCCEEDED, backend::supervision};

use super::{
    CrashTest,
    contents::{self, Damage},
    program::Program,
    sandbox::Ended,
};
use crate::{SearchError, error::cannot_write, trial::unique_name};

const SIMULATED: &str = "The power loss is simulated: writes that no sync had made durable are undone, as far as ext4 and XFS may lose them.";

/// A saved state, and how it has come about.
pub(super) struct Subject {
    pub(super) state: usize,
    /// Such as `a kill after it renames notes.tmp`.
    pub(super) cause: String,
    pub(super) has_succeeded: bool,
    /// Known once it has been checked.
    pub(super) aftermath: Option<Aftermath>,
}

pub(super) enum Problem {
    Check(Ended),
    File(Damage),
}

pub(super) struct Finding {
    pub(super) subject: Subject,
    pub(super) problem: Problem,
}

impl Finding {
    /// Writes its folder, and returns its text for the screen.
    pub(super) async fn write(
        &self,
        program: &Program<'_>,
        out: &Path,
    ) -> Result<String, SearchError> {
        let original = &program.sandbox.folder;
        let folder = new_folder(out, original)?;
        let crashed = folder.join("crashed");
        program.place(self.subject.state, &crashed).await?;
        let script = match &self.problem {
            Problem::Check(_) => self.check_script(program.test, original),
            Problem::File(damage) => {
                comparison(&damage.file, [original, &program.result], &folder)?
            }
        };
        let report = folder.join("report.md");
        fs::write(&report, self.markdown(program.test, &script)).map_err(cannot_write(&report))?;

        let mut text = self.title(program.test);
        if let Problem::Check(ended) = &self.problem {
            text += &ended.quoted();
        }
        text += "\n\nits file calls up to then:";
        text.extend(self.calls().lines().map(|line| format!("\n  {line}")));
        Ok(format!("{text}\n\nits report: {}", report.display()))
    }

    fn title(&self, test: &CrashTest) -> String {
        let failure = match &self.problem {
            Problem::Check(ended) => format!("the check {}", ended.describe()),
            Problem::File(damage) => damage.to_string(),
        };
        let cause = &self.subject.cause;
        format!("{}: {failure}, following {cause}", command_of(test))
    }

    fn calls(&self) -> String {
        let aftermath = self.subject.aftermath.as_ref();
        aftermath.map_or_default(|it| it.calls.to_string())
    }

    fn markdown(&self, test: &CrashTest, script: &str) -> String {
        let mut text = format!("# {}\n", code(&self.title(test)));
        let mut section = |title: &str, language: &str, content: &str| {
            if !content.is_empty() {
                // Writing to a string cannot fail.
                let _ = write!(text, "\n{title}\n\n{}", block(language, content));
            }
        };
        if let Problem::Check(ended) = &self.problem {
            section("The check has printed:", "text", &ended.output);
        }
        section("## File calls up to the crash", "text", &self.calls());
        let aftermath = self.subject.aftermath.as_ref();
        let undone = aftermath.and_then(|it| it.undone.as_ref());
        let undone = undone.map_or_default(supervision::describe);
        section(SIMULATED, "text", &undone);
        let title = "## To reproduce without Trellis\n\nRun this in the attached folder. `crashed` has the files that the crash has left. If the check names a file outside of those, add that file and correct its path.";
        section(title, "sh", script);
        let check = test.check.as_ref();
        let check = check.map_or_default(|it| format!(" --check {}", quoted(it)));
        let again = format!("trellis crash-test{check} -- {}", command_of(test));
        section("## Found by", "text", &again);
        text
    }

    /// Runs the check on a copy of the state, since it may repair the files.
    fn check_script(&self, test: &CrashTest, original: &Path) -> String {
        let check = test.check.as_deref().unwrap_or_default();
        let check = check.replace(&*original.to_string_lossy(), ".");
        let has_succeeded = u8::from(self.subject.has_succeeded);
        format!(
            "rm -rf copy && cp -a crashed copy && cd copy\n{SUCCEEDED}={has_succeeded} sh -c {}",
            quoted(&check)
        )
    }
}

fn command_of(test: &CrashTest) -> String {
    let words = test.command.iter().map(|it| quoted(&it.to_string_lossy()));
    readable::joined(words, " ")
}

/// Saves `file` as the `sources` have it before and after the program, and returns the script that compares those with the state.
fn comparison(file: &Path, sources: [&Path; 2], folder: &Path) -> Result<String, SearchError> {
    let mut paths = Vec::new();
    for (name, source) in ["old", "new"].into_iter().zip(sources) {
        if let Some(content) = contents::read(&source.join(file))? {
            let target = folder.join(name);
            fs::write(&target, content).map_err(cannot_write(&target))?;
            paths.push(name.to_owned());
        }
    }
    paths.push(quoted(&Path::new("crashed").join(file).to_string_lossy()));
    Ok(format!("cksum {}", paths.join(" ")))
}

/// In `out`, unless that is in the `original`, which must not change.
fn new_folder(out: &Path, original: &Path) -> Result<PathBuf, SearchError> {
    let out = path::absolute(out)?;
    let existing = out.ancestors().find_map(|it| it.canonicalize().ok());
    let is_inside = existing.is_some_and(|it| it.starts_with(original));
    let parent = if is_inside { env::temp_dir() } else { out };
    fs::create_dir_all(&parent).map_err(cannot_write(&parent))?;
    let prefix = format!("crash-test-{}-", unique_name());
    let mut builder = tempfile::Builder::new();
    builder
        .prefix(&prefix)
        .permissions(Permissions::from_mode(0o700));
    let folder = builder
        .tempdir_in(&parent)
        .map_err(cannot_write(&parent))?
        .keep();
    if !is_inside {
        trellis_report::hide_from_git(&folder).map_err(cannot_write(&folder))?;
    }
    Ok(folder)
}
