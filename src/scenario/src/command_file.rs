//! A file to which a user appends commands while a scenario runs.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::PathBuf,
    time::Duration,
};

use tokio::fs;
use trellis_clock::sleep;

const READ_EVERY: Duration = Duration::from_millis(200);

/// Reads each command of a file once. The file may be missing for a while, or be replaced by an editor.
///
/// Commands are recognized by their text, so lines may be inserted anywhere. A command that was accepted must stay in the file: its new version could repeat a payment.
#[derive(Debug)]
pub struct CommandFile {
    path: PathBuf,
    /// How often each command was returned and not rejected.
    accepted: BTreeMap<String, usize>,
    rejected: BTreeSet<String>,
    /// The last content that had all accepted commands.
    text: String,
}

impl CommandFile {
    /// Begins at the first line of `path`.
    pub fn new(path: PathBuf) -> Self {
        Self {
            path,
            accepted: BTreeMap::new(),
            rejected: BTreeSet::new(),
            text: String::new(),
        }
    }

    /// Waits for the next line that is neither empty nor a `#` comment, and returns it with its number.
    ///
    /// Cancel-safe.
    ///
    /// # Errors
    /// A file that cannot be read, or that has a new command and lacks an accepted one.
    pub async fn next(&mut self) -> io::Result<(usize, String)> {
        let mut previous = None;
        loop {
            let text = self.read().await?;
            // The file may be half written. Unless a whole line was added, two reads must agree.
            let is_stable = text == previous;
            if let Some(text) = &text
                && let Some(command) = self.next_in(text, is_stable)?
            {
                return Ok(command);
            }
            previous = text;
            sleep(READ_EVERY).await;
        }
    }

    /// Marks a command that [`CommandFile::next`] returned as invalid. It is not returned again, and its line may be corrected or removed.
    pub fn reject(&mut self, command: &str) {
        self.accepted.remove(command);
        self.rejected.insert(command.to_owned());
    }

    /// The commands in the file that were rejected or not returned yet, with their line numbers.
    ///
    /// # Errors
    /// A file that cannot be read.
    pub async fn remaining(&self) -> io::Result<Vec<(usize, String)>> {
        let text = self.read().await?.unwrap_or_default();
        let (mut remaining, missing) = self.compare(&text);
        if missing.is_some() || text.is_empty() {
            // An editor may be replacing the file, which must not hide a rejected command.
            remaining.extend(self.compare(&self.text).0);
            remaining.sort_unstable();
            remaining.dedup();
        }
        let owned = |(number, line): (usize, &str)| (number, line.to_owned());
        Ok(remaining.into_iter().map(owned).collect())
    }

    async fn read(&self) -> io::Result<Option<String>> {
        match fs::read_to_string(&self.path).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            text => text.map(Some),
        }
    }

    fn next_in(&mut self, text: &str, is_stable: bool) -> io::Result<Option<(usize, String)>> {
        let (remaining, missing) = self.compare(text);
        if !is_stable && (missing.is_some() || !text.ends_with('\n')) {
            return Ok(None);
        }
        let mut remaining = remaining.into_iter();
        let Some((number, line)) = remaining.find(|(_, line)| !self.rejected.contains(*line))
        else {
            return Ok(None);
        };
        if let Some(missing) = missing {
            let problem = format!(
                "the command {missing:?} was changed or removed after it ran, so line {number} was not run; keep commands that ran, and add new ones"
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
        }
        text.clone_into(&mut self.text);
        *self.accepted.entry(line.to_owned()).or_default() += 1;
        Ok(Some((number, line.to_owned())))
    }

    /// The commands of `text` that were not accepted, and an accepted one that it lacks.
    fn compare<'t>(&self, text: &'t str) -> (Vec<(usize, &'t str)>, Option<String>) {
        let mut expected = self.accepted.clone();
        let mut remaining = Vec::new();
        for (number, line) in (1..).zip(text.lines().map(str::trim)) {
            match expected.get_mut(line) {
                Some(count @ 1..) => *count -= 1,
                _ if line.is_empty() || line.starts_with('#') => {}
                _ => remaining.push((number, line)),
            }
        }
        let missing = expected.into_iter().find(|(_, count)| *count > 0);
        (remaining, missing.map(|(command, _)| command))
    }
}

#[cfg(test)]
mod tests {
    use tempfile::TempDir;
    use tokio::time::timeout;

    use super::*;

    fn file() -> (TempDir, CommandFile) {
        let folder = tempfile::tempdir().unwrap();
        let file = CommandFile::new(folder.path().join("commands"));
        (folder, file)
    }

    /// Replaces the content, and returns the next command.
    async fn after(file: &mut CommandFile, text: &str) -> io::Result<(usize, String)> {
        fs::write(&file.path, text).await.unwrap();
        let next = timeout(Duration::from_secs(30), file.next());
        next.await.unwrap()
    }

    #[tokio::test]
    async fn appended_lines_are_read_once() {
        let (_folder, mut file) = file();
        assert!(timeout(READ_EVERY, file.next()).await.is_err());
        let first = after(&mut file, "# first\nONE\r\n\n").await;
        assert_eq!(first.unwrap(), (2, "ONE".to_owned()));
        assert!(timeout(READ_EVERY, file.next()).await.is_err());
        let same_again = after(&mut file, "# first\nONE\r\nONE").await;
        assert_eq!(same_again.unwrap(), (3, "ONE".to_owned()));
    }

    #[tokio::test]
    async fn a_correction_or_an_insertion_repeats_no_later_command() {
        let (_folder, mut file) = file();
        let (_, typo) = after(&mut file, "CHEKC\nPAY\n").await.unwrap();
        file.reject(&typo);
        assert_eq!(file.next().await.unwrap().1, "PAY");
        assert_eq!(file.remaining().await.unwrap(), [(1, typo)]);
        for (text, new) in [
            ("CHECK\nPAY\n", "CHECK"),
            ("FIRST\nCHECK\nPAY\n", "FIRST"),
            ("FIRST\nCHECK\nPAY\nLAST\n", "LAST"),
        ] {
            assert_eq!(after(&mut file, text).await.unwrap().1, new);
            assert_eq!(file.remaining().await.unwrap(), []);
        }
    }

    #[tokio::test]
    async fn the_new_version_of_a_command_that_ran_is_refused() {
        let (_folder, mut file) = file();
        after(&mut file, "PAY 10\n").await.unwrap();
        let error = after(&mut file, "PAY 100\n").await.unwrap_err().to_string();
        assert!(
            error.contains("\"PAY 10\" was changed or removed"),
            "{error}"
        );
    }

    #[tokio::test]
    async fn a_missing_file_does_not_hide_a_rejected_command() {
        let (_folder, mut file) = file();
        let (_, typo) = after(&mut file, "CHEKC\n").await.unwrap();
        file.reject(&typo);
        fs::remove_file(&file.path).await.unwrap();
        assert_eq!(file.remaining().await.unwrap(), [(1, typo)]);
    }
}
