//! An application with its ports, its programs and its dependencies.

use std::{
    any::Any,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use trellis_apps::{AppFile, FileApp, NeededNodes};
use trellis_bootstrap::{Application, Deployer, FaultSupport};
use trellis_domain::{AppName, KindName, ManagedNode, ScenarioSources, ScenarioSpec};
use trellis_runtime::Dependency;

use crate::{
    Program, StepResult,
    chain::{ChainApp, ChainOptions, FileChain},
    kv::{FileKv, ReplicatedKv},
};

/// An application, with the ports that steps, workloads and expectations need.
#[derive(Clone)]
pub struct ScenarioApp {
    application: Arc<dyn Application>,
    /// The file that describes it, if there is one.
    pub file: Option<FileApp>,
    /// Its key-value operations.
    pub kv: Option<Arc<dyn ReplicatedKv>>,
    /// Its chain operations.
    pub chain: Option<Arc<dyn ChainApp>>,
    programs: Vec<Program>,
    extensions: Vec<Arc<dyn Any + Send + Sync>>,
    /// The applications in `needs` of its file; `None` until a registry has resolved it.
    pub(crate) needed: Option<BTreeMap<String, Self>>,
}

impl ScenarioApp {
    /// An application without a file and without ports.
    pub fn shared(application: Arc<dyn Application>) -> Self {
        Self {
            application,
            file: None,
            kv: None,
            chain: None,
            programs: Vec::new(),
            extensions: Vec::new(),
            needed: None,
        }
    }

    /// The application.
    pub fn application(&self) -> &Arc<dyn Application> {
        &self.application
    }

    /// Its name.
    pub fn name(&self) -> &AppName {
        self.application.name()
    }

    /// Replaces the application that runs its nodes. Its file still defines watches, roles and requests.
    #[must_use]
    pub fn run_by(mut self, application: impl Application) -> Self {
        self.application = Arc::new(application);
        self
    }

    /// Adds key-value operations.
    #[must_use]
    pub fn with_kv(mut self, port: impl ReplicatedKv) -> Self {
        self.kv = Some(Arc::new(port));
        self
    }

    /// Adds chain operations.
    #[must_use]
    pub fn with_chain(mut self, port: impl ChainApp) -> Self {
        self.chain = Some(Arc::new(port));
        self
    }

    /// Declares an external program that its nodes need, besides that of its file.
    #[must_use]
    pub fn needs(mut self, program: Program) -> Self {
        self.programs.push(program);
        self
    }

    /// Adds a value for a higher layer, such as the port of further steps.
    #[must_use]
    pub fn with_extension(mut self, extension: impl Any + Send + Sync) -> Self {
        self.extensions.push(Arc::new(extension));
        self
    }

    /// Its extensions of this type.
    pub fn extensions<T: Any>(&self) -> impl Iterator<Item = &T> {
        self.extensions.iter().filter_map(|it| it.downcast_ref())
    }

    /// The programs that it and its dependencies need on `deployer`, and that this machine lacks.
    pub fn missing(&self, deployer: &dyn Deployer) -> BTreeSet<Program> {
        self.missing_as(None, deployer)
    }

    fn missing_as(&self, kind: Option<&KindName>, deployer: &dyn Deployer) -> BTreeSet<Program> {
        let mut missing = BTreeSet::new();
        for Needed { app, nodes, .. } in self.needed() {
            let kinds: BTreeSet<_> = nodes.names.iter().map(|it| nodes.kinds.get(it)).collect();
            for kind in kinds {
                missing.extend(app.missing_as(kind, deployer));
            }
        }
        let file = self.file.as_ref().map(FileApp::file);
        let file = kind.and_then(|kind| file?.kind(kind).ok()).or(file);
        missing.extend(lacking(file.map(|it| &**it), &self.programs, deployer));
        missing
    }

    /// The same for the nodes of each kind of its file.
    pub fn missing_of_kinds(
        &self,
        deployer: &dyn Deployer,
    ) -> BTreeMap<KindName, BTreeSet<Program>> {
        let files = self.file.iter().map(FileApp::file);
        let kinds = files.flat_map(|file| file.kinds().map(|kind| (kind, file.kind(kind).ok())));
        kinds
            .map(|(kind, file)| (kind.clone(), lacking(file.map(|it| &**it), &[], deployer)))
            .collect()
    }

    /// The dependencies of a cluster that starts now.
    ///
    /// # Errors
    /// A dependency whose chain cannot be configured.
    pub fn dependencies(&self) -> StepResult<Vec<Dependency>> {
        self.needed().iter().map(Needed::dependency).collect()
    }

    /// The entries of its `needs`.
    #[doc(hidden)]
    pub fn needed(&self) -> Vec<Needed<'_>> {
        let entries = self.needed.iter().flatten().filter_map(|(name, app)| {
            let mut nodes = self.file.as_ref()?.file().needed_nodes(name)?.clone();
            // An application in Rust that replaces a needed file has no kinds.
            if app.file.is_none() {
                nodes.kinds.clear();
            }
            Some(Needed { name, app, nodes })
        });
        entries.collect()
    }

    /// The clusters that it needs, directly or not, each after its own dependencies.
    #[doc(hidden)]
    pub fn all_needed(&self) -> Vec<Needed<'_>> {
        let mut all = Vec::new();
        for needed in self.needed() {
            all.extend(needed.app.all_needed());
            all.push(needed);
        }
        all
    }

    /// The time that its file gives its nodes to become ready.
    #[doc(hidden)]
    pub fn ready_within(&self) -> Option<Duration> {
        self.file.as_ref()?.file().stated_ready_within()
    }
}

/// An entry of `needs`.
pub struct Needed<'a> {
    /// Its name in the file.
    pub name: &'a str,
    /// Its application.
    pub app: &'a ScenarioApp,
    /// Its cluster.
    pub nodes: NeededNodes,
}

impl Needed<'_> {
    /// Its cluster as its file describes it.
    ///
    /// # Errors
    /// A chain that cannot be configured.
    pub fn dependency(&self) -> StepResult<Dependency> {
        let mut options = ChainOptions::default();
        options.nodes.extend(self.nodes.names.iter().cloned());
        let application = match &self.app.chain {
            Some(chain) => chain.deploy(&options)?.application(),
            None => Arc::clone(&self.app.application),
        };
        Ok(self.run_by(application, self.app.dependencies()?))
    }

    /// The same with an application and dependencies that the caller has configured.
    pub fn run_by(&self, app: Arc<dyn Application>, dependencies: Vec<Dependency>) -> Dependency {
        let names = self.nodes.names.iter().cloned();
        let sources = ScenarioSources::Managed {
            nodes: names.map(ManagedNode::new).collect(),
            external: Vec::new(),
        };
        let mut spec = ScenarioSpec::new(app.name().clone(), sources);
        spec.ready_within = self.app.ready_within().unwrap_or(spec.ready_within);
        Dependency {
            name: self.name.to_owned(),
            cluster: self.nodes.cluster.clone(),
            app,
            spec,
            ready_within: None,
            kinds: self.nodes.kinds.clone(),
            data: None,
            faults: FaultSupport::default(),
            dependencies,
        }
    }
}

/// The programs of `file` and `more` that `deployer` needs and this machine lacks.
fn lacking(file: Option<&AppFile>, more: &[Program], deployer: &dyn Deployer) -> BTreeSet<Program> {
    if !deployer.needs_program(file.is_some_and(|file| file.image.is_some())) {
        return BTreeSet::new();
    }
    let of_file = file.into_iter().flat_map(|file| {
        let install = file.install.as_deref().unwrap_or_default();
        file.programs().map(move |it| Program::named(it, install))
    });
    let programs = more.iter().cloned().chain(of_file);
    programs.filter(|it| !it.is_installed()).collect()
}

impl<A: Application> From<A> for ScenarioApp {
    fn from(application: A) -> Self {
        let any: &dyn Any = &application;
        let file = any.downcast_ref::<FileApp>().cloned();
        let kv = file.as_ref().and_then(FileKv::of);
        let chain = file.as_ref().and_then(FileChain::of);
        Self {
            kv: kv.map(|kv| Arc::new(kv) as _),
            chain: chain.map(|chain| Arc::new(chain) as _),
            file,
            ..Self::shared(Arc::new(application))
        }
    }
}
