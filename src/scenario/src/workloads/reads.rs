//! Reads that must see every acknowledged write.

use std::fmt;

use async_trait::async_trait;
use futures::future::join_all;

use crate::{Context, Plan, StepError, StepResult, Workload, kv::Read};

/// Writes a key, and then reads it from all running nodes. Each node must return the acknowledged value, or refuse.
#[derive(Debug, Clone, Copy)]
pub struct Reads(Read);

impl Reads {
    /// Reads with this consistency, for which the application promises that they are never stale.
    pub fn after_writes(consistency: Read) -> Self {
        Self(consistency)
    }
}

impl fmt::Display for Reads {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("reads after writes")
    }
}

#[async_trait]
impl Workload for Reads {
    fn plan(&self, plan: &mut Plan) {
        plan.require_kv(self);
    }

    async fn run(&self, context: &Context) -> StepResult {
        let kv = context.kv()?;
        let mut answered = 0;
        loop {
            // A new key each time, because a write without an answer may take effect later.
            let key = kv.next_key();
            let written = kv.put_until_acknowledged(&key, &key);
            if context.stop.run_until_cancelled(written).await.is_none() {
                break;
            }
            let nodes = context.cluster.running();
            let reads = nodes.iter().map(|node| kv.port().get(node, &key, self.0));
            for (node, read) in nodes.iter().zip(join_all(reads).await) {
                match read {
                    Ok(Some(value)) if value == key => answered += 1,
                    Ok(value) => {
                        return Err(StepError::new(format!(
                            "stale read: {node} returned {value:?} for {key} after its write was acknowledged"
                        )));
                    }
                    Err(_refused) => {}
                }
            }
        }
        if answered == 0 {
            return Err(StepError::new("no read was answered"));
        }
        context
            .cluster
            .journal()
            .note(format!("{self}: {answered} answered, none stale"));
        Ok(())
    }
}
