//! Clients for nodes of the Logos blockchain.
//!
//! All releases are supported. The format of an answer identifies the release, because old nodes do
//! not report their version.
//!
//! - The genesis block is never served. Its id is the parent of the first block.
//! - Headers end at the last final block. Older blocks are served by ranges of slots.
//! - Rewards are not listed in blocks, and outputs have no ids there.
//! - A transaction that a node accepted can be invalid. It is included when it is in a block.

mod block;
mod info;
mod source;

pub use self::{info::LogosInfo, source::LogosSource};
