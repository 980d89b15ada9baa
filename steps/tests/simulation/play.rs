//! Plays a scenario against a simulated system, on a runtime and a clock of its own.

use std::{
    cell::RefCell,
    fmt, fs,
    ops::Range,
    panic,
    path::Path,
    sync::{Arc, Mutex, Once, OnceLock},
    time::Duration,
};

use tokio::time::{Instant, advance, sleep, timeout};
use trellis_apps::{AppFile, FileApp};
use trellis_domain::VerdictKind;
use trellis_harness::{Harness, world::SuiteApp};
use trellis_scenario::keep_load_on_this_thread;
use trellis_sessions::{StepError, StepResult};

use crate::{
    backend::Backend,
    histories::Stored,
    runtime::block_on,
    system::{Request, Response, System},
};

/// Each application file begins with these keys.
const APP_HEADER: &str = "image = \"none\"\nports.http = 80\n";
/// Paused time would otherwise run on for ever in a scenario that hangs.
const ENDS_WITHIN: Duration = Duration::from_hours(1);

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verdict {
    Pass,
    Violation,
    Inconclusive,
    Environment,
    Mistake,
}

/// A feature with one scenario, and its application file.
#[derive(Debug, Clone)]
pub(crate) struct Scenario {
    feature: String,
    app: String,
    stall: Option<Stall>,
}

#[derive(Debug, Clone, Copy)]
struct Stall {
    step: usize,
    after: Duration,
    length: Duration,
}

#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) verdict: Verdict,
    /// Empty for a pass.
    pub(crate) message: String,
    /// The journal, with notes and evidence.
    pub(crate) events: Vec<String>,
    /// The steps that began, each with its time.
    pub(crate) steps: Vec<(String, Range<Instant>)>,
    pub(crate) stall: Option<Range<Instant>>,
    pub(crate) stored: Option<Stored>,
}

/// Plays `steps`, one a line, with the keys `app` in the application file. `respond` answers for all nodes.
pub(crate) fn play(
    steps: &str,
    app: &str,
    respond: impl FnMut(&Request) -> Response + Send + 'static,
) -> Outcome {
    Scenario::new(steps, app).play(respond)
}

impl Scenario {
    pub(crate) fn new(steps: &str, app: &str) -> Self {
        let lines: Vec<_> = steps.trim().lines().map(str::trim).collect();
        let steps = lines.join("\n    ");
        let has_ready = app.lines().any(|it| it.trim().starts_with("ready ="));
        // The default would connect to a real port.
        let ready = if has_ready {
            ""
        } else {
            "ready = [\"GET /ready\"]\n"
        };
        Self {
            feature: format!("Feature: Simulation\n\n  Scenario: World\n    {steps}\n"),
            app: format!("{APP_HEADER}{ready}{app}"),
            stall: None,
        }
    }

    /// Lets Trellis stall for `length`, some time `after` the beginning of the step with this number, from 1.
    pub(crate) fn with_stall(mut self, step: usize, after: Duration, length: Duration) -> Self {
        self.stall = Some(Stall {
            step,
            after,
            length,
        });
        self
    }

    pub(crate) fn play(
        &self,
        respond: impl FnMut(&Request) -> Response + Send + 'static,
    ) -> Outcome {
        self.play_on(Arc::new(Mutex::new(respond)))
    }

    pub(crate) fn play_on(&self, system: Arc<Mutex<dyn System>>) -> Outcome {
        hide_panics_of_steps();
        keep_load_on_this_thread();
        let folder = tempfile::tempdir().unwrap();
        let run = Box::pin(self.run(Backend::new(system), folder.path()));
        let ended = block_on(async { timeout(ENDS_WITHIN, run).await });
        ended.unwrap_or_else(|_| panic!("the scenario hangs:\n{self}"))
    }

    async fn run(&self, backend: Backend, folder: &Path) -> Outcome {
        let times = RefCell::new(Vec::new());
        let stalled = Arc::new(OnceLock::new());
        let on_step = |number: Option<usize>| {
            times.borrow_mut().push(Instant::now());
            let Some(number) = number else { return };
            backend
                .system()
                .on_step(self.steps().nth(number - 1).unwrap());
            if let Some(stall) = self.stall.filter(|it| it.step == number) {
                tokio::spawn(stall.happen(backend.clone(), Arc::clone(&stalled)));
            }
        };
        let played = async {
            let harness = self.harness(backend.clone(), folder)?;
            // Explicit options overrule the variables of the environment.
            let mut arguments = ["trellis", "--on=simulation", "--app=store", "--seed=0"]
                .map(Into::into)
                .to_vec();
            for option in ["--out", "--state", "--apps"] {
                arguments.extend([option.into(), folder.into()]);
            }
            harness.play(arguments, &on_step).await
        };
        let (events, failure) = match played.await {
            Ok((journal, failure)) => (journal.entries(), failure),
            Err(error) => (Vec::new(), Some((error.kind(), error.to_string()))),
        };
        let verdict = match &failure {
            None => Verdict::Pass,
            Some((Some(VerdictKind::Violation), _)) => Verdict::Violation,
            Some((Some(VerdictKind::Inconclusive), _)) => Verdict::Inconclusive,
            Some((Some(VerdictKind::Environment), _)) => Verdict::Environment,
            Some((Some(VerdictKind::Mistake), _)) => Verdict::Mistake,
            Some((_, message)) => panic!("a failure without a kind: {message}\n{self}"),
        };
        let times = times.take();
        let spans = times.windows(2).map(|pair| pair[0]..pair[1]);
        Outcome {
            verdict,
            message: failure.map_or_default(|(_, message)| message),
            events: events.iter().map(ToString::to_string).collect(),
            steps: self.steps().map(str::to_owned).zip(spans).collect(),
            stall: stalled.get().cloned(),
            stored: Stored::find(folder),
        }
    }

    fn harness(&self, backend: Backend, folder: &Path) -> StepResult<Harness> {
        let features = folder.join("features");
        fs::create_dir(&features)?;
        fs::write(features.join("world.feature"), &self.feature)?;
        let file = AppFile::parse(Path::new("store.toml"), &self.app);
        let file = file.map_err(|error| StepError::mistake(error.render(false)))?;
        let app = FileApp::new(file).with_transport(backend.transport());
        let harness = Harness::new(features).app(SuiteApp::described(app));
        Ok(harness.deployer("simulation", move |_| Arc::new(backend.clone())))
    }

    /// The texts of the steps, without their keywords.
    fn steps(&self) -> impl Iterator<Item = &str> {
        self.feature.lines().filter_map(|line| {
            let (keyword, text) = line.trim().split_once(' ')?;
            ["Given", "When", "Then", "And", "But", "*"]
                .contains(&keyword)
                .then_some(text)
        })
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}\n# store.toml\n{}", self.feature, self.app)?;
        self.stall
            .map_or(Ok(()), |stall| write!(f, "\n# {stall:?}"))
    }
}

impl Stall {
    async fn happen(self, backend: Backend, record: Arc<OnceLock<Range<Instant>>>) {
        sleep(self.after).await;
        backend.system().on_stall(self.length);
        let now = Instant::now();
        record.set(now..now + self.length).unwrap();
        advance(self.length).await;
    }
}

/// Steps and hooks fail by panics, whose texts are in the outcome. Printed, they would bury the failure of a test.
fn hide_panics_of_steps() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let print = panic::take_hook();
        panic::set_hook(Box::new(move |panic| {
            let file = panic.location().map_or("", panic::Location::file);
            if !file.starts_with("steps/src/phrases") && !file.starts_with("src/harness/src/run") {
                print(panic);
            }
        }));
    });
}

#[test]
fn each_kind_of_verdict_comes_through() {
    for (step, verdict, text) in [
        ("Then every node has status/up = true", Verdict::Pass, ""),
        ("Then NODE_1 has logged \"GET /ready\"", Verdict::Pass, ""),
        (
            "Then every node has status/up = false",
            Verdict::Violation,
            "status/up",
        ),
        (
            "When I send POST /crash to NODE_1",
            Verdict::Violation,
            "panicked",
        ),
        (
            "Then every node has silent/up = true",
            Verdict::Inconclusive,
            "silent",
        ),
        ("When I kill NODE_7", Verdict::Mistake, "NODE_7"),
    ] {
        let steps = format!("Given a cluster of 1 node\n{step}");
        let app = r#"watch = { status = "GET /status", silent = "GET /silent" }"#;
        let outcome = play(&steps, app, |request| {
            request.log(&format!("{} {}", request.method, request.path));
            match &*request.path {
                "/silent" => return Response::never(),
                "/crash" => request.log("thread 'main' panicked at main.rs:1:1:"),
                _ => {}
            }
            Response::ok(r#"{"up": true}"#)
        });
        assert_eq!(outcome.verdict, verdict, "{outcome:#?}");
        assert!(outcome.message.contains(text), "{outcome:#?}");
    }
}
