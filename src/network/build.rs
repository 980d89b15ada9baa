//! Stops a build for another operating system with one sentence, instead of an error for each system call.
//!
//! All crates that need Linux depend on this one.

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
            "cargo::error=Trellis runs only on Linux, not on {system}; build and run it in a Linux container or virtual machine"
        )?;
    }
    Ok(())
}
