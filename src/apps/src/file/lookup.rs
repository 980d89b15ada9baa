//! Finds the watches, requests and variables that steps refer to.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use trellis_bootstrap::Transport;
use trellis_requests::{
    METRICS, Request, RequestKind, ValueRef, data,
    grpc::{self, Schema},
    template,
};
use trellis_settings::suggest;

use super::{AppFile, SECRET_OUTPUT_REFUSED, vocabulary::Scope};

pub(super) fn read_body(path: &Path) -> Result<Vec<u8>, String> {
    check_body(path)?;
    fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
}

fn check_body(path: &Path) -> Result<(), String> {
    const BYTES_MAX: u64 = 64 << 20;
    let failed = |error| format!("cannot read {}: {error}", path.display());
    let metadata = path.metadata().map_err(failed)?;
    if !metadata.is_file() || metadata.len() > BYTES_MAX {
        return Err(format!(
            "cannot send {}: expected a file of at most {BYTES_MAX} bytes",
            path.display()
        ));
    }
    Ok(())
}

/// Refuses a gRPC method that its service in `protos` lacks, and any in a build without gRPC.
pub(super) fn check_method(request: &Request, protos: Option<&dyn Schema>) -> Result<(), String> {
    let RequestKind::Grpc { to, .. } = &request.kind else {
        return Ok(());
    };
    let found = grpc::client().and_then(|_| protos.map_or(Ok(None), |it| it.method(&to.path)));
    found.map(drop).map_err(|error| error.to_string())
}

/// The usual time limit of the request of a step.
const STEP_WITHIN: Duration = Duration::from_secs(10);

impl AppFile {
    /// The request that returns `value`: a watch, or the metrics of the node.
    ///
    /// # Errors
    /// An unknown watch, with the nearest known one.
    pub fn request_for(&self, value: &ValueRef) -> Result<Request, String> {
        let name = match value {
            ValueRef::Metric { .. } => Some(METRICS),
            ValueRef::Watched { watch, .. } => watch.as_deref(),
        };
        let wanted = name.map_or("any watch".to_owned(), |name| format!("the watch {name:?}"));
        let found = self.request_by_kind(&wanted, |file| match value {
            ValueRef::Metric { .. } => Some(file.metrics_request()),
            ValueRef::Watched { .. } => file.watch(name).cloned(),
        });
        let found = found.map(|it| it.narrowed_to(value)).transpose()?;
        found.ok_or_else(|| {
            let known = self.all_kinds().flat_map(|file| &file.watch);
            let mut known: Vec<&str> = known.map(|(name, _)| name.as_str()).collect();
            let mut seen = BTreeSet::new();
            known.retain(|name| seen.insert(*name));
            let help = suggest(name.unwrap_or_default(), known.into_iter());
            format!(
                "the application {} does not have {wanted} for {value}; {help}",
                self.name
            )
        })
    }

    /// The watch `name`, or the first one.
    fn watch(&self, name: Option<&str>) -> Option<&Request> {
        let mut watches = self.watch.iter();
        let found = watches.find(|(known, _)| name.is_none_or(|name| known == name));
        found.map(|(_, request)| request)
    }

    fn metrics_request(&self) -> Request {
        let mut ports = self.ports.iter();
        let has_port =
            ports.any(|port| port.endpoint.as_str() == METRICS && port.transport == Transport::Tcp);
        let own = self.watch(Some(METRICS)).cloned();
        let mut request = own.unwrap_or_else(|| Request::metrics(has_port));
        request.is_for_metrics = true;
        request.answer_within = request.answer_within.or(self.answer_within);
        request
    }

    /// A request as features write it: `GET /path`, or one that the file names.
    ///
    /// # Errors
    /// An unknown name, with the nearest known one.
    pub fn request(&self, text: &str) -> Result<Request, String> {
        if text.contains(' ') {
            let has_port = |name: &str| self.port_names().any(|it| it == name);
            let mut request = Request::parse(text)?.for_ports(has_port);
            // A kind may be another release, with more methods.
            let mut checked = self
                .all_kinds()
                .map(|it| check_method(&request, it.protos.as_deref()));
            checked
                .next()
                .unwrap_or(Ok(()))
                .or_else(|error| checked.find(Result::is_ok).unwrap_or(Err(error)))?;
            // A short limit is meant for probes, and must not cut off the request of a step.
            request.answer_within = self.stated_answer_within().filter(|it| *it > STEP_WITHIN);
            return Ok(request);
        }
        let name = format!("the request {text:?}");
        let found = self.request_by_kind(&name, |file| file.requests.get(text).cloned());
        found.ok_or_else(|| {
            let known = self.all_kinds().flat_map(|file| file.requests.keys());
            let known: BTreeSet<_> = known.map(String::as_str).collect();
            let help = suggest(text, known.into_iter());
            format!(
                "the application {} does not name a request {text:?}; {help}",
                self.name
            )
        })
    }

    /// Whether `request` is known to be a stream before any node runs.
    ///
    /// Undeclared server-sent events, and gRPC methods that only reflection describes, are not.
    #[doc(hidden)]
    pub fn is_known_stream(&self, request: &Request) -> bool {
        if let RequestKind::Grpc { to, .. } = &request.kind
            && let Some(Ok(Some(method))) = self.protos.as_ref().map(|it| it.method(&to.path))
        {
            return method.takes_stream() || method.gives_stream();
        }
        request.is_stream() || request.is_websocket()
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
        data::escape::check_operators(text)?;
        let names = template::variables_in(&data::without_comments(text));
        let names = names.map_err(|error| template::explain(&error))?;
        let is_word = |c: char| c.is_alphanumeric() || c == '_';
        let mut outputs = text.split("init.").skip(1);
        let is_secret = |name: &str| self.secret_outputs.iter().any(|it| it == name);
        if outputs.any(|rest| rest.split(|c| !is_word(c)).next().is_some_and(is_secret)) {
            return Err(SECRET_OUTPUT_REFUSED.to_owned());
        }
        // Variables without a dot are recorded values. A file without ports leaves them to the application.
        let names = names.iter().filter(|name| name.contains('.'));
        let unknown = |file: &Self, name: &str| file.known.unknown(name, Scope::CommandLine);
        let names = names.filter(|name| self.kinds.values().all(|it| unknown(it, name).is_some()));
        let mut unknown = names.filter_map(|name| unknown(self, name));
        match unknown.next() {
            Some(unknown) if !self.ports.is_empty() => {
                Err(format!("{}; {}", unknown.message, unknown.help))
            }
            _ => Ok(()),
        }
    }

    /// Refuses a file that [`AppFile::read_beside`] would refuse.
    ///
    /// # Errors
    /// A file that is missing or too large, unless `init`, `setup` or a node may still write it.
    #[doc(hidden)]
    pub fn check_beside(&self, path: &str) -> Result<(), String> {
        let may_write = |file: &Self| {
            !file.init.is_empty() || !file.setup.is_empty() || file.written.hands_over(path)
        };
        if self.all_kinds().any(may_write) {
            return Ok(());
        }
        check_body(&self.folder.join(path))
    }

    /// The file that the entry `path` of `[files]` copies, if it is written with `from`. It is relative to the application file.
    #[doc(hidden)]
    pub fn copied_from(&self, path: &str) -> Option<PathBuf> {
        let entry = self.written.fields.get("files")?.get(path)?;
        Some(entry.get("from")?.as_str()?.into())
    }

    /// The content of the file at `path`, which is relative to the application file, for a request.
    ///
    /// # Errors
    /// A file that cannot be read, or is too large.
    #[doc(hidden)]
    pub fn read_beside(&self, path: &str) -> Result<Vec<u8>, String> {
        read_body(&self.folder.join(path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_upload_is_refused_unless_the_application_may_write_it() {
        for (fields, may_write) in [
            ("", false),
            ("args = ['{{ app.dir }}/server.py']", false),
            ("args = ['{{ app.dir }}/out/report.csv']", true),
            ("args = ['--export={{ app.dir }}/out']", true),
            ("env.HOME = '{{ app.dir }}'", true),
            ("kinds.exporter.args = ['{{ app.dir }}/out']", true),
            ("init = ['run make']", true),
            ("setup = ['run make']", true),
        ] {
            let text = format!("image = 'none'\n{fields}");
            let app = AppFile::parse(Path::new("shop.toml"), &text).unwrap();
            let checked = app.check_beside("out/report.csv");
            assert_eq!(checked.is_ok(), may_write, "{fields}: {checked:?}");
        }
    }
}
