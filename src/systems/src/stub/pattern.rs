//! A method and a path with wildcards, such as `POST /charges/*?mode=test`.

use std::{fmt::Write as _, str::FromStr};

use percent_encoding::percent_decode_str;
use regex::bytes::Regex;
use trellis_requests::{form_decoded, form_fields};

pub(super) struct Pattern {
    method: String,
    segments: Vec<Wildcard>,
    parameters: Vec<(Vec<u8>, Wildcard)>,
}

/// A text in which each `*` stands for any text. An encoded one is only itself.
enum Wildcard {
    None(Vec<u8>),
    Some(Regex),
}

impl FromStr for Pattern {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let parts = text.split_once(' ');
        let (method, target) = parts.filter(|(_, it)| it.starts_with('/')).ok_or_else(|| {
            format!("expected a method and a path, such as POST /charges; found {text:?}")
        })?;
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let segment = |text| Wildcard::new(text, |it| percent_decode_str(it).collect());
        let parameter = |pair: &str| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let value = Wildcard::new(value, |it| form_decoded(it.as_bytes()))?;
            Ok((form_decoded(name.as_bytes()), value))
        };
        let pairs = query.split('&').filter(|it| !it.is_empty());
        Ok(Self {
            method: method.to_owned(),
            segments: path.split('/').map(segment).collect::<Result<_, _>>()?,
            parameters: pairs.map(parameter).collect::<Result<_, String>>()?,
        })
    }
}

impl Pattern {
    /// Whether a request has its method and its path, and the parameters that it names.
    pub(super) fn matches(&self, method: &str, target: &str) -> bool {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let mut segments = path.split('/').map(percent_decode_str);
        let has_segment = |wanted: &Wildcard| {
            let found = segments.next().map(std::borrow::Cow::from);
            found.is_some_and(|it| wanted.matches(&it))
        };
        let has_parameter = |(name, wanted): &(Vec<u8>, Wildcard)| {
            form_fields(query.as_bytes()).any(|(key, value)| key == *name && wanted.matches(&value))
        };
        method == self.method
            && self.segments.iter().all(has_segment)
            && segments.next().is_none()
            && self.parameters.iter().all(has_parameter)
    }
}

impl Wildcard {
    fn new(text: &str, decode: impl Fn(&str) -> Vec<u8>) -> Result<Self, String> {
        if !text.contains('*') {
            return Ok(Self::None(decode(text)));
        }
        let literal = |part| {
            let mut bytes = String::new();
            for byte in decode(part) {
                let _ = write!(bytes, r"\x{byte:02x}");
            }
            bytes
        };
        let parts = readable::joined(text.split('*').map(literal), ".*");
        let regex = Regex::new(&format!("(?s-u)^{parts}$"));
        regex.map(Self::Some).map_err(|error| error.to_string())
    }

    fn matches(&self, text: &[u8]) -> bool {
        match self {
            Self::None(wanted) => wanted == text,
            Self::Some(regex) => regex.is_match(text),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_pattern_names_a_method_segments_and_some_parameters() {
        let target = "/charges/a%20b/refund?mode=test&try=2&try=3&to=a%2Bb";
        for (pattern, is_match) in [
            ("POST /charges/*/refund", true),
            ("POST /charges/a b/refund?try=2", true),
            ("POST /charges/*/refund?try=1", false),
            ("POST /charges/a*/re*u*d?mode=t*", true),
            ("POST /charges/*/refund?to=a%2Bb", true),
            ("POST /charges/%2A/refund", false),
            ("POST /charges/b*/refund", false),
            ("POST /charges/a b*b/refund", false),
            ("GET /charges/*/refund", false),
            ("POST /charges/*", false),
            ("POST /charges/*/refund/*", false),
            ("POST /charges/a/refund", false),
        ] {
            let parsed: Pattern = pattern.parse().unwrap();
            assert_eq!(parsed.matches("POST", target), is_match, "{pattern}");
        }
    }
}
