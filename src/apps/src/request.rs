//! Questions: what a node is asked, as files and features write it.
//!
//! `GET /health`, `GET admin:/peers | length`, `run redis-cli -p {{ node.client.port }} info`.

use std::{collections::BTreeMap, sync::Arc};

use crate::filter::Filter;

/// The port of a request that names none.
const HTTP: &str = "http";
/// The methods of requests.
const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];

/// An HTTP request to a node, or a command that is run against it. Its texts may be templates.
#[derive(Debug, Clone)]
pub struct Request {
    pub(crate) ask: RequestKind,
    pub(crate) filter: Option<Arc<Filter>>,
    text: String,
    
}

#[derive(Debug, Clone)]
pub(crate) enum RequestKind {
    Http {
        method: reqwest::Method,
        /// The name of the port.
        port: String,
        path: String,
        headers: BTreeMap<String, String>,
        body: Option<String>,
    },
    /// A program of this machine with its arguments; there is no shell.
    Command(String),
}

impl Request {
    /// Reads a question.
    ///
    /// # Errors
    /// Invalid text, with the expected syntax.
    pub fn parse(text: &str) -> Result<Self, String> {
        let (ask, filter) = match text.split_once(" | ") {
            Some((ask, filter)) => (ask.trim(), Some(Arc::new(Filter::new(filter.trim())?))),
            None => (text.trim(), None),
        };
        let (first, rest) = ask.split_once(' ').unwrap_or((ask, ""));
        let rest = rest.trim();
        let wrong = || {
            format!(
                "{ask:?} is neither a request such as `GET /health` or `GET admin:/health` nor a command such as `run check --now`"
            )
        };
        let ask = if first == "run" && !rest.is_empty() {
            RequestKind::Command(rest.to_owned())
        } else if METHODS.contains(&first) {
            let slash = rest.find('/').ok_or_else(wrong)?;
            let (port, path) = rest.split_at(slash);
            let port = match port.strip_suffix(':') {
                Some(port) if !port.is_empty() => port,
                None if port.is_empty() => HTTP,
                _ => return Err(wrong()),
            };
            RequestKind::Http {
                method: first.parse().map_err(|_| wrong())?,
                port: port.to_owned(),
                path: path.to_owned(),
                headers: BTreeMap::new(),
                body: None,
            }
        } else {
            return Err(wrong());
        };
        Ok(Self::new(ask, filter, text.trim()))
    }

    fn new(ask: RequestKind, filter: Option<Arc<Filter>>, text: &str) -> Self {
        Self {
            ask,
            filter,
            text: text.to_owned(),
            
        }
    }

    /// A command, with its arguments.
    pub fn command(text: &str) -> Self {
        Self::new(
            RequestKind::Command(text.to_owned()),
            None,
            &format!("run {text}"),
        )
    }

    /// The same request with a body.
    #[must_use]
    pub fn with_body(mut self, text: impl Into<String>) -> Self {
        if let RequestKind::Http { body, .. } = &mut self.ask {
            *body = Some(text.into());
        }
        self
    }

    /// The same request with more headers.
    #[must_use]
    pub fn with_headers(mut self, more: BTreeMap<String, String>) -> Self {
        if let RequestKind::Http { headers, .. } = &mut self.ask {
            
            headers.extend(more);
        }
        self
    }

    /// Whether asking it again and again changes nothing.
    pub(crate) fn is_repeatable(&self) -> bool {
        match &self.ask {
            RequestKind::Http { method, .. } => method == "GET" || method == "HEAD",
            RequestKind::Command(_) => true,
        }
    }

    /// The name of the port that it asks, for a request.
    pub(crate) fn port(&self) -> Option<&str> {
        match &self.ask {
            RequestKind::Http { port, .. } => Some(port),
            RequestKind::Command(_) => None,
        }
    }

    /// Every text that may be a template.
    pub(crate) fn templates(&self) -> Vec<&str> {
        match &self.ask {
            RequestKind::Http {
                path,
                headers,
                body,
                ..
            } => {
                let more = headers.values().chain(body);
                std::iter::once(path)
                    .chain(more)
                    .map(String::as_str)
                    .collect()
            }
            RequestKind::Command(command) => vec![command],
        }
    }

    /// As it was written.
    pub fn text(&self) -> &str {
        &self.text
    }

    /// Its identity: text, headers and body.
    pub(crate) fn key(&self) -> String { format!("{} {:?}", self.text, self.ask)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_and_commands_are_told_apart() {
        let port = |text| Request::parse(text).unwrap().port().map(str::to_owned);
        assert_eq!(port("GET /health").as_deref(), Some("http"));
        assert_eq!(port("POST admin:/a/{{ b }} | .c").as_deref(), Some("admin"));
        assert_eq!(port("run check --now"), None);
        for wrong in [
            "GET health",
            "get /health",
            "run",
            "GET admin/x:/y",
            "GET :/x",
            "",
        ] {
            assert!(Request::parse(wrong).is_err(), "{wrong:?}");
        }
    }

#[test] fn requests_with_different_bodies_are_not_the_same() {
        let question = |body: &str| Request::parse("POST /").unwrap().with_body(body);
        assert_ne!(question("getinfo").key(), question("getpeers").key());
        assert_eq!(question("getinfo").text(), "POST /");
    }
}
