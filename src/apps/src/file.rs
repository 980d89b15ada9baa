//! Application files, validated before any node starts.

mod check;
mod raw;
mod sample;
#[cfg(test)]
mod tests;
mod vocabulary;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use minijinja::Value;
use trellis_bootstrap::{LogAlarms, PortSpec, Transport};
use trellis_domain::{AppName, NodeName};
use trellis_settings::{TomlError, parse_versioned_toml, process_variable, read_text, suggest};

use crate::{
    data,
    keys::KeyRequests,
    ready::Ready,
    replica::ReplicaField,
    request::{METRICS, Request},
    template::{self, Variables},
    value::ValueRef,
};

use check::Checker;
use raw::RawFile;
use vocabulary::{Scope, Vocabulary};

/// An application as its file describes it.
#[derive(Debug, Clone)]
pub struct AppFile {
    /// The name of the file, which features use.
    pub name: AppName,
    /// The base of relative paths.
    pub(crate) folder: PathBuf,
    /// Runs nodes as processes: a path, or a name to be found on `PATH`.
    pub program: Option<PathBuf>,
    /// Runs nodes in containers.
    pub image: Option<String>,
    /// The installation command, shown if the program is missing.
    pub install: Option<String>,
    binding: Option<BindingKey>,
    pub(crate) args: Vec<String>,
    pub(crate) env: BTreeMap<String, String>,
    pub(crate) ports: Vec<PortSpec>,
    pub(crate) files: BTreeMap<String, Content>,
    pub(crate) ready: Vec<Ready>,
    /// In the order of the file.
    watch: Vec<(String, Request)>,
    requests: BTreeMap<String, Request>,
    /// The condition for the leader, a template.
    pub(crate) leader: Option<String>,
    pub(crate) replica: BTreeMap<ReplicaField, ValueRef>,
    pub(crate) client: Option<KeyRequests>,
    pub(crate) node_identity: Option<ValueRef>,
    pub(crate) network_identity: Option<ValueRef>,
    pub(crate) alarms: LogAlarms,
    values: Variables,
    node_values: BTreeMap<NodeName, Variables>,
    /// The environment variable of each secret.
    secrets: BTreeMap<String, String>,
    /// The files of required applications; one node of each starts first.
    pub needs: BTreeMap<String, PathBuf>,
    known: Vocabulary,
}

/// The key `binding` of an application file, with its location.
#[derive(Debug, Clone)]
pub struct BindingKey {
    name: toml::Spanned<String>,
    file: PathBuf,
    text: String,
}

impl BindingKey {
    /// The name of the binding.
    pub fn name(&self) -> &str {
        self.name.get_ref()
    }

    /// An error at this key.
    pub fn error(&self, message: impl Into<String>) -> TomlError {
        TomlError::at(&self.file, &self.text, self.name.span(), message)
            .showing_values(&self.file, &self.text)
    }
}

/// The content of a node's file.
#[derive(Debug, Clone)]
pub(crate) enum Content {
    Template(String),
    Bytes(Vec<u8>),
}

impl AppFile {
    /// Reads and checks `file`.
    ///
    /// # Errors
    /// The first error in the file, with its line.
    pub fn load(file: &Path) -> Result<Self, TomlError> {
        Self::parse(file, &read_text(file)?)
    }

    /// Checks `text` as the content of `file`.
    ///
    /// # Errors
    /// The first error in the file, with its line.
    pub fn parse(file: &Path, text: &str) -> Result<Self, TomlError> {
        let raw: RawFile =
            parse_versioned_toml(file, text).map_err(|error| error.showing_values(file, text))?;
        let checker = Checker::new(file, text, &raw);
        if raw.program.is_none() && raw.image.is_none() {
            return Err(checker.at(0..0, "set `program` or `image`"));
        }
        checker.check(&raw)
    }

    /// Whether `file` is an application file rather than another TOML file.
    pub fn is_app_file(file: &Path) -> bool {
        let text = read_text(file).unwrap_or_default();
        let table = text.parse::<toml::Table>().unwrap_or_default();
        table.contains_key("program") || table.contains_key("image")
    }

    /// The defaults for an application without a file: requests and metrics use the port `http`.
    pub fn without_file(name: AppName) -> Self {
        let raw = RawFile::default();
        let empty = Checker::new(Path::new("app"), "", &raw).check(&raw);
        Self {
            name,
            ..empty.expect("an empty file is valid")
        }
    }

    /// The variables of all templates: `values` and `secrets`.
    /// `replaced` overrides the values of the file, but not those of the node.
    pub(crate) fn variables(&self, node: Option<&NodeName>, replaced: &Variables) -> Variables {
        let mut values = self.values.clone();
        values.extend(replaced.clone());
        let own = node.and_then(|node| self.node_values.get(node));
        values.extend(own.cloned().unwrap_or_default());
        let secrets = self.secrets.iter().filter_map(|(name, variable)| {
            Some((name.clone(), Value::from(process_variable(variable)?)))
        });
        let secrets: Variables = secrets.collect();
        Variables::from([
            ("values".to_owned(), Value::from(values)),
            ("secrets".to_owned(), Value::from(secrets)),
        ])
    }

    /// Checks that the environment variable of every secret is set.
    ///
    /// # Errors
    /// The first variable that is not set.
    pub(crate) fn check_secrets(&self) -> Result<(), String> {
        let mut secrets = self.secrets.iter();
        let missing = secrets.find(|(_, variable)| process_variable(variable).is_none());
        missing.map_or(Ok(()), |(name, variable)| {
            Err(format!("set the variable {variable} to the secret {name}"))
        })
    }

    /// The request that returns `value`: a watch, or the metrics of the node.
    ///
    /// # Errors
    /// An unknown watch, with the nearest known one.
    pub fn request_for(&self, value: &ValueRef) -> Result<Request, String> {
        let named = |name: &str| self.watch.iter().find(|(known, _)| known == name);
        let name = match value {
            ValueRef::Metric { .. } => {
                let has_port = self.ports.iter().any(|port| {
                    port.endpoint.as_str() == METRICS && port.transport == Transport::Tcp
                });
                let mut request = match named(METRICS) {
                    Some((_, request)) => request.clone(),
                    None => Request::metrics(has_port),
                };
                request.is_for_metrics = true;
                return Ok(request);
            }
            ValueRef::Watched { watch, .. } => watch.as_deref(),
        };
        let found = match name {
            Some(name) => named(name),
            None => self.watch.first(),
        };
        found.map(|(_, request)| request.clone()).ok_or_else(|| {
            let known = self.watch.iter().map(|(name, _)| name.as_str());
            let wanted = name.map_or("any watch".to_owned(), |name| format!("the watch {name:?}"));
            let help = suggest(name.unwrap_or_default(), known);
            format!(
                "the application {} does not have {wanted} for {value}; {help}",
                self.name
            )
        })
    }

    /// A request as features write it: `GET /path`, or one that the file names.
    ///
    /// # Errors
    /// An unknown name, with the nearest known one.
    pub fn request(&self, text: &str) -> Result<Request, String> {
        if text.contains(' ') {
            return Request::parse(text);
        }
        self.requests.get(text).cloned().ok_or_else(|| {
            let help = suggest(text, self.requests.keys().map(String::as_str));
            format!(
                "the application {} does not name a request {text:?}; {help}",
                self.name
            )
        })
    }

    /// Like [`AppFile::request`], for a request that is polled.
    ///
    /// # Errors
    /// Also a method other than GET and HEAD.
    pub fn repeatable_request(&self, text: &str) -> Result<Request, String> {
        let request = self.request(text)?;
        if request.is_repeatable() {
            return Ok(request);
        }
        let text = request.text();
        Err(format!(
            "{text} cannot be repeated, only GET and HEAD can; send it once with `I send`"
        ))
    }

    /// Checks the template variables in a step's command, except recorded values.
    ///
    /// # Errors
    /// The first unknown one, with the nearest known one.
    pub fn check_command(&self, text: &str) -> Result<(), String> {
        let names = template::variables_in(&data::without_comments(text));
        let names = names.map_err(|error| template::explain(&error))?;
        // Variables without a dot are recorded values. A file without ports leaves them to the application.
        let names = names.iter().filter(|name| name.contains('.'));
        let mut unknown = names.filter_map(|name| self.known.unknown(name, Scope::Step));
        match unknown.next() {
            Some(unknown) if !self.ports.is_empty() => {
                Err(format!("{}; {}", unknown.message, unknown.help))
            }
            _ => Ok(()),
        }
    }

    /// The values of all secrets that are set.
    pub fn secrets(&self) -> Vec<String> {
        let variables = self.secrets.values();
        variables
            .filter_map(|variable| process_variable(variable))
            .collect()
    }

    /// Whether nodes get a file at `path`.
    pub fn has_file(&self, path: &str) -> bool {
        self.files.contains_key(path)
    }

    /// Whether an argument, a variable or a file uses `values.NAME`.
    pub fn uses_value(&self, name: &str) -> bool {
        let files = self.files.values().filter_map(|content| match content {
            Content::Template(text) => Some(text),
            Content::Bytes(_) => None,
        });
        let texts = files.chain(&self.args).chain(self.env.values());
        let mut used = texts.flat_map(|text| template::variables_in(text).unwrap_or_default());
        used.any(|used| used.strip_prefix("values.") == Some(name))
    }

    /// The binding that it selects: code for the steps that a file cannot describe.
    pub fn binding(&self) -> Option<&BindingKey> {
        self.binding.as_ref()
    }

    /// Whether it has a `[client]` table.
    pub fn has_client(&self) -> bool {
        self.client.is_some()
    }

    /// Whether it defines `roles.leader`.
    pub fn has_leader(&self) -> bool {
        self.leader.is_some()
    }
}

/// A program with a slash is relative to `folder`; any other is searched on `PATH`.
pub(crate) fn program_path(folder: &Path, program: &str) -> PathBuf {
    if program.contains('/') {
        folder.join(program)
    } else {
        program.into()
    }
}
