//! The request of a step, from its rendering to its response.
//!
//! A stream has arrived when its head has, and its body is the list of its messages so far. The
//! stream outlives the call that has opened it.

use std::{future::ready, ops::Range, sync::Arc, time::Duration};

use futures::{FutureExt as _, future::BoxFuture};
use node_http::{Connections, Departure};
use tokio::sync::watch;
use trellis_clock::{Instant, timeout};
use trellis_requests::{
    Condition, DONE_WITHIN, Extent, Received, Request, RequestError, RequestKind, Variables,
    conceal_cookies, escape, messages::Messages,
};

use super::{
    NodeClient, Rendered, Resend, Route,
    command::Printed,
    response::{
        Response,
        streamed::{Window, doubt_of},
    },
    shown::Sent,
    stream::{
        Outgoing, Stream,
        connection::{self, Opening},
        registry::{Earlier, Identity, Reuse, Streams},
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
    /// Set as soon as the response is known to be a stream.
    stream: watch::Sender<Option<Arc<Stream>>>,
    /// Whether an earlier step has opened its stream with other headers.
    is_second: bool,
}

/// How a request is sent.
struct CallOptions {
    streams: Streams,
    connections: Connections,
    timeout: Duration,
    caller: Caller,
}

/// The kind of step that sends a request.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Caller {
    /// `I send`, which returns once a declared stream is open.
    Send,
    /// `I begin sending`, which sends exactly once and follows a stream to its end.
    Background,
    /// An assertion that polls, and follows a stream to its end.
    Assertion(Reuse),
}

/// What a call still has to do after its request has been rendered.
struct Prepared {
    rendered: Arc<Rendered>,
    identity: Identity,
    /// The doc string of the step, for a stream that takes messages.
    message: Option<Outgoing>,
}

impl Call {
    /// A request on a new connection, which no keep-alive timeout can meet. Server-sent events are
    /// read until they end, or the time is over.
    ///
    /// # Errors
    /// A request that cannot be rendered.
    pub fn new(
        client: &NodeClient,
        request: &Request,
        variables: &Variables,
        streams: &Streams,
        timeout: Duration,
    ) -> Result<(Self, Ending), RequestError> {
        let options = CallOptions::new(streams, timeout, Caller::Send);
        Self::prepare(client, request, variables, options)
    }

    /// Prepares the request of an assertion, which reads a stream for as long as that lasts.
    pub fn following(
        client: &NodeClient,
        request: &Request,
        variables: &Variables,
        streams: &Streams,
        timeout: Duration,
        reuse: Reuse,
    ) -> Result<(Self, Ending), RequestError> {
        let options = CallOptions::new(streams, timeout, Caller::Assertion(reuse));
        Self::prepare(client, request, variables, options)
    }

    /// Sends `request` exactly once, without a time limit. Returns when it has been written to its connection, or its command has started.
    ///
    /// # Errors
    /// A request that has failed by then, such as one whose connection was refused.
    pub async fn begin(
        client: &NodeClient,
        request: Request,
        streams: &Streams,
    ) -> Result<(Self, Ending), RequestError> {
        let departure = Departure::default();
        let options = CallOptions {
            connections: departure.connections(),
            ..CallOptions::new(streams, UNLIMITED, Caller::Background)
        };
        let (call, mut ending) =
            Self::prepare(client, &request.without_limit(), &Variables::new(), options)?;
        // The first poll starts a command, and hands a request to a transport in memory.
        let has_left = async {
            if call.is_declared_stream() {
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
    /// The messages prove no absence if an assertion has opened the stream only after
    /// `last_action`.
    ///
    /// # Errors
    /// A request that cannot be rendered, or a filter that fails.
    pub async fn close(
        client: &NodeClient,
        request: &Request,
        streams: &Streams,
        last_action: Option<Window>,
    ) -> Result<Option<(Self, Response)>, RequestError> {
        let Some((stream, sent)) = find(client, client.own(request)?, streams)? else {
            return Ok(None);
        };
        streams.close(&stream);
        // The node may still send messages, or the result of a gRPC call.
        stream.wait_for_end().await;
        let extent = match last_action {
            Some(action) if stream.is_later_than(action.start) => Extent::Late(action.step),
            _ => Extent::Whole,
        };
        let mut received = stream.read(client, extent, |all| all);
        // This step asks for the past.
        received.outdated = None;
        // A node that shuts down ends its calls with an error, which the restart explains.
        if request.is_grpc()
            && let Some(status @ 1..) = received.last_status
            && !stream.has_restarted(client)
            && !client.node.state.is_down()
        {
            received.answer.status = status;
            received.answer.is_success = false;
        }
        let call = Self {
            client: client.clone(),
            sent: Arc::new(sent),
            request: Arc::new(request.clone()),
            stream: watch::Sender::new(Some(stream)),
            is_second: false,
        };
        let response = call.read(received, DONE_WITHIN).await?;
        Ok(Some((call, response)))
    }

    /// Why the stream of `request` may lack messages. `None` also if no step has opened one.
    pub fn doubt_of_stream(
        client: &NodeClient,
        request: &Request,
        streams: &Streams,
    ) -> Option<String> {
        let (stream, _) = find(client, client.own(request).ok()?, streams).ok()??;
        Some(format!(
            "{}: {}",
            stream.name,
            doubt_of(&stream.gap(client)?)?
        ))
    }

    /// Why the stream may lack the messages of `window`, if an assertion has opened it too late.
    pub fn doubt_of_opening(&self, window: &Window) -> Option<String> {
        let stream = self.stream()?;
        let doubt = doubt_of(&Extent::Late(window.step.clone()))?;
        stream
            .is_later_than(window.start)
            .then(|| format!("{}: {doubt}", stream.name))
    }

    /// Notes that a wait has found the messages that meet `condition`, if the response is a stream.
    pub fn note_awaited(&self, condition: &Condition) {
        if let Some(stream) = self.stream() {
            stream.note_awaited(condition);
        }
    }

    /// The conditions of the earlier waits on its stream.
    pub fn awaited(&self) -> Vec<Condition> {
        self.stream().map_or_default(|stream| stream.awaited())
    }

    /// Whether an earlier step has opened its stream, or it has done so itself by now.
    pub fn has_stream(&self) -> bool {
        self.stream().is_some()
    }

    /// Whether its request is declared as a stream.
    pub fn is_declared_stream(&self) -> bool {
        self.client.own(&self.request).is_ok_and(Request::is_stream)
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

    /// Waits until the head of a stream has arrived, which is never for another response. Returns its status.
    pub async fn stream_begins(&self) -> u16 {
        let mut stream = self.stream.subscribe();
        drop(stream.wait_for(Option::is_some).await);
        self.stream().expect("self owns the sender").status()
    }

    /// The number of messages so far; `None` if no stream has begun.
    pub fn message_count(&self) -> Option<usize> {
        Some(self.stream()?.size().0)
    }

    /// A number that grows whenever anything arrives on its stream.
    pub fn revision(&self) -> usize {
        self.stream().map_or(0, |stream| stream.size().1)
    }

    /// If it is a stream, the response whose whole body is the messages so far. That is for a
    /// period that the user has chosen.
    pub async fn cut_off(&self) -> Option<Result<Response, RequestError>> {
        self.snapshot(Extent::Whole, |all| all).await
    }

    /// Like [`Call::cut_off`], with only the messages in `range`.
    pub async fn cut_to(&self, range: Range<usize>) -> Option<Result<Response, RequestError>> {
        self.snapshot(Extent::Whole, |all| {
            all.only(range.start..range.end.min(all.count()))
        })
        .await
    }

    /// If it is a stream, the response with the messages so far, which prove no absence.
    pub async fn so_far(&self) -> Option<Result<Response, RequestError>> {
        self.snapshot(Extent::Open, |all| all).await
    }

    /// Like [`Call::so_far`], without the first `searched` messages, except for their last
    /// `overlap_bytes`.
    pub async fn since(
        &self,
        searched: usize,
        overlap_bytes: usize,
    ) -> Option<Result<Response, RequestError>> {
        self.snapshot(Extent::Open, |all| {
            all.after_searching(searched, overlap_bytes)
        })
        .await
    }

    fn stream(&self) -> Option<Arc<Stream>> {
        self.stream.borrow().clone()
    }

    async fn snapshot(
        &self,
        extent: Extent,
        select: impl FnOnce(Messages) -> Messages,
    ) -> Option<Result<Response, RequestError>> {
        let extent = if self.is_second {
            Extent::Second
        } else {
            extent
        };
        let received = self.stream()?.read(&self.client, extent, select);
        Some(self.read(received, DONE_WITHIN).await)
    }

    fn prepare(
        client: &NodeClient,
        request: &Request,
        variables: &Variables,
        options: CallOptions,
    ) -> Result<(Self, Ending), RequestError> {
        let own = client.own(request)?;
        let (rendered, mut sent) = client.render_and_show(own, variables)?;
        let mut message = None;
        if let Some(body) = own.stream.as_ref().and_then(|it| it.message.clone()) {
            let mut carrier = own.clone();
            carrier.kind.set_body(body);
            let (rendered, shown) = client.render_and_show(&carrier, variables)?;
            message = Outgoing::from_body(&carrier, &rendered);
            sent.body = shown.body;
        }
        let identity = Identity::new(client, own, &rendered);
        let reuse = match options.caller {
            Caller::Assertion(reuse) => reuse,
            Caller::Send | Caller::Background => Reuse::Never,
        };
        let (stream, is_second) = match options.streams.earlier(client, own, &identity, reuse) {
            Earlier::None => (None, false),
            Earlier::OtherUser(_) if !own.is_stream() => (None, true),
            // A step that only opens the stream must be meant for the other user.
            Earlier::OtherUser(_) if !options.is_assertion() && message.is_none() => {
                return Err(RequestError::OtherUser);
            }
            Earlier::Same(stream) | Earlier::OtherUser(stream) => (Some(stream), false),
        };
        let call = Self {
            client: NodeClient {
                printed: own.port().is_none().then(Printed::default),
                ..client.clone()
            },
            sent: Arc::new(sent),
            request: Arc::new(request.clone()),
            stream: watch::Sender::new(stream),
            is_second,
        };
        let prepared = Prepared {
            rendered: Arc::new(rendered),
            identity,
            message,
        };
        Ok((call.clone(), call.run(prepared, options).boxed()))
    }

    /// Gets the response, and notes the outcome for the evidence of a failure.
    async fn run(self, prepared: Prepared, options: CallOptions) -> Result<Response, RequestError> {
        if self.is_declared_stream() {
            let received = self.receive(prepared, &options).await?;
            return self.read(received, options.timeout).await;
        }
        let client = &self.client;
        client.with_evidence(|it| {
            it.name = client.name_of(&self.request);
            it.has_succeeded = false;
        });
        let rendered = Arc::clone(&prepared.rendered);
        let received = self.receive(prepared, &options).await.inspect_err(|_| {
            client.with_evidence(|it| it.unanswered = Some(client.name_of(&self.request)));
        })?;
        let response = self.read(received, options.timeout).await?;
        let has_succeeded = response.answer.is_success;
        let failed_command = match &*rendered {
            Rendered::Command(command, input) if !has_succeeded => {
                Some(client.shell_command(escape::words(command), input.clone()))
            }
            _ => None,
        };
        client.with_evidence(|it| {
            it.has_succeeded = has_succeeded;
            it.failed_command = failed_command;
        });
        Ok(response)
    }

    /// Sends the request, unless an earlier step has opened its stream.
    async fn receive(
        &self,
        prepared: Prepared,
        options: &CallOptions,
    ) -> Result<Received, RequestError> {
        let Prepared {
            rendered,
            identity,
            mut message,
        } = prepared;
        let client = &self.client;
        let own = client.own(&self.request)?;
        let time_limit = own.answer_within.unwrap_or(options.timeout);
        let begun = Instant::now();
        let earlier = self.stream();
        // A stream that ends soon after this call has opened it still counts as open.
        let had_ended = earlier
            .as_ref()
            .is_some_and(|stream| stream.end().is_some());
        // Without an entry in the registry, the stream closes when this call is over.
        let (stream, _guard) = if let Some(stream) = &earlier {
            (Arc::clone(stream), None)
        } else {
            let route = options.route();
            let opened =
                match connection::open(client, own, &rendered, &mut message, route, time_limit)
                    .await?
                {
                    Opening::Whole(received) => return Ok(*received),
                    Opening::Open(opened) => *opened,
                };
            let (stream, guard) = Stream::start(
                client,
                &self.sent.label,
                identity,
                opened,
                options.is_assertion(),
            );
            let guard = match stream.status() {
                200..300 => options.streams.keep(client, &stream, guard),
                _ => Some(guard),
            };
            self.stream.send_replace(Some(Arc::clone(&stream)));
            (stream, guard)
        };
        if let Some(message) = message {
            timeout(time_limit, stream.write(message))
                .await
                .map_err(|_| RequestError::TimedOut(time_limit))??;
        }
        if own.is_stream() {
            return self.follow_declared(own, &stream, had_ended, options).await;
        }
        let whole = if options.is_assertion() {
            stream.whole_response().await?
        } else {
            let left = time_limit.saturating_sub(begun.elapsed());
            match timeout(left, stream.whole_response()).await {
                Ok(whole) => whole?,
                Err(_) => return Ok(stream.read(client, Extent::Open, |all| all)),
            }
        };
        if earlier.is_none() {
            options.streams.forget(&stream);
        }
        Ok(whole)
    }

    /// The response of a declared stream: its messages so far, or its status if that is expected.
    async fn follow_declared(
        &self,
        own: &Request,
        stream: &Arc<Stream>,
        had_ended: bool,
        options: &CallOptions,
    ) -> Result<Received, RequestError> {
        let expects_end = match own.kind {
            RequestKind::Grpc { .. } => own.expected.is_some(),
            RequestKind::WebSocket { .. } => {
                !options.is_assertion() && own.expected >= Some(CLOSE_CODE_MIN)
            }
            _ => false,
        };
        // A stream that ended before the node restarted has a stale status, which a plain step
        // must not report.
        let ended_before_restart = had_ended && stream.has_restarted(&self.client);
        if expects_end && (options.is_assertion() || !ended_before_restart) {
            return self.await_status(own, stream, options).await;
        }
        if options.caller != Caller::Send || had_ended {
            return Err(stream.wait_for_end().await.into());
        }
        Ok(stream.read(&self.client, Extent::Open, |all| all))
    }

    /// The whole response of a stream that is expected to end.
    async fn await_status(
        &self,
        own: &Request,
        stream: &Arc<Stream>,
        options: &CallOptions,
    ) -> Result<Received, RequestError> {
        // An assertion keeps reading one call, while the step after `I send` begins a new one.
        let ends_call = !options.is_assertion();
        let was_read = ends_call && stream.has_seen_end();
        let time_limit = own.answer_within.unwrap_or(options.timeout);
        let end = async {
            // A method that takes several messages may only succeed after the last of them.
            if ends_call && own.expected == Some(0) {
                drop(stream.write(Outgoing::End).await);
            }
            stream.wait_for_end().await
        };
        let end = timeout(time_limit, end)
            .await
            .map_err(|_| RequestError::TimedOut(time_limit))?;
        let mut received = stream.read(&self.client, Extent::Whole, |all| all);
        let status = received.last_status.ok_or(end)?;
        received.extent = Extent::Whole;
        if was_read {
            // The step may mean a new call, so only the status is certain.
            received.outdated = received.messages.as_ref().map(Messages::count);
            received.extent = Extent::Ended("an earlier step has read all of it".to_owned());
        }
        received.answer.status = status;
        received.answer.is_success = status == 0;
        if ends_call {
            options.streams.close(stream);
        }
        Ok(received)
    }

    async fn read(&self, received: Received, timeout: Duration) -> Result<Response, RequestError> {
        conceal_cookies(&received.headers);
        let mut response = Response::read(&self.client, &self.request, received, timeout).await?;
        response.sent = Arc::clone(&self.sent);
        Ok(response)
    }
}

impl CallOptions {
    fn new(streams: &Streams, timeout: Duration, caller: Caller) -> Self {
        Self {
            streams: streams.clone(),
            connections: Connections::default(),
            timeout,
            caller,
        }
    }

    fn is_assertion(&self) -> bool {
        matches!(self.caller, Caller::Assertion(_))
    }

    fn route(&self) -> Route<'_> {
        Route {
            connections: Some(&self.connections),
            resend: match self.caller {
                Caller::Background => Resend::Never,
                Caller::Send | Caller::Assertion(_) => Resend::IfSafe,
            },
        }
    }
}

/// The stream that an earlier step has opened for `own`, and that request as reports show it.
fn find(
    client: &NodeClient,
    own: &Request,
    streams: &Streams,
) -> Result<Option<(Arc<Stream>, Sent)>, RequestError> {
    let (rendered, sent) = client.render_and_show(own, &Variables::new())?;
    let stream = streams.find(own, &Identity::new(client, own, &rendered));
    Ok(stream.map(|stream| (stream, sent)))
}
