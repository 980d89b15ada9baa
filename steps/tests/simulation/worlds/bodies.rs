//! A grammar of response bodies: the ways in which systems report errors, data and missing keys.

use fastrand::Rng;
use serde_json::{Value, json};

use super::pick;
use crate::system::Response;

const MESSAGES: [&str; 6] = [
    "db down",
    "busy",
    "timeout",
    "encryption key not found",
    "no such shard",
    "Dienst gestört",
];

/// How one system words its responses.
#[derive(Debug, Clone)]
pub(super) struct Dialect {
    errors: Errors,
    /// The other fields of the object that has a result as its `value`. Without them, a result is the whole body.
    envelope: Option<Value>,
    /// The fields of reports, which may always list errors of something else.
    report: Value,
    missing: Missing,
}

/// All but the first come with the status 200.
#[derive(Debug, Clone)]
enum Errors {
    Status,
    JsonRpc,
    /// The application file names the key.
    Declared(&'static str, Value),
    Undeclared(Value),
    Page(&'static str),
}

#[derive(Debug, Clone, Copy)]
enum Missing {
    Status,
    Null,
    WithoutValue,
    /// An error with this message, in which `KEY` stands for the key.
    Error(&'static str),
}

impl Dialect {
    pub(super) fn draw(random: &mut Rng) -> Self {
        let errors = Errors::draw(random);
        let mut envelope = details(random);
        merge(&mut envelope, harmless_fields(random));
        let mut report = envelope.clone();
        if random.u8(..3) == 0 {
            let (key, value) = pick(
                random,
                &[
                    ("errors", json!(["unused import"])),
                    ("error", json!("last sync failed")),
                ],
            );
            // Nothing could tell such a report from an error with the same key.
            if !errors.has_key(key) {
                merge(&mut report, json!({key: value, "files": 7}));
            }
        }
        let mut missing = vec![Missing::Status, Missing::Null];
        let mut has_envelope = random.bool();
        if let Errors::Declared(key, _) = errors {
            has_envelope = true;
            envelope[key] = Value::Null;
            report[key] = Value::Null;
        }
        if has_envelope {
            missing.push(Missing::WithoutValue);
            let message = pick(
                random,
                &["not found", "user KEY is unknown", "Schlüssel fehlt"],
            );
            missing.push(Missing::Error(message));
        }
        Self {
            errors,
            envelope: has_envelope.then_some(envelope),
            report,
            missing: pick(random, &missing),
        }
    }

    /// Its line in the application file, if any.
    pub(super) fn declaration(&self) -> String {
        match self.errors {
            Errors::Declared(key, _) => format!("error = \".{key}\"\n"),
            _ => String::new(),
        }
    }

    /// The end of a request that takes the result out of its response.
    pub(super) fn filter(&self) -> &'static str {
        if self.envelope.is_some() {
            " | .value"
        } else {
            ""
        }
    }

    /// Whether neither the application file nor a standard says what its errors look like.
    pub(super) fn needs_guess(&self) -> bool {
        matches!(self.errors, Errors::Undeclared(_) | Errors::Page(_))
    }

    /// Whether its errors are pages, and its reports list errors, so that only their order tells which is the usual response.
    pub(super) fn has_only_suspects(&self) -> bool {
        matches!(self.errors, Errors::Page(_)) && self.report.get("files").is_some()
    }

    pub(super) fn error(&self) -> Response {
        match &self.errors {
            Errors::Status => Response::new(500, ""),
            Errors::JsonRpc => {
                Response::ok(json!({"jsonrpc": "2.0", "id": 1, "error": {"code": 1}}))
            }
            Errors::Declared(_, body) | Errors::Undeclared(body) => Response::ok(body),
            Errors::Page(title) => {
                let page = format!("<!DOCTYPE html><html><title>{title}</title></html>");
                Response::ok(page).with_header("content-type", "text/html")
            }
        }
    }

    pub(super) fn result(&self, value: Value) -> Response {
        let Some(mut body) = self.envelope.clone() else {
            return Response::ok(value);
        };
        body["value"] = value;
        Response::ok(body)
    }

    pub(super) fn report(&self, mut fields: Value) -> Response {
        merge(&mut fields, self.report.clone());
        Response::ok(fields)
    }

    pub(super) fn read(&self, key: &str, value: Option<&str>) -> Response {
        match (value, self.missing) {
            (Some(_), _) | (None, Missing::Null) => self.result(json!(value)),
            (None, Missing::Status) => Response::new(404, json!({"error": "not found"})),
            (None, Missing::WithoutValue) => Response::ok(json!({"key": key, "found": false})),
            (None, Missing::Error(message)) => {
                Response::ok(json!({"error": message.replace("KEY", key)}))
            }
        }
    }
}

impl Errors {
    fn draw(random: &mut Rng) -> Self {
        let text = pick(random, &MESSAGES);
        let message = pick(
            random,
            &[
                json!(text),
                json!(text),
                json!({"message": text, "code": 14}),
                json!([text]),
                json!([{"message": text}]),
            ],
        );
        let mut body = details(random);
        match random.u8(..12) {
            0..3 => Self::Status,
            3 => Self::JsonRpc,
            4 => Self::Page(pick(random, &["502 Bad Gateway", "Sign in", "Wartung"])),
            5..7 => {
                let key = pick(random, &["errors", "fault", "problem"]);
                body[key] = message;
                Self::Declared(key, body)
            }
            7..10 => {
                body[pick(random, &["error", "error", "errors", "err", "errmsg"])] = message;
                Self::Undeclared(body)
            }
            _ => {
                merge(
                    &mut body,
                    pick(
                        random,
                        &[
                            json!({"ok": false}),
                            json!({"success": false}),
                            json!({"status": "error"}),
                        ],
                    ),
                );
                body["message"] = json!(text);
                Self::Undeclared(body)
            }
        }
    }

    fn has_key(&self, key: &str) -> bool {
        matches!(self, Self::Declared(_, body) | Self::Undeclared(body) if body.get(key).is_some())
    }
}

/// Up to three fields that errors and data have alike. One has a name that no list can know.
fn details(random: &mut Rng) -> Value {
    let name: String = (0..8).map(|_| random.lowercase()).collect();
    let all = [
        json!({"traceId": "a1"}),
        json!({"retry_after": 1}),
        json!({"timestamp": 1_700_000_000}),
        json!({"data": []}),
        json!({"data": {"user": null}}),
        json!({name: "x"}),
    ];
    let mut fields = json!({});
    for _ in 0..random.u8(..4) {
        merge(&mut fields, pick(random, &all));
    }
    fields
}

/// Fields of a success that resemble those of an error.
fn harmless_fields(random: &mut Rng) -> Value {
    let all = [
        json!({}),
        json!({"ok": true}),
        json!({"status": "ok", "message": "no error"}),
        json!({"error": null}),
        json!({"error": ""}),
        json!({"errors": []}),
        json!({"errors": 0}),
        json!({"last_job": {"error": "timeout"}}),
    ];
    pick(random, &all)
}

fn merge(object: &mut Value, fields: Value) {
    for (key, value) in fields.as_object().unwrap() {
        object[key] = value.clone();
    }
}
