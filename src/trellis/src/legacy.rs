//! Entry points of 9009a13 for a `trellis` command with its own backends and records.

#![allow(deprecated)]

pub mod record;

use std::sync::Arc;

use trellis_bootstrap::{AttachProvider, Deployer, SharedInventory};
use trellis_domain::AppName;
use trellis_manual::UpOptions;
use trellis_settings::RunSettings;

use crate::{backends::DynMake, command::Trellis};
use record::Watched;

type Make = Box<dyn Fn(&RunSettings) -> Arc<dyn Deployer> + Send + Sync>;
type Watch = Arc<dyn Fn(&SharedInventory) -> Vec<Watched> + Send + Sync>;

/// The parts that a composition root has registered.
#[derive(Default)]
pub(crate) struct Registered {
    deployers: Vec<(&'static str, Make)>,
    attach: Vec<Arc<dyn AttachProvider>>,
    recorded: Vec<(AppName, Watch)>,
}

/// Deprecated.
impl Trellis {
    /// Adds a backend for all subcommands but `test`. It replaces a shipped one of this name, and the first is the default.
    #[deprecated = "use `backend`; `local` needs no registration"]
    pub fn deployer<D: Deployer>(
        mut self,
        name: &'static str,
        make: impl Fn(&RunSettings) -> D + Send + Sync + 'static,
    ) -> Self {
        let make: Make = Box::new(move |settings| Arc::new(make(settings)));
        self.legacy.deployers.push((name, make));
        self
    }

    /// Adds an attach provider for cluster files. It replaces a shipped one of its name.
    #[deprecated = "the shipped providers need no registration"]
    pub fn attach_provider(mut self, provider: impl AttachProvider) -> Self {
        self.legacy.attach.push(Arc::new(provider));
        self
    }

    /// Adds observations to the event log of each cluster of the application `app`.
    ///
    /// # Panics
    /// `app` is not a valid name.
    #[deprecated = "leaders and chains are recorded through the ports of the application; for other facts use `Cluster::record`"]
    pub fn recorded(
        mut self,
        app: &str,
        watch: impl Fn(&SharedInventory) -> Vec<Watched> + Send + Sync + 'static,
    ) -> Self {
        let app = app.parse().expect("it is the name of an application");
        self.legacy.recorded.push((app, Arc::new(watch)));
        self
    }
}

impl Registered {
    pub(crate) fn deployers(&self) -> impl Iterator<Item = (&'static str, &DynMake)> {
        let all = self.deployers.iter();
        all.map(|(name, make)| (*name, &**make as &DynMake))
    }

    /// Adds the providers to `attach`.
    pub(crate) fn add_providers(&self, attach: &mut Vec<Arc<dyn AttachProvider>>) {
        attach.retain(|shipped| self.attach.iter().all(|it| it.name() != shipped.name()));
        attach.extend(self.attach.iter().cloned());
    }

    /// `options`, which also start the observations of `app`.
    pub(crate) fn recording(&self, app: &AppName, mut options: UpOptions) -> UpOptions {
        let of_app = self.recorded.iter().filter(|(name, _)| name == app);
        let watches: Vec<Watch> = of_app.map(|(_, watch)| Arc::clone(watch)).collect();
        let before = options.on_ready.take();
        options.on_ready = Some(Box::new(move |cluster| {
            if let Some(before) = before {
                before(cluster);
            }
            for watched in watches.iter().flat_map(|watch| watch(cluster.inventory())) {
                watched.start(cluster);
            }
        }));
        options
    }
}
