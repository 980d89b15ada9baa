//! Asks the engine whether another client has stopped or killed a container.
//!
//! The exit code cannot tell: it is the same after `docker kill` as for a program that kills itself.

use std::{
    pin::pin,
    time::{Duration, SystemTime},
};

use bollard::{
    Docker,
    models::{ContainerInspectResponse, ContainerState},
    query_parameters::EventsOptions,
};
use futures::StreamExt as _;
use tokio::time::timeout;
use trellis_bootstrap::backend::RunEnd;

/// The longest wait for the event of an end. A busy engine may have dropped it already.
const LISTED_WITHIN: Duration = Duration::from_secs(2);

const SIGINT: i64 = 2;
const SIGQUIT: i64 = 3;
const SIGTERM: i64 = 15;

/// The signal of another client of the engine that has ended `container`, or had begun to stop it.
///
/// If Trellis has requested the end, `own_stops` is the number of stop signals that it has sent.
pub(crate) async fn foreign_signal(
    docker: &Docker,
    container: &str,
    seen: &ContainerInspectResponse,
    own_stops: Option<usize>,
) -> Option<i64> {
    let state = seen.state.as_ref()?;
    let code = state.exit_code?;
    let mut signals = signals_of_last_start(docker, container, state)
        .await?
        .into_iter();
    match own_stops {
        None => signals.find(|signal| explains(*signal, code)),
        Some(own) => signals
            .filter(|signal| *signal == stop_signal(seen))
            .nth(own),
    }
}

async fn signals_of_last_start(
    docker: &Docker,
    container: &str,
    state: &ContainerState,
) -> Option<Vec<i64>> {
    let started = humantime::parse_rfc3339(state.started_at.as_ref()?).ok()?;
    let since = started.duration_since(SystemTime::UNIX_EPOCH).ok()?;
    let filters = [("container".to_owned(), vec![container.to_owned()])];
    let options = EventsOptions {
        since: Some(format!("{}.{:09}", since.as_secs(), since.subsec_nanos())),
        until: None,
        filters: Some(filters.into()),
    };
    let mut signals = Vec::new();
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
            let signal = attributes
                .get("signal")
                .and_then(|it| it.parse::<i64>().ok());
            match event.action?.as_str() {
                "kill" => signals.extend(signal),
                "die" => return Some(()),
                _ => {}
            }
        }
    };
    let _ = timeout(LISTED_WITHIN, search).await;
    Some(signals)
}

/// The first signal of `docker stop`.
fn stop_signal(seen: &ContainerInspectResponse) -> i64 {
    let name = seen.config.as_ref().and_then(|it| it.stop_signal.as_ref());
    match name.map_or("", |it| it.trim_start_matches("SIG")) {
        "INT" => SIGINT,
        "QUIT" => SIGQUIT,
        other => other.parse().unwrap_or(SIGTERM),
    }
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
