//! A state that has failed: its text on the screen, and the folder with its report.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use readable::{abridged, joined, markdown::code};
use trellis_bootstrap::{Aftermath, Undone, backend::supervision};
use trellis_report::BugReport;

use super::{
    CrashFault,
    attachments::{Attachments, Needed},
    cases::Cause,
    checking::Finding,
    contents::Damage,
    judge::Problem,
    program::Program,
    results::Results,
    script::{Script, exports},
};
use crate::{SearchError, error::cannot_write};

/// The number of files that the screen names.
const FILES_SHOWN: usize = 10;
const SIMULATED: &str = "The power loss is simulated: writes that no sync had made durable are undone, as far as ext4 and XFS may lose them.";
const LOST_SAVE: &str = "The program had reported success before the power failed. If it only promises an atomic save, and not a durable one, leave this fault out with `--faults kills,power-losses`.";

pub(super) struct Report<'a> {
    program: &'a Program<'a>,
    finding: &'a Finding,
    /// The files that any state of the same fault has damaged, if there is no check.
    all_damaged: Vec<Damage>,
}

impl<'a> Report<'a> {
    pub(super) fn new(
        program: &'a Program<'a>,
        finding: &'a Finding,
        all_damaged: Vec<Damage>,
    ) -> Self {
        Self {
            program,
            finding,
            all_damaged,
        }
    }

    /// Writes the folder of the report, and returns the text for the screen.
    pub(super) async fn publish(&self, results: &Results<'_>) -> String {
        let mut text = self.title();
        if let Problem::Check(ended) = &self.finding.problem {
            text += &ended.quoted();
        }
        if self.all_damaged.len() > 1 {
            text += "\n\nall files that this fault can damage:\n  ";
            text += &abridged(&self.all_damaged, "\n  ", FILES_SHOWN);
        }
        // A full disk must not hide the finding.
        let details = self.write(results).await;
        let details = details.unwrap_or_else(|error| format!("there is no report: {error}"));
        format!("{text}\n\n{details}")
    }

    fn title(&self) -> String {
        let subject = &self.finding.subject;
        let failure = match &self.finding.problem {
            Problem::Check(ended) => format!("the check {}", ended.describe()),
            Problem::Files(files) => abridged(files, "; ", 3),
        };
        let kind = match subject.fault() {
            CrashFault::LostSaves => "a lost save: ",
            _ => "",
        };
        let cause = subject.describe(&self.program.recorded);
        let command = self.program.test.program_line();
        format!("{command}: {kind}{failure}, following {cause}")
    }

    /// Returns the rest of the text for the screen.
    async fn write(&self, results: &Results<'_>) -> Result<String, SearchError> {
        let program = self.program;
        let subject = &self.finding.subject;
        let folder = results.folder_for(subject.fault())?;
        let state = program.changes(subject.state).await?;
        let touched = program.files.touched(&state);
        let needed = Needed {
            changed: touched.flat_map(Path::ancestors).collect(),
            commands: program.test.command_line(),
            files: &program.files,
        };
        let mut attachments = Attachments::default();
        let mut attach = async |state: usize, name: &str| {
            // The files are filtered in private, so that an interrupt leaves no secret behind.
            let draft = program
                .sandbox
                .slot(&format!("{}-{name}", subject.fault()))?
                .copy;
            let aftermath = program.place(state, &draft).await?;
            attachments.filter(&draft, &program.sandbox.folder, &needed)?;
            let filtered = program.save(&draft).await?;
            program.place(filtered, &folder.join(name)).await?;
            Ok::<_, SearchError>(aftermath)
        };
        attach(program.original, "before").await?;
        let saved = attach(subject.state, "crashed").await?;
        let aftermath = match &subject.cause {
            Cause::FailedCall { aftermath, .. } => aftermath,
            Cause::Crash { .. } => &saved,
        };

        let script = Script::new(program, self.finding);
        let script_file = folder.join("reproduce.sh");
        fs::write(&script_file, &script.text).map_err(cannot_write(&script_file))?;
        let irregular = program.files.irregular(&state, subject.has_succeeded);
        let report = self.markdown(aftermath, &irregular, &script, &attachments);
        report.save_in(&folder).map_err(cannot_write(&folder))?;

        let mut lines = vec!["its file calls up to then:".to_owned()];
        lines.extend(
            aftermath
                .calls
                .to_string()
                .lines()
                .map(|it| format!("  {it}")),
        );
        // The list does not have the writes to a file that was prepared in `TMPDIR`.
        if let Some(undone) = &aftermath.undone
            && !aftermath.calls.to_string().contains(" <- ")
        {
            lines.push(format!("  ({})", supervision::describe(undone)));
        }
        lines.push(String::new());
        lines.extend(
            aftermath
                .undone
                .as_ref()
                .map(|it| affected_systems(it, &self.finding.problem)),
        );
        if subject.fault() == CrashFault::LostSaves {
            lines.push(LOST_SAVE.to_owned());
        }
        if !attachments.private.is_empty() {
            let files = attachments.private.iter().map(|it| it.display());
            let files = abridged(files, ", ", FILES_SHOWN);
            lines.push(format!(
                "warning: the report includes files that may be private: {files}"
            ));
        }
        lines.push(format!(
            "its report: {}",
            folder.join("report.md").display()
        ));
        Ok(lines.join("\n"))
    }

    fn markdown(
        &self,
        aftermath: &Aftermath,
        irregular: &[Damage],
        script: &Script,
        attachments: &Attachments,
    ) -> BugReport {
        let lines = |paths: &BTreeSet<PathBuf>| joined(paths.iter().map(|it| it.display()), "\n");
        let mut report = BugReport::new(&self.title());
        report.section(
            "**Warning:** the attached folder includes these files, because the program changes them. They may be private, so look at them before you share the folder.",
            "text",
            &lines(&attachments.private),
        );
        if self.finding.subject.fault() == CrashFault::LostSaves {
            report.paragraph(LOST_SAVE);
        }
        if let Problem::Check(ended) = &self.finding.problem {
            report.section("The check has printed:", "text", &ended.output);
        }
        report.section(
            "## The files after the crash",
            "text",
            &joined(irregular, "\n"),
        );
        if self.all_damaged.len() > 1 {
            let title =
                "These are all the files that such a crash can damage, at one moment or another:";
            report.section(title, "text", &joined(&self.all_damaged, "\n"));
        }
        report.section(
            "## File calls up to the crash",
            "text",
            &aftermath.calls.to_string(),
        );
        if let Some(undone) = &aftermath.undone {
            report.section(SIMULATED, "text", &supervision::describe(undone));
            report.paragraph(&affected_systems(undone, &self.finding.problem));
        }
        let title = format!("## To reproduce without Trellis\n\n{}", script.introduction);
        report.section(&title, "sh", &script.text);
        report.section(
            "These files may be private, so they are not in `before` or `crashed`. If the program or the check needs one, add it first:",
            "text",
            &lines(&attachments.left_out),
        );
        let exports = exports(&self.program.sandbox.folder, "");
        report.section(
            "## Found by",
            "text",
            &(exports + &self.program.test.command_line()),
        );
        report.paragraph("Before you file this report, add the version of the program, and look for anything private in this text, in `before` and in `crashed`.");
        report
    }
}

/// Says on which file systems a real power loss can cause the same `problem`.
fn affected_systems(undone: &Undone, problem: &Problem) -> String {
    const HIDDEN: &str = "With its default option `auto_da_alloc`, ext4 notices that a file is being replaced, and usually writes the new content in time.";
    let matters = |path: &Path| match problem {
        Problem::Files(files) => files.iter().any(|it| it.file == path),
        Problem::Check(_) => true,
    };
    let files = undone.files.iter().filter(|it| matters(&it.path));
    let (replaced, others): (Vec<_>, Vec<_>) = files.partition(|it| it.is_replacement);
    if replaced.is_empty() || !undone.names.is_empty() {
        "This can happen on ext4 and on XFS.".to_owned()
    } else if others.is_empty() {
        format!("This can happen on XFS. {HIDDEN}")
    } else {
        let replaced = replaced.iter().map(|it| code(&it.path.to_string_lossy()));
        let replaced = abridged(replaced, ", ", 3);
        format!(
            "This can happen on XFS, and also on ext4 unless it depends on the loss of {replaced}. {HIDDEN}"
        )
    }
}
