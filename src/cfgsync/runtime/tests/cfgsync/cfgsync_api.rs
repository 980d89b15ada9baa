//! The four crates together, as an application uses them.

mod adapters;
mod modes;
mod settings;
mod sources;
mod stored;
mod support;
