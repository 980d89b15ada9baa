//! The projection node on real NATS servers and disks, as a library and as a command.

mod group;
mod nats;
mod node;

mod command;
mod credentials;
mod deploy;
mod disk;
mod earlier_node;
mod generations;
mod kills;
mod migration;
mod peers;
mod quarantine;
mod store_errors;
mod stored;
mod stream;
