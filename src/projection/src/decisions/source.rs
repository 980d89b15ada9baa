//! The events that a group reads: one stream and its subjects, recorded in the bucket.
//!
//! Two deployments that keep the default `group` on one NATS server would use the same bucket.
//! They would divide their shards between them, and `drop account 3` would skip event 3 of both
//! streams. So the first node records what the group reads, and a node with other settings waits.

use std::{collections::BTreeSet, fmt};

use async_nats::jetstream::{Context, consumer, kv::Store};
use futures::StreamExt as _;
use serde::{Deserialize, Serialize};

use crate::{node::MEMBER_PREFIX, settings::Settings};

/// The stream and the subjects that all nodes of a group read.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct GroupSource {
    stream: String,
    /// Empty for all subjects of the stream.
    subjects: BTreeSet<String>,
}

impl GroupSource {
    pub(super) fn new(settings: &Settings) -> Self {
        Self {
            stream: settings.stream.clone(),
            subjects: settings.subjects.iter().cloned().collect(),
        }
    }

    /// What the members in `bucket` have been reading, according to their consumers.
    ///
    /// Releases up to 0.2.0 recorded no source, and a newcomer must not take over their group.
    /// The result is empty if those consumers have expired, or if this user may not list them.
    pub(super) async fn find_in_use(context: &Context, bucket: &Store) -> Vec<Self> {
        let mut found = Vec::new();
        let mut names = context.stream_names();
        while let Some(Ok(name)) = names.next().await {
            let Ok(stream) = context.get_stream(name).await else {
                continue;
            };
            let mut consumers = stream.consumers();
            while let Some(Ok(consumer)) = consumers.next().await {
                if is_member(bucket, &consumer.name).await {
                    found.push(consumer.into());
                }
            }
        }
        found
    }
}

/// Whether a member in `bucket` owns the consumer, whose name is then `GROUP-NODE-ID`.
async fn is_member(bucket: &Store, consumer: &str) -> bool {
    let rest = consumer.strip_prefix(&format!("{}-", bucket.name));
    let Some((_, id)) = rest.and_then(|rest| rest.rsplit_once('-')) else {
        return false;
    };
    let announcement = bucket.get(format!("{MEMBER_PREFIX}{id}")).await;
    matches!(announcement, Ok(Some(_)))
}

impl From<consumer::Info> for GroupSource {
    fn from(consumer: consumer::Info) -> Self {
        let mut subjects = consumer.config.filter_subjects;
        subjects.push(consumer.config.filter_subject);
        Self {
            stream: consumer.stream_name,
            subjects: subjects.into_iter().filter(|it| !it.is_empty()).collect(),
        }
    }
}

impl fmt::Display for GroupSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.subjects.is_empty() {
            return write!(f, "the stream {}", self.stream);
        }
        let subjects = readable::joined(&self.subjects, ", ");
        write!(f, "{subjects} of the stream {}", self.stream)
    }
}
