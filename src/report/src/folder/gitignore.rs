//! Keeps results out of Git, without hiding or replacing any file of the user.
//!
//! The output folder normally contains only results, and gets one `.gitignore` that lists their
//! names. With an option such as `--out .`, it is a folder of the user instead. It then gets no
//! such file, and each folder of results ignores itself.

use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::Path,
};

use super::LATEST;

const FILE_NAME: &str = ".gitignore";
/// The first line, which tells a file of Trellis from one of the user.
const HEADER: &str = "# Created by Trellis, to keep its results out of Git.\n";
/// The folders of runs, searches and crash tests. A date follows each prefix.
const PREFIXES: [&str; 3] = ["run-", "explore-", "crash-test-"];
const DATE_DIGITS: usize = "20260131".len();

/// Makes Git ignore `results`, a folder of a run, a search or a crash test in the output folder.
/// Neither folder needs to exist yet.
///
/// # Errors
/// A folder that cannot be read or written.
pub fn hide_from_git(results: &Path) -> io::Result<()> {
    let output = results.with_file_name(".");
    fs::create_dir_all(std::path::absolute(&output)?)?;
    if has_only_results(&output)? {
        create(&output, &output_patterns())?;
    }
    let existing = fs::read_to_string(output.join(FILE_NAME));
    if existing.is_ok_and(|text| text.starts_with(HEADER)) {
        return Ok(());
    }
    fs::create_dir_all(results)?;
    create(results, "*\n")
}

/// Lists names instead of `*`, because the user may later save other files in the folder.
fn output_patterns() -> String {
    let date = "[0-9]".repeat(DATE_DIGITS);
    let folders = PREFIXES.map(|prefix| format!("/{prefix}{date}*/\n"));
    format!("/{FILE_NAME}\n/{LATEST}\n{}", folders.concat())
}

fn has_only_results(output: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(output)? {
        let entry = entry?;
        let name = entry.file_name();
        let name = name.to_string_lossy();
        let file_type = entry.file_type()?;
        // Another run may be replacing the link, which has a temporary name meanwhile.
        let is_link = file_type.is_symlink() && name.trim_start_matches('.').starts_with(LATEST);
        let is_result = is_link || (file_type.is_dir() && is_name_of_results(&name));
        if !is_result {
            return Ok(false);
        }
    }
    Ok(true)
}

fn is_name_of_results(name: &str) -> bool {
    let date = PREFIXES
        .iter()
        .find_map(|prefix| name.strip_prefix(prefix)?.get(..DATE_DIGITS));
    date.is_some_and(|date| date.bytes().all(|byte| byte.is_ascii_digit()))
}

/// Writes the `.gitignore` of `folder`, unless it has one.
fn create(folder: &Path, patterns: &str) -> io::Result<()> {
    match File::create_new(folder.join(FILE_NAME)) {
        Ok(mut file) => file.write_all(format!("{HEADER}{patterns}").as_bytes()),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(()),
        Err(error) => Err(error),
    }
}
