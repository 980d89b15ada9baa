//! The log file of a node whose output is on another machine or in an engine.

use std::{
    io,
    path::{Path, PathBuf},
    pin::pin,
    sync::atomic::{AtomicU32, Ordering},
};

use futures::{Stream, StreamExt as _};
use tokio::{
    fs::OpenOptions,
    io::AsyncWriteExt as _,
    sync::{Mutex, watch},
};

/// The maximum number of lines in one write.
const LINES_MAX: usize = 1024;

/// A log file that is copied from streams of lines with timestamps.
#[derive(Debug)]
pub struct CopiedLog {
    path: PathBuf,
    /// The file that gets the output instead, while another command runs in the place of the node.
    diverted: watch::Sender<Option<PathBuf>>,
    starts: AtomicU32,
    /// The timestamp of the last line. All timestamps of a source have the same length, so they can be compared as text.
    written_until: Mutex<Vec<u8>>,
}

impl CopiedLog {
    /// The log at `path`, which need not exist.
    pub fn new(path: PathBuf) -> Self {
        Self {
            path,
            diverted: watch::Sender::default(),
            starts: AtomicU32::new(0),
            written_until: Mutex::default(),
        }
    }

    /// Its path.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Sends the output to the file `to`, or with `None` to the log again.
    pub fn divert(&self, to: Option<PathBuf>) {
        self.diverted.send_replace(to);
    }

    /// Whether the output goes to another file.
    pub fn is_diverted(&self) -> bool {
        self.diverted.borrow().is_some()
    }

    /// Creates the file, or appends a marker for another start.
    ///
    /// # Errors
    /// A folder that cannot be written, or a full disk.
    pub async fn begin(&self) -> io::Result<()> {
        if self.is_diverted() {
            return Ok(());
        }
        let path = self.path.clone();
        let number = self.starts.fetch_add(1, Ordering::Relaxed) + 1;
        let opening = tokio::task::spawn_blocking(move || {
            std::fs::create_dir_all(path.parent().unwrap_or(&path))?;
            super::open(&path, number)
        });
        opening.await.map_err(io::Error::other)?.map(drop)
    }

    /// Accepts all lines of the next stream, because it has another source, whose clock may differ.
    pub async fn change_source(&self) {
        self.written_until.lock().await.clear();
    }

    /// Appends `lines` to the file as they come, each without its timestamp. Lines of an earlier stream are skipped.
    ///
    /// # Errors
    /// An error of the stream, or a file that cannot be written.
    pub async fn copy(&self, lines: impl Stream<Item = io::Result<Vec<u8>>>) -> io::Result<()> {
        let mut written_until = self.written_until.lock().await;
        // Missing if the node was not started by the harness.
        let folder = self.path.parent().unwrap_or(&self.path);
        tokio::fs::create_dir_all(folder).await?;
        let diverted = self.diverted.borrow().clone();
        let mut file = OpenOptions::new()
            .append(true)
            .create(diverted.is_none())
            .open(diverted.as_ref().unwrap_or(&self.path))
            .await?;
        let mut chunks = pin!(lines.ready_chunks(LINES_MAX));
        let mut is_new = false;
        while let Some(chunk) = chunks.next().await {
            let mut text = Vec::new();
            let mut last = Vec::new();
            for line in chunk {
                let line = line?;
                let Some(space) = line.iter().position(|byte| *byte == b' ') else {
                    continue;
                };
                let (time, line) = line.split_at(space);
                // After a reconnect, the source sends all lines again.
                is_new = is_new || time > written_until.as_slice();
                if is_new {
                    text.extend_from_slice(&line[1..]);
                    last = time.to_vec();
                }
            }
            file.write_all(&text).await?;
            file.flush().await?;
            if is_new {
                *written_until = last;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use futures::stream;

    use super::*;

    #[tokio::test]
    async fn a_repeated_stream_adds_only_new_lines() {
        let home = tempfile::tempdir().unwrap();
        let log = CopiedLog::new(home.path().join("NODE_1/node.log"));
        let lines = |lines: &[&str]| {
            let lines: Vec<_> = lines
                .iter()
                .map(|line| Ok(line.as_bytes().to_vec()))
                .collect();
            stream::iter(lines)
        };
        log.begin().await.unwrap();
        log.copy(lines(&["t1 a\n", "t2 b\n"])).await.unwrap();
        log.copy(lines(&["t1 a\n", "t2 b\n", "t3 c\n"]))
            .await
            .unwrap();
        log.change_source().await;
        log.copy(lines(&["t0 d\n"])).await.unwrap();
        let text = std::fs::read_to_string(log.path()).unwrap();
        assert_eq!(text, "a\nb\nc\nd\n");
    }
}
