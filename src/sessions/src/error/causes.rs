//! The kinds of the errors of lower layers, by their types.

use std::{error::Error, iter};

use trellis_apps::ChainDriverError;
use trellis_bootstrap::{BootstrapError, LedgerError, PatchError, ProviderError};
use trellis_chain::{ChainView, IdError, SourceError, SourceErrorKind};
use trellis_clock::Stalled;
use trellis_domain::{
    EndpointError, NameError, NoEndpoint, NoEvidence, NotOwned, Refusal, SourcesError, UnknownNode,
    VerdictKind::{self, Environment, Inconclusive, Mistake},
};
use trellis_observation::WaitError;
use trellis_requests::RequestError;
use trellis_runtime::{OperationError, RunError};
use trellis_settings::{CellError, CredentialError, LimitError, LookupError, TomlError};
use trellis_watch::Unmet;

use crate::{
    FindError,
    kv::{KvError, ReplicaView},
};

type Cause = dyn Error + 'static;

/// The kind of the outermost cause that has one.
pub(super) fn kind_of(error: &Cause) -> Option<VerdictKind> {
    iter::successors(Some(error), |it| (*it).source()).find_map(own_kind)
}

fn own_kind(error: &Cause) -> Option<VerdictKind> {
    macro_rules! is_any {
        ($($type:ty),+) => { $(error.is::<$type>())||+ };
    }
    if is_any!(
        CellError,
        CredentialError,
        EndpointError,
        FindError,
        IdError,
        LimitError,
        LookupError,
        NameError,
        NoEndpoint,
        NotOwned,
        PatchError,
        Refusal,
        SourcesError,
        TomlError,
        UnknownNode
    ) {
        return Some(Mistake);
    }
    if is_any!(NoEvidence, WaitError<ChainView>, WaitError<ReplicaView>) {
        return Some(Inconclusive);
    }
    if is_any!(LedgerError, RunError, Stalled) {
        return Some(Environment);
    }
    None.or(error.downcast_ref().map(BootstrapError::verdict_kind))
        .or(error.downcast_ref().map(OperationError::verdict_kind))
        .or(error.downcast_ref().map(ProviderError::verdict_kind))
        .or(error.downcast_ref().map(RequestError::verdict_kind))
        .or(error.downcast_ref().map(Unmet::verdict_kind))
        .or(error.downcast_ref().map(of_key))
        .or(error.downcast_ref().map(of_chain))
        .or(error.downcast_ref().map(of_chain_driver))
}

/// One failed operation refutes nothing, since a correct node may refuse it.
fn of_key(error: &KvError) -> VerdictKind {
    match error {
        KvError::Client(_) => Mistake,
        _ => Inconclusive,
    }
}

fn of_chain_driver(error: &ChainDriverError) -> VerdictKind {
    match error {
        ChainDriverError::Broken(_) => Mistake,
        ChainDriverError::Unknown(_) => Inconclusive,
    }
}

fn of_chain(error: &SourceError) -> VerdictKind {
    match error.kind {
        SourceErrorKind::Unauthorised { .. }
        | SourceErrorKind::Redirected { .. }
        | SourceErrorKind::Unsupported => Mistake,
        _ => Inconclusive,
    }
}
