//! A scenario's side of a lease of a cluster of `trellis up`.

use std::{collections::BTreeMap, path::PathBuf, sync::Arc};

use parking_lot::Mutex;
use reqwest::Response;
use trellis_bootstrap::{DynError, Lease, Lender, NetworkControl, Terms, in_one_line};
use trellis_domain::{ClusterName, NodeName};
use trellis_macros::async_trait;
use trellis_network::{Counters, NetworkError, NetworkState};

use crate::{ClientError, ClusterClient};

/// The supervisor of a cluster, and what [`ClusterClient::find`] needs to reach it.
#[derive(Debug)]
pub(crate) struct UpLender {
    pub(crate) state: PathBuf,
    pub(crate) name: ClusterName,
    pub(crate) client: String,
    pub(crate) has_network: bool,
}

struct UpLease {
    client: ClusterClient,
    terms: Terms,
    has_network: bool,
    /// The lease lasts as long as this is open.
    response: Mutex<Option<Response>>,
}

struct LentNetwork(ClusterClient);

#[async_trait]
impl Lender for UpLender {
    fn has_network(&self) -> bool {
        self.has_network
    }

    async fn lend(&self, may_change: bool) -> Result<Arc<dyn Lease>, DynError> {
        let client = ClusterClient::find(&self.state, Some(&self.name), &self.client)?;
        let mut response = client.open("lease", &may_change).await?;
        let mut line = Vec::new();
        while !line.ends_with(b"\n") {
            line.extend(response.chunk().await?.ok_or("its supervisor has ended")?);
        }
        Ok(Arc::new(UpLease {
            client,
            terms: serde_json::from_slice(&line)?,
            has_network: self.has_network,
            response: Mutex::new(Some(response)),
        }))
    }
}

#[async_trait]
impl Lease for UpLease {
    fn terms(&self) -> &Terms {
        &self.terms
    }

    async fn ended(&self, reads_files: bool) -> Result<BTreeMap<NodeName, String>, DynError> {
        Ok(self.client.post("lease/ended", &reads_files).await?)
    }

    fn network(&self) -> Option<Arc<dyn NetworkControl>> {
        let is_lent = self.has_network && self.terms.may_change;
        is_lent.then(|| Arc::new(LentNetwork(self.client.clone())) as _)
    }

    async fn end(&self, sequence: u64) -> Result<(), DynError> {
        let response = self.response.lock().take();
        // A second call must not end the lease of another scenario.
        let Some(_open) = response else {
            return Ok(());
        };
        Ok(self.client.post("lease/end", &sequence).await?)
    }
}

impl LentNetwork {
    async fn look(&self) -> Result<(Vec<NodeName>, Counters), NetworkError> {
        self.0.get("lease/network").await.map_err(failed)
    }
}

#[async_trait]
impl NetworkControl for LentNetwork {
    async fn nodes(&self) -> Vec<NodeName> {
        // The fault that needs them reports the error.
        self.look().await.unwrap_or_default().0
    }

    async fn apply(&self, state: &NetworkState) -> Result<(), NetworkError> {
        self.0.post("lease/network", state).await.map_err(failed)
    }

    async fn counters(&self) -> Result<Counters, NetworkError> {
        Ok(self.look().await?.1)
    }
}

fn failed(error: ClientError) -> NetworkError {
    NetworkError::Failed {
        part: "the network of the kept cluster".to_owned(),
        reason: in_one_line(&error),
    }
}
