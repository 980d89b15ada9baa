//! Application files, validated before any node starts.

pub(crate) mod administration;
pub(crate) mod chain;
pub(crate) mod chain_driver;
mod check;
mod inheritance;
pub(crate) mod keys;
pub(crate) mod kinds;
pub(crate) mod lookup;
mod named;
pub(crate) mod needed;
mod overrides;
pub(crate) mod phrases;
pub(crate) mod placement;
mod project;
pub(crate) mod promises;
mod raw;
pub(crate) mod ready;
pub(crate) mod replica;
mod sample;
mod source;
mod spanned;
pub(crate) mod stub;
#[cfg(test)]
mod tests;
pub(crate) mod tls;
pub(crate) mod variables;
mod vocabulary;
mod written;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use minijinja::Value;
use trellis_bootstrap::{FileMode, InitStage, LogAlarms, PortSpec, Shutdown};
use trellis_domain::{AppName, KindName, NodeName};
use trellis_settings::{TomlError, process_variable, read_text};

pub(crate) use self::check::ports::ports_of;
use crate::file::{
    administration::{FaultRequests, Membership},
    chain::ChainTable,
    chain_driver::ChainDriverTable,
    keys::KeyAccess,
    phrases::WrittenPhrase,
    ready::Ready,
    replica::ReplicaField,
    tls::TlsSource,
};

use check::Checker;
use raw::RawFile;
use source::Source;
use trellis_requests::{ErrorFilter, Filter, Request, ValueRef, Variables, grpc::Schema, template};
use vocabulary::Vocabulary;

const SECRET_OUTPUT_REFUSED: &str =
    "a secret output is not allowed in a command line, which every user of the machine can read";
/// The variable with the results of `setup`.
pub(crate) const SETUP: &str = "setup";
/// The role of the steps about leaders.
pub(crate) const LEADER: &str = "leader";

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
    /// The same as templates, if they are; `program` and `image` are then those of a sample node.
    pub(crate) program_template: Option<String>,
    pub(crate) image_template: Option<String>,
    /// Whether the program is on this machine, and not among the files of the node.
    is_installed: bool,
    /// Whether its nodes consist of their clients.
    pub(crate) is_serverless: bool,
    /// The program of those clients, if it is searched on `PATH`.
    tool: Option<PathBuf>,
    /// The installation command, shown if the program is missing.
    pub install: Option<String>,
    binding: Option<BindingKey>,
    pub(crate) args: Vec<Argument>,
    pub(crate) env: BTreeMap<String, String>,
    pub(crate) ports: Vec<PortSpec>,
    pub(crate) files: BTreeMap<String, Content>,
    init: Vec<InitCommand>,
    pub(crate) migrate: Vec<InitCommand>,
    /// The names of the secret outputs of `init`, in all kinds.
    pub(crate) secret_outputs: Vec<String>,
    pub(crate) setup: Vec<SetupRequest>,
    /// The position of `setup` in the file.
    pub(crate) setup_origin: Option<usize>,
    pub(crate) after_start: Vec<Request>,
    pub(crate) reset: Vec<Request>,
    /// The position of `reset` in the file.
    pub(crate) reset_origin: Option<usize>,
    ready_within: Option<Duration>,
    pub(crate) checks: Vec<(String, Ready)>,
    pub(crate) release: Option<Request>,
    promises: Option<promises::Promises>,
    pub(crate) shutdown: Option<Shutdown>,
    pub(crate) tls: Option<TlsSource>,
    pub(crate) ready: Vec<Ready>,
    #[doc(hidden)]
    pub error: Option<Arc<ErrorFilter>>,
    pub(crate) answer_within: Option<Duration>,
    #[doc(hidden)]
    pub watch_every: Option<Duration>,
    failover_within: Option<Duration>,
    redelivery_within: Option<Duration>,
    /// In the order of the file.
    watch: Vec<(String, Request)>,
    pub(crate) requests: BTreeMap<String, Request>,
    pub(crate) protos: Option<Arc<dyn Schema>>,
    /// The condition of each role, a template.
    #[doc(hidden)]
    pub roles: BTreeMap<String, String>,
    pub(crate) replica: BTreeMap<ReplicaField, ValueRef>,
    pub(crate) client: Option<KeyAccess>,
    /// The position of `[client]` in the file.
    pub(crate) client_origin: Option<usize>,
    pub(crate) chain: Option<Arc<ChainTable>>,
    pub(crate) chain_driver: Option<Arc<ChainDriverTable>>,
    pub(crate) faults: BTreeMap<String, FaultRequests>,
    pub(crate) membership: Option<Membership>,
    pub(crate) node_identity: Option<ValueRef>,
    pub(crate) network_identity: Option<ValueRef>,
    pub(crate) alarms: LogAlarms,
    /// The patterns of the log files of a node, as templates.
    pub(crate) logs: Vec<String>,
    values: Variables,
    node_values: BTreeMap<NodeName, Variables>,
    /// The environment variable of each secret.
    secrets: BTreeMap<String, String>,
    /// The files of required applications; their clusters start first.
    pub needs: BTreeMap<String, PathBuf>,
    /// The nodes of each of those.
    needed_nodes: BTreeMap<String, needed::NeededNodes>,
    phrases: Vec<WrittenPhrase>,
    known: Vocabulary,
    written: written::Written,
    implied_key_notes: Vec<String>,
    /// For a kind: why no node may have it.
    refusal: Option<String>,
    sources: Vec<PathBuf>,
    kinds: BTreeMap<KindName, Arc<Self>>,
    /// For a kind: whether its `program` and its `image` are those of the file.
    inherits: (bool, bool),
    /// For a kind: those that start before it.
    pub(crate) after: Vec<KindName>,
}

/// The key `binding` of an application file, with its location.
#[derive(Debug, Clone)]
pub struct BindingKey {
    name: raw::Text,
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
    Bytes(Vec<u8>, FileMode),
}

/// An entry of `args`, a template.
#[derive(Debug, Clone)]
pub(crate) enum Argument {
    One(String),
    /// Any number of arguments.
    Words(String),
}

/// An entry of `init` or `migrate`.
#[derive(Debug, Clone)]
pub(crate) struct InitCommand {
    /// The command line, a template.
    pub(crate) text: String,
    /// Its program, if that is on this machine.
    program: Option<PathBuf>,
    pub(crate) filter: Option<Arc<Filter>>,
    /// The name of its output; in `migrate`, the file that the output becomes.
    pub(crate) name: Option<String>,
    pub(crate) is_secret: bool,
}

/// An entry of `setup`.
#[derive(Debug, Clone)]
pub(crate) struct SetupRequest {
    pub(crate) request: Request,
    /// The name of its result.
    pub(crate) name: Option<String>,
    pub(crate) is_secret: bool,
}

impl AppFile {
    /// Reads and checks `file`.
    ///
    /// # Errors
    /// The first error in the file, with its line.
    pub fn load(file: &Path) -> Result<Self, TomlError> {
        Self::parse(file, &stub::text_of(file)?)
    }

    /// Checks `text` as the content of `file`.
    ///
    /// # Errors
    /// The first error in the file, with its line.
    pub fn parse(file: &Path, text: &str) -> Result<Self, TomlError> {
        let mut source = Source::parse(file, text)?;
        let raw = &source.raw;
        if raw.program.is_none() && raw.image.is_none() && !raw.is_serverless() {
            if raw.chain.is_none() {
                let help = "a library or a tool needs neither, but a [client] table, and no `ports` or `args`";
                return Err(source
                    .error(0..0, "set `program` or `image`")
                    .with_help(help));
            }
            // Its nodes run elsewhere and are known by their URLs, so the number is never used.
            let http = raw::Spanned::new(0..0, raw::RawPort::Tcp(80));
            source.raw.ports.entry("http".to_owned()).or_insert(http);
        }
        Checker::new(&source).check_with_kinds()
    }

    /// The JSON Schema of application files.
    pub fn schema(generator: schemars::SchemaGenerator) -> schemars::Schema {
        generator.into_root_schema_for::<RawFile>()
    }

    /// Whether `file` is an application file rather than another TOML file.
    pub fn is_app_file(file: &Path) -> bool {
        let text = read_text(file).unwrap_or_default();
        let table = text.parse::<toml::Table>().unwrap_or_default();
        ["program", "image", "extends", "client"]
            .iter()
            .any(|key| table.contains_key(*key))
            || table
                .get("chain")
                .is_some_and(|chain| chain.get("head").is_some())
    }

    /// The defaults for an application without a file: requests and metrics use the port `http`.
    pub fn without_file(name: AppName) -> Self {
        let source = Source::parse(Path::new("app"), "");
        let empty = source.and_then(|it| Checker::new(&it).check_with_kinds());
        Self {
            name,
            ..empty.expect("an empty file is valid")
        }
    }

    /// The time of a failover, if the file declares it.
    pub fn failover_within(&self) -> Option<Duration> {
        self.failover_within
    }

    /// The longest time after which a queue delivers a message again, if that is known.
    pub fn redelivery_within(&self) -> Option<Duration> {
        self.redelivery_within
    }

    /// The variables of all templates: `values`, `secrets` and `app`.
    /// `replaced` overrides the values of the file, but not those of the node.
    pub(crate) fn variables(&self, node: Option<&NodeName>, replaced: &Variables) -> Variables {
        let values = self.values_of(node, replaced);
        let secrets = self.secrets.iter().filter_map(|(name, variable)| {
            Some((name.clone(), Value::from(process_variable(variable)?)))
        });
        let secrets: Variables = secrets.collect();
        Variables::from([
            ("values".to_owned(), Value::from(values)),
            ("secrets".to_owned(), Value::from(secrets)),
            ("app".to_owned(), variables::of_app(&self.folder)),
        ])
    }

    /// The variable `values` among those.
    pub(crate) fn values_of(&self, node: Option<&NodeName>, replaced: &Variables) -> Variables {
        let mut values = self.values.clone();
        values.extend(replaced.clone());
        let own = node.and_then(|node| self.node_values.get(node));
        values.extend(own.cloned().unwrap_or_default());
        values
    }

    /// Refuses an entry of `[nodes]` that is a misspelling of `node`, which would not get its values.
    ///
    /// # Errors
    /// Both names. An entry for a node that a cluster lacks is no error, since other clusters may have it.
    #[doc(hidden)]
    pub fn check_node_name(&self, node: &NodeName) -> Result<(), String> {
        let entries = || self.all_kinds().flat_map(|it| it.node_values.keys());
        let misspelt = entries().find(|entry| is_misspelling(entry.as_str(), node.as_str()));
        match misspelt {
            Some(entry) if entries().all(|entry| entry != node) => Err(format!(
                "the application {} has values for `nodes.{entry}`, but the node is called {node}",
                self.name
            )),
            _ => Ok(()),
        }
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

    /// The path of the file, and of each that it extends.
    pub fn sources(&self) -> &[PathBuf] {
        &self.sources
    }

    /// The values of all secrets that are set.
    pub fn secrets(&self) -> Vec<String> {
        let variables = self.all_kinds().flat_map(|it| it.secrets.values());
        variables
            .filter_map(|variable| process_variable(variable))
            .collect()
    }

    /// The base of its relative paths.
    #[doc(hidden)]
    pub fn folder(&self) -> &Path {
        &self.folder
    }

    /// The entries of `[phrases]`.
    #[doc(hidden)]
    pub fn phrases(&self) -> &[WrittenPhrase] {
        &self.phrases
    }

    /// Whether nodes get a file at `path`.
    pub fn has_file(&self, path: &str) -> bool {
        self.files.contains_key(path)
    }

    /// `values.NAME` as the file declares it.
    pub fn value(&self, name: &str) -> Option<serde_json::Value> {
        serde_json::to_value(self.values.get(name)?).ok()
    }

    /// The variables of `env` that are not templates.
    pub fn literal_env(&self) -> impl Iterator<Item = (&String, &String)> {
        self.env.iter().filter(|(_, text)| !text.contains('{'))
    }

    /// Whether an argument, a variable or a file uses `values.NAME`.
    pub fn uses_value(&self, name: &str) -> bool {
        let files = self.files.values().filter_map(|content| match content {
            Content::Template(text) => Some(text),
            Content::Bytes(..) => None,
        });
        let args = self.args.iter();
        let args = args.map(|(Argument::One(text) | Argument::Words(text))| text);
        let texts = files.chain(args).chain(self.env.values());
        let mut used = variables_in(texts.map(String::as_str));
        used.any(|used| used.strip_prefix("values.") == Some(name))
    }

    /// Whether a template may read `node.first_start`.
    pub(crate) fn tells_first_start(&self) -> bool {
        self.written.mentions("first_start")
    }

    pub(crate) fn uses_shared_folder(&self) -> bool {
        self.written.mentions("node.shared") && !self.has_port("shared")
    }

    /// The binding that it selects: code for the steps that a file cannot describe.
    pub fn binding(&self) -> Option<&BindingKey> {
        self.binding.as_ref()
    }

    /// Whether it or one of its kinds has a `[client]` table.
    pub fn has_client(&self) -> bool {
        self.all_kinds().any(|file| file.client.is_some())
    }

    /// Whether it or one of its kinds defines `roles.leader`.
    pub fn has_leader(&self) -> bool {
        self.roles().any(|role| role == LEADER)
    }

    /// The time limit of its slowest watch or probe, if it sets any.
    pub fn answer_within(&self) -> Option<Duration> {
        let limits = self.all_kinds().flat_map(|file| {
            let watches = file.watch.iter().map(|(_, it)| it.answer_within);
            watches.chain([file.probe_within()])
        });
        limits.max().flatten()
    }

    /// The longest time limit of its own probes, if it sets any.
    pub(crate) fn probe_within(&self) -> Option<Duration> {
        let limits = self.ready.iter().filter_map(|probe| match probe {
            Ready::Answers(request, _) => request.answer_within,
            _ => None,
        });
        let of_starts = self.after_start.iter().filter_map(|it| it.answer_within);
        limits.chain(of_starts).chain(self.answer_within).max()
    }

    /// The longest interval between polls that it or one of its kinds sets.
    #[doc(hidden)]
    pub fn watch_every(&self) -> Option<Duration> {
        self.all_kinds().filter_map(|file| file.watch_every).max()
    }

    /// The programs that must be on this machine to initialise and run a node without its image.
    pub fn programs(&self) -> impl Iterator<Item = &PathBuf> {
        let own = self.program.iter();
        let own = own.filter(|_| self.is_installed || self.program_template.is_none());
        let commands = self.init.iter().chain(&self.migrate);
        let commands = commands.filter_map(|it| it.program.as_ref());
        own.chain(&self.tool).chain(commands)
    }

    /// Whether its nodes consist of their clients.
    #[doc(hidden)]
    pub fn is_serverless(&self) -> bool {
        self.is_serverless
    }

    /// The nodes of the entry `name` of its `needs`.
    #[doc(hidden)]
    pub fn needed_nodes(&self, name: &str) -> Option<&needed::NeededNodes> {
        self.needed_nodes.get(name)
    }

    /// The longest `answer_within` of the file and its kinds.
    #[doc(hidden)]
    pub fn stated_answer_within(&self) -> Option<Duration> {
        self.all_kinds().filter_map(|it| it.answer_within).max()
    }

    /// The same for `ready_within`.
    #[doc(hidden)]
    pub fn stated_ready_within(&self) -> Option<Duration> {
        self.all_kinds().filter_map(|it| it.ready_within).max()
    }

    /// The ports of a node.
    pub(crate) fn port_specs(&self) -> Vec<PortSpec> {
        if self.ports.is_empty() {
            // The inventory identifies nodes by their addresses.
            return vec![PortSpec::tcp("unused", "tcp")];
        }
        self.ports.clone()
    }

    /// The commands of `init` in `stage`. Those up to the last named output come first.
    pub(crate) fn init_commands(&self, stage: InitStage) -> &[InitCommand] {
        let last_named = self.init.iter().rposition(|it| it.name.is_some());
        let (early, late) = self.init.split_at(last_named.map_or(0, |it| it + 1));
        match stage {
            InitStage::BeforeConfiguration => early,
            _ => late,
        }
    }
}

/// The variables that `templates` use, such as `node.name`. An invalid template uses none.
fn variables_in<'a>(templates: impl IntoIterator<Item = &'a str>) -> impl Iterator<Item = String> {
    let templates = templates.into_iter();
    templates.flat_map(|text| template::variables_in(text).unwrap_or_default())
}

/// Whether one of `templates` uses the variable `name`, or a member of it.
fn uses(templates: &[&str], name: &str) -> bool {
    variables_in(templates.iter().copied()).any(|used| used.split('.').next() == Some(name))
}

/// The names of the results of `setup` that `request` uses.
pub(crate) fn results_in(request: &Request) -> Vec<String> {
    let paths = variables_in(request.templates());
    let names = paths.filter_map(|path| match path.split('.').collect::<Vec<_>>()[..] {
        [SETUP, name, ..] => Some(name.to_owned()),
        _ => None,
    });
    names.collect()
}

/// Each of `values`, and all values within their arrays and tables.
fn with_nested<'a>(
    values: impl Iterator<Item = &'a toml::Value>,
) -> impl Iterator<Item = &'a toml::Value> {
    let mut open: Vec<_> = values.collect();
    std::iter::from_fn(move || {
        let value = open.pop()?;
        open.extend(value.as_array().into_iter().flatten());
        open.extend(value.as_table().into_iter().flat_map(toml::Table::values));
        Some(value)
    })
}

/// A program with a slash is relative to `folder`; any other is searched on `PATH`.
pub(crate) fn program_path(folder: &Path, program: &str) -> PathBuf {
    if program.contains('/') {
        folder.join(program)
    } else {
        program.into()
    }
}

/// Whether two names differ only in case, punctuation and leading zeros, or by one slip in the word `NODE`.
fn is_misspelling(written: &str, name: &str) -> bool {
    let parts = |name: &str| {
        let word = name.trim_end_matches(|c: char| c.is_ascii_digit());
        let number = name[word.len()..].parse::<u64>().ok();
        let letters = word.replace(|c: char| !c.is_alphanumeric(), "");
        (letters.to_uppercase(), number)
    };
    let ((written, written_number), (word, number)) = (parts(written), parts(name));
    let slips_max = usize::from(word == "NODE");
    written_number == number && strsim::osa_distance(&written, &word) <= slips_max
}
