//! The error output of a driver or console.

use std::{io, mem, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{io::Interest, net::unix::pipe::Receiver, process::ChildStderr, task::JoinHandle};
use trellis_clock::timeout;

/// How much of it is kept.
const BYTES_MAX: usize = 1_000;
/// How many such parts fill a pipe.
const READS_MAX: usize = 66;
/// How long the rest may take to arrive when the process has ended.
const ENDED_WITHIN: Duration = Duration::from_secs(1);

/// Reads the pipe all the time, so that the process never blocks on it.
pub(super) struct ErrorOutput {
    pipe: Arc<Pipe>,
    reader: JoinHandle<()>,
}

struct Pipe {
    receiver: Receiver,
    last_bytes: Mutex<Vec<u8>>,
}

impl ErrorOutput {
    pub(super) fn follow(stderr: ChildStderr) -> io::Result<Self> {
        let pipe = Arc::new(Pipe {
            receiver: Receiver::from_owned_fd(stderr.into_owned_fd()?)?,
            last_bytes: Mutex::default(),
        });
        let reader = tokio::spawn(Arc::clone(&pipe).read_to_end());
        Ok(Self { pipe, reader })
    }

    /// What the process has written since the last call, on lines of its own.
    pub(super) fn take(&self) -> String {
        // The task may lag behind the output that the caller has read.
        for _ in 0..READS_MAX {
            if !matches!(self.pipe.read(), Ok(1..)) {
                break;
            }
        }
        let bytes = mem::take(&mut *self.pipe.last_bytes.lock());
        format!("\n{}", String::from_utf8_lossy(&bytes))
            .trim_end()
            .to_owned()
    }

    /// The same for a process that is ending. Cancel-safe.
    pub(super) async fn take_rest(&mut self) -> String {
        if !self.reader.is_finished() {
            drop(timeout(ENDED_WITHIN, &mut self.reader).await);
        }
        self.take()
    }
}

impl Drop for ErrorOutput {
    fn drop(&mut self) {
        self.reader.abort();
    }
}

impl Pipe {
    async fn read_to_end(self: Arc<Self>) {
        while self.receiver.ready(Interest::READABLE).await.is_ok() {
            match self.receiver.try_io(|| self.read()) {
                Ok(1..) => tokio::task::coop::consume_budget().await,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {}
                _ => break,
            }
        }
    }

    fn read(&self) -> io::Result<usize> {
        let mut bytes = self.last_bytes.lock();
        let mut part = [0; BYTES_MAX];
        let length = rustix::io::read(&self.receiver, &mut part)?;
        bytes.extend(&part[..length]);
        let surplus = bytes.len().saturating_sub(BYTES_MAX);
        bytes.drain(..surplus);
        Ok(length)
    }
}
