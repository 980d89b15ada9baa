//! `trellis explore` and `trellis crash-test`: connects a search to the screen, the signals and the exit code.

use std::sync::Arc;

use tokio_util::sync::CancellationToken;
use trellis_search::{Ending, SearchError, Surroundings};
use trellis_settings::RunSettings;

use super::{
    OUT, StateArguments, block_on,
    console::{Console, print_progress, print_result},
    exit::{FAILED, Failure, INTERRUPTED},
    signals::cancel_on_signal,
};

pub(crate) fn run(
    state: &StateArguments,
    search: impl AsyncFnOnce(Surroundings) -> Result<Ending, SearchError>,
) -> Result<(), Failure> {
    let interrupt = CancellationToken::new();
    let surroundings = Surroundings {
        out: state.settings()?.out.unwrap_or_else(|| OUT.into()),
        state_folder: state.folder()?,
        state: state.state.clone(),
        config: state.config.clone(),
        variables: RunSettings::from_environment()?,
        interrupt: interrupt.clone(),
        progress: |text| print_progress(text),
    };
    block_on(async {
        cancel_on_signal(interrupt.clone(), Arc::new(Console::new(false)))?;
        let ending = Box::pin(search(surroundings)).await;
        match ending.map_err(|error| Failure::usage(error.to_string()))? {
            Ending::Clean(text) | Ending::Found(text) if interrupt.is_cancelled() => {
                Err(Failure::new(INTERRUPTED, text))
            }
            Ending::Clean(text) => print_result(text),
            Ending::Found(text) => Err(Failure::new(FAILED, text)),
        }
    })?
}
