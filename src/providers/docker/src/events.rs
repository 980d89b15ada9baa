//! Asks the engine whether it has sent the signal that ended a container.
//!
//! The exit code cannot tell: it is the same after `docker kill` as for a program that kills itself.

use std::{
    pin::pin,
    time::{Duration, SystemTime},
};

use bollard::{Docker, models::ContainerState, query_parameters::EventsOptions};
use futures::StreamExt as _;
use tokio::time::timeout;
use trellis_bootstrap::backend::RunEnd;

/// The longest wait for the event of an end. A busy engine may have dropped it already.
const LISTED_WITHIN: Duration = Duration::from_secs(2);

const SIGINT: i64 = 2;
const SIGQUIT: i64 = 3;
const SIGTERM: i64 = 15;

/// The signal from the engine that explains why `container` has ended in this `state`, if any.
pub(crate) async fn fatal_signal(
    docker: &Docker,
    container: &str,
    state: &ContainerState,
) -> Option<i64> {
    let code = state.exit_code?;
    let started = humantime::parse_rfc3339(state.started_at.as_ref()?).ok()?;
    let since = started.duration_since(SystemTime::UNIX_EPOCH).ok()?;
    let filters = [("container".to_owned(), vec![container.to_owned()])];
    let options = EventsOptions {
        since: Some(format!("{}.{:09}", since.as_secs(), since.subsec_nanos())),
        until: None,
        filters: Some(filters.into()),
    };
    let search = async {
        let mut events = pin!(docker.events(Some(options)));
        loop {
            let event = events.next().await?.ok()?;
            let actor = event.actor?;
            let attributes = actor.attributes?;
            // The filter also matches longer names, such as `web-10` for `web-1`.
            if attributes.get("name")? != container && actor.id? != container {
                continue;
            }
            let signal = attributes.get("signal").and_then(|it| it.parse().ok());
            match (event.action?.as_str(), signal) {
                ("kill", Some(signal)) if explains(signal, code) => return Some(signal),
                ("die", _) => return None,
                _ => {}
            }
        }
    };
    timeout(LISTED_WITHIN, search).await.ok()?
}

/// A signal that only asks for a reload or a thread dump does not excuse a later failure.
fn explains(signal: i64, code: i64) -> bool {
    match signal {
        _ if code == 128 + signal => true,
        SIGTERM => RunEnd::of_code(code).crash.is_none(),
        SIGINT | SIGQUIT => code == 0,
        _ => false,
    }
}
