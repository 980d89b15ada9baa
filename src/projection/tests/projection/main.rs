//! The projection node on real NATS servers and disks, as a library and as a command.

mod group;
mod nats;
mod node;
mod running;

mod command;
mod credentials;
mod deploy;
mod deployments;
mod disk;
mod generations;
mod http;
mod kills;
mod migration;
mod peers;
mod quarantine;
mod store_errors;
mod stored;
mod stream;
mod tokens;
#[cfg(feature = "wasm")]
mod wasm;
