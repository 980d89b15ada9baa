//! A method and a path with wildcards, such as `POST /charges/*?mode=test`.

use std::{borrow::Cow, fmt::Write as _, str::FromStr};

use percent_encoding::percent_decode_str;
use regex::bytes::Regex;
use trellis_requests::{form_decoded, form_fields};

pub(super) struct Pattern {
    method: String,
    segments: Vec<Segment>,
    parameters: Vec<(Vec<u8>, Wildcard)>,
}

enum Segment {
    One(Wildcard),
    /// `**`, which stands for any number of segments.
    Many,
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
        let segment = |text| match text {
            "**" => Ok(Segment::Many),
            _ => Wildcard::new(text, |it| percent_decode_str(it).collect()).map(Segment::One),
        };
        let mut segments: Vec<_> = path.split('/').map(segment).collect::<Result<_, _>>()?;
        // As in a glob, `/backups/**` matches what is within `/backups`, but not that path itself.
        if matches!(segments.last(), Some(Segment::Many)) {
            segments.push(segment("*")?);
        }
        let parameter = |pair: &str| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let value = Wildcard::new(value, |it| form_decoded(it.as_bytes()))?;
            Ok((form_decoded(name.as_bytes()), value))
        };
        let pairs = query.split('&').filter(|it| !it.is_empty());
        Ok(Self {
            method: method.to_owned(),
            segments,
            parameters: pairs.map(parameter).collect::<Result<_, String>>()?,
        })
    }
}

impl Pattern {
    /// Whether a request has its method and its path, and the parameters that it names.
    pub(super) fn matches(&self, method: &str, target: &str) -> bool {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let has_parameter = |(name, wanted): &(Vec<u8>, Wildcard)| {
            form_fields(query.as_bytes()).any(|(key, value)| key == *name && wanted.matches(&value))
        };
        method == self.method
            && self.matches_path(path)
            && self.parameters.iter().all(has_parameter)
    }

    /// Whether this pattern matches the requests of `other`, judging by two examples.
    pub(super) fn covers(&self, other: &str) -> bool {
        let (method, target) = other.split_once(' ').unwrap_or_default();
        // Only a wildcard matches a star in an example, and only `**` matches both lengths.
        ["/*", "/*/*"]
            .iter()
            .all(|segments| self.matches(method, &target.replace("/**", segments)))
    }

    fn matches_path(&self, path: &str) -> bool {
        let mut wanted = self.segments.iter();
        let mut found = path.split('/');
        // The place after the last `**`. After a mismatch, that `**` takes one more segment.
        let mut retry = None;
        loop {
            let next = wanted.next();
            if let Some(Segment::Many) = next {
                retry = Some((wanted.clone(), found.clone()));
                continue;
            }
            match (next, found.next()) {
                (None, None) => return true,
                (Some(Segment::One(wildcard)), Some(segment))
                    if wildcard.matches(&Cow::from(percent_decode_str(segment))) => {}
                _ => {
                    let Some((rest_wanted, rest_found)) = &mut retry else {
                        return false;
                    };
                    if rest_found.next().is_none() {
                        return false;
                    }
                    wanted = rest_wanted.clone();
                    found = rest_found.clone();
                }
            }
        }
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

    #[test]
    fn two_stars_match_segments_as_in_a_glob() {
        for (path, target, is_match) in [
            ("/a/**", "/a/b", true),
            ("/a/**", "/a/b/c/d?e=f", true),
            ("/a/**", "/a/", true),
            ("/a/**", "/a", false),
            ("/a/**", "/ab/c", false),
            ("/**", "/", true),
            ("/a/**/z", "/a/z", true),
            ("/a/**/z", "/a/z/b/z", true),
            ("/a/**/z", "/a/z/b", false),
            ("/**/b/**/*.gz", "/a/b/b/c/d.gz", true),
            ("/a/b**", "/a/bc", true),
            ("/a/b**", "/a/b/c", false),
            ("/a/%2A%2A", "/a/b", false),
        ] {
            let pattern: Pattern = format!("PUT {path}").parse().unwrap();
            assert_eq!(pattern.matches("PUT", target), is_match, "{path} {target}");
        }
    }

    #[test]
    fn a_general_pattern_covers_a_specific_one_but_not_the_reverse() {
        for (general, specific) in [
            ("GET /a/*", "GET /a/7"),
            ("GET /a/*", "GET /a/b*"),
            ("GET /a/**", "GET /a/*"),
            ("GET /a/**", "GET /a/*/*"),
            ("GET /a", "GET /a?page=*"),
        ] {
            let covers = |one: &str, other| one.parse::<Pattern>().unwrap().covers(other);
            assert!(covers(general, general) && covers(general, specific));
            assert!(!covers(specific, general), "{specific}");
        }
    }
}
