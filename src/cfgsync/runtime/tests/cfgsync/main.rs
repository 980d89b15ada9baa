//! The cfgsync server and client, as libraries and as commands.

mod cfgsync_api;
mod commands;
mod exposure;
mod http;
mod output;
