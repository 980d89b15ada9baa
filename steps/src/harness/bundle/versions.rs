//! The versions of Trellis, of the machine and of the programs of the nodes.

use std::{
    collections::BTreeSet,
    env,
    fs::File,
    io::{self, Read as _},
    path::{Path, PathBuf},
    process::Stdio,
    time::Duration,
};

use sha2::{Digest as _, Sha256};
use tokio::process::Command;
use trellis_clock::timeout;

const PRINTED_WITHIN: Duration = Duration::from_secs(3);

/// One line for each. The name of an image has its version.
pub(super) async fn of(command_lines: &[(String, String)], is_local: bool) -> Vec<String> {
    let mut lines = vec![format!(
        "Trellis {} on {} {}",
        env!("CARGO_PKG_VERSION"),
        trellis_os::kernel(),
        env::consts::ARCH
    )];
    let programs: BTreeSet<_> = command_lines
        .iter()
        .filter_map(|(_, line)| shlex::Shlex::new(line).next())
        .collect();
    for program in programs {
        let Some(path) = found(&program).filter(|_| is_local) else {
            lines.push(program);
            continue;
        };
        let version = match printed(&path).await {
            Some(version) => Some(version),
            None => tokio::task::spawn_blocking(move || checksum(&path).ok())
                .await
                .ok()
                .flatten(),
        };
        lines.push(format!(
            "{program}: {}",
            version.as_deref().unwrap_or("unknown")
        ));
    }
    lines
}

fn found(program: &str) -> Option<PathBuf> {
    env::split_paths(&env::var_os("PATH")?)
        .map(|it| it.join(program))
        .find(|it| it.is_file())
}

/// What an installed program prints for `--version`. A script or an own build may ignore its arguments, and start a node.
async fn printed(program: &Path) -> Option<String> {
    let mut head = [0; 2];
    File::open(program).ok()?.read_exact(&mut head).ok()?;
    let is_installed = ["bin", "sbin"]
        .iter()
        .any(|it| program.with_file_name("").ends_with(it));
    if head == *b"#!" || !(is_installed || program == env::current_exe().ok()?) {
        return None;
    }
    let folder = tempfile::tempdir().ok()?;
    let mut command = Command::new(program);
    command
        .arg("--version")
        .current_dir(&folder)
        .stdin(Stdio::null())
        .kill_on_drop(true);
    let output = timeout(PRINTED_WITHIN, command.output())
        .await
        .ok()?
        .ok()
        .filter(|it| it.status.success())?;
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text);
    let line = text
        .lines()
        .find(|it| it.contains(|c: char| c.is_ascii_digit()))?;
    Some(line.trim().chars().take(200).collect())
}

fn checksum(program: &Path) -> io::Result<String> {
    let mut hash = Sha256::new();
    io::copy(&mut File::open(program)?, &mut hash)?;
    Ok(format!("SHA-256 {:x}", hash.finalize()))
}
