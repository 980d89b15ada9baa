//! A crate of a user: scenarios from the builder, and a command with its own step.

mod builder;
mod step_crate;
mod zones;
