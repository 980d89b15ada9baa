//! The response to the request of a step. Conditions read its status, its headers and its body.

pub(crate) mod collected;
pub(crate) mod errors;
mod header_case;
pub(crate) mod streamed;

use std::{sync::Arc, time::Duration};

use futures::future::BoxFuture;
use readable::{is_received, joined, without_values};
use trellis_requests::{
    Answer, Code, Condition, DONE_WITHIN, Fields, Filter, Incomparable, Received,
    ReceivedCredentials, Request, RequestError, TextForm, ValueRef, cookie_values, cookies_in,
    fields_of,
    grpc::{self, STATUSES, is_about_names},
    has_text, header_object, is_set,
    json::{self, Map, Value},
    quotes,
    undecoded::{self, Reading},
};

use self::{
    collected::{Collected, Gap},
    header_case::HeaderCase,
};
use super::{
    NodeClient, Purpose, misspelling,
    shown::{Sent, header_lines},
};

/// A response, or the output of a command.
pub struct Response {
    /// The client of the node that gave it.
    pub client: NodeClient,
    /// What it answers.
    pub request: Request,
    /// What that has sent.
    pub sent: Arc<Sent>,
    /// Its status, and its body after the filter of the request.
    pub answer: Answer,
    /// Before it was judged, since another filter may deal with an error in it.
    received: Received,
    collected: Option<Collected>,
    gap: Option<Gap>,
}

/// The part of a response that a value refers to.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Section {
    /// `status`
    Status,
    /// `headers/location`
    Headers,
    /// `cookies/session`
    Cookies,
    /// `/id`, or `body/id`
    Body,
}

/// A value of a response.
#[derive(Default)]
pub struct Part {
    /// `None` if it is missing.
    pub value: Option<Value>,
    /// Why it proves nothing, if a filter may have computed it from a misspelt key.
    pub doubt: Option<String>,
    /// Whether a filter has computed it from an error that the filter does not read.
    pub hides_error: bool,
    /// Whether that filter reads a plain value beside the error, such as the state of a failed job.
    pub reads_data: bool,
    /// Why neither the value nor its absence proves anything, if that depends on unknown data.
    pub unknown: Option<String>,
}

impl Section {
    /// The one that `value` names; `None` for another name.
    pub fn of(value: &ValueRef) -> Option<Self> {
        let ValueRef::Watched {
            watch: Some(name),
            pointer,
            ..
        } = value
        else {
            return Some(Self::Body);
        };
        match name.as_str() {
            "status" if !pointer.starts_with('/') => Some(Self::Status),
            "headers" => Some(Self::Headers),
            "cookies" => Some(Self::Cookies),
            "body" => Some(Self::Body),
            _ => None,
        }
    }
}

impl Response {
    /// The same response for a step that expects `status`, which no guess overrules.
    ///
    /// # Errors
    /// A body that cannot be read.
    pub fn expecting(self, status: i32) -> BoxFuture<'static, Result<Self, RequestError>> {
        Box::pin(async move {
            let request = self.request.expecting(status);
            let read = Self::read(&self.client, &request, self.received, DONE_WITHIN).await?;
            Ok(Self {
                sent: self.sent,
                ..read
            })
        })
    }

    pub(super) async fn read(
        client: &NodeClient,
        request: &Request,
        received: Received,
        within: Duration,
    ) -> Result<Self, RequestError> {
        let own = client.own(request)?;
        let mut judged = received.clone();
        judged.keeps_text = true;
        client
            .judge(own, &mut judged, Purpose::Step, within)
            .await?;
        let spelling = client.spelling();
        spelling.learn_from(request, own, &judged, within).await;
        // A wait gets here at every poll, so the value of a stream is only built where it is read.
        let answer = if judged.messages.is_some() && own.filter.is_none() {
            judged.answer
        } else {
            judged.read(own, within).await?
        };
        Ok(Self {
            client: client.clone(),
            request: request.clone(),
            sent: Arc::default(),
            answer,
            received,
            collected: None,
            gap: None,
        })
    }

    /// Whether it is that to a followed redirect.
    pub fn was_redirected(&self) -> bool {
        self.received.was_redirected
    }

    /// The path and the query against which its links are resolved.
    pub fn target(&self) -> Option<&str> {
        self.received.target.as_deref()
    }

    /// Its headers as reports show them.
    pub fn header_lines(&self) -> Vec<String> {
        let lines = header_lines(&self.received.headers);
        lines.iter().map(|it| self.masked_header(it)).collect()
    }

    /// Whether `part` is in its unfiltered body, in a string of its JSON, or in its events.
    pub fn contains(&self, part: &str) -> bool {
        match &self.received.messages {
            Some(messages) => messages.contain(part),
            None => has_text(self.answer.text.trim(), part),
        }
    }

    /// Whether `text` is its body, or the string that its JSON or the filter of its request gives.
    pub fn is(&self, text: &str) -> bool {
        self.answer.text.trim() == text
            || self.answer.value.as_str() == Some(text)
            || self
                .received
                .messages
                .as_ref()
                .is_some_and(|it| it.are_spelt(text))
    }

    /// Whether `found`, its [part](Response::part_for) for `condition`, is known to meet that.
    pub fn meets(&self, condition: &Condition, found: Option<&Value>) -> bool {
        self.test(condition, found) == Ok(true)
    }

    /// Whether the part `found` passes the test of `condition`.
    pub fn test(&self, condition: &Condition, found: Option<&Value>) -> Result<bool, Incomparable> {
        match self.searched_in_events(condition) {
            Some(text) => Ok(self.contains(text)),
            None => condition.test(found),
        }
    }

    /// What was `found` at `value`, for a message. Of a whole stream, that is its last events.
    pub fn shown_part(&self, value: &ValueRef, found: Option<&Value>, chars_max: usize) -> String {
        if let Some(messages) = self.last_events(chars_max) {
            let is_whole =
                value.filter().is_none() && value.pointer().is_some_and(|it| it.len() <= 1);
            if is_whole && Section::of(value) == Some(Section::Body) && !self.request.has_filter() {
                return messages;
            }
            let found = found.map_or("missing".to_owned(), |it| json::shown_up_to(it, chars_max));
            return format!(
                "{} for the messages {messages}",
                self.masked_part(value, &found)
            );
        }
        found.map_or("missing".to_owned(), |it| {
            self.masked_part(value, &json::shown_up_to(it, chars_max))
        })
    }

    /// Why a search for `text` that finds nothing proves nothing.
    pub fn doubt_of_absence(&self, text: &str) -> Option<String> {
        self.doubt_of_search(text)
            .or_else(|| self.doubt_of_rest())
            .or_else(|| self.unread())
    }

    /// Why the node may have sent `text`, although the answer so far does not contain it.
    fn doubt_of_search(&self, text: &str) -> Option<String> {
        if self.request.is_grpc() && grpc::has_in_bytes(&self.answer.text, text) {
            let doubt = "a field of the type `bytes` contains this text; to read such a field, use the filter `@base64d`";
            return Some(doubt.to_owned());
        }
        self.received.doubt_of_absence(text)
    }

    /// Why the value `found` at `value` cannot be recorded or compared, if it has undecoded parts.
    ///
    /// If the step `needs_all_fields`, as a test for equality does, a dropped field matters too.
    pub fn doubt_of_value(
        &self,
        value: &ValueRef,
        found: Option<&Value>,
        needs_all_fields: bool,
    ) -> Option<String> {
        let parts = self
            .received
            .undecoded_for(value.pointer().unwrap_or_default());
        undecoded::doubt_of_value(&parts, &self.reading(value, found), needs_all_fields)
    }

    fn reading<'a>(&'a self, value: &'a ValueRef, found: Option<&'a Value>) -> Reading<'a> {
        let own = self.client.own(&self.request).unwrap_or(&self.request);
        let filter = match (&own.filter, value.filter()) {
            (Some(first), Some(second)) => Some(first.code().followed_by(second)),
            (Some(only), None) => Some(only.code().clone()),
            (None, only) => only.cloned(),
        };
        Reading {
            filter,
            pointer: value.pointer().unwrap_or_default(),
            found,
            text: &self.answer.text,
        }
    }

    /// The values of a header, with commas between them.
    pub fn header(&self, name: &str) -> Option<String> {
        let values = self.received.headers.get_all(name).iter();
        let values = values.map(|it| String::from_utf8_lossy(it.as_bytes()).into_owned());
        values.reduce(|all, value| format!("{all}, {value}"))
    }

    /// A `message` about it, without the cookies and recorded headers that its body quotes.
    pub fn masked(&self, message: &str) -> String {
        let mut values = self.private_values();
        values.retain(|value| quotes(&self.received.answer.text, value));
        without_values(message, &values).into_owned()
    }

    /// The `text` of the part at `value`, without cookies and recorded headers.
    pub fn masked_part(&self, value: &ValueRef, text: &str) -> String {
        match Section::of(value) {
            Some(Section::Headers | Section::Cookies) => self.masked_header(text),
            Some(Section::Status) => text.to_owned(),
            Some(Section::Body) | None => self.masked(text),
        }
    }

    /// The same for a `text` from its headers.
    pub fn masked_header(&self, text: &str) -> String {
        without_values(text, &self.private_values()).into_owned()
    }

    fn private_values(&self) -> Vec<String> {
        let headers = &self.received.headers;
        let all = headers.keys().filter_map(|name| self.header(name.as_str()));
        let all = all.map(|it| it.trim_matches('"').to_owned());
        let mut values = cookie_values(headers);
        values.extend(all.filter(|it| is_received(it)));
        // A stub reports a request that it has received.
        if self.client.file.is_stub() {
            values.extend(ReceivedCredentials::new(headers, self.received.body()).values());
        }
        values
    }

    /// The value that `I record` reads. In the response of a watch or a named request, that name stands for the body, even if it is `status`.
    pub fn recorded_as(&self, value: ValueRef) -> ValueRef {
        let file = &self.client.file;
        let is_its_name = |name: &str| {
            let named = [file.request_for(&value), file.request(name)];
            named
                .iter()
                .flatten()
                .any(|it| it.text() == self.request.text())
        };
        match &value {
            ValueRef::Watched {
                watch: Some(name),
                pointer,
                ..
            } if value.filter().is_none()
                && Section::of(&value) != Some(Section::Body)
                && is_its_name(name) =>
            {
                ValueRef::at(pointer)
            }
            _ => value,
        }
    }

    /// The names in a section, for a message that must show no value.
    pub fn names_in(&self, section: Section) -> String {
        let whole = self.whole(section);
        let whole = fields_of(&whole).unwrap_or(whole);
        joined(whole.as_object().into_iter().flat_map(Map::keys), ", ")
    }

    /// The part that `value` refers to.
    ///
    /// # Errors
    /// A filter that fails.
    pub fn part<'a>(&'a self, value: &'a ValueRef) -> BoxFuture<'a, Result<Part, RequestError>> {
        Box::pin(async move {
            let expanded = self.with_list_for(value).await?;
            let response = expanded.as_ref().unwrap_or(self);
            let mut part = response.find(value).await?;
            if Section::of(value).is_none_or(|section| section == Section::Body) {
                part.unknown = response.doubt_of_value(value, part.value.as_ref(), false);
            }
            Ok(part)
        })
    }

    /// The part that `condition` tests. A header has no type, so `3` is a number if the condition needs one.
    ///
    /// # Errors
    /// A filter that fails.
    pub async fn part_for(&self, condition: &Condition) -> Result<Part, RequestError> {
        let expanded = self.with_list_for(&condition.value).await?;
        let response = expanded.as_ref().unwrap_or(self);
        let mut part = response.tested_part(condition).await?;
        match Section::of(&condition.value) {
            Some(Section::Body) => {
                let holds = self.meets(condition, part.value.as_ref());
                part.unknown = response.doubt_of_undecoded(condition, part.value.as_ref(), holds);
                if self.is_list() && holds {
                    part.doubt = self.doubt_of_messages(condition).await.or(part.doubt);
                }
            }
            Some(Section::Headers | Section::Cookies) => {
                if condition.test(part.value.as_ref()).is_err()
                    && let Some(text) = part.value.as_ref().and_then(Value::as_str)
                    && let Ok(typed) = json::parse_json(text)
                {
                    part.value = Some(typed);
                }
                if let Some(doubt) = self.doubt_of_headers()
                    && (part.value.is_none()
                        || condition.needs_all_messages()
                            && !condition.is_met_by_presence(part.value.as_ref()))
                {
                    part.unknown = Some(doubt);
                }
            }
            Some(Section::Status) => {
                part.doubt = self.doubt_of_status();
                let name = self.status_name_for(condition);
                part.value = name.map(Into::into).or(part.value);
            }
            None => {}
        }
        Ok(part)
    }

    /// Why the result of `condition` proves nothing, if it depends on data that is not in the
    /// answer.
    fn doubt_of_undecoded(
        &self,
        condition: &Condition,
        found: Option<&Value>,
        holds: bool,
    ) -> Option<String> {
        if let Some(text) = searched_in_body(condition, &self.request)
            && (self.is_list() || found.is_some_and(Value::is_string))
        {
            return if holds {
                None
            } else {
                self.doubt_of_search(text)
            };
        }
        let value = &condition.value;
        let parts = self
            .received
            .undecoded_for(value.pointer().unwrap_or_default());
        if parts.is_empty() {
            return None;
        }
        undecoded::doubt_of(&parts, condition, &self.reading(value, found), holds)
    }

    /// The part for [`Response::test`]. A text search in a stream needs no value.
    async fn tested_part(&self, condition: &Condition) -> Result<Part, RequestError> {
        if self.searched_in_events(condition).is_some() {
            return Ok(Part {
                value: Some(Value::Null),
                ..Part::default()
            });
        }
        self.find(&condition.value).await
    }

    fn find<'a>(&'a self, value: &'a ValueRef) -> BoxFuture<'a, Result<Part, RequestError>> {
        Box::pin(async move {
            let section = Section::of(value).unwrap_or(Section::Body);
            // The filter of a named request may give its fields any names.
            if section == Section::Body && self.request.is_grpc() && !self.request.has_filter() {
                self.check_json_names(value)?;
            }
            let found = match (section, value.filter()) {
                (Section::Body, None) => return Ok(self.in_body(value)),
                (Section::Body, Some(_)) => return self.filtered(value).await,
                (Section::Headers, None) => self
                    .whole(section)
                    .pointer(&value.pointer().unwrap_or_default().to_ascii_lowercase())
                    .cloned(),
                (_, None) => value.find(&self.whole(section)),
                (Section::Headers, Some(code)) => return self.in_headers(value, code).await,
                (_, Some(code)) => apply(value, code, self.whole(section)).await?,
            };
            Ok(Part {
                value: found,
                ..Part::default()
            })
        })
    }

    /// The name of its status, if it is that of a gRPC call and `condition` tells such names apart.
    fn status_name_for(&self, condition: &Condition) -> Option<&'static str> {
        let own = self.client.own(&self.request).ok()?;
        let name = STATUSES.get(usize::try_from(self.status()).ok()?)?;
        (own.is_grpc() && is_about_names(condition)).then_some(name)
    }

    fn whole(&self, section: Section) -> Value {
        let headers = &self.received.headers;
        match section {
            Section::Status => self.status().into(),
            Section::Headers => header_object(headers).into(),
            Section::Cookies => {
                let cookies =
                    cookies_in(headers).map(|it| (it.name().to_owned(), it.value().into()));
                Value::Object(cookies.collect())
            }
            Section::Body => self.answer.value.clone(),
        }
    }

    /// Applies the filter `code` of `value` to the headers. HTTP ignores the case of their names, but jq does not.
    async fn in_headers(&self, value: &ValueRef, code: &Code) -> Result<Part, RequestError> {
        let searched = code.with_bound_values();
        let headers = HeaderCase::new(header_object(&self.received.headers), &searched);
        let mut part = Part {
            value: apply(value, code, headers.as_spelt()).await?,
            ..Part::default()
        };
        let text = |it: &Option<Value>| it.as_ref().map(|it| it.to_string().to_lowercase());
        // A word such as `X-` may be a part of a name, or of a value. Only a part of a name changes the result.
        for (words, respelt) in headers.with_parts_respelt() {
            let other = apply(value, code, respelt).await;
            if other.is_ok_and(|other| text(&other) != text(&part.value)) {
                let words = words.join(r#"" and ""#);
                part.doubt = Some(format!(
                    r#"the filter gets the names of headers in lower case, so "{words}" cannot match them; write "{}""#,
                    words.to_ascii_lowercase()
                ));
                break;
            }
        }
        Ok(part)
    }

    /// The value at the pointer of `value`.
    fn at_pointer(&self, value: &ValueRef) -> Option<Value> {
        match (&self.received.messages, value.pointer()) {
            (Some(messages), Some(pointer)) if !self.request.has_filter() => messages.find(pointer),
            _ => value.find(&self.answer.value),
        }
    }

    /// Refuses a field name from a `.proto` file, if the response has that field in its JSON
    /// spelling.
    fn check_json_names(&self, value: &ValueRef) -> Result<(), RequestError> {
        let has_key = |name: &str| self.answer.text.contains(&format!("\"{name}\":"));
        let written = value.to_string();
        // A string in a filter may be data, such as the path of a field mask.
        let misspelt = written
            .split(['.', '/'])
            .skip(1)
            .chain(written.split("has(\"").skip(1))
            .filter_map(|rest| {
                rest.split(|letter: char| !letter.is_ascii_alphanumeric() && letter != '_')
                    .next()
            })
            .find(|name| name.contains('_') && !has_key(name) && has_key(&grpc::json_name(name)));
        match misspelt {
            None => Ok(()),
            Some(name) => Err(RequestError::Schema(format!(
                "the response has no field {name}, because gRPC responses name their fields in lowerCamelCase; write {}",
                written.replace(name, &grpc::json_name(name))
            ))),
        }
    }

    fn in_body(&self, value: &ValueRef) -> Part {
        Part {
            value: self.at_pointer(value),
            doubt: misspelling(
                &self.client,
                &self.request,
                value.pointer().unwrap_or_default(),
            ),
            hides_error: self.request.has_filter() && !self.answer.is_success,
            reads_data: !self.answer.is_success && self.has_data_for(&self.request),
            unknown: None,
        }
    }

    /// Reads the body as if the request had had the filter of `value`, so that the same rules apply.
    async fn filtered(&self, value: &ValueRef) -> Result<Part, RequestError> {
        let client = &self.client;
        let request = client
            .own(&self.request)?
            .clone()
            .narrowed_to(value)
            .map_err(failure_of(value))?;
        let mut received = self.received.clone();
        client
            .judge(&request, &mut received, Purpose::Step, DONE_WITHIN)
            .await?;
        // A step may be about an expected error, in which a key can be misspelt as well.
        let was_success = std::mem::replace(&mut received.answer.is_success, true);
        client
            .spelling()
            .learn_from(&request, &request, &received, DONE_WITHIN)
            .await;
        Ok(Part {
            value: value.find(&received.value(&request, DONE_WITHIN).await?),
            doubt: misspelling(client, &request, ""),
            hides_error: !was_success,
            reads_data: !was_success && self.has_data_for(&request),
            unknown: None,
        })
    }

    fn has_data_for(&self, request: &Request) -> bool {
        // A list or an object may consist of placeholders.
        let is_data = |value: &Value| !value.is_object() && !value.is_array() && is_set(value);
        let fields = Fields::of(self.received.body());
        fields
            .iter()
            .any(|(name, value)| request.reads(name) && is_data(value))
    }
}

/// The text that `condition` looks for in the whole body of a response to `request`.
pub fn searched_in_body<'a>(condition: &'a Condition, request: &Request) -> Option<&'a str> {
    let is_body = Section::of(&condition.value) == Some(Section::Body) && !request.has_filter();
    condition.searched_text().filter(|_| is_body)
}

/// The result of the filter `code` of `value` for `input`.
async fn apply(value: &ValueRef, code: &Code, input: Value) -> Result<Option<Value>, RequestError> {
    let filter = Filter::of(code.clone()).map_err(failure_of(value))?;
    let text = input.to_string();
    let result = filter.apply(&text, TextForm::String, DONE_WITHIN).await;
    Ok(value.find(&result.map_err(failure_of(value))?))
}

fn failure_of(value: &ValueRef) -> impl FnOnce(String) -> RequestError {
    move |problem| RequestError::Filter {
        request: value.to_string(),
        problem,
    }
}
