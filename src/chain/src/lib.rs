//! Blockchains: clients for nodes, an observer of all forks, and a comparison with public peers.
//!
//! ```no_run
//! use std::{sync::Arc, time::Duration};
//!
//! use trellis_chain::{
//!     ChainObserver, ChainObserverConfig, ChainSource,
//!     http::{HttpAuth, HttpConfig},
//!     logos::LogosSource,
//! };
//! use trellis_observation::{ObservationConfig, ObservationRuntime, ObservedSource, StaticSources};
//!
//! # async fn example() -> Result<(), Box<dyn std::error::Error>> {
//! let url = "http://127.0.0.1:8080".parse()?;
//! let config = HttpConfig::new("NODE_1", url, HttpAuth::None);
//! let node: Arc<dyn ChainSource> = Arc::new(LogosSource::new(config)?);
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
//! | send requests to Bitcoin Core, Knots or Litecoin Core | [`bitcoin`] |
//! | send requests to a Logos node | [`logos`] |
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

pub mod bitcoin;
pub mod http;
pub mod logos;
pub mod sync;

#[cfg(test)]
mod testing;

#[doc(hidden)]
pub use crate::{
    audit::LedgerViolation, error::optional, finals::FinalTransaction, position::NetworkIdentity,
};
pub use crate::{
    error::{SourceError, SourceErrorKind},
    freshness::Freshness,
    graph::{BlockRef, Entry, Graph},
    id::{BlockId, IdError, OutputId, Owner, TxId},
    inclusion::Inclusion,
    ledger::{Gap, GapReason, LedgerConfig},
    model::{Block, ChainIdentity, Head, Mode, Output, Peers, Transaction},
    observer::{
        ChainEvent, ChainObserver, ChainObserverConfig, ChainState, Reorg, ReplacedFinal,
        ReportedWallets, StartAt,
    },
    position::BlockPosition,
    source::ChainSource,
    view::{ChainView, NodeView, WalletUnknown},
    wallet::{Submitted, Wallet},
};

/// For the other crates of Trellis. It can change in any release.
#[doc(hidden)]
pub mod __private {
    pub use node_http::__private::Refusal;

    pub use crate::{
        freshness::date_tip,
        id::{listed_transaction, text_of},
        interval::{BlockDate, BlockInterval},
        logos::source::standing::with_block_time,
        model::NO_BLOCK,
        observer::TransactionSearch,
        optional_call::OptionalCall,
    };
}
