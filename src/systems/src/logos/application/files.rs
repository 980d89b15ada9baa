//! The files of a node: its configuration, and the deployment file of its chain.

use trellis_apps::FileApp;
use trellis_bootstrap::{
    Address, Application as _, ArtifactFile, DynError, NodePlan, PeerPlan, merge_yaml,
};
use trellis_sessions::{StepError, StepResult};

use super::{LogosApp, LogosError, P2P, cluster::TIME_SERVER};
use crate::logos::release::{self, CONFIG, DEPLOYMENT};

impl LogosApp {
    /// Whether nodes get a deployment file.
    pub fn has_deployment(&self) -> bool {
        self.file().has_file(self.deployment_path()) || self.patches_deployment()
    }

    /// The deployment file of a cluster on `network`.
    ///
    /// # Errors
    /// There is none, or overrides do not fit.
    pub fn deployment(&self, network: &str) -> Result<String, LogosError> {
        let path = self.deployment_path();
        let whole = match &self.existing_deployment {
            Some(existing) => Ok(existing.clone()),
            None if self.patches_deployment() => self.release_deployment(network).map_err(text),
            None => (self.file_for(network)).and_then(|file| file.shared_file(path, network)),
        };
        let whole = whole.map_err(LogosError::Deployment)?;
        Ok(release::patch_deployment(
            path,
            whole,
            &self.deployment_overrides,
        )?)
    }

    /// Whether its deployment file is that of a release.
    pub(in crate::logos) fn patches_deployment(&self) -> bool {
        self.untranslated.is_none() && release::has_deployment(self.file())
    }

    /// The configuration that the program writes, if the template only has changes to it.
    pub(in crate::logos) fn release_config(&self) -> StepResult<Option<&str>> {
        self.release.config(self.file())
    }

    pub(super) fn files_of(
        &self,
        node: &NodePlan,
        peers: &[PeerPlan],
    ) -> Result<Vec<ArtifactFile>, DynError> {
        let [initial, ibd] = self.peer_addresses(node, peers);
        if let Some(earlier) = &self.untranslated {
            let multiaddress = |address: &Address| self.multiaddress(address);
            let app =
                earlier.with_values(self.file.clone(), node, [&initial, &ibd], multiaddress)?;
            return earlier.artifacts(&app, node, peers, &self.deployment_overrides);
        }
        let mut app = self.file_for(&node.network)?.with_value("peers", initial);
        if let Some(generated) = &self.generated {
            app = generated.for_node(app, &node.name).map_err(text)?;
            app = app.with_value("ibd_peer_ids", self.ibd_peer_ids(generated, node, peers));
        }
        if let Some(address) = self.time_server(&node.name) {
            app = app.with_value(TIME_SERVER, address);
        }
        let config = self.release_config().map_err(text)?;
        if config.is_some() {
            let address = self.multiaddress(&node.port(P2P)?.address);
            app = app.with_value("external_address", address);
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

    /// The path of the deployment file; empty if an earlier file names none.
    fn deployment_path(&self) -> &str {
        let earlier = self.untranslated.as_ref();
        earlier.map_or(DEPLOYMENT, |it| it.deployment.as_deref().unwrap_or(""))
    }

    /// The deployment file of the release, with the genesis block of the chain on `network`.
    fn release_deployment(&self, network: &str) -> StepResult<String> {
        let genesis = self.generated.as_ref().and_then(|it| it.genesis.as_ref());
        let genesis = genesis.map(|it| it.overrides(network)).transpose()?;
        let mut overrides = genesis.unwrap_or_default();
        overrides.extend(self.release_values.clone());
        let whole = self.release.deployment(self.file())?;
        release::patch_deployment(DEPLOYMENT, whole, &overrides).map_err(|error| {
            StepError::from(error).within("expected the deployment file of Logos 0.3.0 or later")
        })
    }

    /// The file with the values that were generated for the chain on `network`.
    fn file_for(&self, network: &str) -> Result<FileApp, DynError> {
        Ok(match &self.generated {
            Some(generated) => generated
                .for_chain(self.file.clone(), network)
                .map_err(text)?,
            None => self.file.clone(),
        })
    }
}

#[expect(clippy::needless_pass_by_value, reason = "for `map_err`")]
fn text(error: StepError) -> DynError {
    error.to_string().into()
}
