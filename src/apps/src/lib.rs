//! Applications that a TOML file describes, and the values that features watch on their nodes.
//!
//! A file defines how a node runs, when it is ready, and which values are watched; [`FileApp`] is its [`Application`](trellis_bootstrap::Application).
//! A [`Claim`] combines conditions with a [`Quantifier`] of nodes. The [`Watcher`] evaluates it on the answers of the running nodes.
//!
//! A folder imports only those before it: `file`, `node`, `watch`.
//! Suggested order of reading: [`AppFile`], [`FileApp`], [`Claim`], [`Watcher`].
//! The phrases are in `trellis-steps`. This crate does not manage clusters.

mod file;
mod node;
mod watch;

pub use file::{
    AppFile, BindingKey,
    chain::ChainTable,
    chain_driver::{ChainDriverTable, GENESIS_VALUE},
    phrases::WrittenPhrase,
    promises::Promises,
    replica::ReplicaField,
};
pub use node::{
    application::{FileApp, nodes_variable},
    chain::{
        ChainBlock, ChainClient, ChainError,
        driver::{ChainDriverError, ChainProgram},
        transfers::{ChainOutput, ChainTransfer},
    },
    client::{
        NodeClient, RepeatedRequest, Transport, Unread,
        call::{Call, Ending},
        response::{Part, Response, Section, collected::Items},
        shown::Sent,
    },
    driver::renew_drivers,
    keys::{
        KeyConnection, KeyError,
        answerers::with_answerers,
        doubts::{doubt_of_write, has_asked_to_wait, unknown_since},
        padding::{LARGEST_VALUE, pad_values},
    },
    replica::{ReplicaState, implied::ImpliedKeys},
    starts::releases_of,
    stub::{
        CountQuestion, RequestsQuestion, STEP_HEADER, StubClient, StubCount, StubRule, UnmetRule,
    },
};
pub use watch::{
    Guard, Proof, SILENCE_MAX, Unmet, WatchHost, Watcher,
    awaited::Awaited,
    claim::{Claim, Comparison},
    expectation::{Expectation, Polled},
    logs::{
        LogMarks, LogSearch,
        count::{MatchingLines, matching_lines},
    },
    marks::Mark,
    quantifier::Quantifier,
    view::{Reading, ValuesView},
};
