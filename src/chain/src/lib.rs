//! Blockchains of any kind: the port for their nodes, an observer of all forks, and a comparison with public peers.
//!
//! ```no_run
//! use std::{sync::Arc, time::Duration};
//!
//! use trellis_chain::{ChainObserver, ChainObserverConfig, ChainSource};
//! use trellis_observation::{ObservationConfig, ObservationRuntime, ObservedSource, StaticSources};
//!
//! # async fn example(node: Arc<dyn ChainSource>) -> Result<(), Box<dyn std::error::Error>> {
//! let sources = StaticSources::new([ObservedSource::new("NODE_1", node)]);
//! let observer = ChainObserver::new(ChainObserverConfig::default());
//! let runtime = ObservationRuntime::start(observer, sources, ObservationConfig::default());
//! let (goal, within) = ("a chain of five blocks", Duration::from_secs(10));
//! let chain = runtime.handle();
//! chain
//!     .wait_for(goal, within, |view| view.best_head().is_some_and(|head| head.height >= 5))
//!     .await?;
//! # Ok(())
//! # }
//! ```
//!
//! | to | use |
//! | --- | --- |
//! | send requests to any kind of node | [`ChainSource`], [`SourceError`] |
//! | write a source for a node with HTTP | [`http`] |
//! | watch a chain | [`ChainObserver`], [`ChainEvent`] |
//! | query the observed chain | [`ChainView`], [`NodeView`], [`Graph`], [`Inclusion`], [`Wallet`] |
//! | compare nodes with public peers | [`sync`] |

mod agreement;
mod audit;
mod error;
mod finals;
mod freshness;
mod graph;
mod id;
mod inclusion;
mod interval;
mod ledger;
mod model;
mod observer;
mod optional_call;
mod position;
mod source;
mod view;
mod wallet;

pub mod http;
pub mod sync;

#[cfg(test)]
mod testing;

pub use audit::LedgerViolation;
pub use error::{SourceError, SourceErrorKind, optional};
pub use finals::FinalTransaction;
pub use freshness::Freshness;
pub use graph::{BlockRef, Entry, Graph};
pub use id::{BlockId, IdError, OutputId, Owner, TxId, text_of};
pub use inclusion::Inclusion;
pub use interval::{BlockDate, BlockInterval};
pub use ledger::{Gap, GapReason, LedgerConfig};
pub use model::{Block, ChainIdentity, Head, Mode, NO_BLOCK, Output, Peers, Transaction};
pub use node_http::Refusal;
pub use observer::{
    ChainEvent, ChainObserver, ChainObserverConfig, ChainState, Reorg, ReplacedFinal,
    ReportedWallets, StartAt, TransactionSearch,
};
pub use optional_call::OptionalCall;
pub use position::{BlockPosition, Finality, LISTS_MAX, NetworkIdentity, id_in, listed_ids};
pub use source::ChainSource;
pub use view::{ChainView, NodeView, WalletUnknown};
pub use wallet::{Submitted, Wallet};
