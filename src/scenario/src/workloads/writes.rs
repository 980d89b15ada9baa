//! Writes: clients that write new keys all the time.

use std::fmt;

use async_trait::async_trait;
use futures::future::join_all;
use tokio::sync::watch;

use crate::{Context, Plan, StepError, StepResult, Workload, kv::WriteCounts};

/// Clients that each write new keys, one after the other. After a failure a client waits for a leader.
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
    }

    async fn run(&self, context: &Context) -> StepResult {
        let kv = context.kv()?;
        let (counts, counted) = watch::channel(WriteCounts::default());
        let clients = (0..self.clients).map(|_| kv.write_until(&context.stop, &counts));
        join_all(clients).await;
        let WriteCounts {
            acknowledged,
            failed,
        } = *counted.borrow();
        let journal = context.cluster.journal();
        journal.note(format!(
            "{self}: {acknowledged} acknowledged, {failed} failed"
        ));
        if acknowledged == 0 {
            return Err(StepError::new(format!(
                "no write was acknowledged; {failed} failed"
            )));
        }
        Ok(())
    }
}
