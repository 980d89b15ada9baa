//! Sends HTTP requests to one node, and runs local commands against it.

pub(crate) mod call;
pub(super) mod command;
mod evidence;
mod exchange;
pub(super) mod grpc;
mod http;
pub(crate) mod judge;
mod proxy;
mod redirect;
mod repeated;
pub(crate) mod response;
pub(crate) mod shown;
mod socket;
pub(crate) mod stream;
#[cfg(test)]
mod tests;
mod varying;

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use futures::future::BoxFuture;
use node_http::Connections;
use opaque::Opaque;
use reqwest::Client;
use trellis_clock::timeout;
use trellis_domain::{Credential, NodeHandle};

pub use exchange::Transport;
use exchange::{Resend, Route};
pub(super) use redirect::Unfollowed;
pub use repeated::{RepeatedRequest, Unread};
pub(super) use trellis_requests::Purpose;
use trellis_requests::{
    Answer, Escape, Received, Request, RequestError, RequestKind, SEQUENCE, Spelling, ValueRef,
    Variables, data, escape, is_outcome, json, template,
    undecoded::{self, UndecodedParts},
};

use crate::{
    file::{AppFile, LEADER, tls::TlsSource},
    node::{
        cluster::{ClusterState, NodeState},
        keys::KeyConnection,
    },
};

/// A request or command whose templates are rendered for one node.
enum Rendered {
    Http(Box<reqwest::Request>),
    /// With its input.
    Command(String, Option<String>),
    /// The name of a value of the driver.
    Driver(String),
}

/// The client of one node.
#[derive(Clone)]
pub struct NodeClient {
    node: NodeHandle,
    /// The file of its kind.
    #[doc(hidden)]
    pub file: Opaque<Arc<AppFile>>,
    pub(super) cluster: Arc<ClusterState>,
    http: Opaque<Client>,
    has_private_tls: bool,
    pub(super) transport: Option<Transport>,
    pub(crate) connection: Option<KeyConnection>,
    /// Gets the output of a command while it runs.
    printed: Option<command::Printed>,
}

/// Why the part at `pointer` of the answers to a `request` of a step is unknown, if its filter may have a misspelt key.
fn misspelling(client: &NodeClient, request: &Request, pointer: &str) -> Option<String> {
    let value = ValueRef::at(pointer);
    client
        .spelling()
        .doubt(&request.key(), &value, "the request")
}

impl NodeClient {
    /// The client of `node`, which runs the application of `file` in `cluster`.
    pub(crate) fn new(
        file: &Arc<AppFile>,
        cluster: Arc<ClusterState>,
        http: &Opaque<Client>,
        node: &NodeHandle,
    ) -> Self {
        if let Some(Credential::Basic { user, password }) = &node.credential {
            readable::conceal_basic(user, password.expose());
        }
        // Borrowed nodes do not know a generated authority.
        let is_given = matches!(file.tls, Some(TlsSource::Given { .. }));
        let is_ours = node.is_managed() || cluster.lent.get().is_some();
        let tls = (is_given || is_ours).then(|| cluster.tls().ok().flatten());
        Self {
            has_private_tls: tls.flatten().is_some(),
            http: tls.flatten().map_or(http, |tls| &tls.http).clone(),
            node: node.clone(),
            file: Opaque::new(Arc::clone(file.of_kind(node.kind.as_ref()))),
            cluster,
            transport: None,
            connection: None,
            printed: None,
        }
    }

    /// Whether the kind of its node has `[client]` or `roles.leader`, and so counts in the steps about keys and leaders.
    pub fn is_replica(&self) -> bool {
        self.file.client.is_some() || self.file.roles.contains_key(LEADER)
    }

    /// `request` as it is sent to this node, for messages. The path of a request stays a template, because it may have a secret.
    pub fn rendered(&self, request: &Request, variables: &Variables) -> String {
        let request = self.own(request).unwrap_or(request);
        let RequestKind::Command { line: command, .. } = &request.kind else {
            return request.text().to_owned();
        };
        let escape = escaping(request, Escape::Argument);
        match escape.render(command, &self.variables(variables)) {
            Ok(command) => format!("run {}", escape::joined(&escape::words(&command))),
            Err(_) => request.text().to_owned(),
        }
    }

    /// The form of `request` for the kind of its node.
    pub(super) fn own<'a>(&self, request: &'a Request) -> Result<&'a Request, RequestError> {
        let own = request.for_kind(self.node.kind.as_ref());
        own.map_err(|name| RequestError::OtherKind(name.to_owned()))
    }

    /// Reads or changes what the cluster keeps for its node.
    pub(super) fn with_state<T>(&self, work: impl FnOnce(&mut NodeState) -> T) -> T {
        self.cluster.with_node(self.node.name(), work)
    }

    /// What the answers in its cluster have shown about the keys that filters read.
    pub(super) fn spelling(&self) -> &Spelling {
        &self.cluster.reader.spelling
    }

    /// The node as it was when the client was made.
    pub fn node(&self) -> &NodeHandle {
        &self.node
    }

    /// The clients of the other running nodes that Trellis has started with the same `[client]` table.
    pub(super) fn managed_peers(&self) -> Vec<Self> {
        let inventory = self.cluster.inventory();
        let nodes = inventory.iter().flat_map(|it| it.nodes());
        let others = nodes
            .filter(|it| it.is_managed() && it.state.is_running() && it.name() != self.node.name());
        let clients = others.map(|node| Self {
            node: node.clone(),
            file: Opaque::new(Arc::clone(self.cluster.file.of_kind(node.kind.as_ref()))),
            ..self.clone()
        });
        clients
            .filter(|it| it.client_table() == self.client_table())
            .collect()
    }

    /// Sends `request`. Its templates can use `variables` in addition to those of the node.
    ///
    /// The node has the time `within` to answer, unless the file sets a limit for the request. A filter then has that time again, more for a large answer, and 10 seconds at most.
    ///
    /// # Errors
    /// No answer in time, or one that cannot be read. An error status counts as an answer.
    pub async fn send(
        &self,
        request: &Request,
        variables: &Variables,
        within: Duration,
    ) -> Result<Answer, RequestError> {
        self.send_for(Purpose::Step, request, variables, within)
            .await
    }

    /// A key that the filter of `request` may have misspelt, for load, which only asks whether the filter gives a value other than `false` or `null`.
    #[doc(hidden)]
    pub fn misspelling_of_load(&self, request: &Request) -> Option<String> {
        let filter = self.own(request).ok().and_then(|it| it.filter.as_ref());
        if filter.is_some_and(|it| it.keys.are_only_collected) {
            return None;
        }
        misspelling(self, request, "")
    }

    pub(super) async fn send_for(
        &self,
        purpose: Purpose,
        request: &Request,
        variables: &Variables,
        within: Duration,
    ) -> Result<Answer, RequestError> {
        let route = self.route(Resend::IfSafe);
        self.send_and_read(purpose, request, variables, route, None, within)
            .await
            .map(|(answer, _)| answer)
    }

    /// Like [`NodeClient::send`], for a watch. It also returns what could not be decoded.
    ///
    /// `spelling` learns which keys of the filter the answer has.
    #[doc(hidden)]
    pub async fn poll(
        &self,
        request: &Request,
        variables: &Variables,
        within: Duration,
        spelling: &Spelling,
    ) -> Result<(Answer, Option<UndecodedParts>), RequestError> {
        let route = self.route(Resend::IfSafe);
        let read = self.send_and_read(
            Purpose::Watch,
            request,
            variables,
            route,
            Some(spelling),
            within,
        );
        let (mut answer, undecoded) = read.await?;
        if let Some(error) = &self.file.error
            && answer.is_error_in_body()
            && let json::Value::Object(fields) = &mut answer.value
        {
            // Claims can read the error. Its other fields may only be placeholders.
            fields.retain(|name, _| error.reads(name) || is_outcome(name));
        }
        Ok((answer, undecoded))
    }

    async fn send_and_read(
        &self,
        purpose: Purpose,
        request: &Request,
        variables: &Variables,
        route: Route<'_>,
        spelling: Option<&Spelling>,
        within: Duration,
    ) -> Result<(Answer, Option<UndecodedParts>), RequestError> {
        let own = self.own(request)?;
        let rendered = self.render(own, variables)?;
        let mut received = self.send_rendered(own, &rendered, route, within).await?;
        self.judge(own, &mut received, purpose, within).await?;
        if let Some(spelling) = spelling {
            Box::pin(spelling.learn_from(request, own, &received, within)).await;
        }
        if purpose == Purpose::Watch
            && let Some(filter) = &own.filter
            && let Some(doubt) = undecoded::doubt_of_filter(&received.undecoded, filter.code())
        {
            return Err(RequestError::Unknown(doubt));
        }
        received.keeps_text = matches!(purpose, Purpose::Watch | Purpose::Ready);
        let filter = own.filter.as_ref().map(|filter| filter.code());
        let undecoded = UndecodedParts::new(received.undecoded_for(""), filter);
        Ok((received.read(own, within).await?, undecoded))
    }

    /// Sends `request` on a new connection. It must succeed, and not be denied by its filter.
    pub(crate) async fn send_confirmed(
        &self,
        request: &Request,
        variables: &Variables,
        within: Duration,
    ) -> Result<(), String> {
        self.send_confirmed_for(Purpose::Operation, request, variables, within)
            .await
            .map(drop)
    }

    pub(super) async fn send_confirmed_for(
        &self,
        purpose: Purpose,
        request: &Request,
        variables: &Variables,
        within: Duration,
    ) -> Result<Answer, String> {
        let shown = format!("`{}` on {}", self.rendered(request, variables), self.node);
        let route = Route {
            connections: Some(&Connections::default()),
            resend: Resend::Never,
        };
        match self
            .send_and_read(purpose, request, variables, route, None, within)
            .await
        {
            Ok((answer, _)) if request.confirms(&answer) => Ok(answer),
            Ok((answer, _)) => Err(format!("{shown} returned {answer}")),
            Err(error) => Err(format!("{shown}: {}", readable::in_one_line(&error))),
        }
    }

    /// The answer, before it is judged, parsed or filtered.
    pub(crate) async fn send_unfiltered(
        &self,
        request: &Request,
        variables: &Variables,
        within: Duration,
    ) -> Result<Received, RequestError> {
        let rendered = self.render(request, variables)?;
        self.send_rendered(request, &rendered, self.route(Resend::Never), within)
            .await
    }

    fn route(&self, resend: Resend) -> Route<'_> {
        let connections = self.connection.as_ref().map(|it| &*it.http);
        Route {
            connections,
            resend,
        }
    }

    fn render(&self, request: &Request, variables: &Variables) -> Result<Rendered, RequestError> {
        self.render_by(request, &self.renderer(request, variables))
    }

    /// Renders the templates of one request, which share its `sequence`.
    fn renderer(
        &self,
        request: &Request,
        variables: &Variables,
    ) -> impl Fn(&str, Escape) -> Result<String, minijinja::Error> {
        // Most requests have no template, and clients send thousands a second.
        let all = OnceLock::new();
        let make_all = || {
            let mut all = self.variables(variables);
            if varying::is_varying(request) {
                all.entry(SEQUENCE.to_owned())
                    .or_insert_with(|| self.next_in_sequence());
            }
            all
        };
        move |text, escape| match escape.insert_operands(text, variables) {
            Some(text) => Ok(text),
            None => escape.render(text, all.get_or_init(make_all)),
        }
    }

    fn render_by(
        &self,
        request: &Request,
        render: &dyn Fn(&str, Escape) -> Result<String, minijinja::Error>,
    ) -> Result<Rendered, RequestError> {
        let render = |text: &str, escape: Escape| {
            render(text, escaping(request, escape)).map_err(|error| RequestError::Template {
                request: request.text().to_owned(),
                problem: template::explain(&error),
            })
        };
        let (line, input) = match &request.kind {
            RequestKind::Command { line, input } => (line, input),
            RequestKind::Driver(name) => return Ok(Rendered::Driver(name.clone())),
            _ => return Ok(Rendered::Http(self.http_request(request, &render)?.into())),
        };
        let input = input.as_ref().map(|it| render(it, Escape::Nothing));
        let input = input.transpose()?.map(|it| data::fill_text(&it));
        Ok(Rendered::Command(render(line, Escape::Argument)?, input))
    }

    async fn send_rendered(
        &self,
        request: &Request,
        rendered: &Rendered,
        route: Route<'_>,
        within: Duration,
    ) -> Result<Received, RequestError> {
        if request.stream.is_some() {
            return Err(RequestError::NoStep);
        }
        let within = request.answer_within.unwrap_or(within);
        // Boxed, because the futures are large: callers would copy them, and the compiler would check them again for each.
        let answer: BoxFuture<_> = match rendered {
            Rendered::Http(http) => match request.kind {
                RequestKind::Grpc { .. } => Box::pin(self.call_method(http, route, within)),
                RequestKind::WebSocket { .. } => {
                    let replied: BoxFuture<_> =
                        Box::pin(self.exchange_message(request, http, route, within));
                    return replied.await;
                }
                _ => Box::pin(self.exchange_whole(request, http, route)),
            },
            Rendered::Driver(name) => {
                let watched: BoxFuture<_> = Box::pin(self.watch_by_driver(name, within));
                return watched.await;
            }
            Rendered::Command(command, input) => {
                Box::pin(command::run(self, command, input.clone()))
            }
        };
        let answer = timeout(within, answer).await;
        let received = answer.map_err(|_| RequestError::TimedOut(within))??;
        if matches!(request.kind, RequestKind::JsonRpc { .. }) {
            return received.unwrap_rpc();
        }
        Ok(received)
    }

    pub(crate) fn variables(&self, more: &Variables) -> Variables {
        let mut variables = self
            .file
            .variables(Some(self.node.name()), &Variables::new());
        variables.extend(self.cluster.configured_values(&self.node));
        variables.extend(self.cluster.shared_variables());
        variables.extend(self.cluster.setup_variable());
        variables.insert("node".to_owned(), self.cluster.node_variable(&self.node));
        variables.extend(more.clone());
        variables
    }
}

fn escaping(request: &Request, escape: Escape) -> Escape {
    match escape {
        _ if request.escapes => escape,
        Escape::Argument => Escape::Words,
        _ => Escape::Nothing,
    }
}
