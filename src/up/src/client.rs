//! The client of a supervisor in another process.

use std::{path::Path, process, sync::Arc};

use node_http::HttpError;
use reqwest::{RequestBuilder, Response};
use serde::{Serialize, de::DeserializeOwned};
use trellis_bootstrap::{LogTail, Probe};
use trellis_domain::{ClusterName, NodeName};

use crate::{
    Action, ActionReport, ClientError, ClusterPart, ClusterStatus, KnownClusters, NetworkAction,
    Released, known_clusters,
    registry::{
        check_cluster_version, check_ledgers, control_socket, is_of_this_project, run_folder,
    },
};

/// A cluster that is up.
#[derive(Debug, Clone)]
pub struct ClusterClient {
    name: ClusterName,
    http: reqwest::Client,
    /// Keeps the path of `http` valid.
    _socket: Arc<trellis_os::SocketPath>,
}

impl ClusterClient {
    /// The cluster `name` in the state folder `state`, or the only one of this project. The supervisor reports requests as those of `client`.
    ///
    /// # Errors
    /// There is no such cluster, its supervisor was killed, or there are several and none is named.
    pub fn find(
        state: &Path,
        name: Option<&ClusterName>,
        client: &str,
    ) -> Result<Self, ClientError> {
        let KnownClusters { up, mut killed } = known_clusters(state)?;
        let is_wanted = |cluster: &ClusterName| name.is_none_or(|name| name == cluster);
        let mut matches = up.iter().filter(|(cluster, run)| {
            name.map_or_else(|| is_of_this_project(state, run), |name| name == cluster)
        });
        let names = || up.iter().map(|(cluster, _)| cluster.clone()).collect();
        let Some((name, run)) = matches.next() else {
            if name.is_none() && !up.is_empty() {
                return Err(ClientError::OfOtherProjects { up: names() });
            }
            killed.retain(|(cluster, _)| is_wanted(cluster));
            match killed.last() {
                Some((_, run)) => check_cluster_version(state, run.run())?,
                None => check_ledgers(state, name)?,
            }
            return Err(match killed.pop() {
                Some((name, run)) => ClientError::Killed { name, run },
                None => ClientError::NotUp {
                    name: name.cloned(),
                    up: names(),
                },
            });
        };
        if matches.next().is_some() {
            return Err(ClientError::Ambiguous { up: names() });
        }
        check_cluster_version(state, run)?;
        let socket =
            control_socket(&run_folder(state, run)).map_err(|error| ClientError::Unreachable {
                name: name.clone(),
                source: error.into(),
            })?;
        let client = format!("{client} (pid {})", process::id());
        Ok(Self {
            name: name.clone(),
            http: node_http::unix_client(socket.as_ref(), &client),
            _socket: Arc::new(socket),
        })
    }

    /// Its name.
    pub fn name(&self) -> &ClusterName {
        &self.name
    }

    /// Its state.
    ///
    /// # Errors
    /// A supervisor that does not answer.
    pub async fn status(&self) -> Result<ClusterStatus, ClientError> {
        self.get("status").await
    }

    /// Its members, and then each dependency. Empty while it starts or ends.
    ///
    /// # Errors
    /// A supervisor that does not answer.
    pub async fn parts(&self) -> Result<Vec<ClusterPart>, ClientError> {
        match self.get("parts").await {
            Err(ClientError::Refused { .. }) => Ok(Vec::new()),
            parts => parts,
        }
    }

    /// Lets the supervisor check once whether `node` is ready.
    pub(crate) async fn probe(&self, node: &NodeName) -> Result<Probe, ClientError> {
        let problem: Option<String> = self.get(&format!("nodes/{node}/probe")).await?;
        Ok(problem.map_or(Probe::Ready, Probe::NotYet))
    }

    /// Executes `action` and waits for the result.
    ///
    /// # Errors
    /// A refusal or failure, or a supervisor that does not answer.
    pub async fn act(&self, node: &NodeName, action: &Action) -> Result<ActionReport, ClientError> {
        self.post(&format!("nodes/{node}"), action).await
    }

    /// Executes `action`, and returns the faults and the links as text.
    ///
    /// # Errors
    /// As for [`ClusterClient::act`].
    pub async fn network(&self, action: &NetworkAction) -> Result<String, ClientError> {
        self.post("network", action).await
    }

    /// The last `lines` log lines of a node, at most ten thousand.
    ///
    /// # Errors
    /// As for [`ClusterClient::act`].
    pub async fn log(&self, node: &NodeName, lines: usize) -> Result<LogTail, ClientError> {
        let (source, lines) = self.get(&format!("nodes/{node}/log?lines={lines}")).await?;
        Ok(LogTail { source, lines })
    }

    /// Ends the cluster.
    ///
    /// # Errors
    /// A supervisor that does not answer.
    pub async fn down(&self) -> Result<Released, ClientError> {
        self.send(self.http.post("http://supervisor/down")).await
    }

    pub(crate) async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<T, ClientError> {
        self.send(self.http.get(format!("http://supervisor/{path}")))
            .await
    }

    pub(crate) async fn post<T: DeserializeOwned>(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<T, ClientError> {
        let response = self.open(path, body).await?;
        response.json().await.map_err(|error| self.failed(error))
    }

    /// Like [`ClusterClient::post`], but leaves the body of the response to the caller.
    pub(crate) async fn open(
        &self,
        path: &str,
        body: &impl Serialize,
    ) -> Result<Response, ClientError> {
        let request = self.http.post(format!("http://supervisor/{path}"));
        self.accepted(request.json(body)).await
    }

    async fn send<T: DeserializeOwned>(&self, request: RequestBuilder) -> Result<T, ClientError> {
        let response = self.accepted(request).await?;
        response.json().await.map_err(|error| self.failed(error))
    }

    async fn accepted(&self, request: RequestBuilder) -> Result<Response, ClientError> {
        let response = request.send().await.map_err(|error| self.failed(error))?;
        if response.status().is_success() {
            return Ok(response);
        }
        let reason = response.text().await.map_err(|error| self.failed(error))?;
        Err(ClientError::Refused { reason })
    }

    fn failed(&self, error: reqwest::Error) -> ClientError {
        ClientError::Unreachable {
            name: self.name.clone(),
            source: HttpError::from(error).into(),
        }
    }
}
