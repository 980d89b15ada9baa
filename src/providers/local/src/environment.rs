//! The environment of a node's process.

use std::{
    env,
    fs::File,
    io::{self, ErrorKind},
    os::unix::process::CommandExt as _,
    path::PathBuf,
    process::{Command, Stdio},
};

use trellis_bootstrap::NodeCommand;

use crate::{folder::NodeFolder, label::Label};

/// Variables that are needed to find programs and libraries.
const INHERITED: [&str; 3] = ["PATH", "LD_LIBRARY_PATH", "DYLD_LIBRARY_PATH"];

/// Not all releases of macOS have `C.UTF-8`.
const LOCALE: &str = if cfg!(target_os = "macos") {
    "en_US.UTF-8"
} else {
    "C.UTF-8"
};

/// The program to run: a plain name is searched on `PATH`; a relative path begins at the harness's working directory.
pub(crate) fn program(command: &NodeCommand) -> PathBuf {
    let program = command.program.clone();
    let program = program.expect("a command without a program is refused when it is launched");
    let is_bare = program.components().count() == 1 && !program.is_absolute();
    if is_bare {
        return program;
    }
    // Fails only for an empty path, which is rejected when it is run.
    std::path::absolute(&program).unwrap_or(program)
}

/// Builds the command of a node's process: its own folder as working directory and home, its own process group, no input, and both outputs to `log`.
///
/// The process inherits only [`INHERITED`]. `HOME` and `TMPDIR` belong to the node, so that the teardown removes them; `LANG` is [`LOCALE`] and `RUST_BACKTRACE` is `1`. The application may change all of these, but not the label.
pub(crate) fn assemble(
    command: &NodeCommand,
    folder: &NodeFolder,
    label: &Label,
    log: &File,
) -> io::Result<Command> {
    let mut assembled = Command::new(program(command));
    let inherited = INHERITED
        .into_iter()
        .filter_map(|name| Some((name, env::var_os(name)?)));
    assembled
        .args(&command.args)
        .env_clear()
        .envs(inherited)
        .env("HOME", &folder.root)
        .env("TMPDIR", folder.tmp())
        .env("LANG", LOCALE)
        .env("RUST_BACKTRACE", "1")
        .envs(&command.env)
        .envs(label.variables())
        .current_dir(&folder.root)
        .stdin(Stdio::null())
        .stdout(log.try_clone()?)
        .stderr(log.try_clone()?)
        .process_group(0);
    Ok(assembled)
}

/// Advice for a program that did not run.
pub(crate) fn hint(command: &NodeCommand, error: &io::Error) -> String {
    let program = program(command);
    match error.kind() {
        ErrorKind::NotFound if program.is_file() => {
            "the file exists, so its interpreter is missing, or its lines end with CR LF".to_owned()
        }
        ErrorKind::NotFound if program.is_absolute() => {
            "there is no such file; build it or correct the path".to_owned()
        }
        ErrorKind::NotFound => {
            let path = env::var_os("PATH").unwrap_or_default();
            format!("install it, or put its folder on PATH ({})", path.display())
        }
        ErrorKind::PermissionDenied => {
            let copy = "in `files`, use `from` with an executable file";
            format!(
                "make it executable: chmod +x {} ({copy})",
                program.display()
            )
        }
        _ => "try to run it in a shell".to_owned(),
    }
}
