//! The folder with the results of one crash test: `junit.xml`, and a folder for each finding.

use std::{
    env,
    fs::{self, DirBuilder},
    os::unix::fs::DirBuilderExt as _,
    path::{self, Path, PathBuf},
    time::Duration,
};

use trellis_report::{CaseResult, hide_from_git, plain_junit};

use super::{CrashFault, CrashTest, verdict::Verdict};
use crate::{SearchError, error::cannot_write, trial::unique_name};

pub(super) struct Results<'a> {
    test: &'a CrashTest,
    /// The folder of this test, which is created when the first result is written.
    folder: PathBuf,
    is_temporary: bool,
}

impl<'a> Results<'a> {
    /// The results go to `usual_out`, unless that would change the `tested` folder.
    pub(super) fn new(
        test: &'a CrashTest,
        tested: &Path,
        usual_out: &Path,
    ) -> Result<Self, SearchError> {
        let out = path::absolute(test.out.as_deref().unwrap_or(usual_out))?;
        let existing = out.ancestors().find_map(|it| it.canonicalize().ok());
        let is_temporary = test.out.is_none() && existing.is_some_and(|it| it.starts_with(tested));
        let parent = if is_temporary { env::temp_dir() } else { out };
        // One process may run several tests at once.
        let name = format!("crash-test-{}-{:08x}", unique_name(), fastrand::u32(..));
        Ok(Self {
            test,
            folder: parent.join(name),
            is_temporary,
        })
    }

    /// Creates the folder for the finding of `fault`.
    pub(super) fn folder_for(&self, fault: CrashFault) -> Result<PathBuf, SearchError> {
        let folder = self.create()?.join(fault.to_string());
        // The folder gets copies of the user's files.
        let created = DirBuilder::new().mode(0o700).create(&folder);
        created.map_err(cannot_write(&folder))?;
        Ok(folder)
    }

    /// Writes a test case for each fault, and returns the path of the file.
    pub(super) fn write_junit(
        &self,
        verdict: &Verdict,
        took: Duration,
    ) -> Result<PathBuf, SearchError> {
        let result = |fault| match verdict {
            Verdict::Passed(_) => CaseResult::Passed,
            Verdict::Unknown(reason) => CaseResult::Error(reason),
            Verdict::Failed { passed, .. } if passed.contains(fault) => CaseResult::Passed,
            Verdict::Failed { findings, .. } => match findings.get(fault) {
                Some(text) => CaseResult::Failed(text),
                None => CaseResult::Skipped("another fault has failed; add --keep-going"),
            },
        };
        let faults = self.test.faults.iter();
        let cases = faults.map(|fault| (fault.to_string(), result(fault)));
        let suite = format!("crash-test {}", self.test.program_line());
        let file = self.create()?.join("junit.xml");
        fs::write(&file, plain_junit(&suite, took, cases)).map_err(cannot_write(&file))?;
        Ok(file)
    }

    fn create(&self) -> Result<&Path, SearchError> {
        let folder = &self.folder;
        let mut builder = DirBuilder::new();
        if self.is_temporary {
            builder.mode(0o700);
        } else {
            hide_from_git(folder).map_err(cannot_write(folder))?;
        }
        let created = builder.recursive(true).create(folder);
        created.map_err(cannot_write(folder))?;
        Ok(folder)
    }
}
