//! Writes: clients that write new keys all the time.

use std::fmt;

use futures::future::join_all;
use tokio::{sync::watch, time::Instant};
use trellis_macros::async_trait;
use trellis_settings::Limit;

use super::delivery::Delivery;
use crate::{Context, Plan, StepResult, Workload, kv::WriteCounts, share::Share};

/// Clients that each write new keys, one after the other. After a failure a client waits for a leader.
///
/// It fails if writes fail for more than half of the time. The time that a fault explains does not count. A write must also succeed in the end.
#[derive(Debug, Clone, Copy)]
pub struct Writes {
    clients: usize,
}

impl Writes {
    /// Writes by this many clients.
    pub fn by_clients(clients: usize) -> Self {
        Self { clients }
    }
}

impl fmt::Display for Writes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "writes by {} clients", self.clients)
    }
}

#[async_trait]
impl Workload for Writes {
    fn plan(&self, plan: &mut Plan) {
        plan.require_kv(self);
        plan.require_limit(self, Limit::CLIENTS, self.clients);
        if self.clients == 0 {
            plan.refuse(format!("{self}: it needs a client"));
        }
    }

    async fn run(&self, context: &Context) -> StepResult {
        let kv = context.kv()?;
        let began = trellis_clock::Instant::now();
        let (counts, counted) = watch::channel(WriteCounts::default());
        let clients = async move {
            join_all((0..self.clients).map(|_| kv.write_until(&context.stop, &counts))).await;
        };
        let delivery = Delivery::begin(context);
        let write = |_| async move {
            let key = kv.next_key();
            Ok(kv.put(&key, &format!("value of {key}")).await?)
        };
        let attended = delivery.attend(context, |_| delivery.after_failures(), write);
        let (.., _attending) = tokio::join!(clients, measure(counted.clone(), &delivery), attended);
        let WriteCounts {
            acknowledged,
            failed,
        } = *counted.borrow();
        context.note(format!(
            "{self}: {acknowledged} acknowledged, {failed} failed"
        ));
        if acknowledged == 0 {
            let problem = format!("no write was acknowledged; {failed} failed");
            return Err(kv.too_few_successes(began, problem));
        }
        if !delivery.is_met(Share::HALF) {
            return Err(kv.too_few_successes(began,
                format!(
                    "writes failed for more than half of the time, and no fault explains it; {acknowledged} were acknowledged, {failed} failed"
                ),));
        }
        let recovery = delivery.after_failures();
        let ended = trellis_clock::Instant::now();
        let confirmed = delivery.confirm(context, recovery, write).await;
        confirmed.map_err(|error| kv.too_few_successes(ended, error.to_string()))
    }
}

/// Counts the time before each acknowledged write as a success, and the time before each failure as a failure. Ends with the clients.
async fn measure(mut counts: watch::Receiver<WriteCounts>, delivery: &Delivery) {
    let (mut since, mut before) = (Instant::now(), 0);
    while counts.changed().await.is_ok() {
        let acknowledged = counts.borrow_and_update().acknowledged;
        delivery.spend(&mut since, acknowledged > before);
        before = acknowledged;
    }
}
