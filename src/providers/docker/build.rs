//! Stops a build for another operating system with one sentence, instead of an error for each system call.
//!
//! The images of this backend contain the running program. The Kubernetes backend depends on this one.

use std::{
    env,
    io::{self, Write as _},
};

fn main() -> io::Result<()> {
    let mut cargo = io::stdout();
    writeln!(cargo, "cargo::rerun-if-changed=build.rs")?;
    let system = env::var("CARGO_CFG_TARGET_OS").unwrap_or_default();
    if system != "linux" {
        writeln!(
            cargo,
            "cargo::error=the cargo features docker and kubernetes need Linux, not {system}; build with `--features publish` instead of `--all-features`"
        )?;
    }
    Ok(())
}
