//! The versions of Trellis, of the machine and of the programs of the nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    env,
    fs::File,
    io::{self, Read as _},
    path::{Path, PathBuf},
    process::Stdio,
    sync::Arc,
    time::{Duration, SystemTime},
};

use digest_io::IoWrapper;
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};
use tokio::process::Command;
use trellis_bootstrap::find_program;
use trellis_clock::timeout;

const PRINTED_WITHIN: Duration = Duration::from_secs(3);

/// The checksums of the programs of a run. A large program takes seconds, and many scenarios may fail.
#[derive(Clone, Default)]
pub(super) struct Checksums(Arc<Mutex<BTreeMap<FileState, String>>>);

/// A path with the size and modification time of its file, since a scenario may replace a program.
type FileState = (PathBuf, u64, SystemTime);

/// One line for each. The name of an image has its version.
pub(super) async fn of(
    command_lines: &[(String, String)],
    is_local: bool,
    checksums: &Checksums,
) -> Vec<String> {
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
        // A path from the environment is masked.
        let variable = program.strip_prefix("${").and_then(|it| it.split_once('}'));
        let path = variable.and_then(|(name, rest)| Some(env::var(name).ok()? + rest));
        let Some(path) =
            find_program(path.as_ref().unwrap_or(&program).as_ref()).filter(|_| is_local)
        else {
            lines.push(program);
            continue;
        };
        let mut version = printed(&path).await;
        if version.is_none() {
            let checksums = checksums.clone();
            let checksum = tokio::task::spawn_blocking(move || checksums.of(&path).ok());
            version = checksum.await.unwrap_or_default();
        }
        let version = version.as_deref().unwrap_or("unknown");
        lines.push(format!("{program}: {version}"));
    }
    lines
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
    let output = timeout(PRINTED_WITHIN, command.output()).await.ok()?;
    let output = output.ok().filter(|it| it.status.success())?;
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text);
    let line = text
        .lines()
        .find(|it| it.contains(|c: char| c.is_ascii_digit()))?;
    Some(line.trim().chars().take(200).collect())
}

impl Checksums {
    /// Blocks. Scenarios that fail together wait for one calculation.
    fn of(&self, program: &Path) -> io::Result<String> {
        let mut file = File::open(program)?;
        let metadata = file.metadata()?;
        let state = (program.to_owned(), metadata.len(), metadata.modified()?);
        let mut known = self.0.lock();
        if let Some(checksum) = known.get(&state) {
            return Ok(checksum.clone());
        }
        let mut hash = IoWrapper(Sha256::new());
        io::copy(&mut file, &mut hash)?;
        let checksum = format!("SHA-256 {}", hex::encode(hash.0.finalize()));
        known.insert(state, checksum.clone());
        Ok(checksum)
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use super::*;

    #[test]
    fn a_program_is_read_again_only_when_its_size_or_time_changes() {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("node");
        let checksums = Checksums::default();
        let checksum_of = |content: &str, seconds| {
            let mut file = File::create(&program).unwrap();
            file.write_all(content.as_bytes()).unwrap();
            let modified = SystemTime::UNIX_EPOCH + Duration::from_secs(seconds);
            file.set_modified(modified).unwrap();
            checksums.of(&program).unwrap()
        };
        let first = checksum_of("abc", 1);
        assert!(first.starts_with("SHA-256 ba7816bf8f01cfea"), "{first}");
        assert_eq!(checksum_of("xyz", 1), first);
        assert_ne!(checksum_of("xyz", 2), first);
        assert_ne!(checksum_of("abcd", 1), first);
    }
}
