//! The `[chain]` table.

use std::{sync::Arc, time::Duration};

use trellis_domain::KindName;
use trellis_requests::{HTTP, Request};

use crate::file::AppFile;

/// The keys of a block.
pub(crate) const BLOCK_KEYS: [&str; 5] = ["parent", "height", "slot", "time", "transactions"];

/// The `[chain]` table.
#[derive(Debug, Clone)]
pub struct ChainTable {
    pub(crate) head: Request,
    pub(crate) block: Request,
    pub(crate) transactions: Option<Request>,
    pub(crate) finalized: Option<Finalized>,
    pub(crate) at_height: Option<Request>,
    pub(crate) chain_id: Option<Request>,
    pub(crate) syncing: Option<Request>,
    pub(crate) steady: Option<Steady>,
    pub(crate) block_time: Option<Duration>,
    pub(crate) slot: Option<Request>,
    pub(crate) epoch: Option<Request>,
    pub(crate) peers: Option<Request>,
    pub(crate) mine: Option<Request>,
    /// Whether `mine` uses `count`.
    pub(crate) mines_many: bool,
    /// Whether `mine` uses `owner`.
    pub(crate) mines_for_owner: bool,
    pub(crate) mempool: Option<Request>,
    pub(crate) submit: Option<Request>,
}

#[derive(Debug, Clone)]
pub(crate) enum Finalized {
    Depth(u32),
    Request(Box<Request>),
}

/// Whether a chain makes blocks all the time.
#[derive(Debug, Clone)]
pub(crate) enum Steady {
    Stated(bool),
    Request(Box<Request>),
}

impl AppFile {
    /// Whether the chain steps leave out the nodes of `kind`, because they lack the port of `[chain]`, or `http` for a binding.
    pub fn is_beside_chain(&self, kind: Option<&KindName>) -> bool {
        let serves = |file: &Self| match self.chain {
            Some(_) => file.chain.is_some(),
            None => file.has_port(HTTP),
        };
        let has_chain = self.chain.is_some() || self.binding.is_some() && serves(self);
        let of_kind = self.with_kinds().find(|(it, _)| *it == kind);
        has_chain && of_kind.is_some_and(|(_, it)| !serves(it))
    }

    /// Its `[chain]` table.
    pub fn chain(&self) -> Option<&Arc<ChainTable>> {
        self.chain.as_ref()
    }
}

impl ChainTable {
    /// The highest depth of `finalized`. That many headers are kept for each node.
    pub const DEPTH_MAX: u32 = 10_000;

    /// Whether it has `finalized`.
    pub fn has_finalized(&self) -> bool {
        self.finalized.is_some()
    }

    /// The value of `finalized`, if that is a depth.
    pub fn final_depth(&self) -> Option<u32> {
        match self.finalized {
            Some(Finalized::Depth(depth)) => Some(depth),
            _ => None,
        }
    }

    /// The value of `block_time`.
    pub fn block_time(&self) -> Option<Duration> {
        self.block_time
    }

    /// Whether it has `at_height`.
    pub fn has_at_height(&self) -> bool {
        self.at_height.is_some()
    }

    /// Whether it has `slot`.
    pub fn has_slot(&self) -> bool {
        self.slot.is_some()
    }

    /// Whether it has `epoch`.
    pub fn has_epoch(&self) -> bool {
        self.epoch.is_some()
    }

    /// Whether it can give the transactions of a block. Only a run shows that for a `block` whose filter computes its result.
    pub fn may_list_transactions(&self) -> bool {
        let lists_them = |keys: &[String]| keys.iter().any(|it| it == "transactions");
        self.transactions.is_some() || self.block_keys().is_none_or(lists_them)
    }

    /// The keys that `block` gives, if its filter shows them.
    pub(crate) fn block_keys(&self) -> Option<&[String]> {
        let selection = self.block.filter.as_ref()?.selection.as_ref()?;
        selection.keys.as_deref()
    }

    /// Whether it has `peers`.
    pub fn has_peers(&self) -> bool {
        self.peers.is_some()
    }

    /// Whether its chain makes blocks all the time, whichever network it is.
    pub fn is_always_steady(&self) -> bool {
        match self.steady {
            Some(Steady::Stated(is_steady)) => is_steady,
            Some(Steady::Request(_)) => false,
            None => !self.has_mine(),
        }
    }

    /// Whether it has `mine`.
    pub fn has_mine(&self) -> bool {
        self.mine.is_some()
    }

    /// The names of the ports that its requests use.
    pub fn ports(&self) -> impl Iterator<Item = &str> {
        let optional = [
            &self.transactions,
            &self.at_height,
            &self.chain_id,
            &self.syncing,
            &self.slot,
            &self.epoch,
            &self.peers,
            &self.mine,
            &self.mempool,
            &self.submit,
        ];
        let requests = [&self.head, &self.block].into_iter();
        let requests = requests.chain(optional.into_iter().flatten());
        requests
            .chain(self.final_request())
            .chain(self.steady.iter().filter_map(|it| match it {
                Steady::Request(request) => Some(&**request),
                Steady::Stated(_) => None,
            }))
            .filter_map(Request::port)
    }

    /// Whether it has `mempool`.
    #[doc(hidden)]
    pub fn has_mempool(&self) -> bool {
        self.mempool.is_some()
    }

    /// Whether `mine` uses `owner`.
    #[doc(hidden)]
    pub fn mines_for_owner(&self) -> bool {
        self.mines_for_owner
    }

    pub(crate) fn final_request(&self) -> Option<&Request> {
        match &self.finalized {
            Some(Finalized::Request(request)) => Some(request),
            _ => None,
        }
    }
}
