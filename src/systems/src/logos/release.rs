//! The files of the user's release of Logos, which Trellis only patches: the output of `init-config`, and the deployment file.

use std::{collections::BTreeMap, fs, path::Path, sync::OnceLock};

use trellis_apps::AppFile;
use trellis_bootstrap::{PatchError, apply_overrides};
use trellis_sessions::{StepError, StepResult};

use super::program::{self, setting};

/// The file that takes the overrides of single nodes.
pub(super) const CONFIG: &str = "node.yaml";
/// The file that all nodes of a chain share.
pub(super) const DEPLOYMENT: &str = "deployment.yaml";
/// The value with the arguments by which the program writes [`CONFIG`].
const CONFIG_ARGS: &str = "node_config_args";
/// The value with the path of the deployment file, or with its text.
const DEPLOYMENT_SOURCE: &str = "release_deployment";
/// The deepest nesting of included files.
const INCLUDES_MAX: usize = 8;

/// The files of a release, each made or read once.
#[derive(Default)]
pub(super) struct Release {
    config: OnceLock<StepResult<Option<String>>>,
    deployment: OnceLock<StepResult<String>>,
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
            if source.contains('\n') {
                return Ok(source);
            }
            with_includes(&file.folder().join(source), INCLUDES_MAX).map_err(|error| {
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

/// The text of `path`, with the text of each file in place of its `KEY: !include FILE`. Nodes get no other files.
fn with_includes(path: &Path, depth: usize) -> Result<String, String> {
    let name = path.display();
    let text = fs::read_to_string(path).map_err(|error| format!("cannot read {name}: {error}"))?;
    let mut lines = Vec::new();
    for line in text.lines() {
        let include = line.split_once(": !include ");
        let Some((key, other)) = include.filter(|(key, _)| !key.contains('#')) else {
            lines.push(line.to_owned());
            continue;
        };
        let too_deep = || format!("{name} is included in more than {INCLUDES_MAX} levels");
        let depth = depth.checked_sub(1).ok_or_else(too_deep)?;
        let other = other.split(" #").next().unwrap_or_default();
        let other = other.trim().trim_matches(['\'', '"']);
        let other = with_includes(&path.parent().unwrap_or(path).join(other), depth)?;
        let indent = " ".repeat(key.len() + 1);
        lines.push(format!("{key}:"));
        lines.extend(other.lines().map(|line| format!("{indent}{line}")));
    }
    Ok(lines.join("\n") + "\n")
}

/// Applies overrides to a deployment file. A path of the layout without eras also finds its value in one with eras, for the first era.
pub(super) fn patch_deployment(
    file: &str,
    text: String,
    overrides: &BTreeMap<String, String>,
) -> Result<String, PatchError> {
    overrides.iter().try_fold(text, |text, (path, value)| {
        let at = |path: String| apply_overrides(file, &text, &[(path, value.clone())].into());
        let is_known = |it: &Result<_, _>| !matches!(it, Err(PatchError::UnknownPath { .. }));
        let as_written = at(path.clone());
        if is_known(&as_written) {
            return as_written;
        }
        let at_top = path.strip_prefix("cryptarchia.");
        let at_top = at_top.filter(|it| it.starts_with("genesis_block"));
        let moved = at_top.map(str::to_owned).into_iter();
        let moved = moved.chain([format!("eras.0.{path}")]);
        moved.map(at).find(is_known).unwrap_or(as_written)
    })
}
