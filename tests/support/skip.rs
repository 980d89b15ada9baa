//! Reports a test that does not run here. Crates that cannot depend on `test-support` include this file.

use std::{
    env,
    fs::{self, File},
    io::{self, Write as _},
    path::Path,
    thread,
};

/// With this variable, tests also run if a part of `.ci/full` owns them.
const FULL: &str = "TRELLIS_TEST_FULL";

/// Reports that this machine cannot run the calling test. Each test must call it from its own thread.
///
/// # Panics
/// In CI, where nothing may be missing.
pub(crate) fn skip(reason: &str) {
    assert!(env::var_os("CI").is_none(), "{reason}");
    report(reason);
}

/// Whether the calling test is to run. Otherwise it is reported as skipped, with the part of `.ci/full` that owns it.
#[allow(
    dead_code,
    reason = "the gate runs all tests of some crates that include this file"
)]
pub(crate) fn is_selected() -> bool {
    let is_selected = env::var_os(FULL).is_some() || part().is_none();
    if !is_selected {
        report(&format!("{FULL} is not set"));
    }
    is_selected
}

fn report(reason: &str) {
    let command = part().map(|part| format!(" (`.ci/full {part}` runs it)"));
    let line = format!("skipped: {reason}{}\n", command.unwrap_or_default());
    // The test runner would capture `eprintln!`, and print between the pieces of `writeln!`.
    let _ = io::stderr().write_all(line.as_bytes());
    list_as_skipped(&test_name());
}

/// The test runner names each thread after its test. A program without that runner is one test, `main`.
fn test_name() -> String {
    thread::current().name().unwrap_or("unnamed").to_owned()
}

/// The part of `.ci/full` that owns the calling test.
fn part() -> Option<String> {
    // Read at run time, so that the table does not skip the tests of another project that uses these crates.
    let package = env::var_os("CARGO_MANIFEST_DIR")?;
    let mut folders = Path::new(&package).ancestors();
    let table = folders.find_map(|it| fs::read_to_string(it.join(".ci/owners")).ok())?;
    let file = env::current_exe().ok()?;
    let (program, _hash) = file.file_name()?.to_str()?.rsplit_once('-')?;
    let test = test_name();
    let mut rows = table.lines().filter(|line| !line.starts_with('#'));
    let owner = rows.find_map(|row| {
        let mut words = row.split_whitespace();
        let owner = words.next()?;
        let is_owned = words.next()? == program && words.all(|filter| test.contains(filter));
        is_owned.then_some(owner)
    })?;
    (owner != "gate").then(|| owner.to_owned())
}

/// Adds a test to the list in which `.ci/tests` looks for tests without an owner.
pub(crate) fn list_as_skipped(test: &str) {
    if let Some(list) = env::var_os("TRELLIS_TEST_SKIPS") {
        let list = File::options().create(true).append(true).open(list);
        let listed = list.and_then(|mut it| it.write_all(format!("{test}\n").as_bytes()));
        listed.expect("the list of skipped tests can be written");
    }
}
