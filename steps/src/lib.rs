//! The phrases that ship with Trellis, by subject. The attribute `#[phrase]` of each function declares what it needs and does.
//!
//! Steps name no provider and no application. They get a cluster from the World of `trellis-harness`, act on it through `trellis-runtime`, and wait on observations.
//! A program has these phrases if it links this crate.

mod phrases;
#[cfg(test)]
mod tests;

pub use phrases::lifecycle::start_nodes;
