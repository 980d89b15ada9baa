//! The calls of a server to its source, and the wait for files.

use std::{
    future::{pending, poll_fn},
    panic::{AssertUnwindSafe, catch_unwind},
    pin::pin,
    sync::{Arc, atomic::Ordering},
    task::Poll,
    time::Duration,
};

use readable::panic_text;
use tokio::{sync::watch, time::sleep};

use super::{refusal::Refusal, state::CfgsyncServerState};
use crate::{ConfigResolution, NodeArtifactsPayload, NodeRegistration, NotReady};

/// The pause after a change, for each waiting request.
///
/// A source may change with each registration. Without the pause, 10,000 waiting requests would each ask it 10,000 times.
const PAUSE_PER_REQUEST: Duration = Duration::from_micros(10);

impl CfgsyncServerState {
    pub(super) async fn register(&self, node: NodeRegistration) -> Result<(), Refusal> {
        let identifier = node.identifier.clone();
        let outcome = catch_panic(self.source.register(node)).await;
        outcome.map_err(|panic| Refusal::failed("register", &identifier, &panic))??;
        Ok(())
    }

    /// The files of a node, after waiting for them for at most `wait`.
    pub(super) async fn files(
        &self,
        node: &NodeRegistration,
        wait: Duration,
    ) -> Result<Arc<NodeArtifactsPayload>, Refusal> {
        // A source needs time to make files even if the request does not wait for other nodes.
        let (changes, within) = if wait.is_zero() {
            (None, self.limits.hold_max)
        } else {
            (Some(self.source.changes()), wait)
        };
        let mut last = None;
        let resolution = tokio::select! {
            biased;
            resolution = self.resolve(node, changes, &mut last) => Some(resolution?),
            () = sleep(within) => None,
            () = self.shutdown() => None,
        };
        let not_ready = match resolution {
            Some(ConfigResolution::Ready(ready)) => return Ok(ready),
            Some(ConfigResolution::Missing(message)) => return Err(Refusal::unknown_node(message)),
            Some(ConfigResolution::NotReady(not_ready)) => not_ready,
            None => last.unwrap_or_else(|| self.source.overview().into()),
        };
        Err(Refusal::not_ready(not_ready.to_string()))
    }

    /// Asks the source. With `changes`, asks again after each change while the files are not ready, and keeps the reason in `last`.
    async fn resolve(
        &self,
        node: &NodeRegistration,
        mut changes: Option<watch::Receiver<u64>>,
        last: &mut Option<NotReady>,
    ) -> Result<ConfigResolution, Refusal> {
        loop {
            let resolution = catch_panic(self.source.resolve(node)).await;
            let resolution = resolution
                .and_then(|result| result.map_err(|error| readable::in_one_line(&*error)))
                .map_err(|cause| Refusal::failed("make the files of", &node.identifier, &cause))?;
            match (resolution, &mut changes) {
                (ConfigResolution::NotReady(reason), Some(changes)) => {
                    *last = Some(reason);
                    self.next_change(changes).await;
                }
                (resolution, _) => return Ok(resolution),
            }
        }
    }

    async fn next_change(&self, changes: &mut watch::Receiver<u64>) {
        if changes.changed().await.is_err() {
            // The source will not change again.
            pending::<()>().await;
        }
        let held = self.held.load(Ordering::Relaxed);
        let pause = PAUSE_PER_REQUEST.saturating_mul(held.try_into().unwrap_or(u32::MAX));
        // The timer has no finer resolution.
        if pause >= Duration::from_millis(1) {
            sleep(pause).await;
            changes.mark_unchanged();
        }
    }

    async fn shutdown(&self) {
        match self.running.clone() {
            Some(mut running) => drop(running.changed().await),
            None => pending().await,
        }
    }
}

/// Awaits code of an application, and returns the message of its panic as an error.
async fn catch_panic<T>(future: impl Future<Output = T>) -> Result<T, String> {
    let mut future = pin!(future);
    let caught =
        poll_fn(
            |context| match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(context))) {
                Ok(polled) => polled.map(Ok),
                Err(panic) => Poll::Ready(Err(panic)),
            },
        );
    caught
        .await
        .map_err(|panic| format!("panic: {}", panic_text(&*panic)))
}
