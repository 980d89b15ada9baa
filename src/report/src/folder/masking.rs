//! Masks the known secrets in the logs and configurations of a run, whose folder is meant to be passed on.

use std::{
    borrow::Cow,
    fs::{self, File},
    io::{self, BufRead as _, BufReader, BufWriter, Read as _, Write as _},
    path::Path,
};

use tempfile::NamedTempFile;
use walkdir::WalkDir;

/// A data file is searched in blocks, which overlap by the length of a long secret.
const BLOCK_BYTES: u64 = 1 << 20;
const OVERLAP_BYTES: usize = 8 << 10;

/// Leaves out copies of data, which would no longer work. The nodes have ended. Blocks.
///
/// # Errors
/// A file that cannot be rewritten.
pub fn mask_below(folder: &Path) -> io::Result<()> {
    mask_tree(folder, false)
}

fn mask_tree(folder: &Path, is_text: bool) -> io::Result<()> {
    // The other folders of a node are copies of its data.
    let is_of_node = folder.join("node.log").exists();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let (path, kind) = (entry.path(), entry.file_type()?);
        let has_texts = is_text || path.ends_with("logs") || path.ends_with("config");
        if kind.is_dir() && (has_texts || !is_of_node) {
            mask_tree(&path, has_texts)?;
        } else if kind.is_file() && (is_text || is_log(&path)) {
            mask(&path, folder)?;
        }
    }
    Ok(())
}

/// Whether any file below `folder` has a known secret. Blocks.
///
/// # Errors
/// A file that cannot be read.
pub fn has_secret_below(folder: &Path) -> io::Result<bool> {
    for entry in WalkDir::new(folder) {
        let entry = entry?;
        if entry.file_type().is_file() && has_secret(entry.path())? {
            return Ok(true);
        }
    }
    Ok(false)
}

fn has_secret(file: &Path) -> io::Result<bool> {
    let mut file = File::open(file)?;
    let mut block = Vec::new();
    loop {
        let has_ended = (&mut file).take(BLOCK_BYTES).read_to_end(&mut block)? == 0;
        if has_ended {
            return Ok(false);
        }
        // Most of a reserved file is zeros, which are quick to compare.
        if block != vec![0; block.len()] && masked(&block).is_some() {
            return Ok(true);
        }
        block.drain(..block.len().saturating_sub(OVERLAP_BYTES));
    }
}

/// Also a rotated one, such as `server.log.1`.
fn is_log(path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    name.split('.')
        .skip(1)
        .any(|part| part == "log" || part == "err")
}

/// A log without a secret is only read.
fn mask(log: &Path, folder: &Path) -> io::Result<()> {
    let lines = || File::open(log).map(|it| BufReader::new(it).split(b'\n'));
    if lines()?.all(|line| line.is_ok_and(|it| masked(&it).is_none())) {
        return Ok(());
    }
    let mut copy = BufWriter::new(NamedTempFile::new_in(folder)?);
    for line in lines()? {
        let line = line?;
        copy.write_all(&masked(&line).unwrap_or(line))?;
        copy.write_all(b"\n")?;
    }
    let permissions = fs::metadata(log)?.permissions();
    copy.into_inner()?
        .persist(log)?
        .set_permissions(permissions)
}

fn masked(line: &[u8]) -> Option<Vec<u8>> {
    match readable::masked(&String::from_utf8_lossy(line)) {
        Cow::Borrowed(_) => None,
        Cow::Owned(text) => Some(text.into()),
    }
}
