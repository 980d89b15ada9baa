//! Events, keys and stored views. Values only, no I/O.

mod envelope;
mod id;
mod key;
mod view;

pub use envelope::Envelope;
pub use id::{TenantId, Text, ViewId, ViewType};
pub(crate) use key::escape;
pub use key::{KEY_BYTES_MAX, KeyError, TenantScope, ViewKey};
pub(crate) use view::member;
pub use view::{StoredView, ViewTable};
