//! The deployment file of a chain, in each of its releases.

use std::{collections::BTreeMap, path::Path};

use trellis_apps::ChainProgram;
use trellis_bootstrap::DynError;
use trellis_domain::KindName;
use trellis_sessions::{StepError, StepResult};

use super::{LogosApp, LogosError, files::text};
use crate::logos::{
    blend::{self, NOTE_FIELDS},
    check,
    eras::{self, Patched},
    release::{self, DEPLOYMENT, DEPLOYMENT_SOURCE},
};

/// In the shared settings of a chain, the deployment files of kinds follow the main one after this text.
const KINDS_FOLLOW: &str = "\n# kinds: ";

impl LogosApp {
    /// Whether nodes get a deployment file.
    pub fn has_deployment(&self) -> bool {
        self.release_file().has_file(DEPLOYMENT) || self.patches_deployment()
    }

    /// The deployment file of a cluster on `network`.
    ///
    /// # Errors
    /// There is none, or overrides do not fit.
    pub fn deployment(&self, network: &str) -> Result<String, LogosError> {
        self.deployment_among(network, self.release_kinds())
    }

    /// The same in a cluster that has only these `kinds`. An override of an era must fit the file of one release there.
    pub(in crate::logos) fn deployment_among<'a>(
        &self,
        network: &str,
        kinds: impl Iterator<Item = &'a KindName>,
    ) -> Result<String, LogosError> {
        let mut own = self.patched(network)?;
        for kind in kinds.map(Some).chain([None]) {
            if !own.skipped.is_empty() && kind != self.kind.as_ref() {
                match self.for_kind(kind).patched(network) {
                    Ok(other) => own
                        .skipped
                        .retain(|path, _| other.skipped.contains_key(path)),
                    // The release that has the era knows best what is wrong.
                    Err(error @ LogosError::Override(_)) => return Err(error),
                    Err(_) => {}
                }
            }
        }
        match own.skipped.pop_first() {
            Some((_, unknown)) => Err(unknown.into()),
            None => Ok(own.text),
        }
    }

    /// The deployment files of all releases as one text, for [`Self::continuing`].
    pub(in crate::logos) fn all_deployments(&self, network: &str) -> Option<String> {
        let main = self.deployment(network).ok()?;
        let of_kinds = self.release_kinds().filter_map(|kind| {
            let release = self.for_kind(Some(kind));
            let own = release.deployment(network).ok()?;
            (own != main || release.has_own_source()).then_some((kind.as_str(), own))
        });
        let of_kinds: BTreeMap<_, _> = of_kinds.collect();
        if of_kinds.is_empty() {
            return Some(main);
        }
        Some(main + KINDS_FOLLOW + &serde_json::to_string(&of_kinds).ok()?)
    }

    /// The application for the existing chain that has these `deployments`.
    pub(in crate::logos) fn continuing(mut self, deployments: &str) -> StepResult<Self> {
        let (main, of_kinds) = deployments
            .rsplit_once(KINDS_FOLLOW)
            .unwrap_or((deployments, "{}"));
        self.existing_of_kinds = serde_json::from_str(of_kinds)?;
        Ok(self.with_deployment(main.to_owned()))
    }

    /// Whether its deployment file is that of a release.
    pub(in crate::logos) fn patches_deployment(&self) -> bool {
        let files = [self.file(), self.release_file()];
        files.into_iter().all(release::has_deployment)
    }

    pub(super) fn drop_genesis_overrides(&mut self) {
        self.deployment_overrides
            .retain(|path, _| !path.contains("genesis_block"));
    }

    /// Whether this kind names another deployment file than the top of the application file does.
    fn has_own_source(&self) -> bool {
        self.release_file().value(DEPLOYMENT_SOURCE) != self.file().value(DEPLOYMENT_SOURCE)
    }

    fn patched(&self, network: &str) -> Result<Patched, LogosError> {
        let of_kind = self
            .kind
            .as_ref()
            .and_then(|kind| self.existing_of_kinds.get(kind.as_str()));
        let whole = match of_kind.or(self.existing_deployment.as_ref()) {
            Some(_) if of_kind.is_none() && self.has_own_source() => Err(
                "the chain began without the deployment file of this kind; take its snapshot again, with the kind in the application file".into(),
            ),
            Some(existing) => Ok(existing.clone()),
            None if self.patches_deployment() => self.release_deployment(network).map_err(text),
            None => self.listed_deployment(network),
        };
        let whole = whole.map_err(LogosError::Deployment)?;
        Ok(eras::patch(DEPLOYMENT, whole, &self.deployment_overrides)?)
    }

    /// The deployment file in `[files]`, such as that of a network to join.
    fn listed_deployment(&self, network: &str) -> Result<String, DynError> {
        let app = self.file_for(network)?;
        let file = self.release_file();
        let listed = |path: &str| app.shared_file(self.kind.as_ref(), path, network);
        let origin = file.copied_from(DEPLOYMENT).unwrap_or_default();
        // A node would find an included file among its own, so those come first.
        let read = |included: &Path| {
            let name = included.to_string_lossy();
            let name = name.trim_start_matches("./");
            if file.has_file(name) {
                return listed(name).map_err(|error| error.to_string());
            }
            release::read_beside(file, &origin.with_file_name("").join(included))
        };
        let text = listed(DEPLOYMENT)?;
        Ok(release::with_includes(text, DEPLOYMENT.as_ref(), &read)?)
    }

    /// The deployment file of the release, with the genesis block of the chain on `network`.
    fn release_deployment(&self, network: &str) -> StepResult<String> {
        let whole = self.release().deployment(self.release_file())?;
        let mut overrides = self.genesis_overrides(network, &whole)?;
        overrides.extend(self.release_values.clone());
        let patched = eras::patch(DEPLOYMENT, whole, &overrides).map_err(|error| {
            StepError::from(error).within("expected the deployment file of Logos 0.3.0 or later")
        })?;
        Ok(patched.text)
    }

    /// The overrides that put the genesis block of the chain on `network` into the `deployment` file of a release.
    fn genesis_overrides(
        &self,
        network: &str,
        deployment: &str,
    ) -> StepResult<BTreeMap<String, String>> {
        let generated = self.generated.as_ref();
        let Some((generated, genesis)) = generated.and_then(|it| Some((it, it.genesis.as_ref()?)))
        else {
            return Ok(BTreeMap::new());
        };
        let Some(program) = ChainProgram::of(&self.file).filter(|it| it.table().makes_genesis)
        else {
            return genesis.overrides(network, self.note_field(deployment));
        };
        let settings = || {
            let mut plain = self.for_kind(None);
            plain.generated = None;
            plain.drop_genesis_overrides();
            Ok(plain.deployment(network)?)
        };
        let block = generated.blocks.get(&program, genesis, network, settings)?;
        Ok([("cryptarchia.genesis_block".to_owned(), block)].into())
    }

    /// The name of the locked note in a declaration: that in the release's own `deployment` file, or else one that its program accepts.
    fn note_field(&self, deployment: &str) -> &str {
        let [earlier, later] = NOTE_FIELDS;
        let known = &self.release().note_field;
        let Some(provider) = self.providers().first() else {
            return earlier;
        };
        if let Some(field) = self.tried_note_field.or(known.get().map(String::as_str)) {
            return field;
        }
        if let Some(field) = blend::note_field_in(deployment) {
            return known.get_or_init(|| field);
        }
        let mut likely = earlier;
        for field in NOTE_FIELDS {
            let trial = Self {
                tried_note_field: Some(field),
                ..self.clone()
            };
            match check::files(&trial, provider.node.clone(), &BTreeMap::new()) {
                // The program is not asked about files that cannot be made.
                Ok(()) if trial.deployment("").is_err() => break,
                Ok(()) => return known.get_or_init(|| field.to_owned()),
                // If both are refused, the check should show the refusal that is not about the name.
                Err(error) if field == earlier && error.to_string().contains("_note_id") => {
                    likely = later;
                }
                Err(_) => {}
            }
        }
        likely
    }
}
