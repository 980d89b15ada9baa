//! The entry of one resource in the run ledger.

use std::sync::Arc;

use trellis_domain::RunId;

use crate::{ProviderError, Resource, RunLedger, in_one_line};

/// A recorded resource. Dropping this keeps it in the ledger, for `trellis clean`.
#[derive(Debug)]
pub struct LedgerEntry {
    ledger: Arc<RunLedger>,
    resource: Resource,
}

impl LedgerEntry {
    /// Records a resource before it is created.
    ///
    /// # Errors
    /// The ledger cannot be written; the resource must not be created.
    pub fn record(
        ledger: &Arc<RunLedger>,
        backend: &'static str,
        kind: &str,
        id: &str,
    ) -> Result<Self, ProviderError> {
        let resource = Resource {
            backend: backend.to_owned(),
            kind: kind.to_owned(),
            id: id.to_owned(),
        };
        if let Err(error) = ledger.own(&resource) {
            let detail = in_one_line(&error);
            return Err(ProviderError::Backend { backend, detail });
        }
        let ledger = ledger.clone();
        Ok(Self { ledger, resource })
    }

    /// The run that owns the resource.
    pub fn run(&self) -> &RunId {
        self.ledger.run()
    }

    /// The id of the resource.
    pub fn id(&self) -> &str {
        &self.resource.id
    }

    /// Removes the entry, unless parts of the resource are `left`. Returns those parts, or the error of the ledger.
    pub fn release(&self, left: Vec<String>) -> Vec<String> {
        if left.is_empty()
            && let Err(error) = self.ledger.removed(&self.resource)
        {
            return vec![format!("{} is removed, but {error}", self.id())];
        }
        left
    }
}
