//! Reads that must see every acknowledged write.

use std::{fmt, pin::pin};

use futures::{FutureExt as _, future::join_all};
use parking_lot::Mutex;
use tokio::time::Instant;
use trellis_clock::timeout;
use trellis_macros::async_trait;

use super::delivery::Delivery;
use crate::{
    Context, Plan, StepError, StepResult, Workload,
    kv::{KvSession, Read},
    latency::ANSWER_WITHIN,
    share::Share,
};

/// Writes a key, and then reads it from all running nodes. Each node must return the acknowledged value, or refuse.
///
/// It also fails if no node answers for more than half of the time. The time that a fault explains does not count. A read must also be answered in the end.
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
        let delivery = Delivery::begin(context);
        let kv = context.kv()?;
        let keys = Mutex::new(Vec::new());
        let read = |_| {
            let key = kv.next_key();
            keys.lock().push(key.clone());
            self.write_and_read(kv, key)
        };
        let began = trellis_clock::Instant::now();
        let attended = delivery.attend(context, |_| delivery.after_failures(), read);
        let ((answered, last_error), _attending) = tokio::try_join!(
            self.read_until_stopped(context, &delivery),
            attended.map(Ok)
        )?;
        let problem = if answered == 0 {
            "no read was answered".to_owned()
        } else if !delivery.is_met(Share::HALF) {
            format!(
                "no read was answered for more than half of the time, and no fault explains it; {answered} were answered"
            )
        } else {
            let ended = trellis_clock::Instant::now();
            let confirmed = delivery
                .confirm(context, delivery.after_failures(), read)
                .await;
            confirmed.map_err(|error| kv.too_few_successes(ended, error.to_string()))?;
            // A stale read is no failure to try again.
            for key in keys.into_inner() {
                kv.check_linearizable(Some(&key))?;
            }
            context.note(format!("{self}: {answered} answered, none stale"));
            return Ok(());
        };
        let cause = last_error.unwrap_or_else(|| "a write was not acknowledged".to_owned());
        Err(kv.too_few_successes(began, format!("{problem}; last seen: {cause}")))
    }
}

impl Reads {
    /// Succeeds if any node answers a read of `key`, which is new.
    async fn write_and_read(self, kv: &KvSession, key: String) -> StepResult {
        kv.put(&key, &key).await?;
        let nodes = kv.running();
        let reads = join_all(nodes.iter().map(|node| kv.get(node, &key, self.0))).await;
        let best = reads.into_iter().min_by_key(Result::is_err);
        best.ok_or_else(|| StepError::inconclusive("no node is running"))??;
        Ok(())
    }

    /// Returns the number of answers, and the last refusal since the last acknowledged write.
    async fn read_until_stopped(
        self,
        context: &Context,
        delivery: &Delivery,
    ) -> StepResult<(u64, Option<String>)> {
        let kv = context.kv()?;
        let (mut answered, mut last_error, mut since) = (0, None, Instant::now());
        loop {
            // A new key each time, because a write without an answer may take effect later.
            let key = kv.next_key();
            let written = async {
                let mut written = pin!(kv.put_until_acknowledged(&key, &key));
                // In parts, so that a short fault does not explain a long stall.
                while timeout(ANSWER_WITHIN, &mut written).await.is_err() {
                    delivery.spend(&mut since, false);
                    last_error = None;
                }
            };
            if context.stop.run_until_cancelled(written).await.is_none() {
                delivery.spend(&mut since, false);
                return Ok((answered, last_error));
            }
            let nodes = kv.running();
            let reads = nodes.iter().map(|node| kv.get(node, &key, self.0));
            let before = answered;
            last_error = None;
            for (node, read) in nodes.iter().zip(join_all(reads).await) {
                match read {
                    Ok(_) => answered += 1,
                    Err(refusal) => last_error = Some(format!("{node}: {refusal}")),
                }
            }
            kv.check_linearizable(Some(&key))?;
            // One answer is enough: followers may refuse by design.
            delivery.spend(&mut since, answered > before);
        }
    }
}
