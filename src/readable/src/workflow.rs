//! Keeps output from forming workflow commands on GitHub Actions.

use std::{borrow::Cow, env, sync::LazyLock};

/// Whether this process runs in a job of GitHub Actions.
pub fn is_github_actions() -> bool {
    static IS_SET: LazyLock<bool> =
        LazyLock::new(|| env::var_os("GITHUB_ACTIONS").is_some_and(|it| it == "true"));
    *IS_SET
}

/// On GitHub Actions, `output` with a space in the marker of each workflow command. Elsewhere it is unchanged.
///
/// The runner obeys `::NAME::` after the indentation of a line, and `##[NAME]` anywhere, on both output streams.
pub fn without_workflow_commands(output: &str) -> Cow<'_, str> {
    if !is_github_actions() {
        return output.into();
    }
    let lines = output.split_inclusive(['\n', '\r']).map(|line| {
        let line = line.replace("##[", "## [");
        match line.trim_start().strip_prefix("::") {
            Some(rest) if rest.contains("::") => line.replacen("::", ": :", 1),
            _ => line,
        }
    });
    lines.collect::<String>().into()
}
