//! The answers that Trellis composes from what it has collected: the requests to a stub, and the responses to a load.
//!
//! Such a list can be large, so it is read only for a value that names it. It is no part of the text that steps search.

use std::sync::Arc;

use futures::{
    FutureExt as _,
    future::{BoxFuture, Shared},
};
use trellis_requests::{
    BYTES_MAX, Received, Request, RequestError, Undecoded, ValueRef,
    json::{self, Map, Value},
};

use super::{Response, Section, header_case::HeaderCase};
use crate::node::client::NodeClient;

/// A list beside the fields of an answer.
pub(super) struct Collected {
    name: &'static str,
    items: Shared<BoxFuture<'static, Result<Arc<Items>, String>>>,
}

/// The items of such a list.
#[derive(Default)]
pub struct Items {
    /// The JSON of each, and the headers that it has as a further field.
    all: Vec<(String, Option<Map>)>,
    bytes: usize,
    /// Why a part of some item could not be decoded.
    undecoded: Option<String>,
}

/// What an answer lacks, with the message for a step that needs it.
#[derive(Clone)]
pub(crate) enum Gap {
    /// The value of the field `body`. The text has it, so a search or a filter can read it.
    Unparsed(String),
    /// Any text beside its counts.
    Counts(String),
}

impl Items {
    /// The size limit of a list.
    pub const BYTES_MAX: usize = BYTES_MAX;

    /// Adds a text: as it is if it is JSON, or else as a string.
    ///
    /// # Errors
    /// A list that has become too large.
    pub fn push(&mut self, text: &str) -> Result<(), String> {
        if json::check_syntax(text).is_ok() {
            return self.push_json(text.to_owned(), None);
        }
        self.push_json(Value::from(text.trim()).to_string(), None)
    }

    /// Notes that a part of an item could not be decoded, for this `reason`.
    pub fn note_undecoded(&mut self, reason: &str) {
        self.undecoded.get_or_insert_with(|| reason.to_owned());
    }

    /// Adds JSON, which must be an object if it has `headers`.
    pub(crate) fn push_json(&mut self, json: String, headers: Option<Map>) -> Result<(), String> {
        self.bytes += json.len() + 1;
        self.all.push((json, headers));
        if self.bytes > Self::BYTES_MAX {
            return Err(Self::too_large());
        }
        Ok(())
    }

    /// Their JSON with commas between them. Headers have their names as `reference` spells them.
    fn json_for(&self, reference: &str) -> String {
        let spelling = HeaderCase::new(Map::new(), reference);
        let item = |(json, headers): &(String, Option<Map>)| match headers {
            Some(headers) => {
                let headers = spelling.of(headers.clone()).as_spelt();
                format!(r#"{{"headers":{headers},{}"#, json.trim_prefix('{'))
            }
            None => json.clone(),
        };
        readable::joined(self.all.iter().map(item), ",")
    }

    /// Why a list that exceeds the limit is unknown.
    pub fn too_large() -> String {
        format!("the list is larger than the limit of {BYTES_MAX} bytes")
    }
}

impl Response {
    /// The answer of the step `title`, which is the object `value`.
    pub fn of_value(client: NodeClient, title: &str, value: Value) -> Self {
        let received = Received::of_driver(true, value.to_string());
        Self::composed(client, title, received, value)
    }

    pub(crate) fn composed(
        client: NodeClient,
        title: &str,
        received: Received,
        value: Value,
    ) -> Self {
        let mut answer = received.answer.clone();
        answer.value = value;
        Self {
            client,
            request: Request::command(title),
            sent: Arc::default(),
            answer,
            received,
            collected: None,
            gap: None,
        }
    }

    /// Adds the field `name`. The error of `items` says why that list is unknown.
    #[must_use]
    pub fn with_list(
        mut self,
        name: &'static str,
        items: impl Future<Output = Result<Items, String>> + Send + 'static,
    ) -> Self {
        self.collected = Some(Collected {
            name,
            items: items.map(|it| it.map(Arc::new)).boxed().shared(),
        });
        self
    }

    pub(crate) fn with_gap(self, gap: Option<Gap>) -> Self {
        Self { gap, ..self }
    }

    /// Says that its text has only counts, so that no search of that text proves an absence from its list.
    #[must_use]
    pub fn without_text(self, advice: &str) -> Self {
        self.with_gap(Some(Gap::Counts(advice.to_owned())))
    }

    /// Why its text is incomplete.
    pub(super) fn unread(&self) -> Option<String> {
        match &self.gap {
            Some(Gap::Counts(why)) => Some(why.clone()),
            _ => None,
        }
    }

    /// Returns this response with its list added, if `value` reads that list.
    ///
    /// # Errors
    /// A list or a field that is unknown.
    pub(super) async fn with_list_for(
        &self,
        value: &ValueRef,
    ) -> Result<Option<Self>, RequestError> {
        if Section::of(value).is_some_and(|section| section != Section::Body) {
            return Ok(None);
        }
        let collected = self.collected.as_ref();
        let Some(collected) = collected.filter(|it| value.reads(it.name)) else {
            return self.check_gap(value).map(|()| None);
        };
        let name = collected.name;
        let unknown = |why| RequestError::Unknown(format!("cannot read /{name}: {why}"));
        let items = collected.items.clone().await.map_err(unknown)?;

        let list = items.json_for(&value.to_string());
        let fields = self.received.body().trim_prefix('{');
        let text = format!(r#"{{"{name}":[{list}],{fields}"#);
        let parsed = match value.filter() {
            Some(_) => Value::Null,
            None => json::parse_json(&text).map_err(unknown)?,
        };
        let mut received = Received::of_driver(true, text);
        // The decoded parts stay usable, but the list proves no absence.
        if let Some(reason) = &items.undecoded {
            received
                .undecoded
                .push(Undecoded::bytes(format!("/{name}"), reason));
        }
        Ok(Some(Self {
            request: self.request.clone(),
            ..Self::composed(self.client.clone(), "", received, parsed)
        }))
    }

    fn check_gap(&self, value: &ValueRef) -> Result<(), RequestError> {
        let pointer = value.pointer().filter(|_| value.filter().is_none());
        let is_elsewhere = pointer.is_some_and(|it| it.len() > 1) && !value.reads("body");
        match &self.gap {
            Some(Gap::Unparsed(why)) if !is_elsewhere && pointer.is_some() => {
                Err(RequestError::Unknown(why.clone()))
            }
            _ => Ok(()),
        }
    }
}
