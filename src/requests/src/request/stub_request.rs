//! A request as a stub has received it, and the fields that steps and rules read in it.
//!
//! The stub keeps bytes. They become text here, through the reader of responses.

mod having;

use std::{collections::BTreeMap, convert::Infallible};

use futures::{FutureExt as _, stream};
use node_http::BodyError;
use percent_encoding::percent_decode;
use reqwest::{
    StatusCode,
    header::{CONTENT_TYPE, HeaderMap, HeaderName, HeaderValue},
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

pub use self::having::ConditionResult;
use super::received::Received;
use crate::data::{json, text::BYTES_MAX};

/// A request to a stub.
pub struct StubRequest {
    /// Such as `POST`.
    pub method: String,
    /// Its path and its query.
    pub target: String,
    /// The result of [`StubRequest::header_lines`].
    pub header_lines: Vec<u8>,
    /// As it was sent, or why the stub lacks it.
    pub body: Result<Vec<u8>, String>,
}

/// The line before the bytes of a request, on its way from the stub to a step.
#[derive(Serialize, Deserialize)]
struct Envelope {
    method: String,
    target: String,
    header_bytes: usize,
    body_bytes: Result<usize, String>,
}

/// What steps can read in a request.
pub struct Fields {
    pub headers: HeaderMap,
    /// `method`, `path` and `query`.
    pub head: Value,
    /// As JSON, or why it cannot be read.
    pub body: Result<String, String>,
    /// Whether the body is meant to be JSON, and is damaged.
    pub is_broken: bool,
    /// Whether it has bytes that are invalid in their encoding.
    pub is_undecoded: bool,
    format: Option<BodyFormat>,
}

/// How a body was read.
#[derive(Clone, Copy, PartialEq, Eq)]
enum BodyFormat {
    Json,
    /// A form, whose values have no types.
    Form,
    Text,
    /// Damaged JSON, which is kept as text.
    Broken,
}

/// Turns bytes into text, and notes whether any were invalid.
#[derive(Default)]
struct Decoder {
    is_undecoded: bool,
}

impl StubRequest {
    /// The size limit of a body.
    pub const BODY_BYTES_MAX: usize = BYTES_MAX;

    /// Why a body that exceeds the limit is unknown.
    pub fn too_large() -> String {
        format!("it is larger than the limit of {BYTES_MAX} bytes")
    }

    /// `headers` as bytes.
    pub fn header_lines(headers: &HeaderMap) -> Vec<u8> {
        let mut lines = Vec::with_capacity(256);
        for (name, value) in headers {
            for part in [name.as_str().as_bytes(), b":", value.as_bytes(), b"\n"] {
                lines.extend_from_slice(part);
            }
        }
        lines
    }

    /// Appends it to a response of the stub.
    pub fn encode(self, bytes: &mut Vec<u8>) {
        let envelope = Envelope {
            method: self.method,
            target: self.target,
            header_bytes: self.header_lines.len(),
            body_bytes: self.body.as_ref().map(Vec::len).map_err(String::clone),
        };
        serde_json::to_writer(&mut *bytes, &envelope).expect("it has only strings and numbers");
        bytes.push(b'\n');
        bytes.extend(self.header_lines);
        bytes.extend(self.body.unwrap_or_default());
    }

    /// Takes the first request from such a response.
    pub fn decode(bytes: &mut &[u8]) -> Option<Self> {
        let line = bytes.split_off(..=bytes.iter().position(|it| *it == b'\n')?)?;
        let envelope: Envelope = serde_json::from_slice(line).ok()?;
        Some(Self {
            method: envelope.method,
            target: envelope.target,
            header_lines: bytes.split_off(..envelope.header_bytes)?.to_vec(),
            body: match envelope.body_bytes {
                Ok(length) => Ok(bytes.split_off(..length)?.to_vec()),
                Err(why) => Err(why),
            },
        })
    }

    /// Reads it.
    pub fn fields(self) -> Fields {
        let lines = self.header_lines.split(|it| *it == b'\n');
        let headers: HeaderMap = lines.filter_map(header).collect();
        let (path, query) = self.target.split_once('?').unwrap_or((&self.target, ""));
        let mut decoder = Decoder::default();
        let query = decoder.form(query.as_bytes(), None);
        let head = json!({ "method": self.method, "path": path, "query": query });

        let plain = self.body.and_then(|body| {
            let plain = node_http::decompressed(&headers, body, BYTES_MAX);
            plain.map_err(|error| match error {
                BodyError::Broken(_) => "it is not valid gzip".to_owned(),
                BodyError::TooLarge { .. } => Self::too_large(),
                BodyError::Compressed { encoding } => {
                    format!("it is compressed with {encoding}, and only gzip is supported")
                }
            })
        });
        let body = plain.map(|plain| decoder.body(headers.get(CONTENT_TYPE), plain));
        let method = &self.method;
        let format = body.as_ref().ok().map(|(_, format)| *format);
        Fields {
            is_broken: format == Some(BodyFormat::Broken),
            format,
            body: body
                .map(|(json, _)| json)
                .map_err(|why| format!("the body of {method} {path} cannot be read: {why}")),
            is_undecoded: decoder.is_undecoded,
            headers,
            head,
        }
    }
}

impl Fields {
    /// The JSON of an object with these fields, and with those of `more`. The body keeps its spelling and all its digits.
    pub fn json_with(&self, more: &Value) -> String {
        let fields = [&self.head, more].into_iter().filter_map(Value::as_object);
        let fields = fields
            .flatten()
            .map(|(name, value)| format!("{name:?}:{value}"));
        let body = self.body.iter().map(|body| format!(r#""body":{body}"#));
        format!("{{{}}}", readable::joined(fields.chain(body), ","))
    }
}

impl Decoder {
    fn text(&mut self, received: Received) -> String {
        self.is_undecoded |= !received.undecoded.is_empty();
        received.answer.text
    }

    /// The JSON of a body, and how the body was read.
    fn body(&mut self, content_type: Option<&HeaderValue>, bytes: Vec<u8>) -> (String, BodyFormat) {
        let received = received(content_type, &bytes);
        // Many clients send JSON under the type of a form.
        if json::check_syntax(received.body()).is_ok() {
            return (self.text(received), BodyFormat::Json);
        }
        let media_type = content_type.and_then(|it| node_http::media_type(it.to_str().ok()?));
        let fields = media_type.and_then(|it| {
            if it.essence_str() == mime::APPLICATION_WWW_FORM_URLENCODED {
                // Damaged JSON, or lines of JSON, would become the name of a single field.
                let is_form = !bytes.trim_ascii_start().starts_with(b"{");
                return is_form.then(|| self.form(&bytes, content_type));
            }
            let boundary = multer::parse_boundary(&it).ok()?;
            self.multipart(bytes, boundary).now_or_never()?.ok()
        });
        if let Some(fields) = fields {
            return (fields.to_string(), BodyFormat::Form);
        }
        let format = if received.is_broken() {
            BodyFormat::Broken
        } else {
            BodyFormat::Text
        };
        (Value::from(self.text(received)).to_string(), format)
    }

    fn form(&mut self, encoded: &[u8], content_type: Option<&HeaderValue>) -> Value {
        let mut text = |bytes: Vec<u8>| self.text(received(content_type, &bytes));
        let pairs = form_fields(encoded).map(|(name, value)| (text(name), text(value).into()));
        as_object(pairs.collect())
    }

    /// A file is an object with its `name`, its `type` and its `content`.
    async fn multipart(&mut self, bytes: Vec<u8>, boundary: String) -> multer::Result<Value> {
        let mut parts =
            multer::Multipart::new(stream::iter([Ok::<_, Infallible>(bytes)]), boundary);
        let mut fields = Vec::new();
        while let Some(part) = parts.next_field().await? {
            let name = part.name().unwrap_or_default().to_owned();
            let file = part.file_name().map(str::to_owned);
            let headers = part.headers().clone();
            let content_type = headers.get(CONTENT_TYPE);
            let content = self.text(received(content_type, &part.bytes().await?));
            let content_type = content_type.and_then(|it| it.to_str().ok());
            let value = match file {
                Some(file) => json!({ "name": file, "type": content_type, "content": content }),
                None => content.into(),
            };
            fields.push((name, value));
        }
        Ok(as_object(fields))
    }
}

fn received(content_type: Option<&HeaderValue>, bytes: &[u8]) -> Received {
    let headers = content_type.map(|it| (CONTENT_TYPE, it.clone()));
    Received::of_response(StatusCode::OK, headers.into_iter().collect(), bytes)
}

/// The names and values of a query or a form. Unlike `form_urlencoded`, it leaves the bytes of other charsets as they are.
pub fn form_fields(encoded: &[u8]) -> impl Iterator<Item = (Vec<u8>, Vec<u8>)> {
    let pairs = encoded.split(|it| *it == b'&').filter(|it| !it.is_empty());
    pairs.map(|pair| {
        let mut parts = pair.splitn(2, |it| *it == b'=').map(form_decoded);
        (
            parts.next().unwrap_or_default(),
            parts.next().unwrap_or_default(),
        )
    })
}

/// The bytes of a name or a value in a query.
pub fn form_decoded(encoded: &[u8]) -> Vec<u8> {
    let words = encoded.split(|it| *it == b'+');
    let words: Vec<Vec<u8>> = words.map(|it| percent_decode(it).collect()).collect();
    words.join(&b' ')
}

/// The headers as an object, with commas between the values of one name.
pub fn header_object(headers: &HeaderMap) -> json::Map {
    let field = |name: &HeaderName| {
        let values = headers.get_all(name).iter();
        let values = values.map(|it| String::from_utf8_lossy(it.as_bytes()));
        (name.to_string(), readable::joined(values, ", ").into())
    };
    headers.keys().map(field).collect()
}

fn header(line: &[u8]) -> Option<(HeaderName, HeaderValue)> {
    let mut parts = line.splitn(2, |it| *it == b':');
    let name = HeaderName::from_bytes(parts.next()?).ok()?;
    Some((name, HeaderValue::from_bytes(parts.next()?).ok()?))
}

/// An object, in which a repeated name has a list of its values.
fn as_object(fields: Vec<(String, Value)>) -> Value {
    let mut lists = BTreeMap::<String, Vec<Value>>::new();
    for (name, value) in fields {
        lists.entry(name).or_default().push(value);
    }
    let field = |(name, mut values): (String, Vec<Value>)| match values.len() {
        1 => (name, values.remove(0)),
        _ => (name, values.into()),
    };
    lists.into_iter().map(field).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(header_lines: &str, body: &[u8]) -> StubRequest {
        StubRequest {
            method: "POST".to_owned(),
            target: "/a?try=2&try=3&to=a%2Bb+c".to_owned(),
            header_lines: header_lines.into(),
            body: Ok(body.to_vec()),
        }
    }

    #[test]
    fn a_body_is_read_by_its_type_and_its_charset() {
        let multipart = b"--x\r\nContent-Disposition: form-data; name=\"a\"\r\n\r\n1\r\n--x\r\nContent-Disposition: form-data; name=\"f\"; filename=\"n.txt\"\r\nContent-Type: text/plain; charset=latin1\r\n\r\nRen\xe9e\r\n--x--\r\n";
        let form = "application/x-www-form-urlencoded";
        for (content_type, body, expected) in [
            (
                form,
                &b"[1000000000000000000001]"[..],
                "[1000000000000000000001]",
            ),
            (form, b"a=1&b=x+y&a=2", r#"{"a":["1","2"],"b":"x y"}"#),
            (
                &format!("{form}; charset=latin1"),
                b"a=Ren%E9e",
                r#"{"a":"Renée"}"#,
            ),
            ("text/plain; charset=latin1", b"Ren\xe9e", r#""Renée""#),
            (
                "multipart/form-data; boundary=x",
                multipart,
                r#"{"a":"1","f":{"content":"Renée","name":"n.txt","type":"text/plain; charset=latin1"}}"#,
            ),
            (
                "multipart/form-data; boundary=x",
                b"--x\r\ncut",
                r#""--x\r\ncut""#,
            ),
        ] {
            let fields = request(&format!("content-type:{content_type}\n"), body).fields();
            assert_eq!(fields.body.as_deref(), Ok(expected), "{content_type}");
            assert!(!fields.is_undecoded, "{content_type}");
        }
    }

    #[test]
    fn what_cannot_be_decoded_is_known_as_that() {
        let form = "content-type:application/x-www-form-urlencoded\n";
        assert!(request(form, b"a=Ren%E9e").fields().is_undecoded);
        for encoding in ["br", "gzip"] {
            let fields = request(&format!("content-encoding:{encoding}\n"), b"text").fields();
            assert!(fields.body.unwrap_err().contains("POST /a cannot be read"));
        }
    }

    #[test]
    fn a_request_reaches_the_step_unchanged() {
        let mut bytes = Vec::new();
        request("x-name:Zoë\n", b"a\nb").encode(&mut bytes);
        request("", b"").encode(&mut bytes);
        let mut rest = &bytes[..];
        let fields = StubRequest::decode(&mut rest).unwrap().fields();
        assert_eq!(fields.headers["x-name"].as_bytes(), "Zoë".as_bytes());
        assert_eq!(fields.body.as_deref(), Ok(r#""a\nb""#));
        assert_eq!(
            fields.head["query"],
            json!({"try": ["2", "3"], "to": "a+b c"})
        );
        assert!(StubRequest::decode(&mut rest).is_some() && rest.is_empty());
    }
}
