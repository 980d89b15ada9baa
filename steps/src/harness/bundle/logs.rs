//! Masks the known secrets in the logs of a failure, whose folder is meant to be passed on.

use std::{
    borrow::Cow,
    fs::{self, File},
    io::{self, BufRead as _, BufReader, BufWriter, Write as _},
    path::Path,
};

use tempfile::NamedTempFile;

/// The nodes have ended. Blocks.
pub(super) fn mask_below(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let (path, kind) = (entry.path(), entry.file_type()?);
        if kind.is_dir() {
            mask_below(&path)?;
        } else if kind.is_file() && (folder.ends_with("logs") || is_log(&path)) {
            mask(&path, folder)?;
        }
    }
    Ok(())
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
