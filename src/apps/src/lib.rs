//! Applications that a TOML file describes.
//!
//! A file defines how a node runs, when it is ready, and which values are watched. [`FileApp`] is its [`Application`](trellis_bootstrap::Application), and a [`NodeClient`] sends its requests.
//! The folder `file` reads and checks it, and `node` runs it. This crate does not manage clusters.

mod file;
mod node;

pub use file::needed::NeededNodes;
pub use file::{
    AppFile, BindingKey,
    chain::ChainTable,
    chain_driver::{ChainDriverTable, GENESIS_VALUE},
    kinds::leader_condition,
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
        response::{
            Part, Response, Section, collected::Items, errors::ErrorKind, searched_in_body,
            streamed::Window,
        },
        shown::Sent,
        stream::{
            Stream,
            registry::{Reuse, Streams},
        },
    },
    driver::renew_drivers,
    evidence::{RequestEvidence, ShellCommand},
    keys::{
        KeyClient, KeyConnection,
        doubts::{doubt_of_write, has_asked_to_wait, unknown_since},
        error::KeyError,
        padding::{LARGEST_VALUE, pad_values},
    },
    replica::{ReplicaState, implied::ImpliedKeys},
    starts::releases_of,
    stub::{
        AssertedAbsence, CountQuestion, RecordPlace, RequestsQuestion, STEP_HEADER, StubClient,
        StubCount, StubRule, StubSelection, UnmetRule,
    },
};
