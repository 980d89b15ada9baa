//! Tries the request of `--during` twice before a search, while no client works.

use super::{
    names::is_in_data,
    plan::{Aim, LIST, named},
};
use crate::{SearchError, error::Extent, trial::Trials, verdict::Verdict};

/// Sets [`Template::request_again`](crate::scenario::Template::request_again), if the request succeeds both times.
///
/// # Errors
/// The request makes no call in the data folder, so that all its crash points would be those of the clients.
pub(crate) async fn try_request(trials: &Trials, seed: u64) -> Result<(), SearchError> {
    let Some(Aim {
        node,
        request: Some(request),
    }) = Aim::of(trials)
    else {
        return Ok(());
    };
    let template = &trials.template;
    let send = format!("I send {request} to {}", named(&node));
    let list = format!("{LIST} {}", named(&node));
    let mut steps = template.steps_until_quiet();
    steps.extend([&list, &send, &list, &send].map(String::as_str));
    let feature = template.ending_with(&format!("When {}", steps.join("\nAnd ")));
    let phase = trellis_sessions::Trial::Searching;
    let ended = trials.run_feature(&feature, seed, phase, &trials.interrupt);
    let record = ended.await?.record;
    // The runs without a fault will say why it has not got that far.
    let Some((_, listed)) = record.calls.get(1) else {
        return Ok(());
    };
    if !listed.calls.iter().any(|it| is_in_data(&it.pattern)) {
        return Err(without_calls(&request));
    }
    match record.verdict {
        Verdict::Passed => drop(template.request_again.set(send)),
        Verdict::Interrupted => {}
        _ => trials.say_once(&format!(
            "note: {request} fails when it is sent twice, so it is not sent again after a crash"
        )),
    }
    Ok(())
}

pub(super) fn without_calls(request: &str) -> SearchError {
    let request = readable::line(request);
    let text = format!(
        "there is no crash point: the node made no call in its data folder before it answered {request}"
    );
    SearchError::new(text).affecting(Extent::Coverage)
}
