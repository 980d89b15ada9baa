//! Makes the folder of a failure reproduce it alone, and writes its `report.md`.

mod circumstances;
mod files;
mod paths;
mod script;
mod versions;

use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
    sync::LazyLock,
};

use readable::{joined, markdown::code, masked_own, quoted};
use regex::{Regex, regex};
use serde_json::json;
use trellis_report::{BugReport, Fact, FailureReport};
use trellis_sessions::{TRIAL_COPY, TRIAL_FILE, Trial};

pub(super) use self::circumstances::Circumstances;
use self::{files::Project, paths::LocalPaths};
use super::options::HarnessOptions;
use crate::world::{PlannedSecret, ScenarioKey, ScenarioPlan, SuiteApp, TrellisWorld};

const COMMAND: &str = "trellis test";
const POWER_LOSSES: &str = "## Crashes\n\nPower losses are simulated: the node is killed, and its writes that no sync had made durable are undone, as far as Linux may lose them.";
const WITHOUT_TRELLIS: &str = "## To reproduce without Trellis\n\nRun this in the attached folder. It starts the system on the files that the last crash has left, which keep their times. If a file in its `config` folder names the data folder, correct that path first.";
const WITH_TRELLIS: &str = "## To reproduce\n\nTrellis is the test harness that has started the nodes and injected the faults. Run this in the attached folder, with the variables of any secrets set. If the failure depends on timing, add `--repeat 10`.";

/// The scripts and drivers that a report shows.
const SCRIPTS_MAX: usize = 3;

/// The feature of a trial, at the beginning of the title of its scenario.
static TRIAL_PATH: LazyLock<Regex> = LazyLock::new(|| {
    let name = regex::escape(TRIAL_FILE);
    Regex::new(&format!("^(?:[^:]*/)?{name}[^:/]*")).expect("the pattern is valid")
});

/// What all bundles of a run have in common.
#[derive(Clone, Default)]
pub(super) struct Bundler {
    /// The command with the options that choose the backend; empty for a harness without bundles.
    command: String,
    is_of_crate: bool,
    is_local: bool,
    /// The paths of features are relative to it.
    base: PathBuf,
    checksums: versions::Checksums,
}

/// What `report.md` says beside the failure.
pub(super) struct Bundle {
    pub(super) application: String,
    /// Its name alone.
    name: String,
    circumstances: Circumstances,
    /// The steps for which the random faults stood.
    schedules: Vec<String>,
    command: String,
    is_of_crate: bool,
    versions: Vec<String>,
    /// Each with the name of its node.
    command_lines: Vec<(String, String)>,
    /// The copies of the feature and the application files.
    shown: Vec<PathBuf>,
    /// Those of the files that they name.
    others: Vec<PathBuf>,
    left_out: Vec<String>,
}

impl Bundler {
    pub(super) fn new(own_command: &str, base: PathBuf, options: &HarnessOptions) -> Self {
        let on = options.run.on.as_deref().map(quoted);
        let mut command = COMMAND.to_owned();
        command.extend(on.map(|it| format!(" --on {it}")));
        command.extend((options.run.build_images == Some(true)).then_some(" --build-images"));
        Self {
            command,
            base,
            is_of_crate: own_command != COMMAND,
            is_local: options.run.on.as_ref().is_none_or(|it| it == "local"),
            checksums: versions::Checksums::default(),
        }
    }

    /// Copies what a failed scenario needs into its folder. The runs that shrink a failure get no bundle.
    pub(super) async fn pack(
        &self,
        world: &TrellisWorld,
        scenario: &ScenarioKey,
        has_passed_steps: bool,
        mut circumstances: Circumstances,
    ) -> Option<io::Result<Bundle>> {
        if self.command.is_empty() || Trial::current() == Some(Trial::Shrinking) {
            return None;
        }
        let app = world.app().ok()?;
        let folder = &world.attempt.folder;
        let command_lines = command_lines(folder);
        let mut versions = versions::of(&command_lines, self.is_local, &self.checksums).await;
        versions.splice(..0, circumstances.releases.clone());
        versions.insert(0, format!("application: {}", app.description()));
        let tested = || vec![Fact::new("tested", None, json!({ "versions": versions }))];
        world.journal().observe_timed(tested);
        let is_unrecorded = |it: &PlannedSecret| it.steps.end >= world.attempt.steps.begun;
        let lacks_secret =
            !has_passed_steps && world.attempt.plan.secrets.iter().any(is_unrecorded);
        let target = folder.clone();
        let feature = self.base.join(&scenario.feature);
        let sources = app.sources().to_vec();
        let named = named_files(app, &world.attempt.plan, &feature);
        let project = tokio::task::spawn_blocking(move || {
            circumstances.remove_secret_data(lacks_secret)?;
            let project = Project::copy(&feature, &sources, &named, lacks_secret, &target)?;
            Ok((project, circumstances))
        });
        let schedules = (1..=world.attempt.steps.random).filter_map(|number| {
            fs::read_to_string(folder.join(format!("faults-{number}.txt"))).ok()
        });
        let copied = project.await.map_err(io::Error::other).flatten();
        Some(copied.and_then(|(mut project, circumstances)| {
            project.replace_settings(&world.suite.settings, folder)?;
            let chosen = project.given.get(1).map(|it| it.display().to_string());
            let chosen = quoted(&chosen.unwrap_or(app.name().to_string()));
            let place = quoted(&format!("{}:{}", project.given[0].display(), scenario.line));
            let current = project.current.to_str().filter(|it| !it.is_empty());
            let change = current.map_or_default(|it| format!("cd {} && ", quoted(it)));
            let (command, seed) = (&self.command, world.seed());
            let shown = project.given.iter().map(|it| project.current.join(it));
            Ok(Bundle {
                application: app.description(),
                name: app.name().to_string(),
                circumstances,
                schedules: schedules.collect(),
                command: format!("{change}{command} --app {chosen} --seed {seed} {place}"),
                is_of_crate: self.is_of_crate,
                versions,
                command_lines,
                shown: shown.collect(),
                others: project.others,
                left_out: project.left_out,
            })
        }))
    }
}

impl Bundle {
    pub(super) fn write_report(&self, report: &FailureReport) -> io::Result<()> {
        let step = report.step.as_ref().map(|it| format!("{}\n\n", it.text));
        let paths = LocalPaths::new(&report.bundle);
        let mut text = BugReport::new(&paths.shortened(&self.title(report, &paths)));
        let mut section = |title: &str, language: &str, content: &str| {
            text.section(title, language, content);
        };
        let scenario = code(&paths.shortened(&TRIAL_PATH.replace(&report.title, TRIAL_COPY)));
        let error = paths.shortened(&(step.unwrap_or_default() + &report.error));
        section(&format!("The scenario {scenario} failed:"), "text", &error);
        let logged = report.log_lines.iter().filter(|it| {
            // The two may have cut a long line in different places.
            let beginning = &it.text[..it.text.floor_char_boundary(100)];
            !report.error.contains(beginning)
        });
        let logged = logged.map(|it| format!("{}: {}", it.node, it.text));
        let logged = paths.shortened(&joined(logged, "\n"));
        section("From the logs of the nodes:", "text", &logged);
        let crashes = self.circumstances.describe_crashes(&report.bundle);
        let has_power_loss = crashes.lines().any(|it| it.starts_with("power loss"));
        let title = if has_power_loss {
            POWER_LOSSES
        } else {
            "## Crashes"
        };
        section(title, "text", &paths.shortened(&crashes));
        if let Some(crash) = self.circumstances.crashes.last() {
            section(
                "The file calls before the last crash:",
                "text",
                &crash.calls,
            );
        }
        let error = paths.shortened(self.circumstances.disk_error.as_deref().unwrap_or_default());
        section("The first error after the disk has failed:", "text", &error);
        for schedule in &self.schedules {
            section("## Random faults", "gherkin", schedule);
        }
        let start = self.command_lines.last().map(|(_, line)| line.as_str());
        let script = script::reproduction(&self.circumstances, start, &report.bundle, &paths);
        section(WITHOUT_TRELLIS, "sh", &script.unwrap_or_default());
        if !self.circumstances.is_of_state {
            section(WITH_TRELLIS, "sh", &self.command);
        }
        let again = report.again.as_deref().filter(|_| self.is_of_crate);
        section(
            "Steps and applications in Rust need their own crate. There, run:",
            "text",
            again.unwrap_or_default(),
        );
        section(
            "Beside the files below, the folder has these, which they name. It lacks the files that these load in turn, such as the modules of a script:",
            "text",
            &joined(self.others.iter().map(|it| it.display()), "\n"),
        );
        let left_out = paths.shortened(&self.left_out.join("\n"));
        section("These files are not in the folder:", "text", &left_out);
        let versions = paths.shortened(&self.versions.join("\n"));
        section("## Versions", "text", &versions);
        let commands = self.command_lines.iter();
        let lines =
            commands.map(|(node, line)| format!("{node}: {}", paths.shortened_command(line)));
        section("## Command lines", "text", &joined(lines, "\n"));
        for (file, language) in self.quoted_files() {
            let content = fs::read_to_string(report.bundle.join(file)).unwrap_or_default();
            let title = format!("## {}", code(&file.to_string_lossy()));
            section(&title, language, &content.replace("\r\n", "\n"));
        }
        text.save_in(&report.bundle)
    }

    /// The files whose content the report has, each with its language.
    fn quoted_files(&self) -> impl Iterator<Item = (&PathBuf, &str)> {
        let languages = std::iter::once("gherkin").chain(std::iter::repeat("toml"));
        let own = self.shown.iter().zip(languages);
        let scripts = self.others.iter().filter(|it| files::is_script(it));
        own.skip(usize::from(self.circumstances.is_of_state))
            .chain(scripts.take(SCRIPTS_MAX).map(|it| (it, "text")))
    }

    /// Such as `etcd: a lost write, following the kill of NODE_1`.
    fn title(&self, report: &FailureReport, paths: &LocalPaths) -> String {
        const FAILURE_BYTES_MAX: usize = 100;
        let instance_and_time = regex!(r"( \([^)]*\))? ended by itself at \S+:");
        let Circumstances {
            anomaly,
            own_words,
            fault,
            interrupted,
            ..
        } = &self.circumstances;
        let headline = masked_own(report.error.lines().next().unwrap_or_default());
        let headline = instance_and_time.replace(&headline, " ended by itself:");
        let failure = anomaly.as_deref().unwrap_or(&headline);
        if fault.is_none() && own_words.is_none() {
            return format!("{}: {failure}", self.name);
        }
        // What follows the first clause of a long headline are details.
        let clause = failure.split([':', ';']).next().unwrap_or_default();
        let shown = if failure.len() > FAILURE_BYTES_MAX || failure.contains("; last seen") {
            clause
        } else {
            failure
        };
        let words = own_words.iter().map(|it| {
            let words = paths.shortened(&masked_own(it));
            if words.len() <= FAILURE_BYTES_MAX {
                return format!(" ({})", words.trim());
            }
            // The kind of an error is at its beginning, and the cause at its end.
            let half = FAILURE_BYTES_MAX / 2;
            let first = &words[..words.floor_char_boundary(half)];
            let last = &words[words.ceil_char_boundary(words.len() - half)..];
            format!(" ({first} .. {})", last.trim_end())
        });
        let during = interrupted
            .as_ref()
            .map_or_default(|it| format!(", during {it}"));
        let fault = fault
            .iter()
            .map(|it| format!(", following the {it}{during}"));
        let details: String = words.chain(fault).collect();
        format!("{}: {shown}{details}", self.name)
    }
}

/// The files of the project that the scenario and its applications name. An installed program or another absolute path is no part of it.
fn named_files(app: &SuiteApp, plan: &ScenarioPlan, feature: &Path) -> BTreeSet<PathBuf> {
    let mut named = plan.cluster_files.clone();
    let texts = fs::read_to_string(feature).into_iter();
    let texts: Vec<String> = texts.chain(plan.file_texts.iter().cloned()).collect();
    for file in app.all_files() {
        let of_steps = texts.iter().flat_map(|it| file.files_in(it));
        let all = file.named_files().into_iter().chain(of_steps);
        let is_own = |path: &PathBuf| path.is_relative() || path.starts_with(file.folder());
        named.extend(all.filter(is_own));
        named.extend(file.sources().iter().filter(|it| it.is_file()).cloned());
    }
    named
}

/// Those that the clusters of a scenario have left in its `folder`.
fn command_lines(folder: &Path) -> Vec<(String, String)> {
    let mut lines = Vec::new();
    let mut folders = vec![folder.to_owned()];
    while let Some(folder) = folders.pop() {
        let name = folder.file_name().unwrap_or_default().to_string_lossy();
        if let Ok(text) = fs::read_to_string(folder.join("command.txt")) {
            let starts = text.split_terminator("\n\n");
            lines.extend(starts.map(|it| (name.to_string(), it.trim_end().to_owned())));
        } else {
            let entries = fs::read_dir(&folder).into_iter().flatten().flatten();
            let inner = entries.filter(|it| it.file_type().is_ok_and(|it| it.is_dir()));
            folders.extend(inner.map(|it| it.path()));
        }
    }
    lines.sort_by(|one, other| one.0.cmp(&other.0));
    lines.dedup();
    lines.retain(|(_, line)| !line.is_empty());
    lines
}
