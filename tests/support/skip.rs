//! Reports a test that this machine cannot run. Crates that cannot depend on `test-support` include this file.

use std::{
    env,
    fs::File,
    io::{self, Write as _},
    thread,
};

/// Reports that the calling test is skipped. Each test must call it itself, or CI would not run that test at all.
///
/// # Panics
/// In CI, where all tests must run.
pub(crate) fn skip(reason: &str) {
    assert!(env::var_os("CI").is_none(), "{reason}");
    // The test runner would capture `eprintln!`, and print between the pieces of `writeln!`.
    let _ = io::stderr().write_all(format!("skipped: {reason}\n").as_bytes());
    // The test runner names each thread after its test.
    list_as_skipped(thread::current().name().unwrap_or("*"));
}

/// Adds the argument that selects a test to the list from which `.ci/tests` makes its second pass.
pub(crate) fn list_as_skipped(test: &str) {
    if let Some(list) = env::var_os("TRELLIS_TEST_SKIPS") {
        let list = File::options().create(true).append(true).open(list);
        let listed = list.and_then(|mut it| it.write_all(format!("{test}\n").as_bytes()));
        listed.expect("the list of skipped tests can be written");
    }
}
