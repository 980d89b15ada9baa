//! JSON-RPC calls for scenarios on regtest, beyond [`ChainSource`].
//!
//! [`ChainSource`]: trellis_chain::ChainSource

use std::time::Duration;

use serde_json::json;
use trellis_chain::SourceError;

use super::{
    client::{BitcoinRpc, code, unless},
    shapes::{BlockchainInfo, PeerInfo},
};

/// Additional time for each mined block; an idle node mines hundreds per second.
const GENERATE_EACH: Duration = Duration::from_millis(50);
/// Opening a wallet may create keys or scan missed blocks.
const OPEN_WALLET: Duration = Duration::from_mins(1);

impl BitcoinRpc {
    /// The state of the node's chain.
    pub async fn blockchain_info(&self) -> Result<BlockchainInfo, SourceError> {
        self.call("getblockchaininfo", json!([])).await
    }

    /// The peers of the node.
    pub async fn peer_info(&self) -> Result<Vec<PeerInfo>, SourceError> {
        self.call("getpeerinfo", json!([])).await
    }

    /// Connects once to the peer at `address`, a host and a port.
    pub async fn connect_once(&self, address: &str) -> Result<(), SourceError> {
        self.call("addnode", json!([address, "onetry"])).await
    }

    /// Connects to the peer at `address`, and reconnects after the connection ends.
    pub async fn keep_connected(&self, address: &str) -> Result<(), SourceError> {
        self.call("addnode", json!([address, "add"])).await
    }

    /// Stops reconnecting to the peer at `address`. An open connection is kept.
    pub async fn forget_peer(&self, address: &str) -> Result<(), SourceError> {
        self.call("addnode", json!([address, "remove"])).await
    }

    /// Mines `blocks` blocks whose reward goes to `address`.
    pub async fn generate_to_address(&self, blocks: u32, address: &str) -> Result<(), SourceError> {
        let (longer, params) = (GENERATE_EACH * blocks, json!([blocks, address]));
        let mined = self.call_longer::<Vec<String>>(longer, "generatetoaddress", params);
        mined.await.map(drop)
    }

    /// The node's wallet `name`, which is loaded or created if necessary.
    pub async fn open_wallet(&self, name: &str) -> Result<Self, SourceError> {
        let loaded: Vec<String> = self.call("listwallets", json!([])).await?;
        if !loaded.iter().any(|wallet| wallet == name) {
            let open = async |method| {
                let opened =
                    self.call_longer::<serde_json::Value>(OPEN_WALLET, method, json!([name]));
                opened.await
            };
            if unless(code::WALLET_NOT_FOUND, open("loadwallet").await)?.is_none() {
                open("createwallet").await?;
            }
        }
        Ok(self.wallet(name))
    }

    /// A new address of this wallet.
    pub async fn new_address(&self) -> Result<String, SourceError> {
        self.call("getnewaddress", json!([])).await
    }
}
