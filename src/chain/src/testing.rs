//! Nodes in memory, and generated chains with forks.

mod memory;
mod tree;

pub(crate) use self::{
    memory::{Fault, MemoryNode, child_of},
    tree::{Tree, UtxoTree, id, owner},
};
