//! Replicated key-value applications: the port, the observed replicas, writes, and the check that none is lost.

mod observer;
mod port;
mod session;
mod verify;
mod view;
mod writer;

pub use observer::ReplicaObserver;
pub use port::{KvError, Read, ReplicatedKv};
pub use session::KvSession;
pub use view::{MemberView, ReplicaView};
pub use writer::WriteCounts;
