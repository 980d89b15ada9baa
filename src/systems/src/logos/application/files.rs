//! The files of a node: its configuration, and the deployment file of its chain.

use trellis_apps::FileApp;
use trellis_bootstrap::{
    Application as _, ArtifactFile, Document, DynError, NodePlan, PeerPlan, merge_yaml,
};
use trellis_sessions::{StepError, StepResult};

use super::{LogosApp, P2P, cluster::TIME_SERVER};
use crate::logos::release::{CONFIG, DEPLOYMENT};

impl LogosApp {
    /// The configuration that the program writes, if the template only has changes to it.
    pub(super) fn release_config(&self) -> StepResult<Option<&str>> {
        if self.is_other_service() {
            return Ok(None);
        }
        self.release().config(self.release_file())
    }

    pub(super) fn files_of(
        &self,
        node: &NodePlan,
        peers: &[PeerPlan],
    ) -> Result<Vec<ArtifactFile>, DynError> {
        let [initial, ibd] = self.peer_addresses(node, peers);
        let mut app = self.file_for(&node.network)?.with_value("peers", initial);
        if let Some(generated) = &self.generated {
            app = generated.for_node(app, &node.name).map_err(text)?;
            app = app.with_value("ibd_peer_ids", self.ibd_peer_ids(generated, node, peers));
        }
        if let Some(address) = self.time_server(&node.name) {
            app = app.with_value(TIME_SERVER, address);
        }
        let config = self.release_config().map_err(text)?;
        if let Some(config) = config {
            let address = self.multiaddress(&node.port(P2P)?.address);
            app = app.with_value("external_address", address);
            // The merge reports a file that is not YAML.
            let paths = Document::parse(config).map(|it| it.paths());
            app = app.with_value("release_paths", paths.unwrap_or_default());
        }
        let mut files = app.with_value("ibd_peers", ibd).artifacts(node, peers)?;
        if self.patches_deployment() {
            files.push(ArtifactFile::new(DEPLOYMENT, ""));
        }
        for file in &mut files {
            file.content = match (&*file.path, config) {
                (DEPLOYMENT, _) => self.deployment(&node.network)?.into(),
                (CONFIG, Some(config)) => {
                    merge_yaml(CONFIG, config, str::from_utf8(&file.content)?)?.into()
                }
                _ => continue,
            };
        }
        Ok(files)
    }

    /// The file with the values that were generated for the chain on `network`.
    pub(super) fn file_for(&self, network: &str) -> Result<FileApp, DynError> {
        Ok(match &self.generated {
            Some(generated) => generated
                .for_chain(self.file.clone(), network)
                .map_err(text)?,
            None => self.file.clone(),
        })
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
pub(super) fn text(error: StepError) -> DynError {
    error.to_string().into()
}
