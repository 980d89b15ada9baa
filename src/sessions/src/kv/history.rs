//! Completes the history of the clients, counts its evidence, and stores it.

use std::{path::PathBuf, time::Duration};

use trellis_clock::timeout;
use trellis_domain::{Evidence, NodeName};

use super::KvSession;
use crate::{Needs, StepError, StepResult};

/// Each search for gaps reads the whole history, so the next one waits until that has grown by one part in so many.
const GROWTH_PARTS: u64 = 200;

impl KvSession {
    /// Stops the clients, and writes the history to `path` if there were any, or if it has an anomaly. If that fails, so does the scenario.
    pub async fn save_history(&self, path: PathBuf) {
        self.stop_clients().await;
        self.store.note_reach();
        let needs_file = self.had_clients() || self.store.recorder.has_anomaly();
        if !needs_file && !self.store.recorder.is_charted() {
            return;
        }
        let subject = format!("the history of the clients ({})", path.display());
        let recorder = self.store.recorder.clone();
        let save = move || recorder.save(needs_file.then_some(&path));
        let saved = tokio::task::spawn_blocking(save).await;
        if let Err(error) = saved.unwrap_or_else(|panic| Err(panic.into())) {
            self.cluster()
                .journal()
                .not_kept(subject, error.to_string());
        }
    }

    /// Lets the clients work until the history has no gap, and stops them.
    pub(super) async fn complete_history(&self, within: Duration) -> StepResult {
        // Earlier successes say nothing about a system that hangs by now.
        let since_us = self.store.recorder.now_us();
        let healthy = self.store.healthy_nodes();
        let healthy: Vec<&str> = healthy.iter().map(NodeName::as_str).collect();
        self.store.history().set_claim(since_us, &healthy);
        let gap = || self.store.history().gap(since_us, &healthy);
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
            let goal = "enough operations of the clients";
            let waiter = &self.store.waiter;
            let ended = waiter.supervised(Needs::AnyNode, goal, within, || self.progress(), closed);
            waited = ended.await.map(drop);
        }
        self.stop_clients().await;
        let counts = self.counts();
        let changes = self.store.recorder.leader_changes();
        let summary = counts.join("; ");
        let note = format!("history: {summary}; {changes} changes of leader");
        self.cluster().journal().note(note);
        waited?;
        let Some(gap) = gap().or_else(|| self.unsettled_gap()) else {
            self.store
                .history()
                .complete_claim(self.store.recorder.now_us());
            return Ok(());
        };
        let text = format!("{gap}\n  {}\n  {}", counts.join("\n  "), self.progress());
        Err(StepError::inconclusive(text))
    }

    fn counts(&self) -> Vec<String> {
        let history = self.store.history();
        let counts = history.counts_since(0).into_iter();
        counts.map(|(node, it)| format!("{node}: {it}")).collect()
    }

    /// The successful operations of the clients that were judged.
    pub(super) fn evidence(&self) -> StepResult<Evidence> {
        let history = self.store.history();
        let judged = history.judged_counts().into_iter();
        let answers = judged.map(|(node, counts)| (node, counts.successes()));
        let duration = Duration::from_micros(history.clients_duration_us());
        let mut evidence = Evidence::of_answers(answers, duration)?;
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
