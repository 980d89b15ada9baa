//! Replicated key-value applications: the port, the observed replicas, clients, and the checks of their history.

pub(crate) mod checkpoint;
mod client;
mod clients;
mod file;
mod finals;
pub(crate) mod findings;
pub(crate) mod haste;
mod judge;
mod lists;
mod observer;
mod patience;
mod port;
mod preflight;
pub(crate) mod probe;
mod queues;
mod recorder;
mod session;
mod single;
mod verify;
mod view;
mod voters;
mod work;
mod writer;

pub use file::FileKv;
pub use observer::ReplicaObserver;
pub use port::{KvError, KvFeature, Read, ReplicatedKv};
pub use session::KvSession;
pub use trellis_consistency::{Anomaly, ClientKind, Isolation, ListAction, Offset};
pub use view::{MemberView, ReplicaView};
pub use voters::MemberChange;
pub use writer::WriteCounts;

/// Histories of clients, and their checkers.
pub mod consistency {
    pub use trellis_consistency::*;

    #[allow(hidden_glob_reexports)]
    mod __private {}
}

#[doc(hidden)]
#[expect(deprecated)]
pub use crate::legacy::{
    KvRefusal, ReplicaObservation, ReplicaPredicate, ReplicaWatch, WaitFailure,
};
