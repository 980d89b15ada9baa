//! What a stub has been told and has received. A file keeps both, so that a kill loses neither.

use std::{
    collections::BTreeMap,
    fs::{File, OpenOptions},
    io::{self, Read as _, Write as _},
    path::Path,
};

use axum::http::{HeaderMap, Method, Uri, header::CONTENT_TYPE};
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use url::form_urlencoded;

/// The number of requests that a failure lists.
const RECENT_MAX: usize = 10;
/// Beyond this size of the record, requests are kept without their headers and bodies.
const BYTES_MAX: usize = 128 << 20;

/// The parameters of a query, or the fields of a form. A name may repeat.
type Fields = Vec<(String, String)>;

/// The response to the requests that are `like` a method and a path.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Rule {
    pub(super) like: String,
    pub(super) status: u16,
    #[serde(default)]
    pub(super) headers: BTreeMap<String, String>,
    #[serde(default)]
    pub(super) body: String,
    #[serde(default)]
    pub(super) after_ms: u64,
}

#[derive(Serialize, Deserialize)]
pub(super) struct Received {
    method: String,
    path: String,
    query: Fields,
    headers: BTreeMap<String, String>,
    /// JSON, the fields of a form, or a text.
    body: Value,
}

#[derive(Serialize, Deserialize)]
pub(super) enum Entry {
    Rule(Rule),
    Request(Received),
    Clear,
    /// A scenario has borrowed the stub. Requests count from here.
    Begin,
    /// It has ended, and so have its rules.
    End,
}

pub(super) struct Record {
    file: File,
    bytes: usize,
    rules: Vec<Rule>,
    requests: Vec<Received>,
    /// How many rules and requests are older than the scenario that has borrowed the stub.
    older: Option<(usize, usize)>,
}

impl Record {
    pub(super) fn open(folder: &Path) -> io::Result<Self> {
        let mut options = OpenOptions::new();
        let mut file = options
            .read(true)
            .append(true)
            .create(true)
            .open(folder.join("record.ndjson"))?;
        let mut earlier = Vec::new();
        file.read_to_end(&mut earlier)?;
        let mut record = Self {
            file,
            bytes: earlier.len(),
            rules: Vec::new(),
            requests: Vec::new(),
            older: None,
        };
        // A kill may have cut a line off.
        let lines = earlier.split(|byte| *byte == b'\n');
        for entry in lines.flat_map(serde_json::from_slice) {
            record.apply(entry);
        }
        Ok(record)
    }

    pub(super) fn add(&mut self, mut entry: Entry) -> io::Result<()> {
        match &mut entry {
            Entry::Clear => {
                self.file.set_len(0)?;
                self.bytes = 0;
            }
            Entry::Request(request) if self.bytes > BYTES_MAX => {
                request.headers.clear();
                request.body = "left out, because the record of the stub is full".into();
            }
            _ => {}
        }
        let line = format!("\n{}", serde_json::to_string(&entry)?);
        self.file.write_all(line.as_bytes())?;
        self.bytes += line.len();
        self.apply(entry);
        Ok(())
    }

    /// The last rule that applies.
    pub(super) fn rule_for(&self, request: &Received) -> Option<&Rule> {
        self.rules.iter().rfind(|rule| request.is_like(&rule.like))
    }

    pub(super) fn matching(&self, like: Option<&str>) -> impl Iterator<Item = &Received> {
        let requests = self.counted().iter();
        requests.filter(move |request| like.is_none_or(|like| request.is_like(like)))
    }

    pub(super) fn recent(&self) -> Vec<String> {
        let counted = self.counted();
        let recent = &counted[counted.len().saturating_sub(RECENT_MAX)..];
        recent
            .iter()
            .map(|it| format!("{} {}", it.method, it.path))
            .collect()
    }

    /// The rules that outlast scenarios.
    pub(super) fn own_rules(&self) -> &[Rule] {
        &self.rules[..self.older.map_or(self.rules.len(), |(rules, _)| rules)]
    }

    fn counted(&self) -> &[Received] {
        &self.requests[self.older.map_or(0, |(_, requests)| requests)..]
    }

    fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Rule(rule) => self.rules.push(rule),
            Entry::Request(request) => self.requests.push(request),
            Entry::Clear => {
                self.rules.clear();
                self.requests.clear();
                self.older = self.older.map(|_| (0, 0));
            }
            Entry::Begin | Entry::End => {
                self.rules.truncate(self.own_rules().len());
                let counts = (self.rules.len(), self.requests.len());
                self.older = matches!(entry, Entry::Begin).then_some(counts);
            }
        }
    }
}

impl Received {
    pub(super) fn new(method: &Method, uri: &Uri, headers: &HeaderMap, body: &[u8]) -> Self {
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        let media_type = headers.get(CONTENT_TYPE).map(|it| text(it.as_bytes()));
        let is_form = media_type.is_some_and(|it| it.contains("x-www-form-urlencoded"));
        // Many clients send JSON under the type of a form.
        let body = serde_json::from_slice(body).unwrap_or_else(|_| {
            if is_form {
                as_json(&fields(body))
            } else {
                text(body).into()
            }
        });
        let header = |name| {
            let values: Vec<_> = headers
                .get_all(name)
                .iter()
                .map(|it| text(it.as_bytes()))
                .collect();
            (format!("{name}"), values.join(", "))
        };
        Self {
            method: method.to_string(),
            path: uri.path().to_owned(),
            query: fields(uri.query().unwrap_or_default().as_bytes()),
            headers: headers.keys().map(header).collect(),
            body,
        }
    }

    /// Its headers in the encoding of a form, and the rest.
    pub(super) fn report(&self) -> (String, Value) {
        let mut headers = form_urlencoded::Serializer::new(String::new());
        let rest = json!({ "method": self.method, "path": self.path, "query": as_json(&self.query), "body": self.body });
        (headers.extend_pairs(&self.headers).finish(), rest)
    }

    /// Whether it has the method and the path of `pattern`, and the parameters that this names.
    fn is_like(&self, pattern: &str) -> bool {
        let (method, target) = pattern.split_once(' ').unwrap_or_default();
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let (wanted, found) = (path.split('/'), self.path.split('/'));
        let decoded = |segment| percent_decode_str(segment).decode_utf8_lossy();
        let is_same = |(wanted, found)| fits(&decoded(wanted), &decoded(found));
        let has = |(name, value): (String, String)| {
            self.query
                .iter()
                .any(|it| it.0 == name && fits(&value, &it.1))
        };
        method == self.method
            && wanted.clone().count() == found.clone().count()
            && wanted.zip(found).all(is_same)
            && fields(query.as_bytes()).into_iter().all(has)
    }
}

/// Whether `text` is `pattern`, in which each `*` stands for any text.
fn fits(pattern: &str, text: &str) -> bool {
    let mut parts = pattern.split('*');
    let rest = parts.next().and_then(|first| text.strip_prefix(first));
    let Some(last) = parts.next_back() else {
        return rest == Some("");
    };
    let rest =
        rest.and_then(|rest| parts.try_fold(rest, |rest, part| Some(rest.split_once(part)?.1)));
    rest.is_some_and(|rest| rest.ends_with(last))
}

fn fields(encoded: &[u8]) -> Fields {
    form_urlencoded::parse(encoded).into_owned().collect()
}

/// An object, in which a repeated name has a list of its values.
fn as_json(fields: &Fields) -> Value {
    let mut lists = BTreeMap::<&str, Vec<&str>>::new();
    for (name, value) in fields {
        lists.entry(name).or_default().push(value);
    }
    let entry = |(name, values): (_, Vec<_>)| match values[..] {
        [one] => (name, json!(one)),
        _ => (name, json!(values)),
    };
    lists.into_iter().map(entry).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(uri: &str) -> Received {
        Received::new(&Method::POST, &uri.parse().unwrap(), &HeaderMap::new(), b"")
    }

    #[test]
    fn a_pattern_names_a_method_segments_and_some_parameters() {
        let received = request("/charges/a%20b/refund?mode=test&try=2&try=3");
        assert_eq!(
            received.report().1["query"],
            json!({"mode": "test", "try": ["2", "3"]})
        );
        for (pattern, fits) in [
            ("POST /charges/*/refund", true),
            ("POST /charges/a b/refund?try=2", true),
            ("POST /charges/*/refund?try=1", false),
            ("POST /charges/a*/re*u*d?mode=t*", true),
            ("POST /charges/b*/refund", false),
            ("POST /charges/a b*b/refund", false),
            ("GET /charges/*/refund", false),
            ("POST /charges/*", false),
            ("POST /charges/a/refund", false),
        ] {
            assert_eq!(received.is_like(pattern), fits, "{pattern}");
        }
    }

    #[test]
    fn a_record_outlives_a_kill_within_a_line() {
        let folder = tempfile::tempdir().unwrap();
        let mut record = Record::open(folder.path()).unwrap();
        record.add(Entry::Request(request("/a"))).unwrap();
        record.file.write_all(b"\n{\"Requ").unwrap();
        let mut record = Record::open(folder.path()).unwrap();
        record.add(Entry::Request(request("/b"))).unwrap();
        assert_eq!(
            Record::open(folder.path()).unwrap().recent(),
            ["POST /a", "POST /b"]
        );
    }
}
