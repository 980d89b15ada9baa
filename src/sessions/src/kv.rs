//! Replicated key-value applications: the port, the observed replicas, writes, and the check that none is lost.

mod file;
mod observer;
mod port;
mod session;
mod verify;
mod view;
mod writer;

pub use file::FileKv;
pub use observer::ReplicaObserver;
pub use port::{KvError, KvFeature, Read, ReplicatedKv};
pub use session::KvSession;
pub use view::{MemberView, ReplicaView};
pub use writer::WriteCounts;

#[doc(hidden)]
#[expect(deprecated)]
pub use crate::legacy::{
    KvRefusal, ReplicaObservation, ReplicaPredicate, ReplicaWatch, WaitFailure,
};
