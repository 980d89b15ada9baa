//! Requests as reports show them.

use std::cell::RefCell;

use reqwest::header::{HeaderMap, LOCATION};
use trellis_requests::{
    Body, Escape, Filled, HTTP, Request, RequestKind, Variables, conceal_credential,
    credentials_in, data, escape, grpc, is_authorization,
};

use super::{NodeClient, Rendered, RequestError, escaping};

/// The beginnings of the headers whose values reports show. Any other header may hold a token.
const PLAIN_HEADERS: [&str; 18] = [
    "accept",
    "access-control-",
    "allow",
    "cache-control",
    "connection",
    "content-encoding",
    "content-language",
    "content-length",
    "content-range",
    "content-type",
    "date",
    "host",
    "range",
    "retry-after",
    "server",
    "transfer-encoding",
    "user-agent",
    "vary",
];

/// A request as it was sent.
#[derive(Debug, Default)]
pub struct Sent {
    /// Its name in messages.
    pub label: String,
    /// The method and the path, or `run` and the command.
    pub line: String,
    /// The headers that the scenario and the application file have given it.
    pub headers: Vec<String>,
    /// Its body or input.
    pub body: Option<String>,
}

/// A line for each header.
pub(super) fn header_lines(headers: &HeaderMap) -> Vec<String> {
    let lines = headers.iter().map(|(name, value)| {
        let value = String::from_utf8_lossy(value.as_bytes());
        let is_plain = PLAIN_HEADERS.iter().any(|it| name.as_str().starts_with(it));
        match value.split_once('?') {
            Some((path, _)) if name == LOCATION => format!("{name}: {path}?***"),
            _ if is_plain || name == LOCATION => format!("{name}: {value}"),
            _ => format!("{name}: ***"),
        }
    });
    lines.collect()
}

impl NodeClient {
    /// `request` as it is sent to this node, and its body or input. Headers are left out.
    ///
    /// A path or a body that uses `secrets` stays a template, because a filter may encode them so that they cannot be masked.
    pub fn rendered_with_body(
        &self,
        request: &Request,
        variables: &Variables,
    ) -> (String, Option<String>) {
        let own = self.own(request).unwrap_or(request);
        let all = self.variables(variables);
        shown(own, &|text, escape| escape.render(text, &all).ok())
    }

    /// Renders `own` once, since a second rendering would give another `sequence` or `uuid()`.
    pub(super) fn render_and_show(
        &self,
        own: &Request,
        variables: &Variables,
    ) -> Result<(Rendered, Sent), RequestError> {
        let render = self.renderer(own, variables);
        let results = RefCell::new(Vec::new());
        let rendered = self.render_by(own, &|text, escape| {
            let result = render(text, escape)?;
            results
                .borrow_mut()
                .push((text.to_owned(), escape, result.clone()));
            Ok(result)
        })?;
        let results = results.into_inner();
        let (line, body) = shown(own, &|text, escape| {
            let mut results = results.iter();
            let found = results.find(|(template, used, _)| template == text && *used == escape);
            found.map(|(.., result)| result.clone())
        });
        let mut sent = Sent {
            label: line.clone(),
            line,
            headers: Vec::new(),
            body,
        };
        if let Rendered::Http(http) = &rendered {
            for (name, value) in http.headers() {
                if is_authorization(name.as_str())
                    && let Ok(text) = value.to_str()
                {
                    conceal_credential(text);
                }
            }
            sent.headers = header_lines(http.headers());
            if !own.text().contains("{{") {
                own.text().clone_into(&mut sent.label);
            }
        } else {
            credentials_in(&sent.line).for_each(conceal_credential);
        }
        Ok((rendered, sent))
    }
}

/// The first line of `own` and its body, with each template replaced by its `result`.
fn shown(
    own: &Request,
    result: &dyn Fn(&str, Escape) -> Option<String>,
) -> (String, Option<String>) {
    let render = |text: &str, escape: Escape| {
        let is_template = ["{{", "{%", "{#"].iter().any(|tag| text.contains(tag));
        let is_rendered = is_template && !text.contains("secrets");
        let rendered = is_rendered.then(|| result(text, escaping(own, escape)));
        rendered.flatten().unwrap_or_else(|| text.to_owned())
    };
    let plain = |text: &str| data::fill_text(&render(text, Escape::Nothing));
    let (method, to) = match &own.kind {
        RequestKind::Driver(_) => return (own.text().to_owned(), None),
        RequestKind::Command { line, input } => {
            let line = match result(line, escaping(own, Escape::Argument)) {
                Some(line) => format!("run {}", escape::joined(&escape::words(&line))),
                None => own.text().to_owned(),
            };
            return (line, input.as_deref().map(plain));
        }
        RequestKind::Http { method, to, .. } => (method.as_str(), to),
        RequestKind::JsonRpc { to, .. } => ("POST", to),
        RequestKind::WebSocket { to, .. } => ("ws", to),
        RequestKind::Grpc { to, .. } => ("grpc", to),
    };
    let path = render(&to.path, Escape::Url);
    let path = Filled::from_template(&path)
        .path()
        .unwrap_or_else(|_| data::fill_text(&path));
    let line = match to.port.as_str() {
        port if own.is_grpc() => format!("{method} {}", grpc::written(port, &path)),
        HTTP => format!("{method} {path}"),
        port => format!("{method} {port}:{path}"),
    };
    let body = own.kind.body().map(|body| match &*body {
        Body::Text(template) => {
            let text = render(template, Escape::of_body(template, &to.headers));
            Filled::from_template(&text).body(&to.headers)
        }
        Body::Binary { template, .. } => plain(template),
        Body::Payload(payload) => payload.shown(plain),
    });
    (line, body)
}
