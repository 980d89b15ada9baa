//! The Rust examples of the book of 9009a13. A comment `Edit:` marks each change that they need.
//!
//! One program stands for the suite, the command and the nodes; the name of its file says which.
#![allow(deprecated, unused, clippy::all)]

mod application;
mod command;
mod etcd;
mod port;
mod recorded;
mod suite;

use std::{env, process::ExitCode};

fn main() -> ExitCode {
    let program = env::current_exe().unwrap();
    match program.file_name().unwrap().to_str().unwrap() {
        "trellis-command" => command::main(),
        "openraft-kv-node" => openraft_kv::node::main(),
        "devchain-node" => devchain::node::main(),
        "projection-node" => projection_node(),
        "cfgsync-server-command" => cfgsync_runtime::command::server_main(),
        "cfgsync-client-command" => cfgsync_runtime::command::client_main(),
        _ => suite::main(),
    }
}

#[tokio::main]
async fn projection_node() -> ExitCode {
    projection::command::main().await
}

/// Stands for `env!("CARGO_BIN_EXE_NAME")`.
fn path_of(name: &str) -> &'static str {
    let path = env::current_exe().unwrap().with_file_name(name);
    path.display().to_string().leak()
}
