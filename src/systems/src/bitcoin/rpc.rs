//! Clients for nodes of the Bitcoin family (Bitcoin Core, Knots, Litecoin Core), over JSON-RPC.
//!
//! Such nodes have no peer id and no finality: they are identified by their genesis block, and a
//! block counts as final at a configured depth.

mod calls;
mod client;
mod header;
mod large;
mod shapes;
mod source;

pub use self::{
    client::{BitcoinRpc, code},
    shapes::{BlockchainInfo, PeerInfo, RawTransaction},
    source::{BitcoinSource, FINALITY_DEPTH},
};
