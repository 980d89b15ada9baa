//! The streams that an assertion follows from poll to poll.

use std::sync::atomic::Ordering;

use readable::shortened;
use trellis_apps::{Call, Ending, NodeClient, Response, Reuse, Section, searched_in_body};
use trellis_clock::{Instant, timeout};
use trellis_domain::{NodeName, VerdictKind};
use trellis_requests::{Answer, Request, RequestError};

use super::{Expectation, Outcome, SHOWN_CHARS_MAX, problem};
use crate::view::{ANSWER_WITHIN, Problem, Reading};

/// A request whose response may be an open stream.
pub(super) struct Followed {
    pub(super) call: Call,
    pub(super) ending: Ending,
    last_poll: Option<Judged>,
}

/// The state of a stream at a poll, and the result for it.
struct Judged {
    count: usize,
    revision: usize,
    outcome: Outcome,
}

impl Expectation {
    pub(super) fn follow(
        &self,
        client: &NodeClient,
        reading: &Reading,
    ) -> Result<Followed, Problem> {
        let reuse = match (self.reads_body(&reading.request), self.is_lasting) {
            (false, _) => Reuse::Never,
            (true, false) => Reuse::Current,
            (true, true) => Reuse::Any,
        };
        let (call, ending) = Call::following(
            client,
            &reading.request,
            &reading.variables,
            &self.scope().streams,
            reading.answer_within,
            reuse,
        )
        .map_err(problem)?;
        Ok(Followed {
            call,
            ending,
            last_poll: None,
        })
    }

    /// If the stream of `response` is open, reads on until it ends, but no longer than a poll may take.
    pub fn take_rest_of(&self, response: &Response) -> Option<Ending> {
        let Followed { call, ending, .. } =
            self.streams.lock().remove(response.client.node().name())?;
        if call.is_declared_stream() {
            return None;
        }
        let within = response.request.longest_limit().unwrap_or(ANSWER_WITHIN);
        Some(Box::pin(async move {
            match timeout(within, ending).await {
                Ok(Ok(whole)) => Ok(whole),
                _ => call.so_far().await.expect("the stream has begun"),
            }
        }))
    }

    /// Why a stream may lack the effects of the steps before the assertion, if it was opened too
    /// late.
    pub fn doubt_of_opening(&self) -> Option<String> {
        let window = self.scope().window.as_ref()?;
        let calls = self.calls.lock();
        calls
            .values()
            .find_map(|call| call.doubt_of_opening(window))
    }

    /// Tests the stream that an earlier step has opened to a node that is now down, and so is not
    /// polled. Returns whether the messages that had arrived meet the expectation.
    pub async fn is_met_by_last_messages(&self, client: &NodeClient, reading: &Reading) -> bool {
        let Ok(Followed { call, .. }) = self.follow(client, reading) else {
            return false;
        };
        let Some(messages) = call.so_far().await else {
            return false;
        };
        let outcome = self.judge(&call, Instant::now(), messages).await;
        self.is_met(call.request(), &outcome)
    }

    /// How a stream has ended, if one has done so without meeting it.
    pub fn end_of_stream(&self) -> Option<String> {
        let settled = self.settled.lock();
        settled.iter().find_map(|(node, outcome)| {
            let (_, text) = outcome.as_ref().err()?;
            Some(format!("{node}: {text}"))
        })
    }

    /// Waits until [`Expectation::end_of_stream`] has a result.
    pub async fn stream_ends(&self) -> String {
        loop {
            if let Some(end) = self.end_of_stream() {
                return end;
            }
            self.has_settled.notified().await;
        }
    }

    /// Whether the stream of `node` has ended for good without meeting it.
    pub(crate) fn has_overflowed(&self, node: &NodeName) -> bool {
        self.settled.lock().get(node).is_some_and(Result::is_err)
    }

    /// Judges the messages so far, and keeps their stream if it is of further use.
    pub(super) async fn judge_open(&self, mut stream: Followed, begun: Instant) -> Outcome {
        let call = &stream.call;
        let node = call.client.node().name().clone();
        let count = call.message_count().unwrap_or_default();
        let revision = call.revision();
        let searched = self.searched_text(call.request());
        let judge = async |response: Option<_>| {
            self.judge(call, begun, response.expect("the stream has begun"))
                .await
        };
        let outcome = match stream.last_poll.take() {
            Some(last) if last.revision == revision => last.outcome,
            _ if self.is_lasting => judge(self.period(call).await).await,
            Some(last)
                if last.outcome.is_ok() && self.reads_only_new && !call.request().has_filter() =>
            {
                // A text may span events.
                let overlap_bytes = searched.map_or(0, str::len);
                match judge(call.since(last.count, overlap_bytes).await).await {
                    Ok(answer) if !answer.is_success => Ok(answer),
                    // Later steps need all messages, and so does the reason for a doubt.
                    _ => judge(call.so_far().await).await,
                }
            }
            _ => judge(call.so_far().await).await,
        };
        let is_met = self.is_met(call.request(), &outcome);
        if is_met && self.reads_only_new && !call.request().has_filter() && !self.is_lasting {
            self.settle(&node, &outcome);
        }
        // Only a new request can bring another status or other headers.
        let has_good_status = matches!(call.stream_begins().await, 200..300);
        if is_met || has_good_status && self.reads_body(call.request()) {
            stream.last_poll = Some(Judged {
                count,
                revision,
                outcome: outcome.clone(),
            });
            self.streams.lock().insert(node, stream);
        }
        outcome
    }

    /// The messages that an assertion about a period judges.
    async fn period(&self, call: &Call) -> Option<Result<Response, RequestError>> {
        if !call.has_stream() {
            return None;
        }
        let node = call.client.node().name();
        let known = self.skipped.lock().get(node).copied();
        let skipped = match known {
            Some(skipped) => skipped,
            None => self.count_skipped(call).await.unwrap_or_default(),
        };
        self.skipped.lock().insert(node.clone(), skipped);
        call.cut_to(skipped..usize::MAX).await
    }

    /// How many messages from before the window an assertion about a period leaves out.
    ///
    /// Like a log line, a forbidden message from before the window does not count. But the scenario
    /// must have waited for that message, or any harmless `When` would hide an unexpected one.
    async fn count_skipped(&self, call: &Call) -> Option<usize> {
        let prohibition = self.condition.as_ref()?;
        let forbids_messages = if self.is_forbidden {
            self.reads_only_new
        } else {
            prohibition.forbids_messages()
        };
        if !forbids_messages || call.request().has_filter() {
            return None;
        }
        let all = call.cut_off().await?.ok()?;
        let older = all.count_before(self.scope().window.as_ref()?);
        let forbidden = if self.is_forbidden {
            prohibition.wanted_messages()
        } else {
            prohibition.forbidden_messages()
        };
        let mut waits = call.awaited();
        waits.retain(|wait| match (wait.wanted_messages(), &forbidden) {
            (Some(wanted), Some(forbidden)) => wanted.includes(forbidden),
            _ => false,
        });
        // A bisection finds the forbidden messages without running a filter for each message.
        let mut suspects = Vec::from_iter((older > 0).then_some(0..older));
        while let Some(range) = suspects.pop() {
            let part = call.cut_to(range.clone()).await?.ok()?;
            let outcome = self.answer_for(&part).await;
            outcome.as_ref().ok()?;
            if !self.is_refuted(&outcome) {
                continue;
            }
            if range.len() > 1 {
                let middle = range.start.midpoint(range.end);
                suspects.extend([range.start..middle, middle..range.end]);
                continue;
            }
            let mut is_awaited = false;
            for wait in &waits {
                is_awaited |= all.is_wanted_by(range.start, wait).await;
            }
            if !is_awaited {
                self.has_older_breach.store(true, Ordering::Relaxed);
                return None;
            }
        }
        Some(older)
    }

    /// Whether the `outcome` for one node counts against an assertion about a period.
    fn is_refuted(&self, outcome: &Outcome) -> bool {
        match outcome {
            Ok(answer) if self.is_forbidden => answer.is_success,
            Ok(answer) => !self.needs_denials && !answer.is_success,
            Err(_) => false,
        }
    }

    /// Judges a stream that has ended with `error`. Its complete messages can still decide the
    /// result.
    pub(super) async fn judge_cut(
        &self,
        call: &Call,
        begun: Instant,
        error: RequestError,
    ) -> Outcome {
        let messages = if self.is_lasting {
            self.period(call).await
        } else {
            call.so_far().await
        };
        let Some(messages) = messages else {
            return self.judge(call, begun, Err(error)).await;
        };
        let has_status = messages.as_ref().is_ok_and(Response::has_last_status);
        let mut outcome = self.judge(call, begun, messages).await;
        let reads_body = self.reads_body(call.request());
        if has_status && !reads_body && !self.is_lasting && self.condition.is_some() {
            return outcome;
        }
        // A stream that has ended shows nothing about the rest of a period, or about the present.
        let is_decided = if self.is_lasting {
            reads_body && self.is_refuted(&outcome)
        } else {
            self.is_met(call.request(), &outcome) && (reads_body || !call.is_declared_stream())
        };
        if !is_decided {
            let (Ok(Answer { text: seen, .. }) | Err((_, seen))) = outcome;
            let seen = seen.strip_suffix(&format!("; {error}")).unwrap_or(&seen);
            let seen = shortened(seen, 2 * SHOWN_CHARS_MAX);
            let cause = readable::in_one_line(&error);
            outcome = Err((
                VerdictKind::Inconclusive,
                format!("{cause}; before that, {seen}"),
            ));
        }
        // A new stream would lack these messages, or pass the limit again.
        let is_final = self.is_lasting || matches!(error, RequestError::StreamEnded(_));
        if (is_decided || is_final) && (reads_body || call.is_declared_stream()) {
            self.settle(call.client.node().name(), &outcome);
        }
        outcome
    }

    fn settle(&self, node: &NodeName, outcome: &Outcome) {
        self.settled.lock().insert(node.clone(), outcome.clone());
        self.has_settled.notify_one();
    }

    fn reads_body(&self, request: &Request) -> bool {
        match &self.condition {
            Some(condition) => Section::of(&condition.value) == Some(Section::Body),
            None => !self.is_about_status(request),
        }
    }

    fn searched_text(&self, request: &Request) -> Option<&str> {
        searched_in_body(self.condition.as_ref()?, request)
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use tokio::{io::AsyncWriteExt as _, net::TcpListener};
    use trellis_domain::{Endpoint, NodeInventory, NodeSighting, Origin};

    use super::*;
    use crate::quantifier::Quantifier;
    use trellis_apps::{AppFile, FileApp};
    use trellis_requests::Variables;

    fn client_of(listener: &TcpListener) -> NodeClient {
        let listed_in = "test".to_owned();
        let mut sighting = NodeSighting::new("A".parse().unwrap(), Origin::External { listed_in });
        let url = format!("http://{}", listener.local_addr().unwrap());
        sighting
            .endpoints
            .insert(Endpoint::new("http".parse().unwrap(), &url).unwrap());
        let mut inventory = NodeInventory::default();
        inventory.merge([sighting]).unwrap();
        let file = AppFile::parse(Path::new("app.toml"), "image = 'i'\nports.http = 80").unwrap();
        FileApp::new(file).client(inventory.nodes().next().unwrap())
    }

    #[tokio::test]
    async fn a_poll_reads_only_the_new_events() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let client = client_of(&listener);
        let reading = Reading::new(Request::parse("GET /").unwrap(), Variables::new(), None);
        let condition = "/ containing lost".parse().unwrap();
        let expectation = Expectation::new(Some(condition), &Quantifier::Every);
        let poll = || expectation.poll(&client, &reading);
        let poll_until = async |text: &str| while !poll().await.unwrap().text.contains(text) {};

        let serve = async {
            let (mut stream, _) = listener.accept().await.unwrap();
            stream.readable().await.unwrap();
            let head = "HTTP/1.1 200 OK\r\nContent-Type: text/event-stream\r\n\r\n";
            let text = format!("{head}{}data: early\n\n", "data: 7\n\n".repeat(5_000));
            stream.write_all(text.as_bytes()).await.unwrap();
            stream
        };
        let (mut stream, ()) = tokio::join!(serve, poll_until("early"));
        stream.write_all(b"data: late\n\n").await.unwrap();
        poll_until("late").await;
        let read = expectation.take_unmet().remove(0).response.unwrap();
        assert!(read.answer.text.len() < 500);

        poll().await.unwrap();
        assert!(expectation.take_unmet()[0].response.is_none());
    }
}
