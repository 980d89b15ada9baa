//! Verdicts on the history of a cluster. A pass needs the evidence that [`History::gap`] asks for.

use std::{path::PathBuf, time::Duration};

use tokio::time::timeout;
use trellis_consistency::{Anomaly, History};
use trellis_domain::{Evidence, NodeName};

use super::{KvSession, verify::Failure};
use crate::{Needs, StepError, StepResult};

/// Each search for gaps reads the whole history, so the next one waits until that has grown by one part in so many.
const GROWTH_PARTS: u64 = 200;

impl KvSession {
    /// Lets the clients work until their history has enough evidence, stops them, and checks that it is linearizable.
    ///
    /// # Errors
    /// The violations; the missing evidence; or no clients.
    pub async fn confirm_linearizable(&self, within: Duration) -> StepResult<Evidence> {
        self.check_linearizable(None)?;
        let completed = self.complete_history(within).await;
        self.check_linearizable(None)?;
        completed?;
        self.evidence()
    }

    /// Stops the background writer. If there are clients, completes their history as [`KvSession::confirm_linearizable`] does. Then checks the same as [`KvSession::confirm_everywhere`].
    ///
    /// # Errors
    /// As for these two.
    pub async fn confirm_nothing_lost(&self, within: Duration) -> StepResult<Evidence> {
        let mut completed = self.confirm_writer_works().await;
        self.stop_writing().await;
        if self.had_clients() {
            completed = completed.and(self.complete_history(within).await);
        }
        // A lost write is certain with any amount of evidence.
        match self.confirm_everywhere(within).await {
            Err(lost) if !self.recorder.history().lost_writes().is_empty() => Err(lost),
            confirmed => completed.and(confirmed),
        }
    }

    /// Stops the clients as [`KvSession::confirm_linearizable`] does, and checks that the history has an anomaly of this kind. The evidence is its operations.
    ///
    /// # Errors
    /// It has none; or no clients.
    pub async fn confirm_anomaly(
        &self,
        anomaly: Anomaly,
        within: Duration,
    ) -> StepResult<Evidence> {
        let find = || {
            let violations = self.recorder.history().violations();
            violations.into_iter().find(|it| it.anomaly == anomaly)
        };
        let completed = match find() {
            None => self.complete_history(within).await,
            Some(_) => Ok(()),
        };
        self.stop_clients().await;
        let found = if anomaly == Anomaly::LostWrite {
            match self.read_everywhere(within).await {
                Ok(_) => None,
                Err(Failure::Lost(_, violation)) => Some(*violation),
                Err(failure) => return completed.and(Err(self.report(failure))),
            }
        } else {
            find()
        };
        let Some(violation) = found else {
            completed?;
            let history = self.recorder.history();
            let others = history.violations().into_iter().map(|it| format!("\n{it}"));
            return Err(StepError::new(format!(
                "the history does not show {anomaly} in its {} operations{}",
                history.len(),
                others.collect::<String>()
            )));
        };
        self.recorder.record(&violation);
        let text = readable::text(&violation.to_string()).into_owned();
        self.cluster().progress().note(&text);
        let nodes = violation.operations.iter().map(|it| &it.node);
        let lasted = violation.at_us() - violation.operations[0].begin_us;
        let count = violation.operations.len() as u64;
        Ok(Evidence::new(nodes, count, Duration::from_micros(lasted))?)
    }

    /// Checks that the operations so far, on `key` or on all keys, are linearizable.
    ///
    /// # Errors
    /// The first violation of each kind.
    pub fn check_linearizable(&self, key: Option<&str>) -> StepResult {
        let violations = match key {
            Some(key) => self.recorder.history().violations_of_key(key),
            None => self.recorder.history().violations(),
        };
        if violations.is_empty() {
            return Ok(());
        }
        for violation in &violations {
            self.recorder.record(violation);
        }
        let texts: Vec<String> = violations.iter().map(ToString::to_string).collect();
        Err(StepError::new(texts.join("\n")))
    }

    /// Stops the clients, and writes the history to `path` if there were any, or if it has an anomaly. If that fails, so does the scenario.
    pub async fn save_history(&self, path: PathBuf) {
        self.stop_clients().await;
        if !self.had_clients() && !self.recorder.has_anomaly() {
            return;
        }
        let subject = format!("the history of the clients ({})", path.display());
        let recorder = self.recorder.clone();
        let saved = tokio::task::spawn_blocking(move || recorder.save(&path)).await;
        if let Err(error) = saved.unwrap_or_else(|panic| Err(panic.into())) {
            self.cluster()
                .journal()
                .not_kept(subject, error.to_string());
        }
    }

    /// Lets the clients work until the history has no gap, and stops them.
    async fn complete_history(&self, within: Duration) -> StepResult {
        // Earlier successes say nothing about a system that hangs by now.
        let since_us = self.recorder.now_us();
        let healthy = self.healthy_nodes();
        let healthy: Vec<&str> = healthy.iter().map(NodeName::as_str).collect();
        self.recorder.history().set_claim(since_us, &healthy);
        let gap = || self.recorder.history().gap(since_us, &healthy);
        let is_open = || gap().is_some_and(|gap| !gap.is_permanent());
        let mut waited = Ok(());
        if is_open() {
            self.resume_clients()?;
            let closed = timeout(within, async {
                while is_open() {
                    let count = self.clients.successes();
                    self.clients.reach(count + count / GROWTH_PARTS + 1).await;
                }
            });
            let (goal, seen) = ("enough operations of the clients", || self.progress());
            let closed = self
                .waiter()
                .watched(Needs::AnyNode, goal, within, seen, closed);
            waited = closed.await.map(drop);
        }
        self.stop_clients().await;
        let counts = self.counts();
        let changes = self.recorder.leader_changes();
        let note = format!(
            "history: {}; {changes} changes of leader",
            counts.join("; ")
        );
        self.cluster().journal().note(note);
        waited?;
        let Some(gap) = gap() else {
            return Ok(());
        };
        let (counts, progress) = (counts.join("\n  "), self.progress());
        Err(StepError::new(format!("{gap}\n  {counts}\n  {progress}")))
    }

    fn counts(&self) -> Vec<String> {
        let history = self.recorder.history();
        let counts = history.counts_since(0).into_iter();
        counts.map(|(node, it)| format!("{node}: {it}")).collect()
    }

    /// The successful operations of the clients that were judged.
    fn evidence(&self) -> StepResult<Evidence> {
        let history: &History = &self.recorder.history();
        let (served, silent): (Vec<_>, Vec<_>) = history
            .judged_counts()
            .into_iter()
            .partition(|(_, counts)| counts.successes() > 0);
        let mut evidence = Evidence::new(
            served.iter().map(|(node, _)| node),
            served.iter().map(|(_, counts)| counts.successes()).sum(),
            Duration::from_micros(history.clients_duration_us()),
        )?;
        for (node, _) in silent {
            evidence = evidence.leaving_out(node, "no operation succeeded");
        }
        for key in history.unchecked_keys() {
            evidence = evidence.leaving_out(format!("key {key:?}"), "its values repeat");
        }
        Ok(self.cluster().with_left_out(evidence))
    }
}
