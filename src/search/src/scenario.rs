//! The explored scenario, which can be written with other faults in place of its random steps.

use std::{
    cell::OnceCell,
    fmt::Write as _,
    fs,
    hash::Hash,
    path::{Path, PathBuf},
};

use readable::joined;
use trellis_gherkin::{Pickle, PickleStep, StepType};
use trellis_harness::phrase::{PlannedStep, RandomFaults, StepRole};
use trellis_scenario::FaultKind;

use crate::{Arguments, SearchError, Surroundings, plan::Plans};

/// Only an example can put a line break into the text of a step, so a scenario with one stays an outline.
const LINE_BREAK: &str = "<line break>";
const LINE_BREAK_EXAMPLE: &str = "Examples:\n  | line break |\n  | \\n         |";

/// What a trial has in place of the random steps.
pub(crate) trait Faults: Clone + Eq + Hash {
    /// The steps for the random step with this number.
    fn steps(&self, source: usize) -> String;

    fn count(&self) -> usize;

    /// For a line of progress.
    fn summary(&self) -> String;

    /// The steps that follow the claims.
    fn last_steps(&self, _: &Template) -> Vec<String> {
        Vec::new()
    }
}

/// One scenario with the steps of its backgrounds and the values of its example.
pub(crate) struct Template {
    pub(crate) path: PathBuf,
    line: usize,
    feature: String,
    pub(crate) name: String,
    /// Without `@retry`, which would hide the failure.
    tags: Vec<String>,
    steps: Vec<Step>,
    /// The step that sends the request of `--during` once more, if the node accepts that without a fault.
    pub(crate) request_again: OnceCell<String>,
}

struct Step {
    text: String,
    /// The text with its table or doc string.
    written: String,
    kind: StepType,
    /// Whether its keyword is `And` or `But`. Another `When` would move the window of a later claim.
    continues: bool,
    /// The steps that it stands for.
    planned: Vec<PlannedStep>,
}

pub(crate) fn cuts_power(kinds: &[FaultKind]) -> bool {
    use FaultKind::{PowerLosses, ReorderedWrites, TornWrites};
    let mut kinds = kinds.iter();
    kinds.any(|it| matches!(it, PowerLosses | TornWrites | ReorderedWrites))
}

pub(crate) fn fails_disks(kinds: &[FaultKind]) -> bool {
    kinds.contains(&FaultKind::FailingDisks) || kinds.contains(&FaultKind::SyncErrors)
}

pub(crate) fn has_crash_points(kinds: &[FaultKind]) -> bool {
    kinds.contains(&FaultKind::Kills) || cuts_power(kinds) || fails_disks(kinds)
}

impl Template {
    /// Reads the scenario that `selected` names, as `FILE` or `FILE:LINE`.
    pub(crate) async fn load(
        selected: &str,
        arguments: &Arguments,
        surroundings: &Surroundings,
    ) -> Result<Self, SearchError> {
        let split = selected.rsplit_once(':');
        let split = split.and_then(|(path, line)| Some((path, line.parse().ok()?)));
        let (path, line) = split.map_or((selected, None), |(path, line)| (path, Some(line)));
        let text = fs::read_to_string(path);
        let text =
            text.map_err(|error| SearchError::new(format!("cannot read {path}: {error}")))?;
        let plans = Plans::of(path.as_ref(), arguments, surroundings).await?;
        Self::parse(path.as_ref(), &text, line, &plans)
            .map_err(|it| SearchError::new(format!("{path}: {it}")))
    }

    /// Reads all scenarios of the feature at `path`; at least one.
    pub(crate) fn load_all(path: &Path, plans: &Plans) -> Result<Vec<Self>, SearchError> {
        let invalid = |problem: String| SearchError::new(format!("{}: {problem}", path.display()));
        let text = fs::read_to_string(path).map_err(|error| invalid(error.to_string()))?;
        let document = trellis_gherkin::parse(&text).map_err(|it| invalid(it.to_string()))?;
        let all: Vec<Self> = document
            .pickles()
            .map(|it| Self::of(path, &it, plans))
            .collect();
        if all.is_empty() {
            return Err(invalid("it has no scenario".to_owned()));
        }
        Ok(all)
    }

    fn parse(path: &Path, text: &str, line: Option<usize>, plans: &Plans) -> Result<Self, String> {
        let document = trellis_gherkin::parse(text).map_err(|errors| errors.to_string())?;
        let all = document.pickles().map(|it| Self::of(path, &it, plans));
        let mut random: Vec<Self> = all.filter(|it| !it.is_directed()).collect();
        let lines = joined(random.iter().map(|it| it.line), ", ");
        random.retain(|it| line.is_none_or(|line| line == it.line));
        match (random.len(), &plans.problems) {
            (1, _) if random[0].random_steps().any(|it| it.is_in_dependency) => Err(
                "a search cannot shrink random faults that begin with `in ..,`; write `only on` and the name of the cluster instead".to_owned(),
            ),
            (1, _) => Ok(random.remove(0)),
            // The random step itself may be malformed.
            (0, Some(problems)) => Err(format!(
                "`trellis test` would not run the scenario:\n{}",
                problems.trim_end()
            )),
            _ if lines.is_empty() => Err(
                "no scenario has a step such as `I inject random kills for 30 seconds`".to_owned(),
            ),
            _ => Err(format!(
                "select a scenario with random faults as FILE:LINE; their lines are: {lines}"
            )),
        }
    }

    fn of(path: &Path, pickle: &Pickle<'_>, plans: &Plans) -> Self {
        let tags = pickle.tags().map(|tag| tag.name.clone());
        let line = pickle.location().line;
        let mut planned = plans.steps_at(line).iter().cloned();
        let step = |it| Step::of(&it, planned.next().unwrap_or_default());
        Self {
            path: path.to_owned(),
            line,
            feature: pickle.feature.name.clone(),
            name: pickle.name().replace('\n', " "),
            tags: tags.filter(|tag| !is_retry(tag)).collect(),
            steps: pickle.steps().map(step).collect(),
            request_again: OnceCell::new(),
        }
    }

    /// Whether it has no random step, and so names its faults itself.
    pub(crate) fn is_directed(&self) -> bool {
        self.random_steps().next().is_none()
    }

    pub(crate) fn has_tag(&self, tag: &str) -> bool {
        let name = |tag: &str| tag.trim_start_matches('@').to_owned();
        self.tags.iter().any(|it| name(it) == name(tag))
    }

    /// The text in the brackets after a `tag`.
    pub(crate) fn tag_value(&self, tag: &str) -> Option<&str> {
        self.tags.iter().find_map(|it| {
            let rest = it
                .trim_start_matches('@')
                .strip_prefix(tag.trim_start_matches('@'))?;
            rest.strip_circumfix('(', ')')
        })
    }

    /// The number of its steps after the `Given` steps at its beginning.
    pub(crate) fn steps_after_setup(&self) -> usize {
        self.steps
            .iter()
            .skip_while(|it| it.kind == StepType::Context)
            .count()
    }

    /// Whether a node can be restarted after its last step: no step after the random one changes the nodes.
    pub(crate) fn allows_restart(&self) -> bool {
        let starts_work = |role| matches!(role, StepRole::StartsClients | StepRole::StartsWriter);
        let is_harmless = |it: &PlannedStep| it.role.is_some_and(|role| !starts_work(role));
        self.last_steps()
            .all(|step| step.is_claim() || step.planned.iter().all(is_harmless))
    }

    /// The claims about data after its last random step, also those inside own phrases.
    pub(crate) fn repeated_claims(&self) -> Vec<&PlannedStep> {
        let steps = self.last_steps().flat_map(|it| &it.planned);
        let is_of_data = |it: &&PlannedStep| {
            matches!(
                it.role,
                Some(StepRole::ClaimsData | StepRole::ClaimsWorkOfClients)
            )
        };
        steps.filter(is_of_data).collect()
    }

    /// Those after its last random step.
    fn last_steps(&self) -> impl Iterator<Item = &Step> {
        let random = self.steps.iter().rposition(|it| it.faults().is_some());
        self.steps[random.map_or(0, |it| it + 1)..].iter()
    }

    /// Whether `text` is one of its own steps, and none that injects random faults or comes from their schedule.
    pub(crate) fn has_step(&self, text: &str) -> bool {
        let mut own = self.steps.iter().filter(|it| it.faults().is_none());
        own.any(|it| it.text == text)
            || self.repeated_claims().iter().any(|it| it.text == text)
            || self.request_again.get().is_some_and(|it| it == text)
    }

    /// Whether `text` is one of its claims.
    pub(crate) fn has_claim(&self, text: &str) -> bool {
        self.steps.iter().any(|it| it.is_claim() && it.text == text)
    }

    /// Its only random step, if that hits all members of the cluster. The error continues a sentence about an option.
    pub(crate) fn random_step(&self) -> Result<&RandomFaults, String> {
        let [step] = self.random_steps().collect::<Vec<_>>()[..] else {
            return Err("needs a scenario with exactly one random step".to_owned());
        };
        if step.has_scope {
            return Err("searches the members of the cluster; remove `including` or `only on`, and test a dependency as an application of its own".to_owned());
        }
        Ok(step)
    }

    fn random_steps(&self) -> impl Iterator<Item = &RandomFaults> {
        self.steps.iter().filter_map(Step::faults)
    }

    /// `FILE:LINE`, by which `trellis test` selects it.
    pub(crate) fn selected(&self) -> PathBuf {
        let mut selected = self.path.clone().into_os_string();
        selected.push(format!(":{}", self.line));
        selected.into()
    }

    /// The first line of a finding.
    pub(crate) fn headline(&self, seed: u64, symptom: &str) -> String {
        let place = self.selected();
        format!(
            "Found in {} with the seed {seed}: {symptom}.",
            place.display()
        )
    }

    /// All steps, without what surrounds them in the file.
    pub(crate) fn steps(&self) -> String {
        joined(self.steps.iter().map(|step| step.after(None)), "\n")
    }

    /// A feature with this scenario alone. `comment` is its first lines.
    pub(crate) fn with(&self, faults: &impl Faults, comment: &str) -> String {
        let last = faults.last_steps(self);
        self.written(&self.steps, |source| faults.steps(source), &last, comment)
    }

    /// The same with these `steps` in place of the random one and all after it.
    pub(crate) fn ending_with(&self, steps: &str) -> String {
        let own = &self.steps[..=self.steps_around_faults().0];
        self.written(own, |_| steps.to_owned(), &[], "")
    }

    /// The steps that would stop the writer and the clients in place of the random one.
    pub(crate) fn steps_until_quiet(&self) -> Vec<&'static str> {
        let earlier = &self.steps[..self.steps_around_faults().0];
        let (mut has_writer, mut has_clients) = (false, false);
        for role in earlier.iter().flat_map(|it| &it.planned).map(|it| it.role) {
            match role {
                Some(StepRole::StartsWriter) => has_writer = true,
                Some(StepRole::StopsWriter) => has_writer = false,
                Some(StepRole::StartsClients) => has_clients = true,
                Some(StepRole::ClaimsWorkOfClients) => (has_writer, has_clients) = (false, false),
                _ => {}
            }
        }
        let writer = has_writer.then_some("I stop writing");
        let clients = has_clients.then_some("no acknowledged write is lost");
        writer.into_iter().chain(clients).collect()
    }

    fn written(
        &self,
        own: &[Step],
        faults: impl Fn(usize) -> String,
        last: &[String],
        comment: &str,
    ) -> String {
        let (mut text, mut sources) = (String::new(), 0..);
        let mut add = |indent: &str, lines: &str| {
            for line in lines.lines() {
                // Writing to a string cannot fail.
                let _ = writeln!(text, "{indent}{line}");
            }
        };
        add("# ", comment);
        add("", &format!("Feature: {}\n\n", self.feature));
        let tags = self
            .tags
            .iter()
            .map(|it| format!("@{}", it.trim_start_matches('@')));
        add("  ", &tags.collect::<Vec<_>>().join(" "));
        let is_outline = own.iter().any(|step| step.text.contains('\n'));
        let outline = if is_outline { " Outline" } else { "" };
        add("  ", &format!("Scenario{outline}: {}", self.name));
        let mut previous = None;
        for step in own {
            if step.faults().is_none() {
                add("    ", &step.after(previous.replace(step.kind)));
                continue;
            }
            let mut steps = faults(sources.next().expect("there is no last one"));
            if steps.is_empty() {
                // Some failures need only time.
                "When the cluster runs for 3 s".clone_into(&mut steps);
            }
            if step.continues && previous == Some(StepType::Action) {
                steps = steps.replacen("When ", "And ", 1);
            }
            add("    ", &steps);
            previous = Some(StepType::Action);
        }
        add("    ", &last.join("\n"));
        if is_outline {
            add("    ", LINE_BREAK_EXAMPLE);
        }
        text
    }

    /// The number of the steps before its last random step, and that of the steps after it.
    pub(crate) fn steps_around_faults(&self) -> (usize, usize) {
        let later = self.last_steps().count();
        (self.steps.len() - later - 1, later)
    }

    /// The steps that begin the check of a saved state of `node`, as the end of a trial would.
    pub(crate) fn check_of_state(&self, node: &str) -> String {
        let mut steps = vec![format!("When I kill {node}\nAnd I start {node}")];
        let mut previous = Some(StepType::Action);
        steps.extend(
            self.last_steps()
                .map(|it| it.after(previous.replace(it.kind))),
        );
        steps.join("\n")
    }

    /// The steps that start `node` once more in the end, and repeat the claims about data. It `is_stopped` first, or else killed.
    pub(crate) fn second_start(&self, node: &str, is_stopped: bool) -> String {
        let claims = self.repeated_claims();
        let needs_clients = claims
            .iter()
            .any(|it| it.role == Some(StepRole::ClaimsWorkOfClients));
        let mut planned = self.steps.iter().flat_map(|it| &it.planned);
        let clients = planned.rfind(|it| it.role == Some(StepRole::StartsClients));
        let clients = clients.filter(|_| needs_clients);
        let mut steps = Vec::from_iter(clients.map(|it| format!("Given {}", it.text)));
        // A kill shows what the recovery has left wrong on the disk, and a stop what it has left wrong in memory.
        let verb = if is_stopped { "stop" } else { "kill" };
        steps.push(format!("When I {verb} {node}\nAnd I start {node}"));
        // Only after a new write can a trial tell a loss from a node that is still loading.
        steps
            .extend(needs_clients.then(|| "And I write 1 time, for at most 30 seconds".to_owned()));
        steps.extend(claims.iter().map(|it| format!("Then {}", it.text)));
        steps.join("\n")
    }
}

fn is_retry(tag: &str) -> bool {
    tag.split(['(', '.']).next() == Some("@retry")
}

impl Step {
    fn of(step: &PickleStep<'_>, planned: Vec<PlannedStep>) -> Self {
        let mut lines = vec![step.text().replace('\n', LINE_BREAK)];
        for row in step.table() {
            let cell = |it: &str| {
                it.replace('\\', r"\\")
                    .replace('|', r"\|")
                    .replace('\n', r"\n")
            };
            let cells: Vec<String> = row.map(|it| cell(&it)).collect();
            lines.push(format!("  | {} |", cells.join(" | ")));
        }
        if let Some(doc) = step.doc_string() {
            lines.push(format!(r#"  """{}"#, doc.media_type.unwrap_or_default()));
            let content = doc.content.replace(r#"""""#, r#"\"\"\""#);
            lines.extend(content.split('\n').map(|line| format!("  {line}")));
            lines.push(r#"  """"#.to_owned());
        }
        Self {
            text: step.text().into_owned(),
            written: lines.join("\n"),
            kind: step.step_type,
            continues: step.step.step_type.is_none(),
            planned,
        }
    }

    /// Its random faults, if it does nothing else. A trial replaces the whole step.
    fn faults(&self) -> Option<&RandomFaults> {
        match &self.planned[..] {
            [only] => only.faults.as_ref(),
            _ => None,
        }
    }

    fn is_claim(&self) -> bool {
        self.kind == StepType::Outcome
    }

    /// With its keyword after a step of the `previous` type.
    fn after(&self, previous: Option<StepType>) -> String {
        let keyword = match self.kind {
            own if self.continues && previous == Some(own) => "And",
            StepType::Context => "Given",
            StepType::Action => "When",
            StepType::Outcome => "Then",
            StepType::Unknown => "*",
        };
        format!("{keyword} {}", self.written)
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use trellis_harness::phrase::PlannedScenario;
    use trellis_scenario::Schedule;

    use super::*;

    const FEATURE: &str = r#"@slow
Feature: F
  Background:
    Given a table:
      | a\|b | c\nd | e\\ |
  Scenario Outline: <size> nodes
    And a text:
      ```json
        """<size>

      ```
    When I inject random kills for 9 s
    * the end
    Examples:
      | size |
      | 3    |
      | 5    |
"#;

    /// With a plan in which each step about random kills has them.
    fn parse(text: &str, line: Option<usize>) -> Result<Template, String> {
        let faults = RandomFaults {
            kinds: vec![FaultKind::Kills],
            duration: Duration::from_secs(1),
            has_scope: false,
            is_in_dependency: false,
            spares_majority: false,
        };
        let planned = |step: PickleStep<'_>| {
            vec![PlannedStep {
                faults: step.text().contains("random").then(|| faults.clone()),
                text: step.text().into_owned(),
                role: None,
            }]
        };
        let document = trellis_gherkin::parse(text).unwrap();
        let plans = document.pickles().map(|it| PlannedScenario {
            line: it.location().line,
            steps: it.steps().map(planned).collect(),
        });
        let plans = Plans {
            scenarios: plans.collect(),
            problems: None,
        };
        Template::parse("a".as_ref(), text, line, &plans)
    }

    fn steps(text: &str) -> Vec<String> {
        let document = trellis_gherkin::parse(text).unwrap();
        let pickle = document.pickles().last().unwrap();
        let tags = pickle.tags().map(|tag| tag.name.clone());
        let steps = pickle.steps().map(|step| {
            let table: Vec<Vec<_>> = step.table().map(Iterator::collect).collect();
            let doc = step.doc_string().map(|it| (it.media_type, it.content));
            format!("{:?} {} {table:?} {doc:?}", step.step_type, step.text())
        });
        tags.chain(steps).collect()
    }

    #[test]
    fn all_other_steps_are_written_as_they_were_read() {
        let template = parse(FEATURE, Some(17)).unwrap();
        let written = template.with(&Schedule::default(), "a\nb");
        let expected = FEATURE.replace("I inject random kills for 9", "the cluster runs for 3");
        assert_eq!(steps(&written), steps(&expected), "{written}");
    }

    #[test]
    fn a_line_break_of_an_example_is_kept_and_a_retry_is_not() {
        let feature = FEATURE.replace("| 5 ", r"| 5\n6 ");
        let feature = feature.replace("the end", "the end of <size>");
        let retried = feature.replace("@slow", "@retry(2) @slow @retry");
        let template = parse(&retried, Some(17)).unwrap();
        let written = template.with(&Schedule::default(), "");
        let expected = feature.replace("I inject random kills for 9", "the cluster runs for 3");
        assert_eq!(steps(&written), steps(&expected), "{written}");
        assert!(written.contains(": 5 6 nodes\n"), "{written}");
    }

    #[test]
    fn no_keyword_moves_the_window_of_a_claim() {
        let random = "I inject random kills for 1 s";
        for (steps, expected) in [
            ("When a\nAnd RANDOM\nAnd b\nWhen c", "When And And When"),
            ("Then a\nAnd RANDOM\nAnd b\nAnd c", "Then When Then And"),
        ] {
            let text = format!(
                "Feature: F\nScenario: S\n{}",
                steps.replace("RANDOM", random)
            );
            let template = parse(&text, None).unwrap();
            let written = template.with(&Schedule::default(), "");
            let steps = written.lines().filter(|it| it.starts_with("    "));
            let keywords = steps.filter_map(|it| it.split_whitespace().next());
            assert_eq!(joined(keywords, " "), expected);
        }
    }

    #[test]
    fn a_second_start_repeats_the_claims_inside_a_phrase() {
        let text = "Feature: F\nScenario: S\nGiven work\nWhen random\nThen all is well";
        let mut template = parse(text, None).unwrap();
        let step = |text: &str, role| PlannedStep {
            text: text.to_owned(),
            role: Some(role),
            faults: None,
        };
        template.steps[0].planned = vec![step("clients", StepRole::StartsClients)];
        template.steps[2].planned = vec![
            step("other", StepRole::Claims),
            step("no loss", StepRole::ClaimsWorkOfClients),
        ];

        let steps = template.second_start("A", false);

        assert_eq!(
            steps,
            "Given clients\nWhen I kill A\nAnd I start A\nAnd I write 1 time, for at most 30 seconds\nThen no loss"
        );
        assert!(template.has_step("no loss"));
    }

    #[test]
    fn exactly_one_scenario_with_random_faults_must_be_selected() {
        for (text, line, expected) in [
            (FEATURE, None, "their lines are: 16, 17"),
            (FEATURE, Some(2), "their lines are: 16, 17"),
            ("Feature: F\nScenario: S\nGiven a", None, "no scenario has"),
        ] {
            let error = parse(text, line).err().unwrap();
            assert!(error.contains(expected), "{error}");
        }
    }
}
