//! The streams of events that a wait follows from poll to poll.

use node_http::BodyError;
use readable::shortened;
use trellis_apps::{Call, Ending, NodeClient, Response, Reuse, Section, searched_in_body};
use trellis_clock::{Instant, timeout};
use trellis_domain::{NodeName, VerdictKind};
use trellis_requests::{Answer, Request, RequestError};

use super::{Expectation, Outcome, SHOWN_CHARS_MAX, problem};
use crate::view::{ANSWER_WITHIN, Problem, Reading};

/// How much of the searched events a poll reads again, so that reports can show the last events.
const OVERLAP_BYTES: usize = 4_000;

/// A request whose response may be an open stream.
pub(super) struct Followed {
    pub(super) call: Call,
    pub(super) ending: Ending,
    /// The number of its events at the last poll, and the result for them.
    judged: Option<(usize, Outcome)>,
}

impl Followed {
    pub(super) fn new(
        client: &NodeClient,
        reading: &Reading,
        reuse: Reuse,
    ) -> Result<Self, Problem> {
        let within = reading.answer_within;
        let following =
            Call::following(client, &reading.request, &reading.variables, within, reuse);
        let (call, ending) = following.map_err(problem)?;
        Ok(Self {
            call,
            ending,
            judged: None,
        })
    }
}

impl Expectation {
    /// If the stream of `response` is open, reads on until it ends, but no longer than a poll may take.
    pub fn take_rest_of(&self, response: &Response) -> Option<Ending> {
        let Followed { call, ending, .. } =
            self.streams.lock().remove(response.client.node().name())?;
        if call.is_shared() {
            return None;
        }
        let within = response.request.longest_limit().unwrap_or(ANSWER_WITHIN);
        Some(Box::pin(async move {
            match timeout(within, ending).await {
                Ok(Ok(whole)) => Ok(whole),
                Ok(Err(error)) => call.before_failure().await.unwrap_or(Err(error)),
                Err(_) => call.so_far().await,
            }
        }))
    }

    /// How a stream has ended, if one has done so without meeting it.
    pub fn end_of_stream(&self) -> Option<String> {
        let settled = self.settled.lock();
        settled.iter().find_map(|(node, outcome)| {
            let (_, text) = outcome.as_ref().err()?;
            Some(format!("{node}: {text}"))
        })
    }

    /// Whether the stream of `node` has ended for good without meeting it.
    pub(crate) fn has_overflowed(&self, node: &NodeName) -> bool {
        self.settled.lock().get(node).is_some_and(Result::is_err)
    }

    /// Judges the events so far, and keeps their stream if it is of further use.
    pub(super) async fn judge_open(&self, mut stream: Followed, begun: Instant) -> Outcome {
        let call = &stream.call;
        let node = call.client.node().name().clone();
        let count = call.event_count().unwrap_or_default();
        let searched = self.searched_text(call.request());
        let outcome = match (stream.judged.take(), searched) {
            (Some((judged, outcome)), _) if judged == count => outcome,
            _ if self.is_lasting => {
                let period = call.cut_off().await.expect("the stream has begun");
                self.judge(call, begun, period).await
            }
            (Some((judged, Ok(_))), Some(text)) => {
                // The text may span events, and be longer in their spelling.
                let new = call.since(judged, OVERLAP_BYTES + 2 * text.len()).await;
                match self.judge(call, begun, new).await {
                    // Later steps need all events.
                    Ok(it) if it.is_success => self.judge(call, begun, call.so_far().await).await,
                    outcome => outcome,
                }
            }
            _ => self.judge(call, begun, call.so_far().await).await,
        };
        let is_met = self.is_met(call.request(), &outcome);
        if is_met && searched.is_some() && !self.is_lasting {
            self.settled.lock().insert(node.clone(), outcome.clone());
        }
        // Only a new request can bring another status or other headers.
        let has_good_status = matches!(call.stream_begins().await, 200..300);
        if is_met || has_good_status && self.reads_body(call.request()) {
            stream.judged = Some((count, outcome.clone()));
            self.streams.lock().insert(node, stream);
        }
        outcome
    }

    /// Judges a response whose body has failed with `error`. The complete events of a stream can still meet the expectation.
    pub(super) async fn judge_cut(
        &self,
        call: &Call,
        begun: Instant,
        error: RequestError,
    ) -> Outcome {
        let is_final = self.is_lasting
            || matches!(
                error,
                RequestError::StreamEnded(_) | RequestError::Body(BodyError::TooLarge { .. })
            );
        let Some(events) = call.before_failure().await else {
            return self.judge(call, begun, Err(error)).await;
        };
        let has_status = events.as_ref().is_ok_and(Response::has_last_status);
        let mut outcome = self.judge(call, begun, events).await;
        let reads_body = self.reads_body(call.request());
        if has_status && !reads_body && !self.is_lasting && self.condition.is_some() {
            return outcome;
        }
        // A stream that has ended shows nothing about the rest of a period, or about the present.
        let is_met = self.is_met(call.request(), &outcome)
            && !self.is_lasting
            && (reads_body || !call.is_shared());
        if !is_met {
            let (Ok(Answer { text: seen, .. }) | Err((_, seen))) = outcome;
            let cause = match &error {
                RequestError::Body(error) => readable::in_one_line(error),
                error => readable::in_one_line(error),
            };
            let seen = seen.strip_suffix(&format!("; {error}")).unwrap_or(&seen);
            let seen = shortened(seen, 2 * SHOWN_CHARS_MAX);
            outcome = Err((
                VerdictKind::Inconclusive,
                format!("{cause}; before that, {seen}"),
            ));
        }
        // A new stream would lack these events, or pass the limit again.
        if (is_met || is_final) && (reads_body || call.is_shared()) {
            self.settled
                .lock()
                .insert(call.client.node().name().clone(), outcome.clone());
        }
        outcome
    }

    pub(super) fn reuse(&self, request: &Request) -> Reuse {
        match (self.reads_body(request), self.is_lasting) {
            (false, _) => Reuse::Never,
            (true, false) => Reuse::Current,
            (true, true) => Reuse::Any,
        }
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
        assert!(read.answer.value.as_array().unwrap().len() < 500);

        poll().await.unwrap();
        assert!(expectation.take_unmet()[0].response.is_none());
    }
}
