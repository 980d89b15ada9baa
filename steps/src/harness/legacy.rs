//! Entry points of 9009a13 for composition roots.

#![allow(deprecated)]

use std::{
    ops::RangeInclusive,
    path::PathBuf,
    sync::{Arc, OnceLock},
};

use trellis_bootstrap::AttachProvider;
use trellis_sessions::{AppRegistry, AppSource};

use super::Harness;
use crate::world::{Port, SuiteApp};

static TRELLIS: OnceLock<PathBuf> = OnceLock::new();
static CFGSYNC: OnceLock<CfgsyncCommands> = OnceLock::new();

/// The settings of a run, for [`Harness::attach_provider`].
#[derive(Debug, Clone)]
#[non_exhaustive]
#[deprecated = "use `RunSettings`"]
pub struct HarnessOptions {
    /// The ports for local nodes.
    pub ports: Option<RangeInclusive<u16>>,
    /// Whether the files of scenarios that passed are kept.
    pub keep: bool,
    state: PathBuf,
}

impl HarnessOptions {
    /// The folder with the run ledgers.
    pub fn state(&self) -> PathBuf {
        self.state.clone()
    }
}

/// The programs of cfgsync.
#[derive(Debug, Clone)]
#[deprecated = "use `test_support::steps::Programs`"]
pub struct CfgsyncCommands {
    /// The server.
    pub server: PathBuf,
    /// The client.
    pub client: PathBuf,
}

/// The applications of foreign nodes, which the steps of `test-support` start by their names.
#[deprecated = "register the applications with `Harness::app`"]
pub trait Outsiders {
    /// The applications. One that is registered in another way takes precedence.
    fn applications(&self) -> Vec<SuiteApp>;
}

/// The extension of an application with the result of [`Outsiders::applications`].
struct ForeignApps(AppRegistry);

/// Deprecated.
impl Harness {
    /// Sets the backend for runs that choose none.
    #[deprecated = "register it first, or set `on` in trellis.toml"]
    pub fn default_deployer(mut self, name: &'static str) -> Self {
        self.default_deployer = Some(name);
        self
    }

    /// Adds one provider that finds the nodes of running clusters.
    #[deprecated = "use `attach_providers`"]
    pub fn attach_provider<P: AttachProvider>(
        self,
        make: impl Fn(&HarnessOptions) -> P + 'static,
    ) -> Self {
        self.attach_providers(move |settings| {
            vec![Arc::new(make(&HarnessOptions {
                ports: settings.ports.clone(),
                keep: settings.keep.unwrap_or_default(),
                state: settings.state_folder(),
            }))]
        })
    }

    /// Adds the applications of foreign nodes.
    #[deprecated = "register the applications with `app`"]
    pub fn outsiders(self, outsiders: impl Outsiders) -> Self {
        self.applications(registry(&outsiders))
    }

    /// Sets the `trellis` command for the steps of `test-support`. The first call in a process counts.
    #[deprecated = "use `test_support::steps::Programs`"]
    pub fn trellis_command(self, path: impl Into<PathBuf>) -> Self {
        TRELLIS.get_or_init(|| path.into());
        self
    }

    /// Sets the programs of cfgsync for the steps of `test-support`. The first call in a process counts.
    #[deprecated = "use `test_support::steps::Programs`"]
    pub fn cfgsync_commands(self, commands: CfgsyncCommands) -> Self {
        CFGSYNC.get_or_init(|| commands);
        self
    }
}

/// Deprecated.
impl SuiteApp {
    /// Adds support for projection steps.
    #[must_use]
    #[deprecated = "use `with`"]
    pub fn with_projection(self, port: impl Port) -> Self {
        self.with(port)
    }

    /// Adds the applications of its foreign nodes.
    #[must_use]
    #[deprecated = "foreign nodes are started by the application of the scenario"]
    pub fn with_outsiders(self, outsiders: impl Outsiders) -> Self {
        let apps = ForeignApps(registry(&outsiders));
        self.inner.with_extension(apps).into()
    }
}

/// The path that [`Harness::trellis_command`] has set.
pub fn trellis_command() -> Option<&'static PathBuf> {
    TRELLIS.get()
}

/// The paths that [`Harness::cfgsync_commands`] has set.
pub fn cfgsync_commands() -> Option<&'static CfgsyncCommands> {
    CFGSYNC.get()
}

/// Registers the applications that `app` got from [`SuiteApp::with_outsiders`].
pub(crate) fn add_foreign_apps(registry: &mut AppRegistry, app: &SuiteApp) {
    for ForeignApps(apps) in app.inner.extensions() {
        registry.merge(apps.clone());
    }
}

/// They rank as shipped applications, so that none becomes the default.
fn registry(outsiders: &impl Outsiders) -> AppRegistry {
    let mut registry = AppRegistry::default();
    for app in outsiders.applications() {
        registry.add(AppSource::Shipped, app.into());
    }
    registry
}
