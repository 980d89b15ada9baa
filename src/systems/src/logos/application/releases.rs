//! The releases of an application file: that at its top, and one for each kind that runs differently.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use trellis_apps::AppFile;
use trellis_bootstrap::{Document, Provisioning as _, assign_kind};
use trellis_domain::{KindName, NodeName};
use trellis_sessions::{Program, StepResult, chain::Pace};

use super::LogosApp;
use crate::logos::{
    check,
    costs::{CostSchedule, Costs},
    pace,
    release::{CONFIG, DEPLOYMENT_SOURCE, Release},
};

pub(super) fn of(file: &AppFile) -> BTreeMap<Option<KindName>, Release> {
    let differs = |kind: &&KindName| file.kind(kind).is_ok_and(|own| has_own_release(file, own));
    let kinds = file.kinds().filter(differs).cloned().map(Some);
    kinds
        .chain([None])
        .map(|kind| (kind, Release::default()))
        .collect()
}

/// A program that is only in an image cannot write its configuration here, so its kind gets that of the top of the file.
fn has_own_release(file: &AppFile, kind: &AppFile) -> bool {
    let is_installed = |program| Program::named(program, "").is_installed();
    let is_only_in_image = kind.image.is_some() && !kind.program.as_ref().is_some_and(is_installed);
    let has_own_deployment = kind.value(DEPLOYMENT_SOURCE) != file.value(DEPLOYMENT_SOURCE);
    !file.runs_like(kind) && (has_own_deployment || !is_only_in_image)
}

impl LogosApp {
    /// The application that makes the files of the nodes of `kind`.
    pub(in crate::logos) fn for_kind(&self, kind: Option<&KindName>) -> Self {
        Self {
            kind: self.release_of(kind),
            ..self.clone()
        }
    }

    pub(super) fn for_node(&self, node: &NodeName) -> Self {
        self.for_kind(self.file.profile(node).kind.as_ref())
    }

    /// The application in which `node` has this release. It does not share the state of any cluster.
    pub(in crate::logos) fn for_sample(&self, node: &NodeName) -> StepResult<Self> {
        let file = self.file.with_needs([]);
        if let Some(kind) = &self.kind {
            assign_kind(&file, node, kind)?;
        }
        Ok(Self {
            file,
            ..self.clone()
        })
    }

    /// The kinds that have a release of their own.
    pub(in crate::logos) fn release_kinds(&self) -> impl Iterator<Item = &KindName> {
        self.releases.keys().flatten()
    }

    /// The application file with the fields of the kind of this release.
    pub(in crate::logos) fn release_file(&self) -> &AppFile {
        let own = self
            .kind
            .as_ref()
            .and_then(|kind| self.file().kind(kind).ok());
        own.map_or(self.file(), |own| &**own)
    }

    pub(super) fn release(&self) -> &Release {
        &self.releases[&self.kind]
    }

    /// Whether this kind is another service, whose program does not have the commands of a node.
    pub(super) fn is_other_service(&self) -> bool {
        self.file().has_file(CONFIG) && !self.release_file().has_file(CONFIG)
    }

    /// Checks the files that `node` would get in this release, with these `overrides` of its own.
    pub(in crate::logos) fn check_release(
        &self,
        node: NodeName,
        overrides: &BTreeMap<String, String>,
    ) -> StepResult {
        if self.is_other_service() {
            return Ok(());
        }
        if self.has_deployment() || !self.deployment_overrides.is_empty() {
            self.deployment("")?;
        }
        self.release_config()?;
        check::files(self, node, overrides)
    }

    /// Refuses a deployment file whose pace is unknown.
    pub(in crate::logos) fn check_pace(&self) -> StepResult {
        if self.has_deployment() {
            self.own_pace()?;
        }
        Ok(())
    }

    /// The slowest pace of all releases.
    pub(in crate::logos) fn pace(&self) -> Option<Pace> {
        let paces = self
            .each_release()
            .filter_map(|release| release.own_pace().ok());
        let (times, depths): (Vec<_>, Vec<_>) = paces.unzip();
        Some(Pace::new(
            times.into_iter().max()?,
            depths.into_iter().max()?,
        ))
    }

    /// Reads the costs in each release, and returns those that the genesis block must meet in all.
    ///
    /// A file that cannot be read is left to the check, which reports it if the scenario uses its kind.
    pub(in crate::logos) fn read_costs(&mut self) -> Costs {
        let read = |mut release: Self| {
            // The genesis block does not exist yet.
            release.drop_genesis_overrides();
            let text = release.deployment("").ok()?;
            let schedule = CostSchedule::of(&Document::parse(&text).ok()?);
            Some((release.kind, Arc::new(schedule)))
        };
        self.costs = self.each_release().filter_map(read).collect();
        let at_genesis = self.costs.values().map(|schedule| schedule.during(0, 0));
        at_genesis.reduce(Costs::covering).unwrap_or_default()
    }

    pub(in crate::logos) fn costs_of(&self, kind: Option<&KindName>) -> Arc<CostSchedule> {
        self.costs
            .get(&self.release_of(kind))
            .cloned()
            .unwrap_or_default()
    }

    fn own_pace(&self) -> StepResult<(Duration, u32)> {
        let deployment = self.has_deployment().then(|| self.deployment(""));
        pace::of(
            self.release_file(),
            &deployment.transpose()?.unwrap_or_default(),
        )
    }

    fn each_release(&self) -> impl Iterator<Item = Self> {
        self.releases
            .keys()
            .map(|kind| self.for_kind(kind.as_ref()))
    }

    fn release_of(&self, kind: Option<&KindName>) -> Option<KindName> {
        self.release_kinds().find(|own| Some(*own) == kind).cloned()
    }
}
