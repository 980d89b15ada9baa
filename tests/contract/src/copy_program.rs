//! Copies a program that a test then runs.

use std::{path::Path, process::Command};

/// Copies in another process. If this one wrote the file, a child that another test is starting would keep it open, and running it would fail with "Text file busy".
///
/// # Panics
/// The program cannot be copied.
#[track_caller]
pub fn copy_program(from: impl AsRef<Path>, to: impl AsRef<Path>) {
    let mut copy = Command::new("cp");
    let output = copy.args([from.as_ref(), to.as_ref()]).output();
    let output = output.expect("cp can be started");
    assert!(output.status.success(), "{output:?}");
}
