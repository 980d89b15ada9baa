//! Limits the logs and answers in the page, so that a browser opens it quickly.

use std::{
    io,
    path::{Component, Path},
};

use serde::Serialize;

use crate::{Exchange, LogExcerpt};

const LOG_BYTES_MAX: u64 = 16 << 20;
const EXCHANGE_BYTES_MAX: u64 = 8 << 20;

/// The bytes that the page has used.
#[derive(Default)]
pub(super) struct Budget {
    logs: u64,
    exchanges: u64,
}

/// The log of a node.
#[derive(Serialize)]
pub(super) struct PageLog {
    node: String,
    /// Relative to the page.
    file: String,
    #[serde(flatten)]
    content: Content,
}

#[derive(Serialize)]
#[serde(tag = "state", rename_all = "snake_case")]
enum Content {
    Embedded(LogExcerpt),
    Removed,
    OverLimit,
    Unreadable { error: String },
}

impl PageLog {
    /// A log that is not read yet; none if `file` is outside of the run folder.
    pub(super) fn new(node: String, file: &str) -> Option<Self> {
        let mut parts = Path::new(file).components();
        let is_inside = parts.all(|part| matches!(part, Component::Normal(_)));
        is_inside.then(|| Self {
            node,
            file: file.to_owned(),
            content: Content::Removed,
        })
    }
}

impl Budget {
    /// Reads the excerpt of `log` from the run folder, if the page has room for it.
    pub(super) fn embed(&mut self, log: &mut PageLog, folder: &Path) {
        let path = folder.join(&log.file);
        let content = LogExcerpt::size(&path).and_then(|size| {
            if take(&mut self.logs, size, LOG_BYTES_MAX) {
                LogExcerpt::read(&path).map(Content::Embedded)
            } else {
                Ok(Content::OverLimit)
            }
        });
        log.content = match content {
            Ok(content) => content,
            Err(error) if error.kind() == io::ErrorKind::NotFound && !path.exists() => {
                Content::Removed
            }
            Err(error) => Content::Unreadable {
                error: error.to_string(),
            },
        };
    }

    /// Whether the page has room for `exchange`.
    pub(super) fn admits(&mut self, exchange: &Exchange) -> bool {
        let texts = exchange.body.iter().chain(&exchange.answer);
        let size: usize = texts.chain([&exchange.request]).map(String::len).sum();
        take(&mut self.exchanges, size as u64, EXCHANGE_BYTES_MAX)
    }
}

fn take(used: &mut u64, size: u64, limit: u64) -> bool {
    let fits = size <= limit - *used;
    if fits {
        *used += size;
    }
    fits
}
