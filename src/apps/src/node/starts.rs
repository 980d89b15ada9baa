//! The requests around the starts of a node: `after_start`, `setup`, `reset`, `release` and `checks`.

use std::time::Duration;

use readable::shortened;
use trellis_bootstrap::{FailedCheck, PortAccess, Probe};
use trellis_clock::{Instant, sleep};
use trellis_domain::NodeHandle;
use trellis_requests::{Answer, Request, Variables, as_text, conceal_keys};

use crate::{
    file::{AppFile, ready::Ready, results_in},
    node::{
        client::{NodeClient, Purpose},
        cluster::ClusterState,
    },
};

/// The time limit of an entry of `after_start`, like that of a probe, and of `release`.
const ANSWER_WITHIN: Duration = Duration::from_secs(2);
/// How long a node that is ready may fail its checks.
const CHECKS_HOLD_WITHIN: Duration = Duration::from_secs(10);
const CHECK_EVERY: Duration = Duration::from_millis(200);
const RELEASE_CHARS_MAX: usize = 200;

impl AppFile {
    /// Whether it has `checks`.
    #[doc(hidden)]
    pub fn has_checks(&self) -> bool {
        !self.checks.is_empty()
    }

    /// Whether it says how to ask for the version of its system.
    #[doc(hidden)]
    pub fn has_release(&self) -> bool {
        self.release.is_some()
    }
}

/// What `release` has given for `node`.
pub fn releases_of(node: &NodeHandle) -> Vec<String> {
    let cluster = node.context.get::<ClusterState>();
    cluster.map_or_default(|it| it.with_node(node.name(), |it| it.releases.clone()))
}

impl NodeClient {
    /// Sends the entries of `after_start` that have not succeeded since the last start.
    ///
    /// # Errors
    /// The first that fails.
    pub(super) async fn finish_start(&self) -> Result<(), String> {
        let start = self.node().incarnation;
        let progress = self.with_state(|it| it.after_start);
        let done = progress.filter(|it| it.0 == start).map_or(0, |it| it.1);
        for (index, request) in self.file.after_start.iter().enumerate().skip(done) {
            // In the first start, `setup` has not run yet.
            if results_in(request)
                .iter()
                .all(|name| self.cluster.results().contains_key(name))
            {
                self.send_for_setup(request, ANSWER_WITHIN).await?;
            }
            self.with_state(|it| it.after_start = Some((start, index + 1)));
        }
        Ok(())
    }

    /// Sends the entries of `setup`, and keeps their named results.
    ///
    /// # Errors
    /// The first that fails.
    pub(super) async fn run_setup(&self, within: Duration) -> Result<(), String> {
        for entry in &self.file.setup {
            let answer = self.send_for_setup(&entry.request, within).await?;
            let Some(name) = &entry.name else { continue };
            let text = result_of(&entry.request, answer);
            let text =
                text.ok_or_else(|| format!("`{}` gave no value for {name}", entry.request.text()))?;
            conceal_keys(&text);
            if entry.is_secret {
                readable::conceal(&text);
            }
            self.cluster.results().insert(name.clone(), text.into());
        }
        Ok(())
    }

    /// Sends the entries of `reset`.
    ///
    /// # Errors
    /// The first that fails.
    pub(super) async fn run_reset(&self, within: Duration) -> Result<(), String> {
        for request in &self.file.reset {
            let sent = self.send_for_setup(request, within).await;
            sent.map_err(|error| format!("`reset` failed: {error}"))?;
        }
        Ok(())
    }

    /// Sends `request` if the node is a stub.
    ///
    /// # Errors
    /// A request that fails.
    pub(super) async fn tell_stub(&self, request: &str, within: Duration) -> Result<(), String> {
        if self.file.is_stub() {
            self.send_for_setup(&Request::parse(request)?, within)
                .await?;
        }
        Ok(())
    }

    /// A report can do without the version, so a failure is only noted there.
    pub(super) async fn ask_release(&self) {
        let Some(request) = &self.file.release else {
            return;
        };
        let release = match self.send_for_setup(request, ANSWER_WITHIN).await {
            Ok(answer) => result_of(request, answer).unwrap_or_else(|| "unknown".to_owned()),
            Err(error) => format!("unknown: {error}"),
        };
        let release = readable::line(&shortened(&readable::masked(&release), RELEASE_CHARS_MAX));
        self.with_state(|it| it.releases.push(release));
    }

    /// Polls the checks until all have held for the time `hold_for`. If they do not, returns the last that failed.
    pub(super) async fn failed_check(&self, hold_for: Duration) -> Option<FailedCheck> {
        if self.file.checks.is_empty() {
            return None;
        }
        // Without a server, nothing goes on in the background that could change the result.
        if self.file.is_serverless && self.driver().is_none() {
            return self.first_failed_check().await;
        }
        let deadline = Instant::now() + CHECKS_HOLD_WITHIN;
        let mut held_since = None;
        loop {
            let began = Instant::now();
            match self.first_failed_check().await {
                None if held_since.get_or_insert(began).elapsed() >= hold_for => return None,
                None => {}
                Some(failed) if began >= deadline => return Some(failed),
                Some(_) => held_since = None,
            }
            sleep(CHECK_EVERY).await;
        }
    }

    async fn first_failed_check(&self) -> Option<FailedCheck> {
        let variables = self.variables(&Variables::new());
        self.with_state(|it| it.evidence.failed_check = None);
        for (name, check) in &self.file.checks {
            let probed = check.probe(self, &variables, None, PortAccess::Proxy).await;
            let is_answered = probed.is_ok();
            let seen = match (probed, check) {
                (Ok(Probe::Ready), _) => continue,
                (Ok(Probe::NotYet(seen)), Ready::Answers(_, Some(condition))) => {
                    format!("{seen}; expected {condition}")
                }
                (Ok(Probe::NotYet(seen)), _) => seen,
                (Err(error), _) => readable::in_one_line(&*error),
            };
            if let Ready::Answers(request, _) = check {
                let shell = self.as_shell_command(request, &Variables::new());
                self.with_state(|it| it.evidence.failed_check = shell);
            }
            let mut failed = FailedCheck::default();
            (failed.name, failed.seen, failed.is_answered) = (name.clone(), seen, is_answered);
            return Some(failed);
        }
        None
    }

    async fn send_for_setup(&self, request: &Request, within: Duration) -> Result<Answer, String> {
        let variables = Variables::new();
        let sent = self.send_confirmed_for(Purpose::Setup, request, &variables, within);
        Box::pin(sent).await
    }
}

/// The result of the filter of `request`, or else the whole `answer`, as text.
fn result_of(request: &Request, answer: Answer) -> Option<String> {
    let text = if request.filter.is_some() || answer.value.is_string() {
        as_text(answer.value)?
    } else {
        answer.text
    };
    Some(text.trim().to_owned()).filter(|it| !it.is_empty())
}
