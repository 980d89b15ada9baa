//! Chains: the port of an application whose nodes keep a chain, and its wallets, transactions and waits.
//!
//! How a chain is observed is in `trellis-chain`.

mod assertions;
mod blocks;
mod building;
mod comparison;
mod describe;
pub(crate) mod driver;
pub(crate) mod epochs;
mod facts;
mod feature;
mod file;
pub(crate) mod finality;
mod guards;
mod invariants;
mod ledger;
pub(crate) mod options;
mod pace;
mod peers;
mod port;
mod public;
pub(crate) mod resending;
mod reservation;
pub(crate) mod search;
mod sent;
mod session;
mod signing;
mod stalls;
mod staying;
pub(crate) mod time_unit;
mod transactions;
mod waits;
mod wallets;
mod witnesses;

pub use building::FeeTerms;
pub use comparison::PublicPeers;
pub use describe::{describe_chain, describe_reorg};
pub use feature::ChainFeature;
pub use file::FileChain;
pub use options::{ChainOptions, FeeSponsor, WalletResource};
pub use pace::Pace;
pub use peers::{PeersObserver, PeersView, describe_peers};
pub use port::{ChainApp, ChainDeployment, Faucet};
pub use public::has_same_place;
pub use reservation::Reservation;
pub use sent::{BuiltTransaction, Payload, SentTransaction};
pub use session::ChainSession;
pub use signing::{ChainWallets, Defect, FeeByInputs};
pub use stalls::{BlockStall, PaymentStall};
pub use wallets::{AccountRef, NamedWallet, WalletRegistry, WalletView, funding_wallet};
pub use witnesses::{Witnesses, all_answer};
