//! The waits that depend on alarms.

use std::time::Duration;

use trellis_bootstrap::BootstrapError;
use trellis_clock::sleep;
use trellis_domain::NodeName;
use trellis_logs::contains_any;

use super::{NodeLogs, READ_EVERY};
use crate::Journal;

/// The time that a starting node gets after an alarm. Its exit would tell more, and a port conflict leads to another attempt.
const EXIT_WITHIN: Duration = Duration::from_secs(3);

impl NodeLogs {
    /// The result of the `start` of `node`, or the alarm that makes it pointless to wait for that.
    pub(crate) async fn unless_alarm<T>(
        &self,
        journal: &Journal,
        node: &NodeName,
        start: impl Future<Output = Result<T, BootstrapError>>,
    ) -> Result<T, BootstrapError> {
        tokio::select! {
            biased;
            started = start => started,
            alarm = self.await_alarm(journal, Some(node)) => Err(alarm),
        }
    }

    /// Waits until the latest start of `node`, or of any node, has an alarm that is certain to fail the scenario.
    pub(crate) async fn await_alarm(
        &self,
        journal: &Journal,
        node: Option<&NodeName>,
    ) -> BootstrapError {
        let find = || {
            let allowed = journal.all_allowed_alarms()?;
            let readers = self.readers.lock();
            let mut meant = readers
                .iter()
                .filter(|(name, _)| node.is_none_or(|it| it == *name));
            meant.find_map(|(name, reader)| {
                let mut alarms = reader.digest.alarms.iter().skip(reader.earlier);
                let alarm = alarms.find(|it| !contains_any(it, &allowed))?;
                Some((name.clone(), alarm[0].clone()))
            })
        };
        loop {
            let found = find();
            sleep(found.as_ref().map_or(READ_EVERY, |_| EXIT_WITHIN)).await;
            if let Some((node, line)) = found.filter(|it| find().as_ref() == Some(it)) {
                return BootstrapError::Alarm { node, line };
            }
        }
    }
}
