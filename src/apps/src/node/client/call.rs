//! The request of a step, from its rendering to its response.
//!
//! A stream has arrived when its head has, and its body is the list of its messages so far. It outlives its call.

use std::{future::ready, pin::pin, sync::Arc, time::Duration};

use futures::{FutureExt as _, future::BoxFuture};
use node_http::{Connections, Departure, Event, EventStream, LastWord, Listener};
use tokio::sync::watch;
use trellis_clock::timeout;
use trellis_requests::{
    DONE_WITHIN, Extent, Protocol, Received, Request, RequestError, Variables, conceal_cookies,
    escape, events::last_beyond, streams::Stream,
};

use super::{
    NodeClient, Rendered, Resend, Route,
    command::Printed,
    response::{Response, streamed::doubt_of},
    shown::Sent,
    stream::{
        self, StreamUse, end_of, gap_of, has_restarted,
        undeclared::{self, Earlier, Reuse},
    },
};

/// The time limit of a request whose caller has the real one.
const UNLIMITED: Duration = Duration::from_hours(24);

/// The lowest close code of a WebSocket (RFC 6455, 7.4.2).
const CLOSE_CODE_MIN: i32 = 1000;

/// Sends a request when it is polled, and gives its response.
pub type Ending = BoxFuture<'static, Result<Response, RequestError>>;

/// One request to one node. Cheap to clone.
#[derive(Clone)]
pub struct Call {
    /// The client of its node.
    pub client: NodeClient,
    /// What it sends.
    pub sent: Arc<Sent>,
    request: Arc<Request>,
    stream: watch::Receiver<Option<EventStream>>,
    /// Set if its request is declared as a stream.
    shared: Option<Stream>,
    /// Whether an earlier step has opened its stream in another way.
    is_second: bool,
}

/// How a request is sent.
struct Manner {
    connections: Connections,
    resend: Resend,
    within: Duration,
    /// Whether a stream of events is followed after that time.
    keeps_streams: bool,
    /// Whether its step waits for a response, and so does not ask for a new stream.
    is_wait: bool,
    reuse: Reuse,
}

impl Call {
    /// A request on a new connection, which no keep-alive timeout can meet. A stream is read until it ends, or the time is over.
    ///
    /// # Errors
    /// A request that cannot be rendered.
    pub fn new(
        client: &NodeClient,
        request: &Request,
        variables: &Variables,
        within: Duration,
    ) -> Result<(Self, Ending), RequestError> {
        Self::prepare(client, request, variables, Manner::plain(within))
    }

    /// The same, but a stream is read for as long as it lasts.
    pub fn following(
        client: &NodeClient,
        request: &Request,
        variables: &Variables,
        within: Duration,
        reuse: Reuse,
    ) -> Result<(Self, Ending), RequestError> {
        let manner = Manner {
            keeps_streams: true,
            is_wait: true,
            reuse,
            ..Manner::plain(within)
        };
        Self::prepare(client, request, variables, manner)
    }

    /// Sends `request` exactly once, without a time limit. Returns when it has been written to its connection, or its command has started.
    ///
    /// # Errors
    /// A request that has failed by then, such as one whose connection was refused.
    pub async fn begin(
        client: &NodeClient,
        request: Request,
    ) -> Result<(Self, Ending), RequestError> {
        let departure = Departure::default();
        let manner = Manner {
            connections: departure.connections(),
            resend: Resend::Never,
            keeps_streams: request.is_stream(),
            ..Manner::plain(UNLIMITED)
        };
        let (call, mut ending) =
            Self::prepare(client, &request.without_limit(), &Variables::new(), manner)?;
        // The first poll starts a command, and hands a request to a transport in memory.
        let has_left = async {
            if call.shared.is_some() {
                call.stream_begins().await;
            } else if !call.is_command() && client.transport.is_none() {
                departure.wait().await;
            }
        };
        let ended = tokio::select! {
            biased;
            ended = &mut ending => Some(ended?),
            () = has_left => None,
        };
        Ok((call, ended.map_or(ending, |it| ready(Ok(it)).boxed())))
    }

    /// Closes the stream of `request`, and returns all its messages. `None` if it is not open.
    ///
    /// # Errors
    /// A request that cannot be rendered, or a filter that fails.
    pub async fn close(
        client: &NodeClient,
        request: &Request,
    ) -> Result<Option<(Self, Response)>, RequestError> {
        let Some((stream, sent)) = stream::close(client, client.own(request)?).await? else {
            return Ok(None);
        };
        let call = Self::of_stream(client, request, sent, stream);
        let mut received = call.events(Extent::Whole, |all| all).expect("it has begun");
        // This step asks for the past.
        received.outdated = None;
        let response = call.read(received, DONE_WITHIN).await?;
        Ok(Some((call, response)))
    }

    /// Why the stream of `request` may lack messages. `None` also if no step has opened one.
    pub fn doubt_of_stream(client: &NodeClient, request: &Request) -> Option<String> {
        let own = client.own(request).ok().filter(|it| it.stream.is_some())?;
        let (usage, _) = StreamUse::new(client, own, &Variables::new()).ok()?;
        let gap = gap_of(client, &usage.stream).filter(|_| usage.is_known())?;
        Some(format!("{}: {}", usage.stream.name, doubt_of(&gap)?))
    }

    /// Whether its request is declared as a stream.
    pub fn is_shared(&self) -> bool {
        self.shared.is_some()
    }

    /// Continues a message about a command that has no answer yet.
    pub fn printed(&self) -> String {
        self.client.printed.as_ref().map_or_default(Printed::quoted)
    }

    /// Its request, before that was rendered.
    pub fn request(&self) -> &Request {
        &self.request
    }

    /// Whether another program sends it.
    pub fn is_command(&self) -> bool {
        let own = self.client.own(&self.request);
        own.is_ok_and(|it| it.port().is_none())
    }

    fn is_grpc(&self) -> bool {
        let own = self.client.own(&self.request);
        own.is_ok_and(|it| it.protocol == Protocol::Grpc)
    }

    /// Waits until the head of a stream has arrived, which is never for another response. Returns its status.
    pub async fn stream_begins(&self) -> u16 {
        let mut stream = self.stream.clone();
        let begun = stream.wait_for(Option::is_some).await.ok();
        match begun.and_then(|it| it.as_ref().map(|it| it.status.as_u16())) {
            Some(status) => status,
            None => std::future::pending().await,
        }
    }

    /// If it is a stream, the response whose whole body are the events so far. That is for a time that the user has chosen.
    pub async fn cut_off(&self) -> Option<Result<Response, RequestError>> {
        let received = self.events(Extent::Whole, |all| all)?;
        Some(self.read(received, DONE_WITHIN).await)
    }

    /// If it is a stream, the response with the events that had arrived when it failed.
    pub async fn before_failure(&self) -> Option<Result<Response, RequestError>> {
        let received = self.events(Extent::Cut, |all| all)?;
        Some(self.read(received, DONE_WITHIN).await)
    }

    /// The beginning of its stream, after [`Call::stream_begins`].
    pub async fn so_far(&self) -> Result<Response, RequestError> {
        self.since(0, 0).await
    }

    /// The same without the first `skipped` events, except for the last `overlap` bytes of those.
    pub async fn since(&self, skipped: usize, overlap: usize) -> Result<Response, RequestError> {
        let received = self.events(Extent::Open, |all| {
            let repeated = last_beyond(&all[..skipped], overlap).len();
            &all[skipped - repeated..]
        });
        self.read(received.expect("the stream has begun"), DONE_WITHIN)
            .await
    }

    /// The number of events so far; `None` if no stream has begun.
    pub fn event_count(&self) -> Option<usize> {
        Some(self.stream.borrow().as_ref()?.events.len())
    }

    fn prepare(
        client: &NodeClient,
        request: &Request,
        variables: &Variables,
        mut manner: Manner,
    ) -> Result<(Self, Ending), RequestError> {
        let own = client.own(request)?;
        if own.stream.is_some() {
            let (usage, sent) = StreamUse::new(client, own, variables)?;
            let call = Self::of_stream(client, request, sent, usage.stream.clone());
            return Ok((call.clone(), call.use_stream(usage, manner).boxed()));
        }
        let (rendered, sent) = client.render_and_show(own, variables)?;
        let listener = manner.connections.listener.insert(Listener::default());
        let earlier = undeclared::earlier(client, own, &rendered, manner.reuse);
        let stream = match &earlier {
            Earlier::Same(stream) => stream.messages.clone(),
            Earlier::None | Earlier::Other => listener.stream(),
        };
        let rendered = Arc::new(rendered);
        let call = Self {
            client: NodeClient {
                printed: own.port().is_none().then(Printed::default),
                ..client.clone()
            },
            sent: Arc::new(sent),
            request: Arc::new(request.clone()),
            stream,
            shared: None,
            is_second: matches!(earlier, Earlier::Other),
        };
        let own = call.clone();
        let ending = async move {
            let client = &own.client;
            client.with_evidence(|it| {
                (it.name, it.has_succeeded) = (client.name_of(&own.request), false);
            });
            let within = manner.within;
            let received = own
                .receive(&rendered, manner, earlier)
                .await
                .inspect_err(|_| {
                    client.with_evidence(|it| it.unanswered = Some(client.name_of(&own.request)));
                })?;
            let response = own.read(received, within).await?;
            let has_succeeded = response.answer.is_success;
            let failed = match &*rendered {
                Rendered::Command(command, input) if !has_succeeded => {
                    Some(client.shell_command(escape::words(command), input.clone()))
                }
                _ => None,
            };
            client.with_evidence(|it| {
                (it.has_succeeded, it.failed_command) = (has_succeeded, failed);
            });
            Ok(response)
        };
        Ok((call, ending.boxed()))
    }

    fn of_stream(client: &NodeClient, request: &Request, sent: Sent, stream: Stream) -> Self {
        Self {
            client: client.clone(),
            sent: Arc::new(sent),
            request: Arc::new(request.clone()),
            stream: stream.messages.clone(),
            shared: Some(stream),
            is_second: false,
        }
    }

    async fn use_stream(self, usage: StreamUse, manner: Manner) -> Result<Response, RequestError> {
        if !manner.is_wait {
            usage.require_own_user()?;
        }
        let own = self.client.own(&self.request)?;
        let within = own.answer_within.unwrap_or(manner.within);
        let stream = usage.stream.clone();
        // A stream that ends soon after this use has opened it still has its messages.
        let had_ended = stream.end.borrow().is_some();
        if let Some(refusal) = usage.run(&self.client, own, within).await? {
            return self.read(refusal, manner.within).await;
        }
        let awaits_end = match own.protocol {
            Protocol::Grpc => own.expected.is_some(),
            Protocol::Socket => !manner.is_wait && own.expected >= Some(CLOSE_CODE_MIN),
            Protocol::Plain => false,
        };
        let is_of_earlier_start = had_ended && has_restarted(&self.client, &stream);
        if awaits_end && (manner.is_wait || !is_of_earlier_start) {
            return self.await_status(&stream, within, !manner.is_wait).await;
        }
        if manner.keeps_streams || had_ended {
            return Err(end_of(&stream).await);
        }
        self.so_far().await
    }

    /// The whole response of a stream that is expected to end. If it `is_over` then, the next step begins a new one.
    async fn await_status(
        &self,
        stream: &Stream,
        within: Duration,
        is_over: bool,
    ) -> Result<Response, RequestError> {
        let is_known = is_over && stream.progress.lock().has_seen_end;
        let end = timeout(within, end_of(stream)).await;
        let end = end.map_err(|_| RequestError::TimedOut(within))?;
        let mut received = self.events(Extent::Whole, |all| all).expect("it has begun");
        let status = received.last_status.ok_or(end)?;
        if is_known {
            // The step may mean a new call, so only the status is certain.
            received.outdated = received.events.clone();
            received.extent = Extent::Ended("an earlier step has read all of it".to_owned());
        } else {
            received.extent = Extent::Whole;
        }
        received.answer.status = status;
        received.answer.is_success = status == 0;
        let open = self.client.own(&self.request)?.open.upgrade();
        if let Some(open) = open.filter(|_| is_over) {
            open.open
                .lock()
                .retain(|_, (it, _)| !it.end.same_channel(&stream.end));
        }
        self.read(received, within).await
    }

    /// The response, or the stream of an `earlier` step.
    async fn receive(
        &self,
        rendered: &Arc<Rendered>,
        manner: Manner,
        earlier: Earlier,
    ) -> Result<Received, RequestError> {
        let own = self.client.own(&self.request)?;
        let send = |request: Request, within| {
            let client = self.client.clone();
            let rendered = Arc::clone(rendered);
            let connections = manner.connections;
            async move {
                let route = Route {
                    connections: Some(&connections),
                    resend: manner.resend,
                };
                (client.send_rendered(&request, &rendered, route, within)).await
            }
        };
        if own.port().is_none() {
            return send(own.clone(), manner.within).await;
        }
        let mut whole = pin!(async {
            if let Earlier::Same(stream) = earlier {
                return undeclared::rest_of(&stream).await;
            }
            let mut whole = send(own.clone().without_limit(), UNLIMITED).boxed();
            let status = tokio::select! {
                biased;
                received = &mut whole => return received,
                status = self.stream_begins() => status,
            };
            if !matches!(status, 200..300) {
                return whole.await;
            }
            let label = &self.sent.label;
            undeclared::keep(
                &self.client,
                own,
                rendered,
                label,
                self.stream.clone(),
                whole,
            )
            .await
        });
        let within = own.answer_within.unwrap_or(manner.within);
        if let Ok(received) = timeout(within, &mut whole).await {
            return received;
        }
        match self.events(Extent::Open, |all| all) {
            Some(_) if manner.keeps_streams => whole.await,
            Some(received) => Ok(received),
            None => Err(RequestError::TimedOut(within)),
        }
    }

    fn events(
        &self,
        extent: Extent,
        select: impl FnOnce(&[Event]) -> &[Event],
    ) -> Option<Received> {
        // Before the messages, so that none is missing from a stream that has ended.
        let gap = self.shared.as_ref().and_then(|it| gap_of(&self.client, it));
        let mut outdated = None;
        let (status, headers, events, is_empty, last_word) = {
            let stream = self.stream.borrow();
            let stream = stream.as_ref()?;
            if let Some(shared) = &self.shared {
                let mut progress = shared.progress.lock();
                if has_restarted(&self.client, shared) {
                    outdated = Some(stream.events[..progress.read].into());
                } else {
                    progress.read = stream.events.len();
                    progress.has_seen_end = matches!(gap, Some(Extent::Ended(_)));
                }
            }
            let events = select(&stream.events).into();
            (
                stream.status,
                stream.headers.clone(),
                events,
                stream.events.is_empty(),
                stream.last_word.clone(),
            )
        };
        let last_status = last_word.as_ref().map(|it| it.status);
        if let Some(LastWord {
            status,
            result: Some(json),
        }) = last_word.filter(|_| is_empty)
        {
            let mut received = Received::of_grpc(status, headers, json);
            received.last_status = last_status;
            return Some(received);
        }
        let mut received = Received::of_messages(status, headers, events);
        if self.is_command() || self.is_grpc() {
            (received.answer.status, received.http_status) = (0, None);
        }
        received.last_status = last_status;
        received.outdated = outdated;
        received.extent = match gap {
            Some(gap) => gap,
            None if self.is_second => Extent::Second,
            None if is_empty && self.is_command() => Extent::Unconnected,
            None => extent,
        };
        Some(received)
    }

    async fn read(&self, received: Received, within: Duration) -> Result<Response, RequestError> {
        conceal_cookies(&received.headers);
        let mut response = Response::read(&self.client, &self.request, received, within).await?;
        response.sent = Arc::clone(&self.sent);
        Ok(response)
    }
}

impl Manner {
    fn plain(within: Duration) -> Self {
        Self {
            connections: Connections::default(),
            resend: Resend::IfSafe,
            within,
            keeps_streams: false,
            is_wait: false,
            reuse: Reuse::Never,
        }
    }
}
