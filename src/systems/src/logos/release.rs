//! The files of the user's release of Logos, which Trellis only patches: the output of `init-config`, and the deployment file.

use std::{fs, path::Path, sync::OnceLock};

use trellis_apps::AppFile;
use trellis_bootstrap::Document;
use trellis_sessions::{StepError, StepResult};

use super::program::{self, setting};

/// The file that takes the overrides of single nodes.
pub(super) const CONFIG: &str = "node.yaml";
/// The file that all nodes of a chain share.
pub(super) const DEPLOYMENT: &str = "deployment.yaml";
/// The value with the arguments by which the program writes [`CONFIG`].
const CONFIG_ARGS: &str = "node_config_args";
/// The value with the path of the deployment file, or with its text.
pub(super) const DEPLOYMENT_SOURCE: &str = "release_deployment";
/// The deepest nesting of included files.
const INCLUDES_MAX: usize = 8;

/// The files of a release, each made or read once.
#[derive(Default)]
pub(super) struct Release {
    config: OnceLock<StepResult<Option<String>>>,
    deployment: OnceLock<StepResult<String>>,
    /// The name of the locked note in a declaration, once it is known.
    pub(super) note_field: OnceLock<String>,
}

/// Whether nodes get the deployment file of a release. One among the files of `file` takes precedence.
pub(super) fn has_deployment(file: &AppFile) -> bool {
    file.value(DEPLOYMENT_SOURCE).is_some() && !file.has_file(DEPLOYMENT)
}

/// The override of the deployment file that the value `name` stands for, if it is one of the chain's.
pub(super) fn change_by(name: &str, value: &str) -> Option<(String, String)> {
    let (path, value) = match name {
        "security_parameter" => ("cryptarchia.security_param", value.to_owned()),
        "slot_duration" => ("time.slot_duration", format!("{value:?}")),
        _ => return None,
    };
    Some((path.to_owned(), value))
}

impl Release {
    /// The configuration that the program writes; `None` if the template of `file` is the whole configuration.
    pub(super) fn config(&self, file: &AppFile) -> StepResult<Option<&str>> {
        let config = self.config.get_or_init(|| write_config(file)).as_ref();
        config.map(Option::as_deref).map_err(Clone::clone)
    }

    /// The deployment file, with the files that it includes.
    pub(super) fn deployment(&self, file: &AppFile) -> StepResult<String> {
        let read = || {
            let source: String = setting(file, DEPLOYMENT_SOURCE)?;
            let read = |path: &Path| read_beside(file, path);
            let whole = if source.contains('\n') {
                with_includes(source, DEPLOYMENT.as_ref(), &read)
            } else {
                read(source.as_ref()).and_then(|text| with_includes(text, source.as_ref(), &read))
            };
            whole.map_err(|error| {
                StepError::mistake(format!(
                    "{error}; set values.{DEPLOYMENT_SOURCE} to the deployment file of your release, such as its standalone-deployment-config.yaml"
                ))
            })
        };
        self.deployment.get_or_init(read).clone()
    }
}

fn write_config(file: &AppFile) -> StepResult<Option<String>> {
    let args: Vec<String> = setting(file, CONFIG_ARGS)?;
    if args.is_empty() {
        return Ok(None);
    }
    let folder = tempfile::tempdir()?;
    let ran = program::run(file, &args, folder.path());
    let written = ran.and_then(|_| Ok(fs::read_to_string(folder.path().join(CONFIG))?));
    let context = format!("`{}` did not write {CONFIG}", args.join(" "));
    written.map(Some).map_err(|error| error.within(context))
}

/// Gives the text of a file, or says why it cannot.
type Reader<'a> = &'a dyn Fn(&Path) -> Result<String, String>;

/// The text at `path`, which is relative to the application `file`.
pub(super) fn read_beside(file: &AppFile, path: &Path) -> Result<String, String> {
    let path = file.folder().join(path);
    fs::read_to_string(&path).map_err(|error| format!("cannot read {}: {error}", path.display()))
}

/// The `text` of the file at `path`, with each included file in place of its `!include`, so that a node needs no other file.
pub(super) fn with_includes(text: String, path: &Path, read: Reader<'_>) -> Result<String, String> {
    include(text, path, read, INCLUDES_MAX)
}

fn include(text: String, path: &Path, read: Reader<'_>, levels: usize) -> Result<String, String> {
    if !text.contains("!include") {
        return Ok(text);
    }
    let name = path.display();
    let file =
        Document::parse(&text).map_err(|reason| format!("{name} is not valid YAML: {reason}"))?;
    file.with_includes(&|other| {
        let too_deep = || format!("{name} is included in more than {INCLUDES_MAX} levels");
        let levels = levels.checked_sub(1).ok_or_else(too_deep)?;
        let other = path.with_file_name("").join(other);
        let text =
            read(&other).map_err(|error| format!("{name} includes another file: {error}"))?;
        include(text, &other, read, levels)
    })
}
