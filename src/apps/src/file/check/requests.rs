//! Validates requests, probes and conditions.

use std::{
    collections::BTreeMap,
    ops::{Range, RangeInclusive},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use trellis_requests::{
    Condition, ErrorFilter, Escape, Request, RequestKind, SEQUENCE, ValueRef,
    grpc::{self, Schema},
    recorded, rpc, split_filter,
};
use trellis_settings::suggest;

use super::{Checked, Checker};
use crate::file::{
    AppFile,
    kinds::leader_condition,
    lookup::{check_method, read_body},
    raw::{RawBody, RawFile, RawRequest, Spanned, Text},
    ready::Ready,
    results_in,
    vocabulary::Scope,
};

/// The values of `watch_every`. With a longer interval, an invariant would miss too much.
const WATCH_INTERVALS: RangeInclusive<Duration> =
    Duration::from_millis(10)..=Duration::from_secs(3);

/// The time limit of a check without its own. It may read all data.
const CHECK_WITHIN: Duration = Duration::from_secs(30);

impl Checker<'_> {
    /// Checks the templates and the port of a request.
    fn check_request(&self, request: &Request, span: &Range<usize>) -> Checked {
        if matches!(request.kind, RequestKind::Driver(_)) && !self.has_driver {
            let error = self.at(span.clone(), "there is no driver to ask");
            return Err(error.with_help("set `driver` in [client]"));
        }
        // Only the requests that steps send have `sequence`, and with it recorded values. The check of a scenario knows their names.
        let is_for_steps = self.known.operands.contains(&SEQUENCE);
        if request.is_stream() {
            if !is_for_steps {
                let error = self.at(span.clone(), "only steps can use a stream");
                return Err(error.with_help("give it a name in [requests]"));
            }
            if request.is_text
                || matches!(
                    request.kind,
                    RequestKind::JsonRpc { .. } | RequestKind::Driver(_)
                )
            {
                return Err(self.at(span.clone(), "a stream cannot be `rpc`, `driver` or `text`"));
            }
        }
        check_method(request, self.protos.as_deref()).map_err(|it| self.at(span.clone(), it))?;
        let sampled = |text: &str| {
            if is_for_steps {
                recorded::sampled(text)
            } else {
                text.to_owned()
            }
        };
        for (index, text) in request.templates().into_iter().enumerate() {
            // Other users of the machine cannot read the input of a command.
            let is_command_line = request.port().is_none() && index == 0;
            let scope = if is_command_line {
                Scope::CommandLine
            } else {
                Scope::Private
            };
            self.template(&sampled(text), span, scope)?;
        }
        if let RequestKind::JsonRpc { call, .. } = &request.kind
            && let Some(params) = &call.params
        {
            let sample = Escape::Json.render(&sampled(params), &self.variables);
            let checked = sample.map_or(Ok(()), |it| rpc::check_params(&it));
            checked.map_err(|error| self.at(span.clone(), error))?;
        }
        request.port().map_or(Ok(()), |port| self.port(port, span))
    }

    pub(super) fn protos(&self, raw: &RawFile) -> Checked<Option<Arc<dyn Schema>>> {
        let compile = |entries: &Spanned<Vec<PathBuf>>| {
            let paths = entries.iter().map(|it| self.folder().join(it));
            let client = grpc::client().map_err(|error| error.to_string());
            let schema = client.and_then(|it| it.compile(&paths.collect::<Vec<_>>()));
            schema.map_err(|error| self.at(entries.span(), error))
        };
        raw.protos.as_ref().map(compile).transpose()
    }

    fn port(&self, port: &str, span: &Range<usize>) -> Checked {
        let ports = &self.known.ports;
        if ports.iter().any(|known| known == port) {
            return Ok(());
        }
        let message = format!("unknown port {port}");
        let help = self
            .lost_port(port)
            .unwrap_or_else(|| suggest(port, ports.iter().map(String::as_str)));
        Err(self.at(self.span_of(span, port), message).with_help(help))
    }

    pub(super) fn ready(&self, raw: &RawFile) -> Checked<Vec<Ready>> {
        let Some(ready) = &raw.ready else {
            return Ok(raw.ports.keys().cloned().map(Ready::Bound).collect());
        };
        let probes = ready.iter();
        probes.map(|it| self.probe(it, raw.answer_within)).collect()
    }

    pub(super) fn checks(&self, raw: &RawFile) -> Checked<Vec<(String, Ready)>> {
        let within = raw.answer_within.max(Some(CHECK_WITHIN));
        let check = |(name, entry): (&String, &Spanned<_>)| match self.probe(entry, within)? {
            probe @ Ready::Answers(..) => Ok((name.clone(), probe)),
            _ => Err(self.at(entry.span(), "a check is a request or a command")),
        };
        raw.checks.iter().map(check).collect()
    }

    fn probe(&self, entry: &Spanned<RawRequest>, within: Option<Duration>) -> Checked<Ready> {
        let span = entry.span();
        let mut written = entry.get_ref().clone();
        let is_long = matches!(written, RawRequest::Long { .. });
        let (RawRequest::Short(text) | RawRequest::Long { request: text, .. }) = &mut written;
        let mut ready = Ready::parse(text).map_err(|error| self.at(span.clone(), error))?;
        match &mut ready {
            Ready::Answers(request, condition) => {
                // The text without its condition.
                request.text().clone_into(text);
                **request = self.request(&Spanned::new(span.clone(), written), within)?;
                request.is_bare_probe = condition.is_none();
                if let Some(condition) = condition {
                    self.condition(condition, &span)?;
                }
            }
            _ if is_long => {
                let error = self.at(span, "only a request or a command has the long form");
                return Err(error.with_help(format!("write just {text:?}")));
            }
            Ready::Logged(text) => drop(self.template(text, &span, Scope::CommandLine)?),
            other => other.port().map_or(Ok(()), |port| self.port(port, &span))?,
        }
        Ok(ready)
    }

    fn condition(&self, text: &str, span: &Range<usize>) -> Checked<Condition> {
        let rendered = self.template(text, span, Scope::Private)?;
        let condition = rendered.parse::<Condition>();
        condition.map_err(|error| self.at(span.clone(), error))
    }

    pub(super) fn parse_request(&self, text: &str, span: &Range<usize>) -> Checked<Request> {
        if let Some((_, filter)) = split_filter(text) {
            self.literal(filter, span, "a filter")?;
        }
        let request = Request::parse(text).map_err(|error| self.at(span.clone(), error))?;
        Ok(request.for_ports(|name| self.known.ports.iter().any(|it| it == name)))
    }

    /// `within` is the time limit of a request without its own.
    pub(super) fn request(
        &self,
        raw: &Spanned<RawRequest>,
        within: Option<Duration>,
    ) -> Checked<Request> {
        let mut request = match raw.get_ref() {
            RawRequest::Short(text) => self.parse_request(text, &raw.span())?,
            RawRequest::Long {
                request,
                headers,
                body,
                answer_within,
                text,
                stream,
            } => {
                for (name, value) in headers {
                    self.literal(name, &raw.span(), "the name of a header")?;
                    self.refuse_env_call(value, &raw.span())?;
                }
                let request = self.parse_request(request, &raw.span())?;
                let has_more = body.is_some() || !headers.is_empty();
                if has_more && matches!(request.kind, RequestKind::Driver(_)) {
                    return Err(self.at(raw.span(), "a driver gets no body and no headers"));
                }
                if body.is_some() && request.has_params() {
                    let error = self.at(raw.span(), "the parameters are given twice");
                    return Err(error.with_help("the `body` of `rpc` is its parameters"));
                }
                let mut request = request.with_headers(headers.clone());
                (request.answer_within, request.is_text) = (*answer_within, *text);
                if *stream {
                    request = request.into_stream(|_| true);
                }
                match body {
                    None => request,
                    Some(RawBody::Template(text)) => request.with_body(text),
                    Some(RawBody::From { from }) => read_body(&self.folder().join(from))
                        .and_then(|content| request.with_file(from, content))
                        .map_err(|error| self.at(self.span_of(&raw.span(), from), error))?,
                }
            }
        };
        request.answer_within = request.answer_within.or(within);
        // A node has chosen that text, so it must not become several arguments, or a part of a URL.
        request.escapes |= !results_in(&request).is_empty();
        if request.answer_within.is_some_and(|it| it.is_zero()) {
            return Err(self.at(raw.span(), "no answer comes within 0 seconds"));
        }
        self.check_request(&request, &raw.span())?;
        Ok(request)
    }

    pub(super) fn error_filter(&self, raw: &RawFile) -> Checked<Option<ErrorFilter>> {
        let filter = |code: &Text| {
            ErrorFilter::new(code.get_ref()).map_err(|problem| {
                let error = self.at(code.span(), problem);
                error.with_help("write a filter that is true for an error, such as `.code > 0`")
            })
        };
        raw.error.as_ref().map(filter).transpose()
    }

    pub(super) fn watch_every(&self, raw: &RawFile) -> Checked<Option<Duration>> {
        match raw.watch_every {
            Some(every) if !WATCH_INTERVALS.contains(&every) => {
                let (least, most) = WATCH_INTERVALS.into_inner();
                let span = self.span_of(&(0..self.text.len()), "watch_every");
                Err(self.at(
                    span,
                    format!("expected an interval from {least:?} to {most:?}"),
                ))
            }
            every => Ok(every),
        }
    }

    /// Named requests, in the order of the file.
    pub(super) fn requests(
        &self,
        raw: &BTreeMap<String, Spanned<RawRequest>>,
        within: Option<Duration>,
    ) -> Checked<Vec<(String, Request)>> {
        let mut entries: Vec<_> = raw.iter().collect();
        entries.sort_by_key(|(_, raw)| raw.span().start);
        entries
            .into_iter()
            .map(|(name, raw)| Ok((name.clone(), self.request(raw, within)?)))
            .collect()
    }

    pub(super) fn value(&self, text: Option<&Text>) -> Checked<Option<ValueRef>> {
        let parse = |text: &Text| {
            let value = text.parse::<ValueRef>();
            value.map_err(|error| self.at(text.span(), error))
        };
        text.map(parse).transpose()
    }

    /// Checks that the values in `roles`, `identity` and `replica` refer to known watches.
    pub(super) fn references(&self, app: &AppFile, raw: &RawFile) -> Checked {
        let known = |value: &ValueRef, span: Range<usize>| {
            let request = app
                .request_for(value)
                .map_err(|error| self.at(span.clone(), error))?;
            request.port().map_or(Ok(()), |port| self.port(port, &span))
        };
        for (name, text) in &raw.roles {
            self.word(name, text.span())?;
            let condition = self.condition(text.get_ref(), &text.span())?;
            known(&condition.value, text.span())?;
            if leader_condition("NODE_1", text.get_ref()).is_none() {
                return Err(self.at(text.span(), "a role can use only `node.name`"));
            }
        }
        for text in raw.identity.values().chain(raw.replica.values()) {
            if let Some(value) = self.value(Some(text))? {
                known(&value, text.span())?;
            }
        }
        Ok(())
    }
}
