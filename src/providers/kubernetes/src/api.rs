//! Requests to the API server, their error messages, and the labels of our resources.

use std::{
    fmt::{Debug, Display},
    time::{Duration, SystemTime},
};

use kube::{
    Api, Error, Resource,
    api::{DeleteParams, PostParams},
    core::Request,
};
use serde::{Serialize, de::DeserializeOwned};
use trellis_bootstrap::{DynError, ProviderError};

/// The name of this backend in features, reports and ledgers.
pub(crate) const BACKEND: &str = "kubernetes";

/// The label with the run id, on every object of a run.
pub(crate) const RUN: &str = "trellis.run";

/// The label with the name of the anchor, on every object of a cluster or a Job.
pub(crate) const CLUSTER: &str = "trellis.cluster";

/// The annotation of an anchor with the last heartbeat of its harness, in seconds since 1970.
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

/// The variable with the name of the anchor of that Job.
pub(crate) const JOB_ANCHOR: &str = "TRELLIS_JOB_ANCHOR";

/// Whether this process is the harness of a [`HarnessJob`](crate::HarnessJob).
pub(crate) fn is_inside() -> bool {
    std::env::var_os(JOB_IMAGES).is_some()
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

/// Creates an object. Like `kubectl`, it lets the server refuse fields that it does not know.
pub(crate) async fn create<K>(api: &Api<K>, object: &K) -> Result<K, Error>
where
    K: Resource + Clone + Serialize + DeserializeOwned,
{
    let body = serde_json::to_vec(object).map_err(Error::SerdeError)?;
    let request = Request::new(api.resource_url()).create(&PostParams::default(), body);
    let mut request = request.map_err(Error::BuildRequest)?;
    let strict = format!("{}?fieldValidation=Strict", api.resource_url()).parse();
    *request.uri_mut() = strict.expect("the path was just accepted");
    api.clone().into_client().request(request).await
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

/// The name of the anchor of the cluster on `network`.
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
}
