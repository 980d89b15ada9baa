//! The connection to the API server, its error messages, and the labels of our resources.

use std::{
    fmt::{Debug, Display},
    net::TcpListener,
    time::{Duration, SystemTime},
};

use kube::{
    Api, Client, Config, Error,
    api::DeleteParams,
    config::{KubeConfigOptions, Kubeconfig},
};
use serde::de::DeserializeOwned;
use trellis_bootstrap::{DynError, ProviderError};

/// The name of this backend in features, reports and ledgers.
pub(crate) const BACKEND: &str = "kubernetes";

/// The label with the run id, on every namespace of a run.
pub(crate) const RUN: &str = "trellis.run";

/// The annotation of a namespace with the last heartbeat of its harness, in seconds since 1970.
pub(crate) const HEARTBEAT: &str = "trellis.heartbeat";

/// The pause between two heartbeats.
pub(crate) const HEARTBEAT_EVERY: Duration = Duration::from_mins(1);

/// The deadline for a pod that no step waits for to start, which includes pulling its image.
pub(crate) const STARTED_WITHIN: Duration = Duration::from_mins(5);

/// The label of a pod with the host name of its node.
pub(crate) const NODE: &str = "trellis.node";

/// The container that runs the program. A cluster may inject others.
pub(crate) const CONTAINER: &str = "node";

/// The variable that marks a harness in a Job. It has the built images by program, as JSON.
pub(crate) const JOB_IMAGES: &str = "TRELLIS_JOB_IMAGES";

/// Whether this process is the harness of a [`HarnessJob`](crate::HarnessJob).
pub(crate) fn is_inside() -> bool {
    std::env::var_os(JOB_IMAGES).is_some()
}

/// Connects to the cluster of `context`, or of the current context if that cluster is on this machine.
///
/// # Errors
/// No kubeconfig, a cluster on another machine, or a server that does not answer; each with advice.
pub(crate) async fn connect(context: Option<&str>) -> Result<Client, ProviderError> {
    let mut config = if is_inside() {
        Config::incluster().map_err(|error| unusable(readable::in_one_line(&error)))?
    } else {
        read_kubeconfig(context).await?
    };
    // Logs and forwarded connections may be silent for hours.
    config.read_timeout = None;
    let server = config.cluster_url.to_string();
    let unreachable = |error: Error| {
        unusable(format!(
            "cannot connect to Kubernetes at {server} ({}); start the cluster, or set KUBECONFIG to the file of another one",
            explain(&error)
        ))
    };
    let client = Client::try_from(config).map_err(unreachable)?;
    client.apiserver_version().await.map_err(unreachable)?;
    Ok(client)
}

async fn read_kubeconfig(context: Option<&str>) -> Result<Config, ProviderError> {
    let options = KubeConfigOptions {
        context: context.map(str::to_owned),
        ..KubeConfigOptions::default()
    };
    let config = Config::from_kubeconfig(&options).await.map_err(|error| {
        unusable(format!(
            "cannot read the kubeconfig ({}); set KUBECONFIG to the file of a cluster",
            readable::in_one_line(&error)
        ))
    })?;
    let server = config.cluster_url.to_string();
    let host = config.cluster_url.host().unwrap_or_default();
    if context.is_none() && !is_on_this_machine(host).await {
        let context = Kubeconfig::read().ok();
        let context = context.and_then(|config| config.current_context);
        let context = context.unwrap_or_default();
        return Err(unusable(format!(
            "the cluster of the current context {context:?} ({server}) is not on this machine; to use it, add `kube_context = {context:?}` to [run] in trellis.toml"
        )));
    }
    Ok(config)
}

async fn is_on_this_machine(host: &str) -> bool {
    let host = host.trim_matches(['[', ']']);
    let Ok(mut addresses) = tokio::net::lookup_host((host, 0)).await else {
        return false;
    };
    // Only addresses of this machine can be bound.
    addresses.all(|address| TcpListener::bind(address).is_ok())
}

/// The current time in seconds since 1970.
pub(crate) fn now() -> u64 {
    let since = SystemTime::UNIX_EPOCH.elapsed();
    since.unwrap_or_default().as_secs()
}

/// The error of an unusable cluster.
pub(crate) fn unusable(detail: String) -> ProviderError {
    ProviderError::Backend {
        backend: BACKEND,
        detail,
    }
}

/// The message of an error, without the fields that follow it in `Display`.
pub(crate) fn explain(error: &Error) -> String {
    match error {
        Error::Api(status) => status.message.clone(),
        other => readable::in_one_line(other),
    }
}

/// Whether the object does not exist.
pub(crate) fn is_missing(error: &Error) -> bool {
    matches!(error, Error::Api(status) if status.is_not_found())
}

/// Deletes an object immediately. A missing one is not an error.
pub(crate) async fn delete<K>(api: &Api<K>, name: &str) -> Result<(), Error>
where
    K: Clone + DeserializeOwned + Debug,
{
    match api
        .delete(name, &DeleteParams::default().grace_period(0))
        .await
    {
        Err(error) if is_missing(&error) => Ok(()),
        other => other.map(drop),
    }
}

/// Adds the failed `step`, such as `cannot create its pod`, to an error.
pub(crate) fn failed(step: impl Display) -> impl FnOnce(Error) -> DynError {
    move |error| format!("{step}: {}", explain(&error)).into()
}

/// The namespace of the cluster on `network`.
pub(crate) fn namespace(network: &str) -> String {
    /// The maximum length of a name in Kubernetes.
    const BYTES_MAX: usize = 63;
    let name = format!("trellis-{network}").to_ascii_lowercase();
    let name = name.replace(['_', '.'], "-");
    // The end is unique.
    let begin = name.len().saturating_sub(BYTES_MAX);
    name[begin..].trim_matches('-').to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_network_name_keeps_its_unique_end() {
        assert_eq!(namespace("Run_1.2"), "trellis-run-1-2");
        let long = namespace(&format!("{}-17", "x".repeat(80)));
        assert!(long.len() == 63 && long.ends_with("x-17"), "{long}");
    }

    #[tokio::test]
    async fn only_addresses_of_this_machine_are_accepted() {
        for (host, expected) in [
            ("localhost", true),
            ("127.0.0.1", true),
            ("[::ffff:127.0.0.1]", true),
            ("192.0.2.1", false),
            ("trellis.invalid", false),
        ] {
            assert_eq!(is_on_this_machine(host).await, expected, "{host}");
        }
    }
}
