//! The message types that a method knows. An `Any` can name further types at any time.

use std::{collections::BTreeSet, sync::LazyLock};

use parking_lot::Mutex;
use prost_reflect::{DescriptorPool, prost_types::FileDescriptorProto};
use protox::file::File;
use trellis_requests::RequestError;

use crate::{channel::Channel, pool::add_files, reflection::with_symbol};

const STANDARD_PREFIX: &str = "google.rpc.";
/// How many of the types that its node could not describe a connection remembers.
const UNDESCRIBED_MAX: usize = 1_000;

/// The standard error details, which the file of a service rarely imports.
static STANDARD: LazyLock<FileDescriptorProto> = LazyLock::new(|| {
    let file = File::from_source("trellis/standard.proto", include_str!("standard.proto"));
    file.expect("it is valid").into()
});

pub(crate) struct Types(Mutex<Pools>);

#[derive(Clone)]
struct Pools {
    /// The types from `protos` and from the node.
    described: DescriptorPool,
    /// The described types, plus the standard error details once they are needed. The two pools
    /// are kept apart, because the node may later describe a file with its own copy of the details.
    complete: DescriptorPool,
}

/// A conversion of a message to or from JSON, with the types of one pool.
pub(crate) struct Attempt<T> {
    pub(crate) result: Result<T, String>,
    /// The types that the message names, and that the pool is missing.
    pub(crate) missing: BTreeSet<String>,
}

impl Types {
    pub(crate) fn new(pool: &DescriptorPool) -> Self {
        Self(Mutex::new(Pools {
            described: pool.clone(),
            complete: pool.clone(),
        }))
    }

    /// The types that are known so far.
    pub(crate) fn known(&self) -> DescriptorPool {
        self.0.lock().complete.clone()
    }

    /// Repeats `attempt` for as long as further types can be found for it.
    ///
    /// Returns the last result, and the error if the node could not be asked for a type.
    pub(crate) async fn convert<T>(
        &self,
        channel: &mut Channel,
        attempt: impl Fn(&DescriptorPool) -> Attempt<T>,
    ) -> (Result<T, String>, Option<RequestError>) {
        let mut pools = self.0.lock().clone();
        loop {
            let Attempt { result, missing } = attempt(&pools.complete);
            if missing.is_empty() {
                return (result, None);
            }
            let failure = Box::pin(pools.find(&missing, channel)).await;
            if !missing.iter().any(|it| has(&pools.complete, it)) {
                return (result, failure);
            }
            *self.0.lock() = pools.clone();
        }
    }
}

impl Pools {
    /// Adds those of the types `names` that are standard, or that the node describes.
    async fn find(
        &mut self,
        names: &BTreeSet<String>,
        channel: &mut Channel,
    ) -> Option<RequestError> {
        let mut failure = None;
        let mut has_grown = false;
        for name in names {
            if is_standard(name) || has(&self.described, name) {
                has_grown = true;
                continue;
            }
            if channel.undescribed.contains(name) {
                continue;
            }
            match with_symbol(channel, self.described.clone(), name).await {
                Ok(larger) if has(&larger, name) => {
                    self.described = larger;
                    has_grown = true;
                    continue;
                }
                Ok(_) => {}
                Err(error) => failure = Some(error),
            }
            if channel.undescribed.len() < UNDESCRIBED_MAX {
                channel.undescribed.insert(name.clone());
            }
        }
        if has_grown {
            self.complete = with_standard_types(self.described.clone());
        }
        failure
    }
}

/// The name of the type that the URL of an `Any` stands for.
pub(crate) fn type_name(url: &str) -> Option<&str> {
    url.rsplit_once('/').map(|(_, name)| name)
}

pub(crate) fn has(pool: &DescriptorPool, name: &str) -> bool {
    pool.get_message_by_name(name).is_some()
}

fn is_standard(name: &str) -> bool {
    let name = name.strip_prefix(STANDARD_PREFIX);
    name.is_some_and(|name| STANDARD.message_type.iter().any(|it| it.name() == name))
}

/// `pool` with those standard types that it does not define itself.
fn with_standard_types(mut pool: DescriptorPool) -> DescriptorPool {
    let mut file = STANDARD.clone();
    file.message_type.retain(|message| {
        let defined = pool.get_message_by_name(&format!("{STANDARD_PREFIX}{}", message.name()));
        // The remaining types may refer to this one.
        let import = defined
            .as_ref()
            .map(|it| it.parent_file().name().to_owned());
        file.dependency.extend(import);
        defined.is_none()
    });
    // This fails only if the schema uses one of the names for something else. The standard types
    // are then reported as unknown, like any other missing type.
    drop(add_files(&mut pool, vec![file]));
    pool
}
