//! The failure report: a failed attempt on one screen.

use std::{fmt, fs, io, path::PathBuf};

use readable::{elided_lines, masked_own};

/// The number of lines of an error above which lines in the middle are left out.
const ERROR_LINES_MAX: usize = 24;
/// The maximum number of journal entries, the last ones.
const JOURNAL_LINES_MAX: usize = 8;
/// The maximum number of nodes with a log line.
const LOG_LINES_MAX: usize = 7;
/// The name of the report in the folder of its attempt.
const FILE: &str = "failure.txt";

/// The most useful line of a node's log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogLine {
    /// The node.
    pub node: String,
    /// Why the line is shown, such as `first error`.
    pub remark: String,
    /// The line.
    pub text: String,
}

/// The step at which a scenario failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedStep {
    /// Its keyword and text.
    pub text: String,
    /// Its feature file and line.
    pub place: String,
}

/// A failed attempt of a scenario.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FailureReport {
    /// The title of the scenario.
    pub title: String,
    /// The number of the attempt, from 1.
    pub attempt: usize,
    /// The step, unless it failed before or after its steps.
    pub step: Option<FailedStep>,
    /// The error; for a wait, with the last snapshot.
    pub error: String,
    /// The table of nodes at that time.
    pub nodes: Option<String>,
    /// The events of the cluster, oldest first.
    pub journal: Vec<String>,
    /// The first error in the log of each node.
    pub log_lines: Vec<LogLine>,
    /// The folder of the attempt, with all its files.
    pub bundle: PathBuf,
    /// The command that runs the scenario again, unless the report is that of a trial.
    pub again: Option<String>,
}

impl FailureReport {
    /// Masks the parts that may quote a node, which are the only ones that can have its cookies.
    pub fn mask_quoted(&mut self) {
        let lines = self.log_lines.iter_mut().map(|line| &mut line.text);
        let texts = lines.chain(&mut self.journal).chain(&mut self.nodes);
        texts.chain([&mut self.error]).for_each(readable::mask);
    }

    /// Writes the report with the complete error into the folder of its attempt. [Mask it](Self::mask_quoted) first.
    ///
    /// # Errors
    /// A folder that cannot be written.
    pub fn write(&self) -> io::Result<()> {
        fs::create_dir_all(&self.bundle)?;
        let text = format!("{self:#}\n");
        fs::write(self.bundle.join(FILE), masked_own(&text).as_bytes())
    }
}

/// Fits one screen. The alternate form (`{:#}`) has the complete error.
impl fmt::Display for FailureReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "FAILED  {}", self.title)?;
        if self.attempt > 1 {
            write!(f, " (try {})", self.attempt)?;
        }
        if let Some(step) = &self.step {
            write!(f, "\n  at {}  ({})", step.text.trim(), step.place)?;
        }
        let lines_max = if f.alternate() {
            usize::MAX
        } else {
            ERROR_LINES_MAX
        };
        for line in elide_middle(&self.error, lines_max) {
            write!(f, "\n  | {line}")?;
        }
        if let Some(nodes) = &self.nodes {
            section(f, "nodes", nodes.lines())?;
        }
        let journal = &self.journal[self.journal.len().saturating_sub(JOURNAL_LINES_MAX)..];
        let first_lines = journal.iter().map(|it| it.lines().next().unwrap_or(""));
        section(f, "last events", first_lines)?;
        let log_lines = self.log_lines.iter().take(LOG_LINES_MAX);
        section(f, "logs", log_lines.map(log_line))?;
        write!(f, "\n  bundle:    {}", self.bundle.display())?;
        if let Some(again) = &self.again {
            write!(f, "\n  run again: {again}")?;
        }
        Ok(())
    }
}

fn section(
    f: &mut fmt::Formatter<'_>,
    title: &str,
    lines: impl IntoIterator<Item = impl fmt::Display>,
) -> fmt::Result {
    let mut lines = lines.into_iter().peekable();
    if lines.peek().is_some() {
        write!(f, "\n  {title}:")?;
    }
    lines.try_for_each(|line| write!(f, "\n    {line}"))
}

fn log_line(line: &LogLine) -> String {
    format!("{} ({}): {}", line.node, line.remark, line.text)
}

/// The lines of `text`. If there are more than `max`, lines in the middle are left out.
fn elide_middle(text: &str, max: usize) -> Vec<String> {
    let lines: Vec<&str> = text.lines().collect();
    let mut shown: Vec<String> = lines.iter().map(|&line| line.to_owned()).collect();
    for omitted in elided_lines(&lines, max).into_iter().rev() {
        let note = format!(".. {} lines are in the bundle ..", omitted.len());
        shown.splice(omitted, [note]);
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    fn report() -> FailureReport {
        FailureReport {
            title: "features/failover.feature:12: The leader dies".into(),
            attempt: 2,
            step: Some(FailedStep {
                text: "Then the nodes agree on a leader within 5 seconds".into(),
                place: "features/failover.feature:16".into(),
            }),
            error: "waited 5s for a leader; the last snapshot was\n  NODE_1: candidate".into(),
            nodes: Some("NODE    STATE\nNODE_1  running".into()),
            journal: (1..=10)
                .map(|n| format!("entry {n}\nwith details"))
                .collect(),
            log_lines: vec![LogLine {
                node: "NODE_1".into(),
                remark: "first error".into(),
                text: "ERROR x".into(),
            }],
            bundle: "/runs/1/scenarios/a/12-b-try-2".into(),
            again: Some("cargo test --test cucumber -- features/failover.feature:12".into()),
        }
    }

    #[test]
    fn a_report_fits_one_screen() {
        insta::assert_snapshot!(report(), @r"
        FAILED  features/failover.feature:12: The leader dies (try 2)
          at Then the nodes agree on a leader within 5 seconds  (features/failover.feature:16)
          | waited 5s for a leader; the last snapshot was
          |   NODE_1: candidate
          nodes:
            NODE    STATE
            NODE_1  running
          last events:
            entry 3
            entry 4
            entry 5
            entry 6
            entry 7
            entry 8
            entry 9
            entry 10
          logs:
            NODE_1 (first error): ERROR x
          bundle:    /runs/1/scenarios/a/12-b-try-2
          run again: cargo test --test cucumber -- features/failover.feature:12
        ");
    }

    #[test]
    fn empty_sections_are_left_out() {
        let report = FailureReport {
            title: "t".into(),
            error: "no room".into(),
            bundle: "/b".into(),
            again: Some("x".into()),
            ..FailureReport::default()
        };
        assert_eq!(
            report.to_string(),
            "FAILED  t\n  | no room\n  bundle:    /b\n  run again: x"
        );
    }

    #[test]
    fn the_longest_report_has_fifty_lines() {
        let many = |n: usize| (0..n).map(|n| format!("line {n}")).collect::<Vec<_>>();
        let line = |n: usize| LogLine {
            node: format!("N{n}"),
            remark: "last line".into(),
            text: "x".into(),
        };
        let report = FailureReport {
            error: many(500).join("\n"),
            nodes: None,
            journal: many(500),
            log_lines: (0..100).map(line).collect(),
            ..report()
        };
        let text = report.to_string();
        assert!(text.lines().count() <= 50, "{} lines", text.lines().count());
        assert!(
            text.contains("| line 0\n") && text.contains("| line 499\n"),
            "{text}"
        );
    }

    #[test]
    fn the_report_is_written_to_the_attempt_folder() {
        let root = tempfile::tempdir().unwrap();
        let report = FailureReport {
            error: "line\n".repeat(500),
            bundle: root.path().join("a/b"),
            ..report()
        };
        report.write().unwrap();
        let text = fs::read_to_string(root.path().join("a/b/failure.txt")).unwrap();
        assert_eq!(text.matches("| line\n").count(), 500);
    }
}
