//! The Rust examples of the book of e283cb3, with the code that the book leaves out.
#![allow(deprecated, unused, clippy::all)]

mod application;
mod cfgsync_client;
mod cfgsync_server;
mod history;
mod port;
mod roots;
mod scenario;
mod steps;

use std::path::{Path, PathBuf};

fn sample(path: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join(path)
}
