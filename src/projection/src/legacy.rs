//! The interface of release 9009a13, translated to the current one: settings, command lines, routes, query members, metrics and `QueryEngine`.
//!
//! Only entry points use this module. Where the two interfaces contradict each other, the current one applies.

pub(crate) mod command;
pub(crate) mod engine;
pub(crate) mod http;
pub(crate) mod metrics;
pub(crate) mod query;
pub(crate) mod settings;

/// The advice for operations on a single shard.
const NO_SHARDS: &str = "shards cannot be addressed one by one any more; send the request without a shard to any node, which answers for the whole cluster";
/// The advice for rebuilds in place or of a part.
const NO_PARTS: &str = "views cannot be rebuilt in place, for one tenant or for one view any more; run projection rebuild TYPE, which builds all of them while the current ones are served";
