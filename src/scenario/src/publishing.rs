//! Publishing: sends the events of a run to a server while the run writes them. The composition root supplies the publisher.

use std::time::Duration;

use tokio::task::JoinHandle;
use trellis_clock::timeout;

use crate::{StepError, StepResult};

/// How long the last events may take after the run.
const PUBLISHED_WITHIN: Duration = Duration::from_secs(10);

/// The publisher of one run, in the background.
pub struct Publishing(JoinHandle<StepResult>);

impl Publishing {
    /// Spawns `publishing`, which must return after the last event of the run. `report` shows its error.
    pub fn begin(
        publishing: impl Future<Output = StepResult> + Send + 'static,
        report: impl FnOnce(&StepError) + Send + 'static,
    ) -> Self {
        Self(tokio::spawn(async move {
            let published = publishing.await;
            let published =
                published.map_err(|error| error.within("cannot publish the events of the run"));
            if let Err(error) = &published {
                // At once: the run may take hours.
                report(error);
            }
            published
        }))
    }

    /// Waits for the last events.
    ///
    /// # Errors
    /// Events that were not published.
    pub async fn end(self) -> StepResult {
        match timeout(PUBLISHED_WITHIN, self.0).await {
            Ok(published) => published?,
            Err(_) => Err(StepError::environment(format!(
                "the server did not accept all events of the run within {PUBLISHED_WITHIN:?} of its end"
            ))),
        }
    }
}
