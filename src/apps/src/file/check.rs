//! Validates an application file: renders every template for a sample cluster, resolves every name, and reports errors with their location.

mod administration;
mod chain;
mod chain_driver;
mod consoles;
mod environment;
mod kinds;
mod literals;
mod logs;
mod needs;
pub(super) mod ports;
mod provision;
mod replication;
mod requests;
mod serverless;

use std::{
    cell::Cell,
    collections::BTreeMap,
    fs,
    ops::Range,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    rc::Rc,
    sync::Arc,
};

use regex::Regex;
use trellis_bootstrap::{ArtifactFile, FileMode, LogAlarms, PortSpec, Transport};
use trellis_domain::{AppName, KindName};
use trellis_requests::{Variables, escape::check_operators, grpc::Schema, template};
use trellis_settings::TomlError;

use super::{
    AppFile, Argument, BindingKey, Content, SECRET_OUTPUT_REFUSED, program_path,
    promises::Promises,
    raw::{RawArgument, RawContent, RawFile, RawInit, RawPort, Spanned, Text},
    sample::{self, Neighbours, Outline},
    source::Source,
    vocabulary::{Scope, Vocabulary},
};
use crate::file::{
    placement::{locate, render_words},
    tls::TlsSource,
    variables::{self, NODE_MEMBERS},
};

/// Validates one file.
#[derive(Clone)]
pub(super) struct Checker<'a> {
    source: &'a Source,
    /// The text of `source`.
    text: &'a str,
    /// Sample values of all template variables.
    variables: Variables,
    /// The members of tables such as `values`.
    known: Vocabulary,
    /// The outputs of `init` that are secret, in any kind.
    secret_outputs: Vec<String>,
    /// Whether a template has used a certificate.
    uses_tls: Rc<Cell<bool>>,
    /// Whether the kind that is checked has `client.driver`.
    has_driver: bool,
    /// Its `protos`.
    protos: Option<Arc<dyn Schema>>,
    /// The kind that is checked.
    kind: Option<KindName>,
}

type Checked<T = ()> = Result<T, TomlError>;

impl<'a> Checker<'a> {
    pub(super) fn new(source: &'a Source) -> Self {
        let raw = &source.raw;
        let kinds = raw.kinds.values().map(Spanned::get_ref);
        let commands = kinds.chain([raw]).flat_map(|file| &file.init);
        let secret_outputs = commands.filter_map(|command| match command.get_ref() {
            RawInit::Named { name, secret, .. } if *secret => Some(name.clone()),
            _ => None,
        });
        Self {
            secret_outputs: secret_outputs.collect(),
            uses_tls: Rc::default(),
            has_driver: false,
            protos: None,
            kind: None,
            source,
            text: &source.text,
            variables: Variables::new(),
            known: Vocabulary::of(raw),
        }
    }

    fn at(&self, span: Range<usize>, message: impl Into<String>) -> TomlError {
        self.source.error(span, message)
    }

    /// The span of `part` within `span`; the whole span if it is not found.
    fn span_of(&self, span: &Range<usize>, part: &str) -> Range<usize> {
        let found = self.text.get(span.clone()).and_then(|text| text.find(part));
        match found {
            Some(begin) if !part.is_empty() => span.start + begin..span.start + begin + part.len(),
            _ => span.clone(),
        }
    }

    /// A checker for the templates of a node like `own`.
    fn with_samples(
        &self,
        raw: &RawFile,
        own: &Outline,
        neighbours: &Neighbours,
        has_outputs: bool,
    ) -> Self {
        let mut checker = self.clone();
        checker.known = Vocabulary::of(raw);
        checker.has_driver = raw.client.iter().any(|it| it.driver.is_some());
        checker.kind.clone_from(&own.kind);
        checker.known.outputs.clone_from(&own.outputs);
        checker.variables = sample::variables(raw, own, neighbours, has_outputs);
        let app = variables::of_app(&self.folder());
        checker.variables.insert("app".to_owned(), app);
        checker
    }

    /// Checks the fields of one kind, or those of the file itself.
    fn check(
        &self,
        raw: &RawFile,
        kind: Option<&KindName>,
        neighbours: &Neighbours,
    ) -> Checked<AppFile> {
        self.refuse_env_calls(raw)?;
        self.refuse_templates(raw)?;
        let own = self.outline(raw, kind)?;
        let mut checker = self.with_samples(raw, &own, neighbours, true);
        checker.protos = self.protos(raw)?;
        let mut app = checker.fields(raw, own, neighbours)?;
        checker.references(&app, raw)?;
        if app.is_serverless {
            checker.serverless(&mut app, raw)?;
        }
        Ok(app)
    }

    fn fields(&self, raw: &RawFile, own: Outline, neighbours: &Neighbours) -> Checked<AppFile> {
        let plain = |text: &Text| text.get_ref().clone();
        let sampled = |text: &Text| self.template(text.get_ref(), &text.span(), Scope::CommandLine);
        let template = |text: &Option<Text>| text.as_ref().map(plain).filter(|it| it.contains('{'));
        let program = raw.program.as_ref().map(sampled).transpose()?;
        let args = raw.args.iter().map(|it| self.argument(it));
        let env = raw.env.iter().map(|(name, text)| {
            self.template(text.get_ref(), &text.span(), Scope::Private)?;
            Ok((name.clone(), plain(text)))
        });
        let nodes = raw.nodes.iter();
        let node_values = nodes.map(|(node, own)| (node.clone(), sample::table(&own.values)));
        let needs = neighbours.needs.iter();
        let needed_nodes = needs.map(|(name, it)| (name.clone(), it.nodes.clone()));
        let roles = raw.roles.iter();
        let is_https = own.ports.iter().any(|port| port.scheme == "https");
        let within = raw.answer_within;
        let later = self.with_results();
        Ok(AppFile {
            name: self.name()?,
            folder: self.folder(),
            is_installed: program
                .as_ref()
                .is_some_and(|it| self.installed(it).is_some()),
            program: program.map(|it| program_path(&self.folder(), &it)),
            program_template: template(&raw.program),
            image: raw.image.as_ref().map(sampled).transpose()?,
            image_template: template(&raw.image),
            is_serverless: raw.is_serverless(),
            tool: None,
            install: raw.install.as_ref().map(plain),
            binding: raw.binding.as_ref().map(|name| self.binding(name)),
            args: args.collect::<Checked<_>>()?,
            env: env.collect::<Checked<_>>()?,
            files: self.files(raw)?,
            init: self.init(raw, &own, neighbours)?,
            migrate: self.migrate(raw)?,
            secret_outputs: self.secret_outputs.clone(),
            setup: later.setup(raw)?,
            after_start: later.all_confirmed(&raw.after_start)?,
            reset: later.all_confirmed(&raw.reset)?,
            reset_origin: raw.reset.first().map(|first| first.span().start),
            ready_within: raw.ready_within,
            checks: later.checks(raw)?,
            release: raw
                .release
                .as_ref()
                .map(|it| later.request(it, within))
                .transpose()?,
            promises: Promises::of(self.source),
            setup_origin: raw.setup.first().map(|first| first.span().start),
            shutdown: self.shutdown(raw)?,
            ready: self.ready(raw)?,
            error: self.error_filter(raw)?.map(Arc::new),
            answer_within: within,
            watch_every: self.watch_every(raw)?,
            failover_within: raw.failover_within,
            redelivery_within: raw.redelivery_within,
            watch: later.requests(&raw.watch, within)?,
            requests: later
                .with_operands(&[template::SEQUENCE])
                .requests(&raw.requests, within)?
                .into_iter()
                .collect(),
            protos: self.protos.clone(),
            roles: roles.map(|(name, it)| (name.clone(), plain(it))).collect(),
            replica: self.replica(raw)?,
            client: raw.client.as_ref().map(|it| later.client(it)).transpose()?,
            client_origin: raw.client.as_ref().map(|it| it.span().start),
            chain: later.chain(raw)?.map(Arc::new),
            chain_driver: self.chain_driver(raw)?.map(Arc::new),
            faults: later.faults(raw)?,
            membership: later.membership(raw, &own)?,
            node_identity: self.value(raw.identity.node.as_ref())?,
            network_identity: self.value(raw.identity.network.as_ref())?,
            alarms: LogAlarms {
                fails: self.patterns(&raw.alarms.fail)?,
                allows: self.patterns(&raw.alarms.allow)?,
            },
            logs: self.logs(raw)?,
            values: sample::table(&raw.values),
            node_values: node_values.collect(),
            secrets: self.secrets(raw)?,
            needs: self.needs(raw)?,
            needed_nodes: needed_nodes.collect(),
            ports: own.ports,
            phrases: Vec::new(),
            known: later.known.clone(),
            written: super::written::Written::default(),
            implied_key_notes: Vec::new(),
            refusal: None,
            sources: self.source.files().collect(),
            // After all templates.
            tls: (is_https || self.uses_tls.get()).then_some(TlsSource::Generated),
            kinds: BTreeMap::new(),
            inherits: (false, false),
            after: Vec::new(),
        })
    }

    fn binding(&self, name: &Text) -> BindingKey {
        let (file, text, span) = self.source.locate(name.span());
        BindingKey {
            name: Text::new(span, name.get_ref().clone()),
            file: file.to_owned(),
            text: text.to_owned(),
        }
    }

    fn argument(&self, raw: &Spanned<RawArgument>) -> Checked<Argument> {
        self.template(raw.text(), &raw.span(), Scope::CommandLine)?;
        Ok(match raw.get_ref() {
            RawArgument::One(text) => Argument::One(text.clone()),
            RawArgument::Words { words } => {
                check_operators(words).map_err(|error| self.at(raw.span(), error))?;
                let split = render_words(words, &self.variables);
                split.map_err(|error| self.at(raw.span(), error.to_string()))?;
                Argument::Words(words.clone())
            }
        })
    }

    fn name(&self) -> Checked<AppName> {
        let name = self
            .source
            .file()
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy();
        name.parse().map_err(|error| {
            let message = format!("the file name is not a valid application name: {error}");
            self.at(0..0, message)
        })
    }

    /// The base of relative paths.
    fn folder(&self) -> PathBuf {
        let mut folder = std::path::absolute(self.source.file())
            .unwrap_or_else(|_| self.source.file().to_owned());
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
            let (number, protocol) = match port.get_ref() {
                RawPort::Tcp(number) => (*number, ""),
                RawPort::Other(text) => {
                    let parts = text.split_once('/');
                    let parts = parts.filter(|(_, protocol)| ["udp", "https"].contains(protocol));
                    let parts = parts.and_then(|(number, it)| Some((number.parse().ok()?, it)));
                    let expected = "expected a port such as 8080, \"8080/udp\" or \"8443/https\"";
                    parts.ok_or_else(|| invalid(expected.to_owned()))?
                }
            };
            let is_twin = |other: &RawPort| match other {
                RawPort::Tcp(other) => *other == number && protocol == "udp",
                RawPort::Other(other) => *other == format!("{number}/udp") && protocol != "udp",
            };
            // A TCP and a UDP port with one number stay one, so a template may use either.
            let twins = raw.ports.iter().filter(|(_, it)| is_twin(it.get_ref()));
            let mut names = twins.map(|(name, _)| name).chain([name]);
            // The whole text is searched, because a file may name a port only as a quoted key.
            let is_used = names.any(|name| {
                let usages = [
                    format!(".{name}."),
                    format!("\"{name}\""),
                    format!("'{name}'"),
                ];
                usages.iter().any(|usage| self.text.contains(usage))
            });
            if raw.program.is_some() && !is_used {
                let message = format!("no template uses the port {name}");
                let help = format!("write {{{{ node.{name}.listen }}}} into args, env or a file");
                return Err(invalid(message).with_help(help));
            }
            let is_http = name == "http"
                || self.text.contains(&format!(" {name}:/"))
                || self.text.contains(&format!(".{name}.url"));
            let (scheme, transport) = match protocol {
                "udp" => ("udp", Transport::Udp),
                "https" => ("https", Transport::Tcp),
                _ if is_http => ("http", Transport::Tcp),
                _ => ("tcp", Transport::Tcp),
            };
            ports.push(PortSpec {
                endpoint,
                scheme,
                transport,
                container_port: Some(number),
            });
        }
        Ok(ports)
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
                let help = ports::port_in(&name).and_then(|port| self.lost_port(port));
                return Err(self
                    .at(part, unknown.message)
                    .with_help(help.unwrap_or(unknown.help)));
            }
            self.uses_tls
                .update(|uses| uses || self.known.is_tls(&name));
        }
        let rendered = template::render(text, &self.variables).map_err(invalid)?;
        if scope == Scope::CommandLine && rendered.contains(sample::SECRET_OUTPUT) {
            let error = self.at(span.clone(), SECRET_OUTPUT_REFUSED);
            return Err(error.with_help("write it into a file or env"));
        }
        Ok(rendered)
    }

    fn files(&self, raw: &RawFile) -> Checked<BTreeMap<String, Content>> {
        let mut files = BTreeMap::new();
        for (path, content) in &raw.files {
            let span = content.span();
            self.file_name(path, &span)?;
            let checked = match content.get_ref() {
                RawContent::Template(text) => {
                    self.template(text, &span, Scope::Private)?;
                    Content::Template(text.clone())
                }
                RawContent::Raw { raw } => Content::Bytes(raw.clone().into(), FileMode::PUBLIC),
                RawContent::From { from } => {
                    let from = self.folder().join(from);
                    copied(&from).map_err(|error| {
                        self.at(span, format!("cannot read {}: {error}", from.display()))
                    })?
                }
            };
            files.insert(path.clone(), checked);
        }
        Ok(files)
    }

    fn file_name(&self, name: &str, content: &Range<usize>) -> Checked {
        let written = self.text[..content.start].rfind(name);
        let span = written.map_or(content.clone(), |start| start..start + name.len());
        let sampled = self.template(name, &span, Scope::CommandLine)?;
        match locate(&sampled, sample::CONFIG.as_ref(), sample::DATA.as_ref()) {
            Some((_, path)) if ArtifactFile::new(path, "").relative_path().is_none() => {
                let help =
                    "write a relative path without `..`, or one that begins with {{ node.data }}/";
                let message = format!("the file {name:?} is outside of the folders of a node");
                Err(self.at(span, message).with_help(help))
            }
            _ => Ok(()),
        }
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
            let variable = text.strip_prefix("env(");
            let variable = variable.and_then(|rest| rest.strip_suffix(')'));
            // The value may be the secret itself.
            let invalid = || {
                let message =
                    format!("write the secret {name} as \"env(VARIABLE)\", and set the variable");
                let (file, all, span) = self.source.locate(text.span());
                TomlError::at(file, all, span, message)
            };
            secrets.insert(name.clone(), variable.ok_or_else(invalid)?.to_owned());
        }
        Ok(secrets)
    }
}

/// A copy of `file`, which is executable or private if the original is.
fn copied(file: &Path) -> std::io::Result<Content> {
    let bits = file.metadata()?.permissions().mode();
    let mode = match (bits & 0o100 != 0, bits & 0o004 != 0) {
        (true, true) => FileMode::PROGRAM,
        (false, true) => FileMode::PUBLIC,
        (true, false) => FileMode::new(0o700).expect("it is a mode"),
        (false, false) => FileMode::PRIVATE,
    };
    Ok(Content::Bytes(fs::read(file)?, mode))
}
