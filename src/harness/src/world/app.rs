//! An application of the registry, as steps see it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    path::PathBuf,
    sync::Arc,
};

use trellis_apps::{AppFile, FileApp};
use trellis_bootstrap::Application;
use trellis_domain::{AppName, KindName};
use trellis_sessions::{
    FindError, Program, ScenarioApp,
    chain::ChainApp,
    kv::{KvFeature, ReplicatedKv},
};

use super::Port;
use crate::phrase::{CHAIN, Declaration, FAUCET, KEY_VALUE};

/// An application that scenarios may use. It converts to and from a [`ScenarioApp`] without loss.
#[derive(Clone)]
pub struct SuiteApp {
    #[doc(hidden)]
    pub inner: ScenarioApp,
    /// Whether scenarios get it only by its name, never as the default.
    pub(crate) must_be_named: bool,
    /// The applications that could be the default, if it is the first only by its name.
    pub(crate) rivals: Option<String>,
    /// The programs that each kind needs and this machine lacks; set for the check.
    pub(crate) missing_of_kinds: BTreeMap<KindName, BTreeSet<Program>>,
}

impl fmt::Debug for SuiteApp {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SuiteApp").field(self.name()).finish()
    }
}

impl From<ScenarioApp> for SuiteApp {
    fn from(inner: ScenarioApp) -> Self {
        Self {
            inner,
            must_be_named: false,
            rivals: None,
            missing_of_kinds: BTreeMap::new(),
        }
    }
}

impl From<SuiteApp> for ScenarioApp {
    fn from(app: SuiteApp) -> Self {
        app.inner
    }
}

impl SuiteApp {
    /// An application that supports the steps about its nodes: starting, stopping, configuring them.
    pub fn new(application: impl Application) -> Self {
        ScenarioApp::from(application).into()
    }

    /// An application that a file describes.
    pub fn described(app: FileApp) -> Self {
        Self::new(app)
    }

    /// The application's name.
    pub fn name(&self) -> &AppName {
        self.inner.name()
    }

    /// Adds support for the steps of a subject.
    #[must_use]
    pub fn with(self, port: impl Port) -> Self {
        let port: Arc<dyn Port> = Arc::new(port);
        self.inner.with_extension(port).into()
    }

    /// Adds support for key-value steps.
    #[must_use]
    pub fn with_kv(self, kv: impl ReplicatedKv) -> Self {
        self.inner.with_kv(kv).into()
    }

    /// Adds support for chain steps.
    #[must_use]
    pub fn with_chain(self, chain: impl ChainApp) -> Self {
        self.inner.with_chain(chain).into()
    }

    /// Declares an external program that its nodes need. If it is missing, scenarios that start a node are refused, or skipped with `--missing skip`.
    #[must_use]
    pub fn needs(self, program: Program) -> Self {
        self.inner.needs(program).into()
    }

    /// Its application file; an empty one if it has none.
    #[doc(hidden)]
    pub fn file(&self) -> Arc<AppFile> {
        match &self.inner.file {
            Some(app) => Arc::clone(app.file()),
            None => Arc::new(AppFile::without_file(self.name().clone())),
        }
    }

    /// The programs and other files that its file and those of its dependencies name.
    pub(crate) fn named_files(&self) -> BTreeSet<PathBuf> {
        self.all_files().flat_map(AppFile::named_files).collect()
    }

    /// The files of its dependencies, and its own.
    pub(crate) fn all_files(&self) -> impl Iterator<Item = &AppFile> {
        let needed = self.inner.all_needed().into_iter().map(|it| it.app);
        let apps = needed.chain([&self.inner]);
        apps.filter_map(|it| Some(&**it.file.as_ref()?.file()))
    }

    /// Why it is not the default, although it comes first.
    pub(crate) fn ambiguity(&self) -> Option<FindError> {
        let known = self.rivals.clone()?;
        Some(FindError::Ambiguous { known })
    }

    /// Its file in the project, and each that this extends.
    #[doc(hidden)]
    pub fn sources(&self) -> &[PathBuf] {
        let own = self.inner.file.as_ref().filter(|_| !self.must_be_named);
        let sources = own.map(|it| it.file().sources());
        sources
            .filter(|all| all.iter().all(|it| it.is_file()))
            .unwrap_or_default()
    }

    /// Such as `memory (memory.toml, which extends store.toml)`.
    pub(crate) fn description(&self) -> String {
        let sources = self.sources().iter();
        let files: Vec<_> = sources.filter_map(|it| it.file_name()?.to_str()).collect();
        match &files[..] {
            [] => self.name().to_string(),
            files => format!("{} ({})", self.name(), files.join(", which extends ")),
        }
    }

    /// The ports of other crates.
    pub(crate) fn ports(&self) -> Vec<Arc<dyn Port>> {
        self.inner.extensions::<Arc<dyn Port>>().cloned().collect()
    }

    #[doc(hidden)]
    pub fn chain(&self) -> Option<&dyn ChainApp> {
        self.inner.chain.as_deref()
    }

    /// Why its key-value store lacks one of `features`.
    pub(crate) fn lacking_kv(&self, features: &[KvFeature]) -> Option<String> {
        let (kv, name) = (self.inner.kv.as_ref()?, self.name());
        let needed = features.iter().find_map(|feature| kv.lacks(*feature))?;
        Some(format!(
            "for this step, the application {name} needs {needed}"
        ))
    }

    /// The same for the features of a phrase.
    pub(crate) fn lacking_kv_for(&self, phrase: &Declaration) -> Option<String> {
        if let Some(other) = phrase.other_kv_feature {
            self.lacking_kv(&[other])?;
        }
        self.lacking_kv(phrase.kv_features)
    }

    /// The subjects whose steps it supports.
    pub(crate) fn subjects(&self) -> Vec<&'static str> {
        let mut subjects = Vec::new();
        subjects.extend(self.inner.kv.as_ref().map(|_| KEY_VALUE));
        subjects.extend(self.chain().map(|_| CHAIN));
        subjects.extend(self.chain().and_then(ChainApp::faucet).map(|_| FAUCET));
        subjects.extend(self.ports().iter().flat_map(|port| port.subjects()));
        subjects
    }
}
