//! The programs that send signals and copy files in the container of a node: `sh`, `cp` and `tar`.
//!
//! If an image lacks one, an init container copies those of this machine into a volume. They run in the container of the node, so they have its user.

mod trial;

use std::{collections::HashMap, sync::Arc};

use k8s_openapi::api::core::v1::Pod;
use parking_lot::Mutex;
use serde_json::json;
use tokio::sync::OnceCell;
use trellis_docker::ContainerProgram;

use crate::manifest::{self, pull_policy};

/// The program whose built image has all tools.
pub(crate) const SOURCE: &str = "sh";

/// The folder of supplied tools.
const FOLDER: &str = "/trellis/tools";

/// Copies the tools of a built image, with their libraries and the ELF interpreter, whose path depends on the machine.
const SUPPLY: &str = r#"
cp -R /bin /trellis/lib "$0" || exit
while read -r range mode offset device inode file; do
    case $file in */ld-*) exec cp "$file" "$0/ld" ;; esac
done </proc/$$/maps
exit 1
"#;

/// Where the tools of a container come from.
#[derive(Debug, Clone, Default)]
pub(crate) enum Tools {
    /// Its image has them.
    #[default]
    Own,
    /// They cannot be supplied, for this reason. Its image may have some of them.
    NotSupplied(String),
    /// They are copied from this image.
    Supplied(ContainerProgram),
}

/// The tools of each image that was tried.
#[derive(Debug, Default)]
pub(crate) struct KnownTools(Mutex<HashMap<String, Arc<OnceCell<Tools>>>>);

impl Tools {
    /// The command that runs `script`.
    pub(crate) fn shell(&self, script: &str) -> Vec<String> {
        let Self::Supplied(_) = self else {
            return ["sh", "-c", script].map(str::to_owned).into();
        };
        let run = format!("{FOLDER}/ld --library-path {FOLDER}/lib {FOLDER}/bin/");
        let functions = ["cp", "tar"].map(|it| format!(r#"{it}() {{ {run}{it} "$@"; }}; "#));
        let script = functions.concat() + script;
        let shell = format!("{run}sh");
        let command = shell.split(' ').chain(["-c", &script]);
        command.map(str::to_owned).collect()
    }

    /// Gives the tools to the first container of `pod`.
    pub(crate) fn add_to(&self, pod: &mut Pod) {
        let Self::Supplied(source) = self else {
            return;
        };
        manifest::select_own_architecture(pod);
        let mount = manifest::add_volume(pod, "tools", FOLDER, json!({ "emptyDir": {} }));
        let command = ["/bin/sh", "-c", SUPPLY, FOLDER].map(str::to_owned);
        let init = manifest::add_init(pod, "tools", &command);
        init.image = Some(source.image.clone());
        init.image_pull_policy = Some(pull_policy(source).to_owned());
        init.env = Some(manifest::typed(manifest::variables(&source.env())));
        init.volume_mounts = Some(vec![mount.clone()]);
        let node = &mut pod.spec.get_or_insert_default().containers[0];
        node.volume_mounts.get_or_insert_default().push(mount);
    }

    /// The end of a message about a tool that has failed.
    pub(crate) fn advice(&self) -> String {
        match self {
            Self::NotSupplied(reason) => format!(
                "; if the image lacks sh, cp or tar, those of this machine are needed, but {reason}"
            ),
            _ => String::new(),
        }
    }
}
