//! Static source: predefined payloads.

use std::{collections::BTreeMap, sync::Arc};

use tokio::sync::watch;
use trellis_macros::async_trait;

use crate::{
    ConfigResolution, DynCfgsyncError, NodeArtifactsPayload, NodeConfigSource, NodeRegistration,
    RegisterError, RegisterOutcome, RegistrationLimits, RegistrationOverview, RegistrationStore,
};

/// Serves a predefined payload to each of its nodes, and refuses other nodes.
///
/// Registrations only appear in the overview.
#[derive(Debug)]
pub struct StaticConfigSource {
    payloads: BTreeMap<String, Arc<NodeArtifactsPayload>>,
    store: RegistrationStore,
}

impl StaticConfigSource {
    /// A source of these payloads. A later payload replaces an earlier one with the same identifier.
    pub fn new(payloads: impl IntoIterator<Item = (String, NodeArtifactsPayload)>) -> Self {
        let payloads: BTreeMap<_, _> = payloads
            .into_iter()
            .map(|(identifier, payload)| (identifier, Arc::new(payload)))
            .collect();
        // Other nodes cannot register.
        let limits = RegistrationLimits {
            nodes_max: payloads.len(),
            ..RegistrationLimits::default()
        };
        Self {
            payloads,
            store: RegistrationStore::new(limits),
        }
    }
}

#[async_trait]
impl NodeConfigSource for StaticConfigSource {
    async fn register(
        &self,
        registration: NodeRegistration,
    ) -> Result<RegisterOutcome, RegisterError> {
        let identifier = &registration.identifier;
        if !self.payloads.contains_key(identifier) {
            return Err(RegisterError::unknown(identifier, self.payloads.keys()));
        }
        self.store.register(registration)
    }

    async fn resolve(
        &self,
        registration: &NodeRegistration,
    ) -> Result<ConfigResolution, DynCfgsyncError> {
        let identifier = &registration.identifier;
        Ok(match self.payloads.get(identifier) {
            Some(payload) => ConfigResolution::Ready(Arc::clone(payload)),
            None => ConfigResolution::Missing(
                RegisterError::unknown(identifier, self.payloads.keys()).to_string(),
            ),
        })
    }

    fn changes(&self) -> watch::Receiver<u64> {
        self.store.changes()
    }

    fn overview(&self) -> RegistrationOverview {
        let names = self.payloads.keys().map(String::as_str);
        let missing = self.store.missing(names);
        self.store
            .overview(true, Some(self.payloads.len()), missing)
    }
}
