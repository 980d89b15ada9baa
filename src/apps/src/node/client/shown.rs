//! Requests as reports show them.

use super::{NodeClient, escaping};
use crate::{
    data::{self, escape::Escape, template::Variables},
    request::{HTTP, Request, RequestKind},
};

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
        let render = |text: &str, escape: Escape| {
            let is_template = ["{{", "{%", "{#"].iter().any(|tag| text.contains(tag));
            let is_rendered = is_template && !text.contains("secrets");
            let rendered = is_rendered.then(|| escaping(own, escape).render(text, &all).ok());
            rendered.flatten().unwrap_or_else(|| text.to_owned())
        };
        match &own.kind {
            RequestKind::Command(_) | RequestKind::Driver(_) => {
                let input = own.input.as_ref();
                let input = input.map(|it| data::fill_text(&render(it, Escape::Nothing)));
                (self.rendered(request, variables), input)
            }
            RequestKind::Http {
                method,
                port,
                path,
                headers,
                body,
            } => {
                let path = render(path, Escape::Url);
                let path = data::fill_path(&path).unwrap_or_else(|_| data::fill_text(&path));
                let line = match port.as_str() {
                    HTTP => format!("{method} {path}"),
                    port => format!("{method} {port}:{path}"),
                };
                if let Some(payload) = &own.payload {
                    return (
                        line,
                        Some(payload.shown(|it| data::fill_text(&render(it, Escape::Nothing)))),
                    );
                }
                let body = body.as_ref();
                let body = body.map(|it| render(it, Escape::of_body(it, headers)));
                (line, body.map(|it| data::fill_body(it, headers)))
            }
        }
    }
}
