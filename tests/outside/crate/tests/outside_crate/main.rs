//! A crate of a user: scenarios from the builder, a system described in Rust, and a command with its own step.

mod builder;
mod own_system;
mod step_crate;
mod zones;
