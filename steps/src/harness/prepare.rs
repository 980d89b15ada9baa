//! Preparation of a run: chooses the application and the backend, checks the features, and creates the folder, the ledger and the suite.

use std::{
    collections::HashMap,
    path::Path,
    sync::{Arc, atomic::AtomicU64},
};

use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{AttachProvider, Deployer, RunLedger};
use trellis_report::{EventLog, RunFolder};
use trellis_settings::Settings;

use super::{
    Harness, HarnessError, empty,
    options::{HarnessOptions, Missing},
    run::Context,
    screen::{Console, Screen},
    summary,
};
use crate::{
    ScenarioKey, ScenarioPlan, Suite, SuiteApp,
    check::{AppFacts, Selection, SuiteCheck, SuiteFacts, check},
    serial::SerialLock,
};

/// The backend of a run and its attach providers.
pub(super) struct Backend {
    pub(super) name: &'static str,
    pub(super) deployer: Arc<dyn Deployer>,
    pub(super) attach: Vec<Arc<dyn AttachProvider>>,
    pub(super) budget: usize,
}

impl Harness {
    /// Makes the chosen application the default one.
    pub(super) fn choose_app(&mut self, options: &HarnessOptions) -> Result<(), HarnessError> {
        let Some(wanted) = &options.run.app else {
            return Ok(());
        };
        let names = self.apps.iter().map(|app| app.application.name().as_str());
        match names.clone().position(|name| name == wanted) {
            Some(chosen) => self.apps[..=chosen].rotate_right(1),
            None => {
                return Err(HarnessError::UnknownApp {
                    wanted: wanted.clone(),
                    known: names.map(str::to_owned).collect(),
                });
            }
        }
        Ok(())
    }

    pub(super) fn choose_backend(&self, options: &HarnessOptions) -> Result<Backend, HarnessError> {
        let said = options.run.on.as_deref();
        let found = match said {
            Some(wanted) => self.deployers.iter().find(|(name, _)| *name == wanted),
            None => self.deployers.first(),
        };
        match found {
            Some((name, make)) => Ok(Backend {
                name,
                deployer: make(&options.run),
                attach: self
                    .attach
                    .iter()
                    .flat_map(|make| make(&options.run))
                    .collect(),
                budget: options.budget(),
            }),
            None => Err(HarnessError::UnknownDeployer {
                wanted: said.unwrap_or("(none)").to_owned(),
                known: self.deployers.iter().map(|(name, _)| *name).collect(),
            }),
        }
    }

    /// Explains why nothing was selected. Reads the features again, without filters.
    pub(super) fn empty(
        &self,
        options: &HarnessOptions,
        selection: Selection,
        settings: &Arc<Settings>,
        backend: &Backend,
    ) -> Result<HarnessError, HarnessError> {
        let unfiltered = Selection {
            inputs: selection.inputs.clone(),
            ..Selection::default()
        };
        let all = self.check(options, &unfiltered, settings, backend)?;
        if all.scenarios() == 0 {
            return Ok(HarnessError::NoFeatures(self.features.clone()));
        }
        Ok(HarnessError::Empty(empty::explain(
            &selection,
            &all.features,
        )))
    }

    pub(super) fn check(
        &self,
        options: &HarnessOptions,
        selection: &Selection,
        settings: &Arc<Settings>,
        backend: &Backend,
    ) -> Result<SuiteCheck, HarnessError> {
        if self.apps.is_empty() {
            return Err(HarnessError::NoApplication);
        }
        let facts = |app: &SuiteApp| AppFacts {
            name: app.application.name().clone(),
            capabilities: app.application.capabilities(),
            subjects: app.subjects(),
            missing: app.missing(&*backend.deployer),
            registered: Some(app.clone()),
        };
        let facts = SuiteFacts {
            apps: self.apps.iter().map(facts).collect(),
            backend: backend.deployer.capabilities(),
            attach: backend
                .attach
                .iter()
                .map(|provider| (provider.name(), provider.capabilities()))
                .collect(),
            cluster_files: self.cluster_files.clone(),
            settings: Arc::clone(settings),
            budget: backend.budget,
            missing_is_error: options.missing() == Missing::Fail,
        };
        Ok(check(&self.features, selection, &facts)?)
    }

    /// Creates the folder, the ledger and the suite of the run.
    pub(super) fn prepare(
        self,
        options: &HarnessOptions,
        settings: Arc<Settings>,
        screen: &Screen,
        backend: Backend,
        plans: HashMap<ScenarioKey, ScenarioPlan>,
    ) -> Result<Arc<Context>, HarnessError> {
        let state = options.run.state_folder();
        summary::abandoned(&state, screen);
        let folder = RunFolder::create(options.run.out.as_deref().unwrap_or(&self.target))?;
        log_to(folder.path(), options.run.log.as_deref().unwrap_or("info"));
        let log = EventLog::create(folder.path()).map_err(HarnessError::EventLog)?;
        screen.line(format_args!(
            "running {} on {}: at most {} at one time, at most {} nodes",
            summary::counted(plans.len(), "scenario"),
            backend.name,
            options.concurrency(),
            backend.budget
        ));
        let suite = Suite {
            apps: self.apps,
            deployer: backend.deployer,
            attach: backend.attach,
            ledger: Arc::new(RunLedger::open(&state, folder.id().parse()?)?),
            folder: folder.path().to_owned(),
            budget: backend.budget,
            places: Arc::new(Semaphore::new(backend.budget)),
            serial: SerialLock::default(),
            cancel: CancellationToken::new(),
            progress: Arc::new(Console::new(screen.clone())),
            plans,
            settings,
            clusters: AtomicU64::new(0),
        };
        let command = again_command(self.command, options);
        let context = Context::new(
            suite.install(),
            folder,
            log,
            options.run.keep.unwrap_or_default(),
            command,
        );
        Ok(Arc::new(context))
    }
}

/// The command that runs a scenario again with the same options.
fn again_command(command: &str, options: &HarnessOptions) -> String {
    let config = options.config.as_ref();
    let config = config.map(|file| format!(" --config '{}'", file.display()));
    let app = options.run.app.as_ref();
    let app = app.map(|name| format!(" --app {name}"));
    let backend = options.run.on.as_ref();
    let backend = backend.map(|name| format!(" --on {name}"));
    let built = (options.run.build_images == Some(true)).then_some(" --build-images");
    format!(
        "{command}{}{}{}{}",
        config.unwrap_or_default(),
        app.unwrap_or_default(),
        backend.unwrap_or_default(),
        built.unwrap_or_default()
    )
}

/// Writes the log of the harness into the folder of the run. A run without a log goes on.
fn log_to(folder: &Path, filter: &str) {
    let Ok(file) = std::fs::File::create(folder.join("harness.log")) else {
        return;
    };
    let filter = tracing_subscriber::EnvFilter::new(filter);
    let subscriber = tracing_subscriber::fmt()
        // Internal errors would appear among the results, and panic if stderr is closed.
        .log_internal_errors(false)
        .with_env_filter(filter)
        .with_ansi(false)
        .with_writer(std::sync::Mutex::new(file))
        .finish();
    // It fails if the program has set another subscriber.
    let _ = tracing::subscriber::set_global_default(subscriber);
}
