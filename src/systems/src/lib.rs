//! The applications and bindings that ship with Trellis, and the files of `trellis init`.
//!
//! A binding is the code for steps that a file cannot describe, such as those about blocks and wallets. An application file selects one by `binding = "NAME"`.

pub mod bitcoin;
pub mod devchain;
pub mod logos;
mod node_program;
pub mod openraft;
mod registry;
mod starter;
mod stub;

pub use node_program::serve_as_node;
pub use registry::applications;
pub use starter::Starter;
