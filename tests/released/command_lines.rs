//! Checks the released flags and variables of a program. The tests of the projection node use this file, too.

use std::{fs, path::Path, process::Command};

/// Checks each line of `sample`: arguments, or a subcommand with a `$VARIABLE`.
///
/// `--help` is appended, so the arguments are parsed and nothing is executed.
pub(crate) fn check(program: &str, sample: &Path) {
    let help = |arguments: &str| {
        let mut command = Command::new(program);
        command.args(arguments.split_whitespace()).arg("--help");
        command.output().unwrap()
    };
    let lines = fs::read_to_string(sample).unwrap();
    assert!(!lines.is_empty());
    for line in lines.lines() {
        let (arguments, variable) = line.split_once('$').unwrap_or((line, ""));
        let output = help(arguments);
        assert!(output.status.success(), "{line}: {output:?}");
        if variable.is_empty() {
            let unknown = help(&format!("{arguments} --no-such-flag"));
            assert!(!unknown.status.success(), "{line}: --help hides errors");
        } else {
            let text = String::from_utf8_lossy(&output.stdout);
            let mut words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
            assert!(words.any(|word| word == variable), "{line}: {text}");
        }
    }
}
