//! Verdicts on the history of a cluster. A pass needs the evidence that [`History::gap`] asks for.

use std::{path::PathBuf, time::Duration};

use trellis_clock::timeout;
use trellis_consistency::{Anomaly, ClientKind, History, Operation};
use trellis_domain::{Evidence, NodeName, VerdictKind};
use trellis_runtime::__private::{Excuses, Symptom};

use super::{KvSession, findings::Found, patience::Purpose, verify::Failure};
use crate::{Needs, StepError, StepResult, durability::require_complete_power_losses};

/// Each search for gaps reads the whole history, so the next one waits until that has grown by one part in so many.
const GROWTH_PARTS: u64 = 200;

impl KvSession {
    /// Lets the clients work until their history has enough evidence, stops them, and checks that it is linearizable.
    ///
    /// # Errors
    /// The violations; the missing evidence; or no clients.
    pub async fn confirm_linearizable(&self, within: Duration) -> StepResult<Evidence> {
        self.require_linearizable().await?;
        self.require_kind(ClientKind::Keys)?;
        let completed = self.complete_history(within).await;
        self.require_linearizable().await?;
        completed?;
        self.evidence()
    }

    /// Stops the background writer. If there are clients, completes their history as [`KvSession::confirm_linearizable`] does. Then checks the same as [`KvSession::confirm_everywhere`], without the nodes that refuse reads.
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
        match self.confirm_all_writes(Purpose::Losses, within).await {
            Err(lost) if !self.recorder.history().lost_writes().is_empty() => {
                self.require_connected_writer().and(Err(lost))
            }
            Err(invented)
                if invented.kind() == Some(VerdictKind::Violation)
                    && self.client_kind() == ClientKind::Queues =>
            {
                Err(invented)
            }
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
            let mut violations = self.violations();
            violations.extend(self.recorder.history().lost_writes());
            violations.into_iter().find(|it| it.anomaly == anomaly)
        };
        let early = find();
        let mut completed = match early {
            None => self.complete_history(within).await,
            Some(_) => Ok(()),
        };
        self.stop_clients().await;
        let is_loss = matches!(anomaly, Anomaly::LostWrite | Anomaly::VanishedMessage);
        let found = if self.client_kind() != ClientKind::Keys {
            if early.is_none() {
                let purpose = if is_loss {
                    Purpose::Losses
                } else {
                    Purpose::Order
                };
                completed = completed.and(self.read_finally(purpose, within).await.map(drop));
            }
            early.or_else(find)
        } else if anomaly == Anomaly::LostWrite {
            match self.read_everywhere(Purpose::Losses, within).await {
                Ok(_) => None,
                Err(Failure::Lost(losses)) => Some(losses.first),
                Err(failure) => return completed.and(Err(self.report(failure))),
            }
        } else {
            find()
        };
        let Some(violation) = found else {
            completed?;
            let others = self.violations().into_iter().map(|it| format!("\n{it}"));
            return Err(StepError::violation(format!(
                "the history does not show {anomaly} in its {} operations{}",
                self.recorder.history().len(),
                others.collect::<String>()
            )));
        };
        self.recorder.record(&violation);
        let text = readable::text(&violation.to_string()).into_owned();
        self.cluster().progress().note(&text);
        let nodes = violation.operations.iter().map(Operation::answerer);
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
        self.refuse(violations.into_iter().map(Found::Violation))
    }

    /// Like [`KvSession::check_linearizable`]. After a fault, the failure also counts the lost writes.
    async fn require_linearizable(&self) -> StepResult {
        let violations = self.recorder.history().violations();
        let losses = match violations.first() {
            None => return Ok(()),
            Some(first) if first.faults.is_empty() => None,
            Some(_) => Box::pin(self.count_losses()).await,
        };
        let found: Vec<_> = violations.into_iter().map(Found::Violation).collect();
        Err(self.failure(&found[0], &found[1..], losses.as_ref()))
    }

    /// Fails if the earliest missing write may be safe on the node that acknowledged it, behind a cut.
    pub(super) fn require_connected_writer(&self) -> StepResult {
        let Some(losses) = self.recorder.history().losses() else {
            return Ok(());
        };
        let writer: NodeName = losses.first.operations[0].answerer().parse()?;
        let view = self.cluster().timeline().view();
        let cut = Excuses(&view)
            .of(&writer, Symptom::Failure)
            .filter(|it| it.kind.is_of_links());
        match cut {
            Some(cut)
                if writer.as_str() != losses.node
                    && self.cluster().node(&writer)?.state.is_running() =>
            {
                Err(StepError::inconclusive(format!(
                    "{} lacks writes that {writer} may still have; heal the {cut} before this claim",
                    losses.node
                )))
            }
            _ => Ok(()),
        }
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
    pub(super) async fn complete_history(&self, within: Duration) -> StepResult {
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
                .supervised(Needs::AnyNode, goal, within, seen, closed);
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
        let Some(gap) = gap().or_else(|| self.unsettled_gap()) else {
            return Ok(());
        };
        let (counts, progress) = (counts.join("\n  "), self.progress());
        Err(StepError::inconclusive(format!(
            "{gap}\n  {counts}\n  {progress}"
        )))
    }

    fn counts(&self) -> Vec<String> {
        let history = self.recorder.history();
        let counts = history.counts_since(0).into_iter();
        counts.map(|(node, it)| format!("{node}: {it}")).collect()
    }

    /// The successful operations of the clients that were judged.
    pub(super) fn evidence(&self) -> StepResult<Evidence> {
        require_complete_power_losses(self.cluster())?;
        let history: &History = &self.recorder.history();
        let answers = history
            .judged_counts()
            .into_iter()
            .map(|(node, it)| (node, it.successes()));
        let mut evidence = Evidence::of_answers(
            answers,
            Duration::from_micros(history.clients_duration_us()),
        )?;
        for (node, asked) in history.counts_since(0) {
            if evidence.sources().all(|it| it != node) {
                let reason = if asked.successes() > 0 {
                    "it redirected"
                } else {
                    "no operation succeeded"
                };
                evidence = evidence.leaving_out(node, reason);
            }
        }
        Ok(self.cluster().with_left_out(evidence))
    }
}
