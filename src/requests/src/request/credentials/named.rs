//! Finds the credentials in a request that a stub received, by the names of its parts.
//!
//! A product often reads its key from a file that Trellis does not know, so the name is the only
//! clue. The same test applies to headers, query parameters and body fields.
//!
//! A name such as `access_token` is that of a credential, so its value is masked in all output. A
//! name such as `token_type` only mentions one. Its value may be as ordinary as `Bearer`, so it is
//! masked only where that request is shown.

use std::rc::Rc;

use readable::{conceal_named, is_distinct};
use regex::regex;
use reqwest::header::HeaderMap;

use super::{conceal_credential, is_authorization};
use crate::{data::json, request::stub_request::form_decoded};

/// The words that mark the name of a credential.
const CREDENTIALS: &[&str] = &[
    "auth",
    "cookie",
    "token",
    "secret",
    "credential",
    "apikey",
    "accesskey",
    "privatekey",
    "password",
    "passwd",
    "passphrase",
    "mnemonic",
];

/// The credentials in one request that a stub received.
#[derive(Default)]
pub struct ReceivedCredentials(Vec<Credential>);

struct Credential {
    name: Name,
    value: String,
    is_header: bool,
}

/// A name that contains one of [`CREDENTIALS`], or that of a field within such a value.
#[derive(Clone)]
struct Name {
    text: Rc<str>,
    /// Whether the name means the credential itself, rather than something about a credential.
    is_exact: bool,
}

impl Name {
    /// Ignores case and separators, so that `X-Api-Key`, `api_key` and `apiKey` are alike.
    fn of_credential(text: &str) -> Option<Self> {
        let mut letters = text.to_ascii_lowercase();
        letters.retain(|it| it.is_ascii_alphabetic());
        // "author" and "authority" only begin like "auth".
        let letters = regex!("authori[sz]ation|authori[sz]|author").replace_all(
            &letters,
            |found: &regex::Captures<'_>| if &found[0] == "author" { "-" } else { "auth" },
        );
        let is_exact =
            letters.ends_with("key") || CREDENTIALS.iter().any(|word| letters.ends_with(word));
        let is_credential = CREDENTIALS.iter().any(|word| letters.contains(word));
        is_credential.then(|| Self {
            text: text.into(),
            is_exact,
        })
    }
}

impl ReceivedCredentials {
    /// Searches `headers`, and the `json` that holds the query and the body of the request.
    pub fn new(headers: &HeaderMap, json: &str) -> Self {
        let mut found = Self::default();
        for (name, value) in headers {
            if let Some(name) = Name::of_credential(name.as_str()) {
                found.0.push(Credential {
                    name,
                    value: String::from_utf8_lossy(value.as_bytes()).into_owned(),
                    is_header: true,
                });
            }
        }
        // A string can contain more fields, as a form does that carries JSON or a link.
        let mut texts = vec![json.to_owned()];
        while let Some(text) = texts.pop() {
            found.search_json(&text, &mut texts);
        }
        found
    }

    /// Whether the request contains no credential.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The texts to mask in a message about this request.
    pub fn values(&self) -> Vec<String> {
        let mut values = Vec::new();
        for Credential { value, .. } in &self.0 {
            // A short number would also hide counts and amounts. It is masked after its name.
            if is_distinct(value) || !is_number(value) {
                let quoted = json::Value::from(value.as_str()).to_string();
                values.push(quoted[1..quoted.len() - 1].to_owned());
                values.push(value.clone());
            }
        }
        values.dedup();
        values
    }

    /// Masks the values whose names are those of credentials in all later output.
    pub fn conceal_exact(&self) {
        let exact = self.0.iter().filter(|it| it.name.is_exact);
        exact.for_each(Credential::conceal);
    }

    /// Also masks the texts whose names only mention a credential. This is for a request in a list,
    /// from which a filter can select a value without its name.
    pub fn conceal_all(&self) {
        for credential in &self.0 {
            if credential.name.is_exact || credential.is_header || !is_number(&credential.value) {
                credential.conceal();
            }
        }
    }

    /// Reads tokens instead of parsing, because a body is also shown if it is damaged, exceeds the
    /// limits of JSON or repeats a key. Adds the strings that may contain JSON to `nested`.
    fn search_json(&mut self, text: &str, nested: &mut Vec<String>) {
        let mut enclosing: Vec<Option<Name>> = Vec::new();
        let mut name: Option<Name> = None;
        for token in regex!(r#"(?s)"(?:[^"\\]|\\.)*"|[\[\]{}]|-?[0-9][0-9.]*"#).find_iter(text) {
            let written = token.as_str();
            match written.as_bytes()[0] {
                b'[' | b'{' => enclosing.push(name.clone()),
                b']' | b'}' => name = enclosing.pop().flatten(),
                b'"' => {
                    let spelt = &written[1..written.len() - 1];
                    let string: String =
                        serde_json::from_str(written).unwrap_or_else(|_| spelt.to_owned());
                    if text[token.end()..].trim_start().starts_with(':') {
                        let is_within = enclosing.last().is_some_and(Option::is_some);
                        name = Name::of_credential(&string).or_else(|| {
                            is_within.then(|| Name {
                                text: string.into(),
                                is_exact: false,
                            })
                        });
                        continue;
                    }
                    if let Some(name) = &name {
                        self.add(name, &string, spelt);
                    }
                    self.search_pairs(&string);
                    self.search_elements(&string);
                    if string.contains('"') {
                        nested.push(string);
                    }
                }
                _ => {
                    if let Some(name) = &name {
                        self.add(name, written, written);
                    }
                }
            }
        }
    }

    /// Finds `name=value`, as in a link or in a form that was sent without its media type.
    fn search_pairs(&mut self, text: &str) {
        if !text.contains('=') {
            return;
        }
        let decoded = |text: &str| String::from_utf8_lossy_owned(form_decoded(text.as_bytes()));
        let pair = regex!(r#"([A-Za-z0-9_.%\[\]-]+)=([^=&?;"'\s][^&?;"'\s]*)"#);
        for (_, [name, value]) in pair.captures_iter(text).map(|it| it.extract()) {
            if let Some(name) = Name::of_credential(&decoded(name)) {
                self.add(&name, &decoded(value), value);
            }
        }
    }

    /// Finds `<name>value</name>` in XML.
    fn search_elements(&mut self, text: &str) {
        let element =
            regex!(r"<([\w:.-]+)(?:\s[^<>]*)?>\s*(?:<!\[CDATA\[)?([^<]+?)(?:\]\]>)?\s*</");
        for (_, [name, value]) in element.captures_iter(text).map(|it| it.extract()) {
            if let Some(name) = Name::of_credential(name) {
                self.add(&name, value.trim(), value.trim());
            }
        }
    }

    /// Adds the `value` of a field, and the escaped form in which the request has `spelt` it.
    fn add(&mut self, name: &Name, value: &str, spelt: &str) {
        if matches!(value, "" | "true" | "false" | "null") {
            return;
        }
        for value in std::iter::once(value).chain((spelt != value).then_some(spelt)) {
            self.0.push(Credential {
                name: name.clone(),
                value: value.to_owned(),
                is_header: false,
            });
        }
    }
}

impl Credential {
    fn conceal(&self) {
        if self.is_header || is_authorization(&self.name.text) {
            conceal_credential(&self.value);
        } else {
            conceal_named(&self.name.text, &self.value);
        }
    }
}

fn is_number(text: &str) -> bool {
    json::decimal(text).is_some()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn credentials(json: &str) -> ReceivedCredentials {
        ReceivedCredentials::new(&HeaderMap::new(), json)
    }

    #[test]
    fn a_name_is_tested_in_any_spelling() {
        for (name, is_exact) in [
            ("X-Api-Key", Some(true)),
            ("api_key", Some(true)),
            ("apiKey", Some(true)),
            ("user[access_token]", Some(true)),
            ("SecretAccessKey", Some(true)),
            ("Proxy-Authorization", Some(true)),
            ("author_token", Some(true)),
            ("private_key", Some(true)),
            ("X-Access-Key", Some(true)),
            ("token_type", Some(false)),
            ("max_tokens", Some(false)),
            ("author", None),
            ("authority", None),
            ("idempotency-key", None),
        ] {
            let found = Name::of_credential(name).map(|it| it.is_exact);
            assert_eq!(found, is_exact, "{name}");
        }
    }

    #[test]
    fn a_credential_is_found_in_any_position() {
        for json in [
            r#"{"a": [{"b": {"apiKey": "s3cr3t"}}], "c": "other"}"#,
            r#"{"\u0074oken" : "s3cr\u0033t", "c": "other"}"#,
            r#"{"token": "s3cr3t", "token": null, "c": "other"}"#,
            r#"{"tokens": [{}, "s3cr3t"], "c": "other"}"#,
            r#"{"auth": {"phrase": "s3cr3t"}, "c": "other"}"#,
            r#"{"body": "{\"c\": \"other\", \"secret\": \"s3cr3t\", \"cut"}"#,
            r#"{"body": "c=other&next=http://a/?api%5Fkey=s3cr%33t"}"#,
            r#"{"body": "<a><c>other</c><ws:Password type=\"text\">s3cr3t</ws:Password></a>"}"#,
        ] {
            let values = credentials(json).values();
            assert!(values.iter().any(|it| it == "s3cr3t"), "{json}");
            assert!(!values.iter().any(|it| it.contains("other")), "{json}");
        }
    }

    #[test]
    fn ordinary_values_stay_readable_elsewhere() {
        let found = credentials(
            r#"{"author": "Gontcharov", "max_tokens": 5, "auth": "true", "token_type": "Hawk-like", "id_token": "q7-unusual"}"#,
        );
        assert_eq!(found.values(), ["Hawk-like", "q7-unusual"]);
        found.conceal_exact();
        assert_eq!(
            readable::masked("Gontcharov max_tokens=5 Hawk-like q7-unusual"),
            "Gontcharov max_tokens=5 Hawk-like ***"
        );
    }
}
