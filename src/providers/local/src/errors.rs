//! The errors of this backend as a whole.

use trellis_bootstrap::ProviderError;

/// The name of this backend.
pub(crate) const BACKEND: &str = "local";

/// The error of an unusable backend.
pub(crate) fn unusable(detail: String) -> ProviderError {
    ProviderError::Backend {
        backend: BACKEND,
        detail,
    }
}

pub(crate) fn no_namespaces() -> ProviderError {
    unusable(format!(
        "faults of the network and of disk space need the namespaces of Linux, and {}; run this scenario on Linux",
        trellis_os::WHY_PORTABLE
    ))
}
