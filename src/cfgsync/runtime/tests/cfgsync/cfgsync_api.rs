//! The four crates together, as an application uses them.

mod adapters;
mod released;
mod settings;
mod sources;
mod support;
