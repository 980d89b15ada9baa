//! A file to which a user appends commands while a scenario runs.

use std::{io, path::PathBuf, time::Duration};

use tokio::{fs, time::sleep};

const READ_EVERY: Duration = Duration::from_millis(200);

/// Reads each command of a file once. The file may be missing for a while, or be replaced by an editor.
///
/// If commands that were already read change, reading continues at the first difference.
#[derive(Debug)]
pub struct CommandFile {
    path: PathBuf,
    /// The commands that were returned.
    read: Vec<String>,
}

impl CommandFile {
    /// Begins at the first line of `path`.
    pub fn new(path: PathBuf) -> Self {
        Self {
            path,
            read: Vec::new(),
        }
    }

    /// Waits for the next line that is neither empty nor a `#` comment, and returns it with its number.
    ///
    /// Cancel-safe.
    pub async fn next(&mut self) -> io::Result<(usize, String)> {
        let mut previous = None;
        loop {
            let text = match fs::read_to_string(&self.path).await {
                Err(error) if error.kind() == io::ErrorKind::NotFound => None,
                text => Some(text?),
            };
            // The file may be half written. Unless a whole line was appended, two reads must agree.
            let is_stable = text == previous;
            if let Some(text) = &text
                && let Some(command) = self.next_in(text, is_stable)
            {
                return Ok(command);
            }
            previous = text;
            sleep(READ_EVERY).await;
        }
    }

    fn next_in(&mut self, text: &str, is_stable: bool) -> Option<(usize, String)> {
        let lines = (1..).zip(text.lines().map(str::trim));
        let mut commands = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
        let pairs = commands.clone().zip(&self.read);
        let unchanged = pairs
            .take_while(|((_, line), read)| *line == read.as_str())
            .count();
        if !is_stable && (unchanged < self.read.len() || !text.ends_with('\n')) {
            return None;
        }
        self.read.truncate(unchanged);
        let (number, line) = commands.nth(unchanged)?;
        self.read.push(line.to_owned());
        Some((number, line.to_owned()))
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
            }
        }
    }
}
