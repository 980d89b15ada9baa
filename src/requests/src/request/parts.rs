//! What a step adds to a request: recorded values, cookies, a form, a media type or a filter.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use serde::de::IgnoredAny;

use super::{
    Request,
    cookies::CookieJar,
    kind::{Body, RequestKind},
    payload::{Field, JSON, Payload},
    split_filter,
};
use crate::data::{
    self,
    filter::{Code, Filter},
    json::Value,
    recorded::{self, Text},
    value::ValueRef,
};

const CONTENT_TYPE: &str = "content-type";

impl Request {
    /// The recorded values that a request of a file needs, also in its filter.
    #[doc(hidden)]
    pub fn recalled(&self) -> BTreeSet<String> {
        let filters = self.forms().filter_map(|it| it.filter.as_ref());
        let filters: Vec<Text> = filters.map(|it| Text::from(&it.code().text)).collect();
        let tags = filters.iter().flat_map(Text::tags);
        let in_filters = tags.flat_map(|tag| tag.names.clone());
        let templates = self.forms().flat_map(Self::templates);
        let mut names: BTreeSet<_> = templates.flat_map(recorded::names_in).collect();
        names.extend(in_filters.filter(|name| !recorded::is_built_in(name)));
        names
    }

    /// Sends the cookies of `jar`, which also gets those of its responses.
    #[doc(hidden)]
    #[must_use]
    pub fn with_cookies(self, jar: &Arc<CookieJar>) -> Self {
        self.changed(|it| {
            if let Some(to) = it.kind.destination_mut() {
                to.cookies = Some(Arc::clone(jar));
            }
        })
    }

    /// Sets a form as its body.
    ///
    /// # Errors
    /// A command, or a call of JSON-RPC.
    #[doc(hidden)]
    pub fn with_form(self, fields: Vec<(String, Field)>) -> Result<Self, String> {
        let form = Arc::new(Payload::Form(fields));
        self.try_changed(|it| match &mut it.kind {
            RequestKind::Http { to, body, .. } => {
                to.headers
                    .retain(|name, _| !name.eq_ignore_ascii_case(CONTENT_TYPE));
                *body = Some(Body::Payload(Arc::clone(&form)));
                Ok(())
            }
            _ => Err(format!(
                "`{}` takes no form; write a doc string instead of the table",
                it.text
            )),
        })
    }

    /// Returns the request with the doc string of a step, which may have a media type.
    ///
    /// The doc string is a message for a stream that takes messages, and otherwise the body.
    #[doc(hidden)]
    #[must_use]
    pub fn with_doc_string(self, template: &str, media_type: Option<&str>) -> Self {
        self.changed(|it| {
            let is_base64 = media_type.is_some_and(|it| it.replace(' ', "").ends_with(";base64"));
            let is_binary = is_base64 || media_type.is_some_and(is_octet_stream);
            let template = template.to_owned();
            let body = if is_binary && it.is_websocket() {
                Body::Binary {
                    template,
                    is_base64,
                }
            } else {
                Body::Text(template)
            };
            if let Some(media_type) = media_type
                && let Some(to) = it.kind.destination_mut()
                && to.header(CONTENT_TYPE).is_none()
            {
                to.headers
                    .insert(CONTENT_TYPE.to_owned(), media_type.to_owned());
            }
            let takes_messages = it.takes_messages();
            match &mut it.stream {
                Some(stream) if takes_messages => stream.message = Some(body),
                _ => it.kind.set_body(body),
            }
        })
    }

    /// A request of a file with those of the `recorded` values that it uses.
    ///
    /// # Errors
    /// An expression that cannot be computed.
    #[doc(hidden)]
    pub fn with_recorded(self, recorded: &BTreeMap<String, Value>) -> Result<Self, String> {
        let needed = self.recalled();
        let mut used = recorded.clone();
        used.retain(|name, _| needed.contains(name));
        let insert = |text: &str, is_template| Text::from(text).filled(&used, is_template);
        self.try_changed(|form| {
            let mut result = Ok(());
            *form = form.with_templates(|text| match insert(text, true) {
                Ok(filled) => *text = filled.template(),
                Err(problem) => result = Err(problem),
            });
            if let Some(filter) = form.filter.take_if(|it| it.code().text.contains("{{")) {
                let code = insert(&filter.code().text, false)?;
                form.filter = Some(Arc::new(Filter::of(Code::of(&code))?));
            }
            let text = insert(&form.text, true)?;
            let outline = text.outline();
            let part = |it| text.part(&outline, it);
            form.text = match split_filter(&outline) {
                Some((call, code)) => format!("{} | {}", part(call), Code::shown(&part(code))),
                None => text.to_string(),
            };
            result
        })
    }

    /// The same request, followed by the filter of `value` if that has one.
    #[doc(hidden)]
    pub fn narrowed_to(self, value: &ValueRef) -> Result<Self, String> {
        let Some(code) = value.filter() else {
            return Ok(self);
        };
        self.try_changed(|it| {
            let both = match &it.filter {
                Some(first) => first.code().followed_by(code),
                None => code.clone(),
            };
            it.filter = Some(Arc::new(Filter::of(both)?));
            it.text = format!("{} | {code}", it.text);
            Ok(())
        })
    }

    /// The same request with the content of a file as its body or input, unchanged.
    #[doc(hidden)]
    pub fn with_file(mut self, name: &str, content: Vec<u8>) -> Result<Self, String> {
        let is_json = serde_json::from_slice::<IgnoredAny>(&content).is_ok();
        let media_type = match mime_guess::from_path(name).first_raw() {
            Some(by_name) if !is_json => by_name,
            _ => JSON,
        };
        let is_unchanged = match &self.kind {
            RequestKind::JsonRpc { .. } => {
                return Err(
                    "the parameters of `rpc` cannot come from a file; send the whole call with POST"
                        .to_owned(),
                );
            }
            RequestKind::Http { .. } => true,
            RequestKind::WebSocket { to, .. } => {
                is_octet_stream(to.header(CONTENT_TYPE).unwrap_or(media_type))
                    || str::from_utf8(&content).is_err()
            }
            _ => false,
        };
        if is_unchanged {
            let file = Payload::File(media_type, content);
            self.kind.set_body(Body::Payload(Arc::new(file)));
            return Ok(self);
        }
        let text = String::from_utf8(content)
            .map_err(|_| "a gRPC message, or the input of a command, must be UTF-8")?;
        Ok(self.with_body(data::placeholder(&text.into())))
    }

    /// The same request without the time limit that its file sets.
    #[doc(hidden)]
    #[must_use]
    pub fn without_limit(self) -> Self {
        self.changed(|it| it.answer_within = None)
    }

    fn try_changed(
        mut self,
        change: impl Fn(&mut Self) -> Result<(), String>,
    ) -> Result<Self, String> {
        change(&mut self)?;
        for (_, variant) in self.variants.iter_mut().flat_map(|it| &mut it.by_kind) {
            change(variant)?;
        }
        Ok(self)
    }
}

fn is_octet_stream(media_type: &str) -> bool {
    media_type.eq_ignore_ascii_case(mime::APPLICATION_OCTET_STREAM.as_ref())
}
