//! A file to which a user appends commands while a scenario runs.

use std::{io, path::PathBuf, time::Duration};

use tokio::{fs, time::sleep};

const READ_EVERY: Duration = Duration::from_millis(200);

/// Reads each line of a file once. The file may be missing for a while, or be replaced by an editor.
#[derive(Debug)]
pub struct CommandFile {
    path: PathBuf,
    lines_read: usize,
}

impl CommandFile {
    /// Begins at the first line of `path`.
    pub fn new(path: PathBuf) -> Self {
        Self {
            path,
            lines_read: 0,
        }
    }

    /// Waits for the next line that is neither empty nor a `#` comment, and returns it with its number.
    ///
    /// Cancel-safe.
    pub async fn next(&mut self) -> io::Result<(usize, String)> {
        let mut previous = String::new();
        loop {
            let text = match fs::read_to_string(&self.path).await {
                Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
                text => text?,
            };
            let mut lines = (1..).zip(text.split_inclusive('\n')).skip(self.lines_read);
            let found =
                lines.find(|(_, line)| !line.trim().is_empty() && !line.trim().starts_with('#'));
            // A line without a line break is complete when it no longer grows.
            if let Some((number, line)) = found
                && (line.ends_with('\n') || text == previous)
            {
                self.lines_read = number;
                return Ok((number, line.trim().to_owned()));
            }
            previous = text;
            sleep(READ_EVERY).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    #[tokio::test]
    async fn appended_lines_are_read_once() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("commands");
        let mut file = CommandFile::new(path.clone());
        assert!(timeout(READ_EVERY, file.next()).await.is_err());
        fs::write(&path, "# first\nONE\r\n\n").await.unwrap();
        assert_eq!(file.next().await.unwrap(), (2, "ONE".to_owned()));
        assert!(timeout(READ_EVERY, file.next()).await.is_err());
        fs::write(&path, "# first\nONE\r\nTWO").await.unwrap();
        assert_eq!(file.next().await.unwrap(), (3, "TWO".to_owned()));
    }

#[tokio::test]
async fn a_rewritten_file_is_read_from_its_first_changed_command() {
let folder = tempfile::tempdir().unwrap();
let path = folder.path().join("commands");
let mut file = CommandFile::new(path.clone());
for (text, expected) in [
("ONE\nTWO\n", &["ONE", "TWO"][..]),
("ONE\nFIXED\n", &["FIXED"]),
("# comment\nONE\nFIXED\nTHREE\n", &["THREE"]),
("NEW\nFIXED\n", &["NEW", "FIXED"]),
] {
fs::write(&path, text).await.unwrap();
for command in expected {
let next = timeout(Duration::from_secs(10), file.next()).await;
assert_eq!(next.unwrap().unwrap().1, *command);
}}}
}
