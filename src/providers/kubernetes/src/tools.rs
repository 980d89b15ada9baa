//! The programs that send signals and copy files in the container of a node: `sh`, `cp` and `tar`.
//!
//! If an image lacks one, an init container copies those of this machine into a volume. They run in the container of the node, so they have its user.

use std::{
    collections::{BTreeMap, HashMap},
    path::Path,
    sync::Arc,
    time::Duration,
};

use k8s_openapi::api::core::v1::Pod;
use parking_lot::Mutex;
use serde_json::json;
use tokio::sync::OnceCell;
use trellis_docker::ContainerProgram;

use crate::{
    cluster::Cluster,
    manifest::{self, pull_policy},
    script::{Patience, Script, ScriptError},
};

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

/// The longest wait for a trial. Without its result, the tools are supplied, which suits every image.
const TRIAL_WITHIN: Duration = Duration::from_secs(15);

/// Where the tools of a container come from.
#[derive(Debug, Clone)]
pub(crate) enum Tools {
    /// Its image has them.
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

impl Cluster {
    /// The tools for `program`. Each image is tried once, in a pod.
    pub(crate) async fn tools(&self, program: &ContainerProgram) -> Tools {
        if program.is_built {
            return Tools::Own;
        }
        if !self.images.can_deliver() {
            return Tools::NotSupplied(
                "a cluster on another machine needs --registry for them".to_owned(),
            );
        }
        let known = {
            let mut known = self.images.known.tools.0.lock();
            known.entry(program.image.clone()).or_default().clone()
        };
        let tools = known.get_or_init(|| Box::pin(self.choose_tools(program)));
        tools.await.clone()
    }

    async fn choose_tools(&self, program: &ContainerProgram) -> Tools {
        if self.try_tools(program, &Tools::Own).await.is_ok() {
            return Tools::Own;
        }
        let supplied = match self.images.build(Path::new(SOURCE)).await {
            Ok(source) => Tools::Supplied(source),
            Err(error) => return Tools::NotSupplied(format!("their image is missing: {error}")),
        };
        match self.try_tools(program, &supplied).await {
            Err(ScriptError::Failed(reason)) => Tools::NotSupplied(format!(
                "they do not run in the cluster ({reason}); try --registry"
            )),
            Ok(()) | Err(ScriptError::NotRun(_)) => supplied,
        }
    }

    async fn try_tools(
        &self,
        program: &ContainerProgram,
        tools: &Tools,
    ) -> Result<(), ScriptError> {
        let script = Script {
            program,
            tools,
            text: "command -v cp && command -v tar",
            volumes: BTreeMap::new(),
        };
        let name = self.next_name("trial");
        self.run(&name, script, Patience::Little(TRIAL_WITHIN))
            .await
    }
}
