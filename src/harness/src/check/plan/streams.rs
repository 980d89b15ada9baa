//! Streams in a plan: finds a negative assertion that would open its stream after the action.
//!
//! The run applies the same rule to every stream. The check can only refuse a stream that it knows
//! from the application file, and that no earlier step has named.

use std::collections::BTreeSet;

use cucumber::gherkin::Step;
use trellis_requests::{Request, RequestKind};

use super::Planner;
use crate::phrase::{Effect, Meaning, Reads};

#[derive(Default)]
pub(super) struct PlannedStreams {
    /// The requests of earlier steps, as they are written.
    requests: BTreeSet<String>,
    /// Whether a step in Rust may have opened any stream.
    pub(super) is_unknown: bool,
}

impl Planner<'_> {
    /// Call this while `step` is the current step of the windows.
    pub(super) fn follow_streams(&mut self, meaning: &Meaning, step: &Step) {
        for effect in &meaning.effects {
            if let Effect::DeniesMessages(request) = effect
                && let Some((_, action)) = self.windows.start_for_messages().cloned()
                && self.opens_stream(request)
            {
                let message = format!(
                    "this step would open the stream {request} after the step `{action}`, so it would miss the messages that the node has sent by then"
                );
                let help = format!(
                    "open the stream above that step, with `I send {request} to NODE`; to test what a late subscriber gets, write that directly above this step"
                );
                self.advise(step, message, help);
            }
        }
        for effect in &meaning.effects {
            if let Effect::Reads(Reads::Request(request) | Reads::Repeated(request)) = effect {
                self.streams.requests.insert(request.clone());
            }
        }
    }

    /// Whether `written` is certainly a stream that no earlier step has opened.
    fn opens_stream(&self, written: &str) -> bool {
        let Some(app) = self.step_app() else {
            return false;
        };
        let file = app.file();
        let Ok(request) = file.request(written) else {
            return false;
        };
        let mut earlier = self
            .streams
            .requests
            .iter()
            .filter_map(|it| file.request(it).ok());
        !self.streams.is_unknown
            && !self.uncertain
            && file.is_known_stream(&request)
            && !earlier.any(|other| may_be_same(&request, &other))
    }
}

/// Whether two requests may go to the same stream. A template may render to anything.
fn may_be_same(one: &Request, other: &Request) -> bool {
    let target = |request: &Request| match &request.kind {
        RequestKind::Command { line, .. } => Some(line.clone()),
        kind => kind.destination().map(|to| to.path.clone()),
    };
    let (Some(one), Some(other)) = (target(one), target(other)) else {
        return false;
    };
    let beginning = |text: &str| text.split('{').next().unwrap_or_default().to_owned();
    one == other
        || one.contains('{') && other.starts_with(&beginning(&one))
        || other.contains('{') && one.starts_with(&beginning(&other))
}
