//! Finds out in a pod whether an image has the tools.

use std::{collections::BTreeMap, path::Path, time::Duration};

use trellis_docker::ContainerProgram;

use super::{SOURCE, Tools};
use crate::{
    cluster::Cluster,
    script::{Script, ScriptError},
};

/// The longest wait for a trial. Without its result, the tools are supplied, which suits every image.
const TRIAL_WITHIN: Duration = Duration::from_secs(15);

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
        self.run(&name, script, Some(TRIAL_WITHIN)).await
    }
}
