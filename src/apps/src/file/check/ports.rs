//! Kinds that lack a port of their file, such as a worker beside a web service.

use trellis_requests::Request;

use super::Checker;
use crate::file::{
    raw::{RawBody, RawFile, RawRequest, Spanned},
    variables_in,
};

impl RawFile {
    /// Removes from a kind what it has inherited from `file` and cannot use for want of a port. Its `own` entries stay, so that the check refuses them.
    pub(super) fn drop_uses_of_lost_ports(&mut self, file: &Self, own: &Self) {
        let is_lost =
            |port: &String| file.ports.contains_key(port) && !self.ports.contains_key(port);
        if !file.ports.keys().any(is_lost) {
            return;
        }
        let fits = |request: &Spanned<RawRequest>| !request.ports().iter().any(is_lost);
        self.requests
            .retain(|name, request| own.requests.contains_key(name) || fits(request));
        self.watch
            .retain(|name, request| own.watch.contains_key(name) || fits(request));
        self.env.retain(|name, text| {
            own.env.contains_key(name) || !ports_in(text.get_ref()).iter().any(is_lost)
        });
        // The list runs once, as a whole, against a node of another kind.
        if own.setup.is_empty() && !self.setup.iter().all(|it| fits(&it.request())) {
            self.setup.clear();
        }
        self.after_start
            .retain(|request| !own.after_start.is_empty() || fits(request));
        self.checks
            .retain(|name, request| own.checks.contains_key(name) || fits(request));
        if self.chain.take_if(|it| !fits(&it.head)).is_some() {
            self.chain_driver = None;
        }
        self.release
            .take_if(|request| own.release.is_none() && !fits(request));
    }
}

impl RawRequest {
    /// None for an invalid request, which the check reports.
    fn ports(&self) -> Vec<String> {
        let request = match self {
            Self::Long {
                request,
                body: Some(RawBody::Template(body)),
                ..
            } => Request::parse(request).map(|parsed| parsed.with_body(body)),
            Self::Short(request) | Self::Long { request, .. } => Request::parse(request),
        };
        request.map_or_default(|it| ports_of(&it))
    }
}

/// The port that `request` is sent to, and the members of `node` in its templates, which may be ports.
pub(crate) fn ports_of(request: &Request) -> Vec<String> {
    let named = request.templates().into_iter().flat_map(ports_in);
    named.chain(request.port().map(str::to_owned)).collect()
}

impl Checker<'_> {
    /// The advice for an unknown `port` that the file has, but not the kind that is checked.
    pub(super) fn lost_port(&self, port: &str) -> Option<String> {
        let kind = self.kind.as_ref()?;
        let is_lost = self.source.raw.ports.contains_key(port)
            && self.known.ports.iter().all(|it| it != port);
        is_lost.then(|| {
            format!("the kind {kind} has no port {port}, and inherits each field that it does not set; set this field in [kinds.{kind}], without that port")
        })
    }
}

/// `http` for the variable `node.http.listen`.
pub(super) fn port_in(variable: &str) -> Option<&str> {
    variable.strip_prefix("node.")?.split('.').next()
}

fn ports_in(text: &str) -> Vec<String> {
    let ports = variables_in([text]).filter_map(|it| port_in(&it).map(str::to_owned));
    ports.collect()
}
