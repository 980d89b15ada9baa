//! The phases of a run after its options are known: check, run and exit code.

use std::{
    path,
    process::ExitCode,
    sync::Arc,
    time::{Duration, Instant},
};

use trellis_scenario::Publishing;
use trellis_settings::Settings;

use super::{
    EXIT_INTERRUPTED, EXIT_RED, EXIT_REFUSED, Harness, HarnessError, RemoteRun, faults, missing,
    options::HarnessOptions, prepare::Backend, recording::Recording, run, screen::Screen,
    signals::Signals, summary, tracker::Outcome,
};
use crate::{StepError, SuiteApp, check::SuiteCheck};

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
        self.features = match self.features.canonicalize() {
            Ok(features) => features,
            // Features that the command line names can be anywhere.
            Err(_) if !options.selection(&self.features).inputs.is_empty() => {
                path::absolute(&self.features).unwrap_or(self.features)
            }
            Err(_) => return Err(HarnessError::NoFeatures(self.features)),
        };
        if options.run.publishes() && self.publisher.is_none() {
            return Err(HarnessError::NoPublisher);
        }
        let backend = self.choose_backend(options)?;
        let begun = Instant::now();
        let settings = Arc::new(settings);
        let selection = options.selection(&self.features);
        let mut checked = self.check(options, &selection, &settings, &backend)?;
        let is_empty = checked.scenarios() == 0 && checked.problems.is_empty();
        if checked.problems.is_empty() && !options.allows_unmatched(&selection) {
            self.require_matches(options, &selection, &checked, &settings, &backend)?;
        }
        if options.list {
            let is_complete = summary::list(&checked, options, screen);
            let code = if is_complete { 0 } else { EXIT_REFUSED };
            return Ok(code.into());
        }
        if !checked.problems.is_empty() {
            summary::problems(&checked, options, screen);
            return Ok(EXIT_REFUSED.into());
        }
        if is_empty || options.only_ignored() {
            screen.totals("no scenario was selected\n0 passed, 0 failed, 0 skipped");
            return Ok(ExitCode::SUCCESS);
        }
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .enable_all()
            .build()
            .map_err(HarnessError::Runtime)?;
        runtime.block_on(faults::check(
            &mut checked.plans,
            &backend.deployer,
            options,
        ))?;
        if options.dry_run {
            screen.line(format_args!(
                "checked {} ({}) in {} ms; nothing was started",
                summary::counted(checked.scenarios(), "scenario"),
                summary::counted(checked.steps, "step"),
                begun.elapsed().as_millis()
            ));
            summary::missing(&checked.plans, screen);
            return Ok(ExitCode::SUCCESS);
        }
        if options.inside {
            let launch = self.launcher.ok_or(HarnessError::NoLauncher)?;
            let is_named = |app: &SuiteApp| {
                checked
                    .plans
                    .values()
                    .any(|plan| plan.app.as_ref() == Some(app.name()))
            };
            let apps = self
                .apps
                .iter()
                .filter(|app| !app.must_be_named || is_named(app));
            let apps = apps.filter(|app| app.inner.missing(&*backend.deployer).is_empty());
            return Ok(launch(RemoteRun {
                settings: &settings,
                features: checked
                    .features
                    .into_iter()
                    .filter_map(|it| it.path)
                    .collect(),
                apps: apps.map(SuiteApp::file).collect(),
                print: options.print,
            }));
        }
        self.run(runtime, options, settings, screen, checked, backend)
    }

    /// Runs the checked features and prints the summary.
    fn run(
        mut self,
        runtime: tokio::runtime::Runtime,
        options: &HarnessOptions,
        settings: Arc<Settings>,
        screen: &Screen,
        mut checked: SuiteCheck,
        backend: Backend,
    ) -> Result<ExitCode, HarnessError> {
        let allows_empty = options.allows_empty(&options.selection(&self.features));
        let publisher = self.publisher.take();
        let plans = std::mem::take(&mut checked.plans);
        let context = runtime.block_on(self.prepare(options, settings, screen, backend, plans))?;
        let run = &context.suite.run;
        let mut recording = Recording::begin(Arc::clone(run), &checked.features, screen.clone());
        let plans = &context.suite.plans;
        for (scenario, plan) in plans.iter().filter(|(_, plan)| !plan.missing.is_empty()) {
            recording.skip(scenario, &plan.missing);
        }
        let features = missing::runnable(checked.features, plans);
        let cancel = context.suite.cancel.clone();
        let (outcome, ended) = {
            let _inside = runtime.enter();
            let signals = Signals::install().map_err(HarnessError::Runtime)?;
            runtime.spawn(signals.handle(cancel.clone(), screen.clone()));
            let is_exported = options.run.standard_otlp_endpoint().is_some();
            let publishing = publisher.filter(|_| is_exported || options.run.publishes());
            let publishing = publishing.map(|publisher| {
                let folder = run.folder().path().to_owned();
                let screen = screen.clone();
                Publishing::begin(publisher(options.run.clone(), folder), move |error| {
                    screen.error_line(format_args!("error: {error}"));
                })
            });
            let run = run::run(&context, recording, features, options, screen);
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
        let is_vacuous = outcome.totals.skipped == outcome.totals.all() && !allows_empty;
        if is_vacuous {
            screen.error_line(
                "error: no scenario ran, because all were skipped; install the missing programs, or use --allow-empty",
            );
        }
        summary::outcome(&outcome, run.folder().path(), screen);
        ended.map_err(HarnessError::Broken)?;
        Ok(exit_code(&outcome, cancel.is_cancelled(), is_vacuous))
    }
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
