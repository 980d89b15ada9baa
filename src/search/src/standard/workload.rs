//! What all standard scenarios do before their faults, and claim after them.

use trellis_scenario::kv::Isolation;

use super::Promises;
use crate::subject::System;

pub(super) const NOTHING_LOST: &str = "no acknowledged write is lost";
/// Several pages, so that a power loss can tear a write and a snapshot takes several messages.
const LARGEST_VALUE_KIB: u32 = 20;

#[derive(Default)]
pub(super) struct Workload {
    pub(super) has_keys: bool,
    /// The step that sets the size of values, which must come before all writes.
    pub(super) size: Option<String>,
    /// The steps that start the clients and the writer.
    pub(super) steps: Vec<String>,
    pub(super) claims: Vec<String>,
    /// The step that writes before the faults, and again after them, since a recovery may do its harm only with the next writes.
    pub(super) write: Option<&'static str>,
}

impl Workload {
    pub(super) fn of(system: &System, promises: &Promises) -> Result<Self, String> {
        if system.clients.is_empty() && promises.consistency.is_none() {
            if system.has_checks && !promises.during.is_empty() {
                return Ok(Self::default());
            }
            return Err("its promises need a [client] table, or else `checks` and the requests of `promises.during`".to_owned());
        }
        let has = |shared: &str| system.clients.iter().any(|it| it == shared);
        let (shared, claim) = match promises.consistency.as_deref() {
            None => (system.clients.first().map_or("keys", String::as_str), None),
            Some("linearizable") => ("keys", Some("the history is linearizable".to_owned())),
            Some("consistent logs") => ("logs", Some("the logs are consistent".to_owned())),
            Some("no doubled messages") => {
                let shared = if has("queues") { "queues" } else { "logs" };
                (shared, Some("no message is doubled".to_owned()))
            }
            Some(level) => {
                level.parse::<Isolation>().map_err(|problem| {
                    format!(r#"`promises.consistency` is not "linearizable", "consistent logs" or "no doubled messages", and is an {problem}"#)
                })?;
                ("lists", Some(format!("the transactions are {level}")))
            }
        };
        if !has(shared) {
            return Err(format!(
                "its promises need clients for {shared}, which its [client] table lacks; add those requests, or change `promises.consistency`"
            ));
        }
        let has_keys = shared == "keys";
        if promises.largest_value_kib.is_some() && !has_keys {
            return Err(format!(
                "`promises.largest_value_kib` is for keys, not for {shared}"
            ));
        }
        if promises.write_once && (!has_keys || claim.is_some()) {
            return Err(
                "`promises.write_once` is for keys without `consistency`, whose clients overwrite them; remove one of the two".to_owned(),
            );
        }
        let kib = promises.largest_value_kib.unwrap_or(LARGEST_VALUE_KIB);
        let has_large_values = has_keys && kib > 0;
        let clients = (2 * system.nodes.len()).max(3);
        let work = match shared {
            "keys" if claim.is_none() => None,
            "keys" => Some("reading and writing 4 keys"),
            "lists" => Some("running transactions on 4 keys"),
            "logs" => Some("sending to and polling 2 logs"),
            "queues" => Some("enqueuing to and dequeuing from 2 queues"),
            other => return Err(format!("there is no standard scenario for {other}")),
        };
        let mut steps = Vec::from_iter(work.map(|it| format!("{clients} clients keep {it}")));
        let writer = if promises.write_once {
            "I keep writing"
        } else {
            "I keep writing, and overwrite or delete earlier keys"
        };
        steps.extend(has_keys.then(|| writer.to_owned()));
        Ok(Self {
            has_keys,
            size: has_large_values.then(|| format!("the written values have up to {kib} KiB")),
            steps,
            write: Some("I write 10 times, for at most 30 seconds"),
            claims: [NOTHING_LOST.to_owned()].into_iter().chain(claim).collect(),
        })
    }
}
