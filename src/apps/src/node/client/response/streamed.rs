//! A response that is a stream: its last messages, and what its messages so far can prove.

use std::ops::Range;

use reqwest::StatusCode;
use trellis_clock::Instant;
use trellis_requests::{
    Condition, DONE_WITHIN, Extent, Received, RequestError, json::Value, messages::Messages,
};

use super::{Response, searched_in_body};

const OPEN: &str = "the stream is still open, so more messages may follow; wait for one, or judge a period with `for 2 seconds, ..` or after `I close`";
const UNCONNECTED: &str = "the command has printed no message, so it may not be connected, or may buffer its output; first wait for a message that shows its connection";
const INTERRUPTED: &str = "its node is paused, or has been down since the stream was opened, so messages may be missing; close the stream, and open a new one";
const SECOND: &str = "this is a new connection, since an earlier step has opened the stream with other headers or by its name; to keep one stream, or one for each user, name each request in the application file, with `stream = true`";
const OUTDATED: &str = "that already held for the messages which an earlier step has read, before the end of the call or a restart of its node; to ask the node again, write `I close` first";

/// The steps whose effects an assertion is about.
#[derive(Debug, Clone)]
pub struct Window {
    /// The moment before the first of those steps.
    pub start: Instant,
    /// The text of that step.
    pub step: String,
}

impl Response {
    /// Its status, or that with which the node has ended its stream.
    pub fn status(&self) -> i32 {
        self.received.last_status.unwrap_or(self.answer.status)
    }

    /// Whether the node has ended its stream with a status.
    pub fn has_last_status(&self) -> bool {
        self.received.last_status.is_some()
    }

    /// Why its status is unknown, if it is that of a gRPC call that the node has not ended.
    pub fn doubt_of_status(&self) -> Option<String> {
        let is_pending = self.is_list() && !self.has_last_status() && self.request.is_grpc();
        is_pending.then(|| "a gRPC call has no status until its node ends it".to_owned())
    }

    /// Whether it is the list of the messages of a stream.
    pub fn is_list(&self) -> bool {
        self.received.messages.is_some()
    }

    /// If it is a stream, its last events in about `chars_max` characters, masked.
    pub fn last_events(&self, chars_max: usize) -> Option<String> {
        Some(self.masked(&self.received.messages.as_ref()?.shown(chars_max)))
    }

    /// The text that `condition` looks for in its events, if it is a stream and `condition` is such a search.
    pub(super) fn searched_in_events<'a>(&self, condition: &'a Condition) -> Option<&'a str> {
        searched_in_body(condition, &self.request).filter(|_| self.is_list())
    }

    /// Why a message that it lacks may have been sent all the same.
    pub fn doubt_of_connection(&self) -> Option<String> {
        let has_gap = matches!(
            self.received.extent,
            Extent::Unconnected | Extent::Interrupted | Extent::Second
        );
        self.doubt_of_rest().filter(|_| has_gap)
    }

    /// Why its body refutes nothing, if more of that may follow.
    pub fn doubt_of_rest(&self) -> Option<String> {
        doubt_of(&self.received.extent)
    }

    /// Why a header that it lacks may still arrive, if it is a gRPC call without its trailers.
    pub fn doubt_of_headers(&self) -> Option<String> {
        let is_open = self.doubt_of_status().is_some() && self.received.extent != Extent::Whole;
        is_open.then(|| "a gRPC call may send more metadata until its node ends it".to_owned())
    }

    /// The number of its messages that had arrived before `window` began.
    pub fn count_before(&self, window: &Window) -> usize {
        self.received
            .messages
            .as_ref()
            .map_or(0, |all| all.count_before(window.start))
    }

    /// Why the messages that meet `condition` do not show an effect of the steps in `window`.
    pub async fn doubt_of_window(&self, condition: &Condition, window: &Window) -> Option<String> {
        let older = self.count_before(window);
        (older > 0 && self.is_met_only_by_older(condition, older).await).then(|| {
            format!(
                "no such message has arrived since the step `{}`, and the condition already held before it; if you mean an earlier message, wait for it above that step",
                window.step
            )
        })
    }

    /// Whether the message at `index` is one that a wait with this `condition` has looked for.
    pub async fn is_wanted_by(&self, index: usize, condition: &Condition) -> bool {
        let Some(all) = &self.received.messages else {
            return false;
        };
        if condition.names_one_message() {
            return all.is_named_by(index, condition.value.pointer().unwrap_or_default());
        }
        // A count may need several messages, so it is enough that this one changes the result.
        let with = self.result_for(condition, index..index + 1).await;
        with.is_some() && with != self.result_for(condition, 0..0).await
    }

    /// Why its messages do not prove `condition`, which they meet.
    pub(super) async fn doubt_of_messages(&self, condition: &Condition) -> Option<String> {
        // A condition that holds without any message is a negative assertion.
        if self.received.extent != Extent::Whole
            && self.searched_in_events(condition).is_none()
            && self.would_meet(condition, 0..0).await
        {
            return self.doubt_of_rest();
        }
        let outdated = self.received.outdated?;
        self.is_met_only_by_older(condition, outdated)
            .await
            .then(|| OUTDATED.to_owned())
    }

    /// Whether the first `older` messages meet `condition`, and the others by themselves do not.
    async fn is_met_only_by_older(&self, condition: &Condition, older: usize) -> bool {
        let count = self.received.messages.as_ref().map_or(0, Messages::count);
        let older = older.min(count);
        self.would_meet(condition, 0..older).await
            && !self.would_meet(condition, older..count).await
    }

    /// Whether `condition` would hold if only the messages in `range` had arrived.
    async fn would_meet(&self, condition: &Condition, range: Range<usize>) -> bool {
        let result = self.result_for(condition, range).await;
        result.is_some_and(|(_, holds)| holds)
    }

    /// The value that `condition` would find in the messages in `range`, and whether it would hold.
    async fn result_for(
        &self,
        condition: &Condition,
        range: Range<usize>,
    ) -> Option<(Option<Value>, bool)> {
        let messages = self.received.messages.as_ref()?.only(range);
        let received =
            Received::of_messages(StatusCode::OK, self.received.headers.clone(), messages);
        let other = Self::read(&self.client, &self.request, received, DONE_WITHIN)
            .await
            .ok()?;
        let found = other.tested_part(condition).await.ok()?.value;
        let holds = other.meets(condition, found.as_ref());
        Some((found, holds))
    }
}

/// Why a body of this `extent` refutes nothing.
pub(in crate::node::client) fn doubt_of(extent: &Extent) -> Option<String> {
    match extent {
        Extent::Whole => None,
        Extent::Open => Some(OPEN.to_owned()),
        Extent::Ended(end) => Some(RequestError::StreamEnded(end.clone()).to_string()),
        Extent::Interrupted => Some(INTERRUPTED.to_owned()),
        Extent::Unconnected => Some(UNCONNECTED.to_owned()),
        Extent::Second => Some(SECOND.to_owned()),
        Extent::Late(step) => Some(format!(
            "the stream was only opened after the step `{step}`, so it has missed any message that the node sent before then; open it above that step with `I send`, or directly above this one if you test a late subscriber"
        )),
    }
}
