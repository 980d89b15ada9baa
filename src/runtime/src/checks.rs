//! The `checks` of an application, which must hold after each recovery of a node.
//!
//! A check may fail only because of another fault. For example, NODE_1 restarts while its database
//! is down, and cannot verify its index. That failure proves nothing, so the check is *postponed*:
//! it runs again in the background when the database is back, and later faults wait for the result.
//! If the database never comes back, the scenario is `inconclusive`.

use std::{
    collections::BTreeMap,
    fmt,
    sync::{Arc, Once, Weak},
    time::Duration,
};

use futures::future::join_all;
use tokio::sync::{Mutex, watch};
use trellis_bootstrap::{FailedCheck, Provisioning, SharedInventory};
use trellis_clock::{Instant, sleep};
use trellis_domain::{Impact, NodeHandle, NodeName, Operation, VerdictKind};
use trellis_macros::async_trait;

use crate::{
    Cluster, Journal, OperationHook, Timeline,
    excuses::{Excuses, Symptom},
};

/// The pause between two attempts while a node may still be recovering from a fault.
const RETRY_AFTER: Duration = Duration::from_millis(200);

/// Runs the checks of one cluster. It does not keep the cluster alive.
pub(crate) struct Checks {
    provisioning: Arc<dyn Provisioning>,
    inventory: SharedInventory,
    timeline: Timeline,
    journal: Journal,
    postponed: watch::Sender<BTreeMap<NodeName, Postponed>>,
    /// Held while postponed checks run.
    turn: Mutex<()>,
    /// Starts the background task when the first check is postponed.
    follower: Once,
}

/// A check that has failed during a fault.
struct Postponed {
    failed: FailedCheck,
    excuse: Excuse,
}

/// Why a failed check proves nothing yet.
enum Excuse {
    /// A fault of the timeline, by its name.
    Fault(String),
    /// The scenario has damaged the files of the node, and allows the node to report that.
    /// Nothing shows when the node has repaired them, so the check runs again at the end.
    Damage,
}

impl Cluster {
    /// Fails the scenario if a check does not hold for a `node` that has recovered, or postpones
    /// the check if a fault may explain that.
    pub(crate) async fn confirm_checks(&self, node: &NodeHandle) {
        if !self.is_ours(node) {
            return;
        }
        let Some(provisioning) = self.app().provisioning() else {
            return;
        };
        let checks = self.inner.checks.get_or_init(|| {
            Arc::new(Checks {
                provisioning,
                inventory: self.inventory().clone(),
                timeline: self.timeline().clone(),
                journal: self.journal().clone(),
                postponed: watch::Sender::default(),
                turn: Mutex::default(),
                follower: Once::new(),
            })
        });
        let postponed = if self.supervision().may_refuse(node.name()) {
            checks.run_on_damaged(node).await
        } else {
            checks.run(node, Duration::ZERO).await
        };
        if postponed.is_some() {
            checks.follower.call_once(|| self.follow_checks(checks));
        }
        checks.set(node.name(), postponed);
    }

    /// Decides the checks that are still postponed at the end of the scenario.
    pub(crate) async fn finish_checks(&self) {
        if let Some(checks) = self.inner.checks.get() {
            checks.finish().await;
        }
    }

    /// Repeats postponed `checks` when a fault ends, and makes the next fault wait for them.
    fn follow_checks(&self, checks: &Arc<Checks>) {
        for cluster in self.all_clusters() {
            let hook: Weak<Checks> = Arc::downgrade(checks);
            cluster.hooks().add(hook);
        }
        let following = Arc::clone(checks).follow();
        self.tasks().spawn("postponed checks", following);
    }
}

impl Checks {
    /// Runs the checks of `node`, and records a failure that no fault explains. Returns a failure
    /// that a fault does explain. Failures during `recovery_time` are retried.
    async fn run(&self, node: &NodeHandle, recovery_time: Duration) -> Option<Postponed> {
        let name = node.name();
        let begun_us = self.timeline.now_us();
        let deadline = Instant::now() + recovery_time;
        let earlier_fault = self.open_excuse(name);
        let failed = loop {
            let failed = self.provisioning.failed_check(node).await?;
            if Instant::now() >= deadline {
                break failed;
            }
            sleep(RETRY_AFTER).await;
        };
        let view = self.timeline.view();
        let later_fault = view
            .during(begun_us, u64::MAX)
            .find(|fault| fault.affects(name) && fault.begin_us > begun_us)
            .map(ToString::to_string);
        if let Some(fault) = earlier_fault.or(later_fault).or(self.open_excuse(name)) {
            let excuse = Excuse::Fault(fault);
            return Some(Postponed { failed, excuse });
        }
        let check = failed.name;
        let seen = failed.seen;
        if failed.is_answered {
            let text = format!("the check {check} fails after a recovery: {name}: {seen}");
            self.journal.failed(VerdictKind::Violation, text);
        } else {
            let text = format!(
                "the check {check} gets no answer after a recovery: {name}: {seen}; if it needs longer, give it `answer_within`"
            );
            self.journal.failed(VerdictKind::Inconclusive, text);
        }
        None
    }

    /// Runs the checks of a `node` whose damaged files explain any failure.
    async fn run_on_damaged(&self, node: &NodeHandle) -> Option<Postponed> {
        let failed = self.provisioning.failed_check(node).await?;
        let excuse = Excuse::Damage;
        Some(Postponed { failed, excuse })
    }

    /// The name of an active fault that may keep the checks of `node` from holding.
    fn open_excuse(&self, node: &NodeName) -> Option<String> {
        let view = self.timeline.view();
        let fault = Excuses(&view).of(node, Symptom::Failure);
        fault.map(ToString::to_string)
    }

    /// Replaces the earlier result of `node`.
    fn set(&self, node: &NodeName, postponed: Option<Postponed>) {
        if let Some(Postponed { failed, excuse }) = &postponed {
            self.journal.note(format!(
                "the check {} of {node} is postponed because of {excuse}",
                failed.name
            ));
        }
        self.postponed.send_modify(|all| {
            all.remove(node);
            all.extend(postponed.map(|it| (node.clone(), it)));
        });
    }

    /// Repeats the postponed checks after each change, until the future is dropped.
    async fn follow(self: Arc<Self>) {
        let mut faults = self.timeline.watch();
        let mut postponed = self.postponed.subscribe();
        loop {
            self.repeat(false).await;
            // Neither channel closes, because `self` owns the senders.
            tokio::select! {
                _ = faults.changed() => {}
                _ = postponed.changed() => {}
            }
        }
    }

    /// Runs the postponed checks that no fault excuses any more. Those of nodes with damaged files
    /// run only `at_end`.
    async fn repeat(&self, at_end: bool) {
        let _turn = self.turn.lock().await;
        let mut due = Vec::new();
        for (name, postponed) in self.postponed.borrow().iter() {
            let is_damaged = matches!(postponed.excuse, Excuse::Damage);
            if (at_end || !is_damaged)
                && self.open_excuse(name).is_none()
                && let Ok(node) = self.inventory.node(name)
                && node.state.is_running()
            {
                due.push((node, is_damaged));
            }
        }
        // The application may declare how long its nodes need to notice the end of a fault.
        let recovery_time = self.timeline.view().failover.unwrap_or_default();
        let runs = due.into_iter().map(|(node, is_damaged)| async move {
            let postponed = if is_damaged {
                self.run_on_damaged(&node).await
            } else {
                self.run(&node, recovery_time).await
            };
            self.set(node.name(), postponed);
        });
        join_all(runs).await;
    }

    /// Makes the scenario `inconclusive` for each check that has still not held.
    async fn finish(&self) {
        self.repeat(true).await;
        for (node, Postponed { failed, excuse }) in self.postponed.send_replace(BTreeMap::new()) {
            let advice = match self.open_excuse(&node) {
                Some(fault) => format!("end the {fault} so that the check can run again"),
                None => format!("let {node} recover before the scenario ends"),
            };
            let text = format!(
                "the check {} has not held since {node} recovered, which {excuse} may explain; {advice}\n  last seen: {}",
                failed.name, failed.seen
            );
            self.journal.failed(VerdictKind::Inconclusive, text);
        }
    }
}

#[async_trait]
impl OperationHook for Checks {
    async fn before(&self, operation: Operation, _: &NodeName) -> Box<dyn Send> {
        // A start must not wait, since the check may need that node.
        if Impact::of(operation).disturbs() {
            self.repeat(false).await;
        }
        Box::new(())
    }
}

impl fmt::Display for Excuse {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fault(name) => write!(f, "the {name}"),
            Self::Damage => f.write_str("the damage to its files"),
        }
    }
}
