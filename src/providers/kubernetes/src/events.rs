//! The events of objects, which tell why a pod does not start.

use std::time::Duration;

use k8s_openapi::api::core::v1::{Event, Pod};
use kube::{Api, api::ListParams};
use tokio::time::timeout;

use crate::api::explain;

/// The deadline for the events of one name. They are read when something has failed already.
const LISTED_WITHIN: Duration = Duration::from_secs(5);

/// The events of the objects with these `names` as lines, oldest first, or why they cannot be read.
pub(crate) async fn lines(pods: &Api<Pod>, names: &[&str]) -> Vec<String> {
    let namespace = pods.namespace().unwrap_or_default();
    let api = Api::<Event>::namespaced(pods.clone().into_client(), namespace);
    let (mut names, mut events) = (names.to_vec(), Vec::new());
    names.dedup();
    for name in names {
        let params = ListParams::default().fields(&format!("involvedObject.name={name}"));
        match timeout(LISTED_WITHIN, api.list(&params)).await {
            Ok(Ok(found)) => events.extend(found),
            Ok(Err(error)) => return vec![format!("cannot list events: {}", explain(&error))],
            Err(_) => return vec![format!("cannot list events within {LISTED_WITHIN:?}")],
        }
    }
    events.sort_by_key(|event| event.metadata.creation_timestamp.clone());
    let mut lines: Vec<String> = events.into_iter().map(line).collect();
    lines.dedup();
    lines
}

/// `reason`, followed by the warnings about the objects with these `names`.
pub(crate) async fn with_warnings(reason: &str, pods: &Api<Pod>, names: &[&str]) -> String {
    let mut lines = lines(pods, names).await;
    lines.retain(|line| !line.starts_with("Normal"));
    lines.insert(0, reason.to_owned());
    lines.join("; ")
}

/// An event as `kubectl get events` shows it.
fn line(event: Event) -> String {
    let object = event.involved_object;
    let [level, reason, kind, name, message] = [
        event.type_,
        event.reason,
        object.kind,
        object.name,
        event.message,
    ]
    .map(Option::unwrap_or_default);
    let kind = kind.to_ascii_lowercase();
    format!("{level} {reason} {kind}/{name}: {}", message.trim())
}
