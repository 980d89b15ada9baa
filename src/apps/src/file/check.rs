//! Validates an application file: renders every template for a sample cluster, resolves every name, and reports errors with their location.

mod environment;
mod replication;

use std::{
    collections::BTreeMap,
    fs,
    ops::Range,
    path::{Path, PathBuf},
};

use regex::Regex;
use trellis_bootstrap::{LogAlarms, PortSpec, Transport};
use trellis_domain::AppName;
use trellis_settings::{TomlError, parse_versioned_toml, read_text, suggest};

use super::{
    AppFile, BindingKey, Content, program_path,
    raw::{RawContent, RawFile, RawPort, RawRequest, Text},
    sample,
    vocabulary::{Scope, Vocabulary},
};
use crate::{
    claim::leader_condition,
    condition::Condition,
    ready::Ready,
    request::Request,
    template::{self, NODE_MEMBERS, Variables},
    value::ValueRef,
};

/// Validates one file.
#[derive(Clone)]
pub(super) struct Checker<'a> {
    file: &'a Path,
    text: &'a str,
    /// Sample values of all template variables.
    variables: Variables,
    /// The members of tables such as `values`.
    known: Vocabulary,
}

type Checked<T = ()> = Result<T, TomlError>;

impl<'a> Checker<'a> {
    pub(super) fn new(file: &'a Path, text: &'a str, raw: &RawFile) -> Self {
        Self {
            file,
            text,
            variables: Variables::new(),
            known: Vocabulary::of(raw),
        }
    }

    pub(super) fn at(&self, span: Range<usize>, message: impl Into<String>) -> TomlError {
        TomlError::at(self.file, self.text, span, message).showing_values(self.file, self.text)
    }

    /// The span of `part` within `span`; the whole span if it is not found.
    fn span_of(&self, span: &Range<usize>, part: &str) -> Range<usize> {
        let found = self.text.get(span.clone()).and_then(|text| text.find(part));
        match found {
            Some(begin) if !part.is_empty() => span.start + begin..span.start + begin + part.len(),
            _ => span.clone(),
        }
    }

    pub(super) fn check(mut self, raw: &RawFile) -> Checked<AppFile> {
        self.refuse_env_calls(raw)?;
        let ports = self.ports(raw)?;
        let needs = self.needs(raw)?;
        let needed = needs.iter();
        let needed = needed.map(|(name, file)| Ok((name.clone(), ports_of(file)?)));
        self.variables = sample::variables(raw, &ports, &needed.collect::<Checked<_>>()?);
        for text in &raw.args {
            self.template(text.get_ref(), &text.span(), Scope::Arguments)?;
        }
        for text in raw.env.values() {
            self.template(text.get_ref(), &text.span(), Scope::Node)?;
        }
        let env = raw.env.iter();
        let env = env.map(|(name, text)| (name.clone(), text.get_ref().clone()));
        let nodes = raw.nodes.iter();
        let node_values = nodes.map(|(node, own)| (node.clone(), sample::table(&own.values)));
        let folder = self.folder();
        let app = AppFile {
            name: self.name()?,
            program: raw.program.as_ref().map(|it| program_path(&folder, it)),
            folder,
            image: raw.image.clone(),
            install: raw.install.clone(),
            binding: raw.binding.clone().map(|name| BindingKey {
                name,
                file: self.file.to_owned(),
                text: self.text.to_owned(),
            }),
            args: raw.args.iter().map(|text| text.get_ref().clone()).collect(),
            env: env.collect(),
            files: self.files(raw)?,
            ready: self.ready(raw)?,
            watch: self.requests(&raw.watch)?,
            requests: self.requests(&raw.requests)?.into_iter().collect(),
            leader: raw.roles.leader.as_ref().map(|text| text.get_ref().clone()),
            replica: self.replica(raw)?,
            client: raw.client.as_ref().map(|it| self.client(it)).transpose()?,
            node_identity: self.value(raw.identity.node.as_ref())?,
            network_identity: self.value(raw.identity.network.as_ref())?,
            alarms: LogAlarms {
                fails: self.patterns(&raw.alarms.fail)?,
                allows: self.patterns(&raw.alarms.allow)?,
            },
            values: sample::table(&raw.values),
            node_values: node_values.collect(),
            secrets: self.secrets(raw)?,
            needs,
            ports,
            known: self.known.clone(),
        };
        self.references(&app, raw)?;
        Ok(app)
    }

    fn name(&self) -> Checked<AppName> {
        let name = self.file.file_stem().unwrap_or_default().to_string_lossy();
        name.parse().map_err(|error| {
            let message = format!("the file name is not a valid application name: {error}");
            self.at(0..0, message)
        })
    }

    /// The base of relative paths.
    fn folder(&self) -> PathBuf {
        let mut folder = std::path::absolute(self.file).unwrap_or_else(|_| self.file.to_owned());
        folder.pop();
        folder
    }

    fn ports(&self, raw: &RawFile) -> Checked<Vec<PortSpec>> {
        let mut ports = Vec::new();
        for (name, port) in &raw.ports {
            let invalid = |message: String| self.at(port.span(), message);
            let endpoint = name.parse().map_err(|error| invalid(format!("{error}")))?;
            if NODE_MEMBERS.contains(&name.as_str()) {
                let message = format!("a port cannot be called {name}: `node.{name}` is reserved");
                return Err(invalid(message));
            }
            let (number, transport) = match port.get_ref() {
                RawPort::Tcp(number) => (*number, Transport::Tcp),
                RawPort::Other(text) => {
                    let number = text.strip_suffix("/udp").and_then(|text| text.parse().ok());
                    let message =
                        || invalid("expected a port such as 8080 or \"8080/udp\"".to_owned());
                    (number.ok_or_else(message)?, Transport::Udp)
                }
            };
            let usages = [
                format!(".{name}."),
                format!("\"{name}\""),
                format!("'{name}'"),
            ];
            let is_used = usages.iter().any(|usage| self.text.contains(usage));
            if raw.program.is_some() && !is_used {
                let message = format!("no template uses the port {name}");
                let help = format!("write {{{{ node.{name}.listen }}}} into args, env or a file");
                return Err(invalid(message).with_help(help));
            }
            let is_http = name == "http"
                || self.text.contains(&format!(" {name}:/"))
                || self.text.contains(&format!(".{name}.url"));
            ports.push(PortSpec {
                endpoint,
                scheme: match transport {
                    Transport::Udp => "udp",
                    Transport::Tcp if is_http => "http",
                    Transport::Tcp => "tcp",
                },
                transport,
                container_port: Some(number),
            });
        }
        Ok(ports)
    }

    fn needs(&self, raw: &RawFile) -> Checked<BTreeMap<String, PathBuf>> {
        let mut needs = BTreeMap::new();
        for (name, text) in &raw.needs {
            let path = self.folder().join(text.get_ref());
            if !path.is_file() {
                let message = format!("cannot find the file {}", path.display());
                return Err(self.at(text.span(), message));
            }
            if is_circular(&path, &mut self.file.canonicalize().into_iter().collect()) {
                return Err(self.at(text.span(), "circular dependency in `needs`"));
            }
            needs.insert(name.clone(), path);
        }
        Ok(needs)
    }

    /// Checks a template and renders it for a sample node.
    fn template(&self, text: &str, span: &Range<usize>, scope: Scope) -> Checked<String> {
        let invalid = |error: minijinja::Error| {
            let source = error.template_source().zip(error.range());
            let part = source.and_then(|(text, range)| text.get(range));
            let part = self.span_of(span, part.unwrap_or_default());
            self.at(part, template::explain(&error))
        };
        for name in template::variables_in(text).map_err(invalid)? {
            if let Some(unknown) = self.known.unknown(&name, scope) {
                let part = self.span_of(span, &name);
                return Err(self.at(part, unknown.message).with_help(unknown.help));
            }
        }
        template::render(text, &self.variables).map_err(invalid)
    }

    fn files(&self, raw: &RawFile) -> Checked<BTreeMap<String, Content>> {
        let mut files = BTreeMap::new();
        for (path, content) in &raw.files {
            let span = content.span();
            let checked = match content.get_ref() {
                RawContent::Template(text) => {
                    self.template(text, &span, Scope::Node)?;
                    Content::Template(text.clone())
                }
                RawContent::Raw { raw } => Content::Bytes(raw.clone().into_bytes()),
                RawContent::From { from } => {
                    let from = self.folder().join(from);
                    let content = fs::read(&from).map_err(|error| {
                        self.at(span, format!("cannot read {}: {error}", from.display()))
                    })?;
                    Content::Bytes(content)
                }
            };
            files.insert(path.clone(), checked);
        }
        Ok(files)
    }

    /// Checks the templates and the port of a request.
    fn check_request(&self, request: &Request, span: &Range<usize>) -> Checked {
        let scope = if request.port().is_some() {
            Scope::Request
        } else {
            Scope::Command
        };
        for text in request.templates() {
            self.template(text, span, scope)?;
        }
        request.port().map_or(Ok(()), |port| self.port(port, span))
    }

    fn port(&self, port: &str, span: &Range<usize>) -> Checked {
        let ports = &self.known.ports;
        if ports.iter().any(|known| known == port) {
            return Ok(());
        }
        let message = format!("unknown port {port}");
        let help = suggest(port, ports.iter().map(String::as_str));
        Err(self.at(self.span_of(span, port), message).with_help(help))
    }

    fn ready(&self, raw: &RawFile) -> Checked<Vec<Ready>> {
        let Some(ready) = &raw.ready else {
            return Ok(raw.ports.keys().cloned().map(Ready::Bound).collect());
        };
        let mut checked = Vec::new();
        for text in ready {
            let span = text.span();
            let ready =
                Ready::parse(text.get_ref()).map_err(|error| self.at(span.clone(), error))?;
            match &ready {
                Ready::Answers(request, condition) => {
                    self.check_request(request, &span)?;
                    if let Some(condition) = condition {
                        self.condition(condition, &span)?;
                    }
                }
                Ready::Logged(text) => drop(self.template(text, &span, Scope::Command)?),
                other => other.port().map_or(Ok(()), |port| self.port(port, &span))?,
            }
            checked.push(ready);
        }
        Ok(checked)
    }

    fn condition(&self, text: &str, span: &Range<usize>) -> Checked<Condition> {
        let rendered = self.template(text, span, Scope::Request)?;
        let condition = rendered.parse::<Condition>();
        condition.map_err(|error| self.at(span.clone(), error))
    }

    fn request(&self, raw: &toml::Spanned<RawRequest>) -> Checked<Request> {
        let parse = |text: &str| Request::parse(text).map_err(|error| self.at(raw.span(), error));
        let request = match raw.get_ref() {
            RawRequest::Short(text) => parse(text)?,
            RawRequest::Long {
                request,
                headers,
                body,
            } => {
                let request = parse(request)?.with_headers(headers.clone());
                match body {
                    Some(body) => request.with_body(body),
                    None => request,
                }
            }
        };
        self.check_request(&request, &raw.span())?;
        Ok(request)
    }

    /// Named requests, in the order of the file.
    fn requests(
        &self,
        raw: &BTreeMap<String, toml::Spanned<RawRequest>>,
    ) -> Checked<Vec<(String, Request)>> {
        let mut entries: Vec<_> = raw.iter().collect();
        entries.sort_by_key(|(_, raw)| raw.span().start);
        entries
            .into_iter()
            .map(|(name, raw)| Ok((name.clone(), self.request(raw)?)))
            .collect()
    }

    fn value(&self, text: Option<&Text>) -> Checked<Option<ValueRef>> {
        let parse = |text: &Text| {
            let value = text.get_ref().parse::<ValueRef>();
            value.map_err(|error| self.at(text.span(), error))
        };
        text.map(parse).transpose()
    }

    fn patterns(&self, texts: &[Text]) -> Checked<Vec<Regex>> {
        let pattern = |text: &Text| {
            LogAlarms::pattern(text.get_ref())
                .map_err(|error| self.at(text.span(), error.to_string()))
        };
        texts.iter().map(pattern).collect()
    }

    fn secrets(&self, raw: &RawFile) -> Checked<BTreeMap<String, String>> {
        let mut secrets = BTreeMap::new();
        for (name, text) in &raw.secrets {
            let variable = text.get_ref().strip_prefix("env(");
            let variable = variable.and_then(|rest| rest.strip_suffix(')'));
            // The value may be the secret itself.
            let invalid = || {
                let message =
                    format!("write the secret {name} as \"env(VARIABLE)\", and set the variable");
                TomlError::at(self.file, self.text, text.span(), message)
            };
            secrets.insert(name.clone(), variable.ok_or_else(invalid)?.to_owned());
        }
        Ok(secrets)
    }

    /// Checks that the values in `roles`, `identity` and `replica` refer to known watches.
    fn references(&self, app: &AppFile, raw: &RawFile) -> Checked {
        let known = |value: &ValueRef, span: Range<usize>| {
            let request = app
                .request_for(value)
                .map_err(|error| self.at(span.clone(), error))?;
            request.port().map_or(Ok(()), |port| self.port(port, &span))
        };
        if let Some(text) = &raw.roles.leader {
            known(
                &self.condition(text.get_ref(), &text.span())?.value,
                text.span(),
            )?;
            if leader_condition("NODE_1", text.get_ref()).is_none() {
                return Err(self.at(text.span(), "a role can use only `node.name`"));
            }
        }
        let identity = [&raw.identity.node, &raw.identity.network];
        for text in identity.into_iter().flatten().chain(raw.replica.values()) {
            if let Some(value) = self.value(Some(text))? {
                known(&value, text.span())?;
            }
        }
        Ok(())
    }
}

/// The ports of the application that `file` describes.
fn ports_of(file: &Path) -> Checked<Vec<PortSpec>> {
    let text = read_text(file)?;
    let raw: RawFile = parse_versioned_toml(file, &text)?;
    Checker::new(file, &text, &raw).ports(&raw)
}

/// Whether the `needs` of `file` lead back to one of its `dependents`.
fn is_circular(file: &Path, dependents: &mut Vec<PathBuf>) -> bool {
    let Ok(path) = file.canonicalize() else {
        return false;
    };
    if dependents.contains(&path) {
        return true;
    }
    let text = read_text(file).unwrap_or_default();
    let raw = parse_versioned_toml::<RawFile>(file, &text).ok();
    dependents.push(path);
    let mut needed = raw.iter().flat_map(|raw| raw.needs.values());
    let is_circular =
        needed.any(|needed| is_circular(&file.with_file_name(needed.get_ref()), dependents));
    dependents.pop();
    is_circular
}
