//! The entries of `ready`.

use trellis_requests::Request;

/// One entry of `ready`.
#[derive(Debug, Clone)]
pub(crate) enum Ready {
    /// `GET /health has /ok = true`, `run check --now`: it succeeds, and the answer meets the condition.
    Answers(Box<Request>, Option<String>),
    /// `tcp peer`: the port accepts connections.
    Connects(String),
    /// `port peer`: a process has bound the port.
    Bound(String),
    /// `log started`: the text was logged since the last start.
    Logged(String),
}

impl Ready {
    /// Reads an entry of `ready`.
    ///
    /// # Errors
    /// Invalid text, with the expected syntax.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let (kind, rest) = text.split_once(' ').unwrap_or((text, ""));
        let rest = rest.trim().to_owned();
        match kind {
            "tcp" if !rest.is_empty() => Ok(Self::Connects(rest)),
            "port" if !rest.is_empty() => Ok(Self::Bound(rest)),
            "log" if !rest.is_empty() => Ok(Self::Logged(rest)),
            _ => {
                let (request, condition) = match text.split_once(" has ") {
                    Some((request, condition)) => (request, Some(condition.to_owned())),
                    None => (text, None),
                };
                let request = Request::parse(request).map_err(|error| {
                    format!("{error}; other kinds: `tcp PORT`, `port PORT`, `log TEXT`")
                })?;
                Ok(Self::Answers(Box::new(request), condition))
            }
        }
    }

    /// The name of the port that it refers to.
    pub(crate) fn port(&self) -> Option<&str> {
        match self {
            Self::Answers(request, _) => request.port(),
            Self::Connects(port) | Self::Bound(port) => Some(port),
            Self::Logged(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_of_probe_is_parsed() {
        for (text, port) in [
            ("GET /health", Some("http")),
            ("GET admin:/health has /ok = true", Some("admin")),
            ("tcp peer", Some("peer")),
            ("port peer", Some("peer")),
            ("log started", None),
            ("run check --now", None),
        ] {
            assert_eq!(Ready::parse(text).unwrap().port(), port, "{text}");
        }
        let error = Ready::parse("http /health").unwrap_err();
        assert!(error.contains("`tcp PORT`"), "{error}");
    }
}
