//! The invariants of a ledger: no lost final transaction, and on a chain with wallets no double spend and no overpayment.

use std::{collections::BTreeSet, time::Duration};

use trellis_chain::{BlockRef, ChainView, FinalTransaction, Mode, NodeView, TransactionSearch};
use trellis_domain::{Evidence, NodeHandle, Operation, VerdictKind};

use super::{ChainSession, Witnesses, driver::Absent};
use crate::{Needs, StepError, StepResult, error::fail_in_background};

/// How long the last check waits for the final transactions. It waits again while nodes are catching up.
const CAUGHT_UP_WITHIN: Duration = Duration::from_secs(30);
const GOAL: &str = "every node to have every final transaction";

impl ChainSession {
    /// Waits until `count` more transactions are final for any node. Those that only mint do not count, and on a chain without wallets only named ones do.
    ///
    /// # Errors
    /// As for [`ChainSession::confirm`].
    pub async fn confirm_more_finals(&self, count: u64, within: Duration) -> StepResult<Evidence> {
        let before = self.waiter().interruptible(self.now()).await??;
        let due = before.final_transactions().saturating_add(count);
        let goal = format!("{count} more transactions to be final");
        let is_reached = |view: &ChainView| view.final_transactions() >= due;
        let confirmed = self
            .confirm(Witnesses::Any, &goal, within, is_reached)
            .await;
        confirmed.map_err(|error| match self.doubt_about_named() {
            Some(doubt) if error.is_violation() => {
                StepError::inconclusive(format!("{doubt}\n{error}"))
            }
            _ => Absent::Payments.blame(self, error),
        })
    }

    /// Why Trellis may have missed final transactions, on a chain without wallets.
    fn doubt_about_named(&self) -> Option<String> {
        let seen = self.chain().latest().filter(|_| self.signer().is_err())?;
        TransactionSearch::unread(&seen.snapshot).or_else(|| {
            let sample = self.search().unconfirmed_sample()?;
            Some(format!(
                "no block has listed any transaction of the load, such as {sample}; check that the nodes accept them, which value is recorded, and what [chain] gives as `transactions`"
            ))
        })
    }

    /// Waits until each running node has each transaction that was ever final for any node, and their final blocks are on one chain. Nothing is submitted again.
    ///
    /// Transactions that become final during the wait count only up to the first block that is evidence.
    ///
    /// # Errors
    /// A missing transaction; as for [`ChainSession::confirm`]; or no final transaction before a fault, or in a block from after the last one.
    pub async fn confirm_finals_everywhere(&self, within: Duration) -> StepResult<Evidence> {
        let timeline = self.cluster().timeline().view();
        let faults = timeline.faults_apart_from_joins();
        let changed_us = faults.iter().map(|it| it.changed_us()).max().unwrap_or(0);
        let guard = &self.finality().ledger;
        let mut problem = None::<String>;
        let mut refutation = None;
        // Under load, a node that is always one block behind would never have the newest transactions.
        let mut due_up_to = None;
        let is_reached = |view: &ChainView| {
            guard.check(view, self.cluster().journal());
            let is_read = self.signer().is_ok() || TransactionSearch::unread(view).is_none();
            let has_heads = is_read && view.running().all(|it| it.current_head().is_some());
            // Blocks from before a fault become final during it, and show nothing about it.
            let newest = view.final_transactions_height();
            due_up_to = due_up_to.or(newest.filter(|_| newest > guard.height_before(changed_us)));
            let is_due = |_: &NodeView, transaction: &FinalTransaction| {
                due_up_to.is_none_or(|height| transaction.block.height <= height)
            };
            let found = loss(view, is_due).or_else(|| split(view));
            // A head that is not fetched yet does not undo what the last one showed.
            if has_heads || found.is_some() {
                refutation = found;
            }
            problem.clone_from(&refutation);
            if problem.is_none() && due_up_to.is_none() {
                let when = if changed_us == 0 {
                    ""
                } else {
                    " in a block from after the last fault"
                };
                problem = Some(format!(
                    "too little evidence: no transaction became final{when}"
                ));
            }
            problem.is_none() && has_heads
        };
        let confirmed = self.confirm(Witnesses::All, GOAL, within, is_reached).await;
        let evidence = confirmed.map_err(|error| match explained(problem, error) {
            error if refutation.is_none() && error.is_violation() => {
                explained(self.doubt_about_named(), error).with_kind(VerdictKind::Inconclusive)
            }
            error => error,
        })?;
        let last_begin_us = faults.iter().map(|it| it.begin_us).max();
        if last_begin_us.is_some() && guard.first_final_us() > last_begin_us {
            return Err(StepError::inconclusive(
                "too little evidence: no transaction was final before a fault; wait for one first, as with `1 more transaction is final within 60 seconds`",
            ));
        }
        Ok(evidence)
    }

    /// The same at the end of every scenario, for the nodes that can be expected to have a transaction. A loss is a violation.
    ///
    /// A node must keep what was final for itself. It must also get what was final for another node, unless the scenario keeps them apart.
    pub(super) async fn finish_ledger(&self) {
        let Some(last) = self.chain().latest() else {
            return;
        };
        if loss(&last.snapshot, |_, _| true).is_none() {
            return;
        }
        let (intact, connected) = (self.intact_nodes(), self.connected_nodes().await);
        let group_of = |node: &str| {
            let node = node.parse().ok()?;
            Some(self.with_registry(|it| it.group_of(&node)))
        };
        let is_due = |node: &NodeView, transaction: &FinalTransaction| {
            let can_get_from = |other: &str| {
                [&*node.name, other]
                    .iter()
                    .all(|it| connected.contains(*it))
                    && node.mode() == Some(&Mode::Online)
                    && group_of(other) == group_of(&node.name)
            };
            let mut others = transaction
                .nodes
                .iter()
                .filter(|it| intact.contains(&***it));
            intact.contains(&*node.name) && others.any(|it| *it == node.name || can_get_from(it))
        };
        let mut to_go = blocks_to_go(&last.snapshot, is_due);
        let mut problem = loss(&last.snapshot, is_due);
        loop {
            let before = to_go;
            let is_reached = |view: &ChainView| {
                let found = loss(view, is_due);
                // A head that is not fetched yet does not undo what the last one showed.
                let is_known =
                    |it: &NodeView| view.missing_finals(it).is_some() || it.failing.is_some();
                if found.is_some() || view.running().all(is_known) {
                    (problem, to_go) = (found, blocks_to_go(view, is_due));
                }
                problem.is_none()
            };
            let within = self.blocks_within(1, CAUGHT_UP_WITHIN);
            let waited = self.wait_for(Needs::Nothing, GOAL, within, is_reached);
            let (Err(error), Some(_)) = (waited.await, &problem) else {
                return;
            };
            // A node that is still catching up has lost nothing.
            if !(1..before).contains(&to_go) {
                let journal = self.cluster().journal();
                return fail_in_background(journal, &explained(problem, error));
            }
        }
    }

    /// The running managed nodes whose data no step has replaced or damaged.
    fn intact_nodes(&self) -> BTreeSet<String> {
        let running = self.running().into_iter();
        let managed = running.filter(NodeHandle::is_managed);
        let is_intact = |node: &String| {
            let mut done = self.cluster().journal().operations_on(node).into_iter();
            !done.any(|(it, _)| matches!(it, Operation::RestoreData | Operation::DamageData))
        };
        let names = managed.map(|it| it.name().to_string());
        names.filter(is_intact).collect()
    }

    /// The running nodes that have a peer; none while links are disturbed, or nodes refuse each other.
    async fn connected_nodes(&self) -> BTreeSet<String> {
        let (timeline, mut nodes) = (self.cluster().timeline().view(), BTreeSet::new());
        if self.state().has_refusals || timeline.open().any(|it| it.kind.is_of_links()) {
            return nodes;
        }
        for node in self.running() {
            let Ok(source) = self.source(&node) else {
                continue;
            };
            if source.peers().await.is_ok_and(|it| it.count > 0) {
                nodes.insert(node.name().to_string());
            }
        }
        nodes
    }

    /// Notes whether nodes refuse each other as peers, and so need not have the same transactions in the end.
    #[doc(hidden)]
    pub fn note_refusals(&self, has_refusals: bool) {
        self.state().has_refusals = has_refusals;
    }
}

/// The first final transaction that a node lacks, although it `is_due` there.
fn loss(view: &ChainView, is_due: impl Fn(&NodeView, &FinalTransaction) -> bool) -> Option<String> {
    view.running().find_map(|node| {
        let mut missing = view.missing_finals(node)?;
        missing.retain(|it| is_due(node, it));
        let FinalTransaction { id, block, nodes, .. } = missing.first()?;
        let more = match missing.len() - 1 {
            0 => String::new(),
            more => format!("; it lacks {more} more"),
        };
        Some(format!(
            "a final transaction is missing: {} was final in block {block} for {}, and is not on the chain of {}{more}",
            id.short(),
            nodes.join(", "),
            node.name
        ))
    })
}

/// The total number of blocks that the nodes must still get to reach the final transactions that are due there.
fn blocks_to_go(view: &ChainView, is_due: impl Fn(&NodeView, &FinalTransaction) -> bool) -> u64 {
    let of_node = |node: &NodeView| {
        let missing = view.missing_finals(node)?;
        let last = missing.into_iter().rfind(|it| is_due(node, it))?;
        last.block.height.checked_sub(node.current_head()?.height)
    };
    view.running().filter_map(of_node).sum()
}

/// Two nodes whose final blocks are on different branches.
fn split(view: &ChainView) -> Option<String> {
    let finals = || {
        view.running()
            .filter_map(|it| Some((it.current_final()?, &it.name)))
    };
    let (highest, one) = finals().max()?;
    let is_beside =
        |block: &BlockRef| view.graph.is_on_chain_of(&block.id, &highest.id) == Some(false);
    let (block, other) = finals().find(|it| is_beside(&it.0))?;
    Some(format!(
        "final blocks are on different branches: {highest} of {one}, and {block} of {other}"
    ))
}

/// Puts the `problem` of the last view before the `error` of a wait.
fn explained(problem: Option<String>, error: StepError) -> StepError {
    match problem {
        Some(problem) => error.with_text(format!("{problem}\n{error}")),
        None => error,
    }
}
