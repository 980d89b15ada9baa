//! The phases of a run after its options are known: check, run and exit code.

use std::{
    path,
    process::ExitCode,
    sync::Arc,
    time::{Duration, Instant},
};

use readable::counted;
use serde_json::json;
use tokio_util::sync::CancellationToken;
use trellis_apps::AppFile;
use trellis_domain::AppName;
use trellis_scenario::Publishing;
use trellis_sessions::{CLIENT_KINDS, StepError, Trial, kv::KvFeature};
use trellis_settings::Settings;

use super::{
    EXIT_INTERRUPTED, EXIT_RED, EXIT_REFUSED, Harness, HarnessError, RemoteRun, faults, missing,
    options::HarnessOptions,
    phrases,
    prepare::{Setup, rerun_command},
    recording::Recording,
    runner,
    screen::Screen,
    subset::LastFailed,
    summary,
    tracker::Outcome,
};
use crate::{
    check::{Selection, SuiteCheck},
    phrase::PlannedScenario,
    world::SuiteApp,
};

/// How long background threads may take to end after the run.
const THREADS_END_WITHIN: Duration = Duration::from_secs(5);

impl Harness {
    /// Checks the selected features, and lists or runs them.
    pub(super) fn execute(
        mut self,
        options: &HarnessOptions,
        settings: Settings,
        screen: &Screen,
    ) -> Result<ExitCode, HarnessError> {
        self.renew_editor_file(options, screen);
        if let Some(word) = &options.steps {
            return self.list_phrases(&self.set_up(options, settings)?, word, screen);
        }
        let mut selection = options.selection(&self.features);
        let last = options
            .last_failed
            .then(|| LastFailed::read(self.out(options), &rerun_command(self.command, options)));
        let last = last.transpose()?;
        if let Some(last) = &last {
            match last.why_empty() {
                Some(why) if !selection.allow_empty => return Err(HarnessError::Empty(why)),
                // A shard is a part of all features.
                None if selection.inputs.is_empty() && options.shard.is_none() => {
                    selection.inputs = last.files(&self.features.with_file_name(""));
                }
                _ => {}
            }
        }
        self.features = match self.features.canonicalize() {
            Ok(features) => features,
            // Features that the command line names can be anywhere.
            Err(_) if !selection.inputs.is_empty() => {
                path::absolute(&self.features).unwrap_or(self.features)
            }
            Err(_) => return Err(HarnessError::NoFeatures(self.features)),
        };
        if options.run.publishes() && self.publisher.is_none() {
            return Err(HarnessError::NoPublisher);
        }
        let setup = self.set_up(options, settings)?;
        let begun = Instant::now();
        let mut checked = self.check(&setup, &selection)?;
        for file in &checked.empty_files {
            let note = format!("note: {} has no scenario", file.display());
            screen.error_line(readable::line(&note));
        }
        if checked.problems.is_empty() && !options.allows_unmatched(&selection) {
            self.require_matches(&setup, &selection, &checked)?;
        }
        narrow(&mut checked, options, &selection, last.as_ref(), screen)?;
        if options.list {
            let is_complete = summary::list(&checked, options, screen);
            let code = if is_complete { 0 } else { EXIT_REFUSED };
            return Ok(code.into());
        }
        let is_planning = Trial::current() == Some(Trial::Planning);
        if is_planning {
            print_plans(&checked, screen);
        }
        if !checked.problems.is_empty() {
            super::annotations::problems(&checked.problems, screen);
            summary::problems(&checked, options, screen);
            return Ok(EXIT_REFUSED.into());
        }
        if is_planning {
            return Ok(ExitCode::SUCCESS);
        }
        if checked.scenarios() == 0 || options.only_ignored() {
            screen.totals("no scenario was selected\n0 passed, 0 failed, 0 skipped");
            return Ok(ExitCode::SUCCESS);
        }
        summary::left_out(checked.left_out, &options.shown_filters(&selection), screen);
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .enable_all()
            .build()
            .map_err(HarnessError::Runtime)?;
        runtime.block_on(faults::check(&mut checked.plans, &setup.deployer, options))?;
        if options.dry_run {
            let settings = setup.deployer.check_settings();
            settings.map_err(trellis_runtime::RunError::from)?;
            screen.line(format_args!(
                "checked {} ({}) in {} ms; nothing was started",
                counted(checked.scenarios(), "scenario"),
                counted(checked.steps, "step"),
                begun.elapsed().as_millis()
            ));
            summary::missing(&checked.plans, screen);
            if Trial::current().is_some() {
                self.name_applications(&checked, screen);
            }
            return Ok(ExitCode::SUCCESS);
        }
        if options.inside {
            return self.launch(&setup, checked);
        }
        self.run(runtime, setup, screen, checked)
    }

    /// Tells a search, in a line of JSON, which application and nodes its scenario has.
    fn name_applications(&self, checked: &SuiteCheck, screen: &Screen) {
        for plan in checked.plans.values() {
            let app = self.apps.get(plan.app.as_ref().map(AppName::as_str)).ok();
            let file = app.map(SuiteApp::file);
            let kv = app.and_then(|app| app.inner.kv.as_ref());
            let has = |feature| kv.is_some_and(|kv| kv.lacks(feature).is_none());
            let clients = CLIENT_KINDS.into_iter().filter(|kind| has((*kind).into()));
            screen.line(json!({
                "nodes": plan.nodes,
                "has_kinds": plan.has_kinds,
                "has_leader": has(KvFeature::Leader),
                "has_deletes": has(KvFeature::Deletes),
                "is_serverless": file.as_deref().is_some_and(AppFile::is_serverless),
                "has_checks": file.as_deref().is_some_and(AppFile::has_checks),
                "has_release": file.as_deref().is_some_and(AppFile::has_release),
                "clients": clients.map(|kind| kind.words().1).collect::<Vec<_>>(),
                "promises": file.as_deref().and_then(AppFile::promises),
                "application": app.map_or("", |app| app.name().as_str()),
                "named_files": app.map_or_default(SuiteApp::named_files),
                "files": app.map_or(&[][..], SuiteApp::sources),
            }));
        }
    }

    /// Lists the phrases for `--app`, or for the applications that the project has or names. Without any, it lists all.
    fn list_phrases(
        &self,
        setup: &Setup<'_>,
        word: &str,
        screen: &Screen,
    ) -> Result<ExitCode, HarnessError> {
        let checked = self.check(setup, &Selection::default());
        // A project may have no features yet.
        let checked = checked.unwrap_or_default();
        let is_own = |app: &&SuiteApp| self.is_own(app) || is_named(app, &checked);
        let mut apps: Vec<&SuiteApp> = match setup.options.run.app {
            Some(_) => self.apps.loaded().take(1).collect(),
            None => self.apps.loaded().filter(is_own).collect(),
        };
        if apps.is_empty() {
            self.apps.load_shipped(|_| true)?;
            apps.extend(self.apps.loaded());
        }
        phrases::list(&apps, word, screen)?;
        Ok(ExitCode::SUCCESS)
    }

    /// Whether `app` belongs to the project even if no feature names it.
    pub(super) fn is_own(&self, app: &SuiteApp) -> bool {
        let described = self.cluster_files.as_ref().map(|it| it.application());
        !app.must_be_named && described.is_none_or(|it| it.name() != app.name())
    }

    /// Hands the checked features to a harness in the cluster.
    fn launch(self, setup: &Setup<'_>, checked: SuiteCheck) -> Result<ExitCode, HarnessError> {
        let launch = self.launcher.ok_or(HarnessError::NoLauncher)?;
        let apps = self.apps.loaded();
        let apps = apps.filter(|app| !app.must_be_named || is_named(app, &checked));
        let apps = apps.filter(|app| app.inner.missing(&*setup.deployer).is_empty());
        let apps = apps.map(SuiteApp::file).collect();
        let features = checked.features.into_iter();
        Ok(launch(RemoteRun {
            settings: &setup.settings,
            features: features.filter_map(|it| it.path).collect(),
            apps,
            print: setup.options.print,
        }))
    }

    /// Runs the checked features and prints the summary.
    fn run(
        mut self,
        runtime: tokio::runtime::Runtime,
        setup: Setup<'_>,
        screen: &Screen,
        mut checked: SuiteCheck,
    ) -> Result<ExitCode, HarnessError> {
        let options = setup.options;
        let allows_empty = options.allows_empty(&options.selection(&self.features));
        let base = self.features.with_file_name("");
        let publisher = self.publisher.take();
        let plans = std::mem::take(&mut checked.plans);
        let context = runtime.block_on(self.prepare(setup, screen, plans))?;
        let run = &context.suite.run;
        let plans = &context.suite.plans;
        let features = checked.features;
        let mut recording =
            Recording::begin(Arc::clone(run), &features, plans, &base, screen.clone());
        for (scenario, plan) in plans.iter().filter(|(_, plan)| !plan.missing.is_empty()) {
            recording.skip(scenario, &plan.missing);
        }
        let features = missing::runnable(features, plans);
        let cancel = context.suite.cancel.clone();
        let (outcome, ended) = {
            let _inside = runtime.enter();
            cancel_on_signal(&cancel, screen).map_err(HarnessError::Runtime)?;
            let is_exported = !options.run.standard_otlp_endpoints().is_empty();
            let publishing = publisher.filter(|_| is_exported || options.run.publishes());
            let publishing = publishing.map(|publisher| {
                let folder = run.folder().path().to_owned();
                let screen = screen.clone();
                Publishing::begin(publisher(options.run.clone(), folder), move |error| {
                    screen.error_line(format_args!("error: {error}"));
                })
            });
            let run = runner::run(&context, recording, features, options, screen);
            let (outcome, ended) = runtime.block_on(run);
            let published = publishing.map(|publishing| runtime.block_on(publishing.end()));
            (outcome, ended.and(published.unwrap_or(Ok(()))))
        };
        // A thread that hangs ends with the process.
        runtime.shutdown_timeout(THREADS_END_WITHIN);
        if let Err(error) = summary::left(run.ledger(), screen) {
            screen.error_line(StepError::from(error));
        }
        summary::missing(&context.suite.plans, screen);
        let has_run = outcome.totals.skipped < outcome.totals.all() || outcome.known_failures() > 0;
        let is_vacuous = !has_run && !allows_empty;
        if is_vacuous {
            screen.error_line(
                "error: no scenario ran, because all were skipped; provide what they need, or use --allow-empty",
            );
        }
        super::annotations::failures(&outcome.failed, screen);
        summary::outcome(&outcome, run.folder().path(), screen);
        ended.map_err(HarnessError::Broken)?;
        Ok(exit_code(&outcome, cancel.is_cancelled(), is_vacuous))
    }
}

/// After a second signal, the nodes are killed with the process.
fn cancel_on_signal(cancel: &CancellationToken, screen: &Screen) -> std::io::Result<()> {
    let cancel = cancel.clone();
    let [first, second] = [screen.clone(), screen.clone()];
    trellis_os::on_signals(
        move || {
            first.line("stopping: shutting down nodes and writing reports; press Ctrl-C again to exit at once");
            cancel.cancel();
        },
        move || second.line("stopped at once; `trellis clean` removes the leftovers"),
    )
}

/// Applies `--shard` and `--last-failed`, in this order, so that a shard can run its own failures again.
fn narrow(
    checked: &mut SuiteCheck,
    options: &HarnessOptions,
    selection: &Selection,
    last: Option<&LastFailed>,
    screen: &Screen,
) -> Result<(), HarnessError> {
    // The harness in the cluster gets all features, and takes its shard of them.
    let is_remote = options.inside && !options.list && !options.dry_run;
    if let Some(shard) = options.shard.filter(|_| !is_remote) {
        shard.narrow(checked);
    }
    // A shard may be empty, since the others have the scenarios.
    let (Some(last), before @ 1..) = (last, checked.scenarios()) else {
        return Ok(());
    };
    last.narrow(checked, screen);
    if checked.scenarios() == 0 && checked.problems.is_empty() && !selection.allow_empty {
        let selected = counted(before, "selected scenario");
        return Err(HarnessError::Empty(format!(
            "--last-failed leaves none of {selected}"
        )));
    }
    Ok(())
}

/// Whether a checked scenario names `app`.
fn is_named(app: &SuiteApp, checked: &SuiteCheck) -> bool {
    let mut plans = checked.plans.values();
    plans.any(|plan| plan.app.as_ref() == Some(app.name()))
}

fn exit_code(outcome: &Outcome, interrupted: bool, is_vacuous: bool) -> ExitCode {
    if interrupted {
        EXIT_INTERRUPTED.into()
    } else if is_vacuous {
        EXIT_REFUSED.into()
    } else if outcome.totals.is_green() {
        ExitCode::SUCCESS
    } else {
        EXIT_RED.into()
    }
}

/// Tells a search, in a line of JSON for each scenario, what its steps do.
fn print_plans(checked: &SuiteCheck, screen: &Screen) {
    for (key, plan) in &checked.plans {
        screen.totals(json!(PlannedScenario {
            line: key.line,
            steps: plan.steps.clone(),
        }));
    }
}
