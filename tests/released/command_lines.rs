//! Checks the released flags and variables of a program. The tests of the projection node use this file, too.

use std::{
    collections::{BTreeSet, HashMap},
    fs,
    path::Path,
    process::Command,
};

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
    let mut outputs = HashMap::new();
    let mut subcommands = BTreeSet::new();
    for line in lines.lines() {
        let (arguments, variable) = line.split_once('$').unwrap_or((line, ""));
        let output = outputs.entry(arguments).or_insert_with(|| help(arguments));
        assert!(output.status.success(), "{line}: {output:?}");
        let text = String::from_utf8_lossy(&output.stdout);
        let mut words = text.split(|c: char| !c.is_alphanumeric() && c != '_');
        let is_listed = variable.is_empty() || words.any(|word| word == variable);
        assert!(is_listed, "{line}: {text}");
        let before_flags = arguments.split(' ').take_while(|it| !it.starts_with('-'));
        subcommands.insert(before_flags.collect::<Vec<_>>().join(" "));
    }
    for subcommand in subcommands {
        let unknown = help(&format!("{subcommand} --no-such-flag"));
        assert!(
            !unknown.status.success(),
            "{subcommand}: --help hides errors"
        );
    }
}
