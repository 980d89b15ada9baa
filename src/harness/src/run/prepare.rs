//! Preparation of a run: chooses the application and the backend, checks the features, and creates the folder, the ledger and the suite.

use std::{
    collections::BTreeSet,
    fs, io,
    path::Path,
    sync::{Arc, atomic::AtomicU64},
};

use readable::{counted, joined, quoted};
use tokio::sync::Semaphore;
use trellis_bootstrap::{AttachProvider, Deployer};
use trellis_domain::AppName;
use trellis_report::Event;
use trellis_runtime::{Run, RunRequest};
use trellis_sessions::{AppSource, FindError, ScenarioApp};
use trellis_settings::Settings;

use super::{
    Harness, HarnessError,
    board::Board,
    bundle::Bundler,
    empty,
    hooks::Context,
    options::{HarnessOptions, Missing},
    pause::Pauser,
    screen::Screen,
    summary,
    transcript::Look,
};
use crate::{
    check::{AppFacts, Selection, SuiteCheck, SuiteFacts, check},
    world::{Plans, SerialLock, Suite, SuiteApp, SuiteApps},
};

/// The options and settings of a run, with the backend and the attach providers that they choose.
pub(super) struct Setup<'a> {
    pub(super) options: &'a HarnessOptions,
    pub(super) settings: Arc<Settings>,
    /// The name of the backend.
    pub(super) backend: &'static str,
    pub(super) deployer: Arc<dyn Deployer>,
    pub(super) attach: Vec<Arc<dyn AttachProvider>>,
    pub(super) budget: usize,
}

impl Harness {
    /// Loads the applications of the registry, with the chosen one as the default.
    pub(super) fn load_apps(&mut self, options: &HarnessOptions) -> Result<(), HarnessError> {
        if let Some(folder) = &options.run.apps {
            // Otherwise a shipped application could take the place of the project's own.
            fs::read_dir(folder)
                .map_err(|error| HarnessError::NoApplications(folder.clone(), error))?;
        }
        if let Some(folder) = options.run.apps.as_ref().or(self.app_files.as_ref()) {
            self.registry.add_folder(folder);
        }
        if let Some(files) = &self.cluster_files {
            let app = ScenarioApp::shared(files.application());
            self.registry.add(AppSource::Fallback, app);
        }
        let registry = std::mem::take(&mut self.registry);
        self.apps = SuiteApps::load(registry, options.run.app.as_deref())?;
        Ok(())
    }

    /// Chooses the backend.
    pub(super) fn set_up<'a>(
        &self,
        options: &'a HarnessOptions,
        settings: Settings,
    ) -> Result<Setup<'a>, HarnessError> {
        let chosen = options.run.on.as_deref();
        let mut deployers = self.deployers.iter();
        let found = deployers.find(|(name, _)| chosen.is_none_or(|it| it == *name));
        let (backend, make) = found.ok_or_else(|| HarnessError::UnknownDeployer {
            wanted: chosen.unwrap_or("(none)").to_owned(),
            known: self.deployers.iter().map(|(name, _)| *name).collect(),
        })?;
        Ok(Setup {
            options,
            settings: Arc::new(settings),
            backend,
            deployer: make(&options.run),
            attach: self.providers(options),
            budget: options.budget(),
        })
    }

    pub(super) fn providers(&self, options: &HarnessOptions) -> Vec<Arc<dyn AttachProvider>> {
        let providers = self.attach.iter().flat_map(|make| make(&options.run));
        providers.collect()
    }

    /// Refuses a selection that matches nothing, or that has an alternative which does. Reads the features again, without filters, if it needs them.
    pub(super) fn require_matches(
        &self,
        setup: &Setup<'_>,
        selection: &Selection,
        selected: &SuiteCheck,
    ) -> Result<(), HarnessError> {
        let unfiltered = |inputs: &[String]| {
            let selection = Selection {
                inputs: inputs.to_vec(),
                ..Selection::default()
            };
            self.check(setup, &selection)
        };
        if setup.options.only_ignored() {
            let text = "no scenario matches --ignored, because none is ignored";
            return Err(HarnessError::Empty(text.to_owned()));
        }
        if selected.scenarios() == 0 {
            let all = unfiltered(&selection.inputs)?;
            if all.scenarios() == 0 {
                return Err(HarnessError::NoFeatures(self.features.clone()));
            }
            let text = empty::explain(selection, &all.features);
            return Err(HarnessError::Empty(text));
        }
        let retries = setup.options.retried_tags();
        let unmatched = |features: &[_]| empty::unmatched(selection, retries.as_ref(), features);
        if unmatched(&selected.features).is_none() {
            return Ok(());
        }
        // An alternative is not misspelt if only the other options exclude its scenarios.
        let mut features = unfiltered(&selection.inputs)?.features;
        if !selection.inputs.is_empty() && self.features.is_dir() {
            features.extend(unfiltered(&[])?.features);
        }
        unmatched(&features).map_or(Ok(()), |text| Err(HarnessError::Empty(text)))
    }

    pub(super) fn check(
        &self,
        setup: &Setup<'_>,
        selection: &Selection,
    ) -> Result<SuiteCheck, HarnessError> {
        if self.apps.is_empty() {
            return Err(FindError::NoDefault.into());
        }
        for text in selection.texts(&self.features)? {
            self.apps.load_shipped(|name| text.contains(name))?;
        }
        let checked = self.check_with_loaded(setup, selection)?;
        // A step of another crate may choose an application, and advice names others.
        if !checked.problems.is_empty() && self.apps.load_shipped(|_| true)? {
            return self.check_with_loaded(setup, selection);
        }
        Ok(checked)
    }

    fn check_with_loaded(
        &self,
        setup: &Setup<'_>,
        selection: &Selection,
    ) -> Result<SuiteCheck, HarnessError> {
        let deployer = &*setup.deployer;
        let facts = |app: &SuiteApp| AppFacts {
            name: app.name().clone(),
            capabilities: app.inner.application().capabilities(),
            subjects: app.subjects(),
            missing: app.inner.missing(deployer).into_iter().collect(),
            registered: Some(SuiteApp {
                missing_of_kinds: app.inner.missing_of_kinds(deployer),
                ..app.clone()
            }),
        };
        let aliases = self.deployer_aliases.iter();
        let aliases =
            aliases.filter_map(|(alias, name)| (*name == setup.backend).then_some(*alias));
        let providers = setup.attach.iter();
        let facts = SuiteFacts {
            apps: self.apps.loaded().map(facts).collect(),
            backend_names: aliases.chain([setup.backend]).collect(),
            backend: deployer.capabilities(),
            attach: providers.map(|it| (it.name(), it.capabilities())).collect(),
            cluster_files: self.cluster_files.clone(),
            settings: Arc::clone(&setup.settings),
            budget: setup.budget,
            missing_is_error: setup.options.missing == Missing::Fail,
            snapshots: setup.options.snapshots.clone(),
            confined_by: (!deployer.exports_data()).then_some(setup.backend),
            against: self.against.clone(),
        };
        Ok(check(&self.features, selection, &facts)?)
    }

    /// The parent of the run folders.
    pub(super) fn out<'a>(&'a self, options: &'a HarnessOptions) -> &'a Path {
        options.run.out.as_deref().unwrap_or(&self.target)
    }

    /// Opens the run and creates its suite.
    pub(super) async fn open_suite(
        &mut self,
        setup: Setup<'_>,
        plans: Plans,
    ) -> Result<Suite, HarnessError> {
        let options = setup.options;
        let state = options.run.state_folder();
        let out = self.out(options).to_owned();
        let mut request = RunRequest::new(setup.deployer, out, state);
        let providers = setup.attach.iter().map(|it| it.name()).collect();
        (request.backend, request.attach) = (setup.backend, setup.attach);
        request.starts_nodes = plans.values().any(|plan| plan.nodes_max > 0);
        let cancel = request.cancel.clone();
        let run = Run::open(request).await?;
        Ok(Suite {
            apps: std::mem::take(&mut self.apps),
            run,
            providers,
            budget: setup.budget,
            permits: Arc::new(Semaphore::new(setup.budget)),
            serial: SerialLock::default(),
            cancel,
            plans,
            settings: setup.settings,
            snapshots: options.snapshots.clone(),
            seed: options.seed.unwrap_or_else(|| fastrand::u32(..).into()),
            varies_seed: options.repeat.is_some() && options.seed.is_none(),
            clusters: AtomicU64::new(0),
        })
    }

    /// Opens the suite of this process, and announces the run.
    pub(super) async fn prepare(
        mut self,
        setup: Setup<'_>,
        screen: &Screen,
        plans: Plans,
    ) -> Result<Arc<Context>, HarnessError> {
        let options = setup.options;
        if options.keep_data && !setup.deployer.exports_data() {
            return Err(HarnessError::ConfinedData(setup.backend));
        }
        summary::abandoned(&options.run.state_folder(), screen);
        let suite = self.open_suite(setup, plans).await?;
        let Suite { run, plans, .. } = &suite;
        let filter = options.run.log.as_deref().unwrap_or("info");
        log_to(run.folder().path(), filter);
        let command = rerun_command(self.command, options);
        let invoked = Event::Invoked {
            command: command.clone(),
        };
        run.record(None, invoked);
        let default = suite.apps.get(None).ok();
        let apps = plans
            .values()
            .filter_map(|it| it.app.as_ref().or(default.map(SuiteApp::name)));
        let apps: BTreeSet<&str> = apps.map(AppName::as_str).collect();
        let mut scenarios = counted(plans.len(), "scenario");
        if let Some(times) = options.repeat.map(usize::from) {
            run.record(None, Event::Repeated { times });
            scenarios = format!("{scenarios} {}", counted(times, "time"));
        }
        screen.line(format_args!(
            "running {scenarios} on {} with {}: at most {} at one time, at most {} nodes",
            options.against.as_deref().unwrap_or(run.backend()),
            joined(apps, ", "),
            options.concurrency(),
            suite.budget
        ));
        if let Some(cluster) = options.against.as_ref().filter(|_| !options.allow_changes) {
            screen.line(format_args!("note: {cluster} keeps the data of earlier scenarios and runs, which can make a scenario fail; --allow-changes runs `reset` before each"));
        }
        let keep = options.run.keep.unwrap_or_default();
        let board = Board::new(screen.clone());
        let mut context = Context::new(suite.install(), keep, command, board);
        context.look = Look {
            is_colored: options.is_output_colored(),
            verbose: options.verbose,
        };
        context.bundler = Bundler::new(self.command, self.features.with_file_name(""), options);
        context.keeps_data = options.keep_data;
        context.pauser = Pauser::of(options, self.share_paused, screen);
        let has_known = context.suite.settings.known_failures().next().is_some();
        context.gives_up =
            (has_known && options.run.fail_fast == Some(true)).then(Default::default);
        context.repeat = options.repeat.map(usize::from);
        Ok(Arc::new(context))
    }
}

/// The command that runs a scenario again with the same options.
pub(super) fn rerun_command(command: &str, options: &HarnessOptions) -> String {
    let text = |name, value: Option<&str>| Some(format!("--{name} {}", quoted(value?)));
    let path = |name, value: Option<&Path>| text(name, Some(&value?.to_string_lossy()));
    let flag = |name, is_set: bool| is_set.then(|| format!("--{name}"));
    let words = [
        Some(command.to_owned()),
        path("config", options.config.as_deref()),
        path("apps", options.given_apps.as_deref()),
        text("app", options.run.app.as_deref()),
        text("on", options.run.on.as_deref()),
        text("against", options.against.as_deref()),
        flag("allow-changes", options.allow_changes),
        path("snapshots", options.snapshots.as_deref()),
        flag("build-images", options.run.build_images == Some(true)),
    ];
    joined(words.into_iter().flatten(), " ")
}

/// Writes the log of the harness into the folder of the run. The run continues if that fails.
fn log_to(folder: &Path, filter: &str) {
    let Ok(file) = fs::File::create(folder.join("harness.log")) else {
        return;
    };
    let filter = tracing_subscriber::EnvFilter::new(filter);
    let subscriber = tracing_subscriber::fmt()
        // Internal errors would appear among the results, and panic if stderr is closed.
        .log_internal_errors(false)
        .with_env_filter(filter)
        .with_ansi(false)
        .with_writer(std::sync::Mutex::new(MaskedLog(file)))
        .finish();
    // It fails if the program has set another subscriber.
    let _ = tracing::subscriber::set_global_default(subscriber);
}

/// A log file without secrets. The subscriber writes each event in one call.
struct MaskedLog(fs::File);

impl io::Write for MaskedLog {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let text = String::from_utf8_lossy(bytes);
        self.0.write_all(readable::masked(&text).as_bytes())?;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}
