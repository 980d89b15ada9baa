//! The `trellis` command that a benchmark measures.

use std::{env, fs, path::PathBuf};

/// The argument with a slash, or else that of the command that cargo has built.
pub(crate) fn measured() -> PathBuf {
    let given = env::args().skip(1).find(|it| it.contains('/'));
    let command = given.unwrap_or(env!("CARGO_BIN_EXE_trellis").to_owned());
    fs::canonicalize(command).expect("the command exists")
}
