//! Validates `init`, `migrate`, `setup`, `after_start`, `stop` and `[tls]`.

use std::{fs, ops::Range, path::PathBuf, time::Duration};

use trellis_bootstrap::Shutdown;
use trellis_requests::{Filter, Request, RequestKind};
use trellis_settings::suggest;

use super::{Checked, Checker};
use crate::file::{
    InitCommand, SETUP, SetupRequest,
    placement::render_words,
    program_path,
    raw::{RawFile, RawInit, RawMigration, RawRequest, RawSetup, Spanned, Text},
    sample::{Neighbours, Outline},
    tls::{self, Identity, TlsSource},
    variables,
    vocabulary::Scope,
};

/// The default of `stop.within`.
const STOP_WITHIN: Duration = Duration::from_secs(5);

impl Checker<'_> {
    pub(super) fn init(
        &self,
        raw: &RawFile,
        own: &Outline,
        neighbours: &Neighbours,
    ) -> Checked<Vec<InitCommand>> {
        let mut commands = Vec::new();
        let mut earlier = Outline {
            outputs: Vec::new(),
            ..own.clone()
        };
        for entry in &raw.init {
            let invalid = |message: &str| self.at(entry.span(), message);
            let (text, name, is_secret) = match entry.get_ref() {
                RawInit::Command(text) => (text, None, false),
                RawInit::Named {
                    name,
                    command,
                    secret,
                } => (command, Some(name), *secret),
            };
            let is_early = earlier.outputs.len() < own.outputs.len();
            let checker = self.with_samples(raw, &earlier, neighbours, !is_early);
            let mut command = checker.node_command(text, &entry.span())?;
            if name.is_none() && command.filter.is_some() {
                let help =
                    "write { name = \"id\", command = \"..\" }; for a pipe, write run sh -c '..'";
                return Err(invalid("the output of this filter has no name").with_help(help));
            }
            if let Some(name) = name {
                let is_name = name.starts_with(|c: char| c.is_ascii_alphabetic())
                    && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
                if !is_name || earlier.outputs.contains(name) {
                    return Err(invalid(
                        "an output needs a name of its own, of letters, digits and _",
                    ));
                }
                if command.filter.is_none() && own.is_json(name) {
                    command.filter = Some(Filter::new(".").expect("it is a filter").into());
                }
                earlier.outputs.push(name.clone());
            }
            commands.push(InitCommand {
                name: name.cloned(),
                is_secret,
                ..command
            });
        }
        Ok(commands)
    }

    pub(super) fn migrate(&self, raw: &RawFile) -> Checked<Vec<InitCommand>> {
        // The other paths are in the data folder, which a command changes by itself.
        let files = || raw.files.keys().filter(|path| !path.contains('{'));
        let command = |entry: &Spanned<RawMigration>| {
            let (text, file) = match entry.get_ref() {
                RawMigration::Command(text) => (text, None),
                RawMigration::File { file, command } => (command, Some(file)),
            };
            let command = self.node_command(text, &entry.span())?;
            if command.filter.is_some() {
                let error = self.at(entry.span(), "a command of `migrate` takes no filter");
                return Err(error.with_help("for a pipe, write run sh -c '..'"));
            }
            if let Some(file) = file.filter(|file| files().all(|known| known != *file)) {
                let message = format!("this kind has no file {file:?} in node.files");
                let help = suggest(file, files().map(String::as_str));
                return Err(self.at(entry.span(), message).with_help(help));
            }
            Ok(InitCommand {
                name: file.cloned(),
                ..command
            })
        };
        raw.migrate.iter().map(command).collect()
    }

    /// A command that runs in the place of a stopped node.
    fn node_command(&self, text: &str, span: &Range<usize>) -> Checked<InitCommand> {
        let invalid = |message: &str| self.at(span.clone(), message);
        if !text.starts_with("run ") {
            return Err(invalid(
                "expected a command such as \"run keygen\"; a request belongs in `setup`",
            ));
        }
        let request = self.parse_request(text, span)?;
        let RequestKind::Command { line: text, .. } = request.kind else {
            unreachable!("it begins with `run`");
        };
        self.template(&text, span, Scope::CommandLine)?;
        let words = render_words(&text, &self.variables);
        let words = words.map_err(|error| invalid(&error.to_string()))?;
        Ok(InitCommand {
            program: words.first().and_then(|word| self.installed(word)),
            text,
            filter: request.filter,
            name: None,
            is_secret: false,
        })
    }

    /// The path of a rendered `program`, unless it is among the files of the node.
    pub(super) fn installed(&self, program: &str) -> Option<PathBuf> {
        (!program.starts_with("/sample/")).then(|| program_path(&self.folder(), program))
    }

    /// A checker for the requests that can use the results of `setup`, in any kind.
    pub(super) fn with_results(&self) -> Self {
        let raw = &self.source.raw;
        let files = raw.kinds.values().map(Spanned::get_ref).chain([raw]);
        let entries = files.flat_map(|file| &file.setup);
        let names: Vec<String> = entries.filter_map(|it| it.name().cloned()).collect();
        let samples = variables::table(names.iter().map(|name| (name, "0".into())));
        let mut checker = self.clone();
        if !names.is_empty() {
            checker.variables.insert(SETUP.to_owned(), samples);
        }
        checker.known.results = names;
        checker
    }

    pub(super) fn setup(&self, raw: &RawFile) -> Checked<Vec<SetupRequest>> {
        let request = |entry: &Spanned<RawSetup>| {
            let name = entry.name();
            if let Some(name) = name.filter(|name| !is_identifier(name)) {
                let message =
                    format!("{name:?} is no name for a result; use letters, digits and _");
                return Err(self.at(entry.span(), message));
            }
            Ok(SetupRequest {
                request: self.confirmed(&entry.request())?,
                name: name.cloned(),
                is_secret: matches!(entry.get_ref(), RawSetup::Named { secret: true, .. }),
            })
        };
        raw.setup.iter().map(request).collect()
    }

    pub(super) fn all_confirmed(&self, entries: &[Spanned<RawRequest>]) -> Checked<Vec<Request>> {
        entries.iter().map(|it| self.confirmed(it)).collect()
    }

    /// A request that must succeed.
    fn confirmed(&self, entry: &Spanned<RawRequest>) -> Checked<Request> {
        let request = self.escaped_request(entry)?.with_plain_jq();
        if request.templates()[0].contains(" has /") {
            let error = self.at(entry.span(), "`has` is only for `ready`");
            return Err(error.with_help("check the answer with a filter: `| .ok == true`"));
        }
        Ok(request)
    }

    pub(super) fn shutdown(&self, raw: &RawFile) -> Checked<Option<Shutdown>> {
        let Some(stop) = &raw.stop else {
            return Ok(None);
        };
        let signal = stop.signal.as_ref().map(|text| {
            let signal = text.parse();
            signal.map_err(|error| self.at(text.span(), format!("{error}")))
        });
        let grace = stop.within.unwrap_or(STOP_WITHIN);
        Ok(Some(Shutdown::new(signal.transpose()?, grace)))
    }

    pub(super) fn given_tls(&self, raw: &RawFile) -> Checked<Option<TlsSource>> {
        let Some(table) = &raw.tls else {
            return Ok(None);
        };
        let read = |path: &Text| {
            let file = self.folder().join(path.get_ref());
            fs::read_to_string(&file).map_err(|error| {
                self.at(
                    path.span(),
                    format!("cannot read {}: {error}", file.display()),
                )
            })
        };
        let identity = |cert: &Option<Text>, key: &Option<Text>| match (cert, key) {
            (None, None) => Ok(None),
            (Some(cert), Some(key)) => {
                let (cert, key) = (read(cert)?, read(key)?);
                Ok(Some(Identity::new(cert, key)))
            }
            (Some(one), None) | (None, Some(one)) => {
                Err(self.at(one.span(), "a certificate and its key come together"))
            }
        };
        let given = table.get_ref();
        let authority = read(&given.ca)?;
        let node = identity(&given.cert, &given.key)?;
        let client = identity(&given.client_cert, &given.client_key)?.or_else(|| node.clone());
        let server_name = given.server_name.as_ref().map(|it| it.get_ref().clone());
        let usable = tls::client_config(&authority, server_name.as_deref(), client.as_ref());
        usable.map_err(|error| self.at(table.span(), error.to_string()))?;
        Ok(Some(TlsSource::Given {
            authority,
            server_name,
            node,
            client,
        }))
    }
}

fn is_identifier(name: &str) -> bool {
    name.starts_with(|it: char| !it.is_ascii_digit())
        && name
            .chars()
            .all(|it| it.is_ascii_alphanumeric() || it == '_')
}
