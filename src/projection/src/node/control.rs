//! The control loop of a node: it derives from the plans and the live members of the group which generations and shards the node keeps.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use tokio::{
    sync::oneshot,
    time::{Instant, MissedTickBehavior, interval, timeout},
};

use super::{
    Node, NodeState, Role,
    members::{ANNOUNCED_EVERY, MEMBER_PREFIX, Member, PRUNED_AFTER, owners},
    pending::PendingPlans,
    reading::Readers,
};
use crate::{
    decisions::{GenerationState, ViewPlan},
    fold::{Assignment, Input},
    manifest::Projection,
    program::Program,
    shards::{ShardId, ShardSet},
    stream::StreamError,
    types::{ViewTable, ViewType},
};

/// The interval of the control loop.
const INTERVAL: Duration = Duration::from_millis(100);
/// How long a stopping node tries to announce that.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(1);

/// The state of the control loop.
#[derive(Default)]
struct LoopState {
    readers: Readers,
    /// The last assignment of the fold thread.
    assigned: Vec<(ViewTable, Role, ShardSet, u64, usize)>,
    announced: Option<(Instant, Member)>,
    /// When to try the stream again after a failure.
    retry_at: Option<Instant>,
    programs: BTreeMap<String, Arc<Program>>,
    pending: PendingPlans,
    /// Whether the node waits because it cannot follow the bucket.
    is_held: bool,
}

impl Node {
    /// Runs the control loop until the node is stopped.
    pub(super) async fn run_control_loop(self: Arc<Self>, pending: PendingPlans) {
        let mut state = LoopState {
            pending,
            ..LoopState::default()
        };
        let mut ticks = interval(INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut entries = self.bucket.entries();
        loop {
            tokio::select! {
                () = self.stop.cancelled() => break,
                _ = ticks.tick() => {}
                _ = entries.changed() => {}
                () = self.changed.notified() => {}
                ended = state.readers.ended(), if !state.readers.is_empty() => {
                    if let Some((feed, error)) = ended {
                        self.handle_feed_error(&mut state, feed, &error);
                    }
                }
            }
            self.members.send_replace(self.live_members());
            self.announce(&mut state).await;
            let followed = self.follow_plans(&mut state).await;
            self.hold(&mut state, followed.err());
            self.attach(&mut state).await;
        }
        // Other nodes send no more queries here, and take over the shards if this node does not return.
        let leaving = Member {
            holds: BTreeMap::new(),
            ..self.announcement()
        };
        let _ = timeout(LEAVE_TIMEOUT, self.bucket.put(&self.key(), &leaving)).await;
        state.readers.end().await;
    }

    /// Updates the plans and the assignment. The error is the reason why the node must wait.
    async fn follow_plans(&self, state: &mut LoopState) -> Result<(), String> {
        if let Some(refusal) = self.bucket.refusal() {
            return Err(refusal);
        }
        // Until the watcher has shown this announcement, other nodes may be unknown.
        if !self.bucket.entries().borrow().contains_key(&self.key()) {
            return Ok(());
        }
        self.publish_pending(&mut state.pending).await?;
        if state.pending.is_empty() {
            self.plan().await;
            self.assign(state);
        }
        Ok(())
    }

    /// Shows the node as waiting for as long as there is a `reason`.
    fn hold(&self, state: &mut LoopState, reason: Option<String>) {
        let was_held = std::mem::replace(&mut state.is_held, reason.is_some());
        let next = match reason {
            Some(reason) => NodeState::Waiting { reason },
            None if !was_held => return,
            None if state.readers.is_empty() => NodeState::Starting,
            None => NodeState::Running,
        };
        self.status.send_if_modified(|status| {
            let is_new = status.state != next;
            if is_new && let NodeState::Waiting { reason } = &next {
                tracing::error!(reason, "cannot follow the decisions of the group");
            }
            status.state = next;
            is_new
        });
    }

    fn handle_feed_error(&self, state: &mut LoopState, feed: u64, error: &StreamError) {
        self.fold.send(Input::Detach(feed));
        if let StreamError::Interrupted(how) = error {
            state.retry_at = Some(Instant::now() + INTERVAL);
            tracing::info!(reason = how.name(), "subscribing again");
            self.status
                .send_modify(|status| *status.restarts.entry(*how).or_default() += 1);
        } else {
            self.retry_later(state, error);
        }
    }

    fn retry_later(&self, state: &mut LoopState, error: &StreamError) {
        const RETRY_INTERVAL: Duration = Duration::from_millis(500);
        state.retry_at = Some(Instant::now() + RETRY_INTERVAL);
        let reason = readable::in_one_line(error);
        let waiting = NodeState::Waiting {
            reason: reason.clone(),
        };
        self.status.send_if_modified(|status| {
            let is_new = status.state != waiting;
            if is_new {
                tracing::warn!(reason, "waiting for the stream");
                status.state = waiting;
            }
            is_new
        });
    }

    /// Announces the shards of this node after each change and every [`ANNOUNCED_EVERY`], and refreshes the last sequence of the stream.
    async fn announce(&self, state: &mut LoopState) {
        let member = self.announcement();
        let is_announced = state.announced.as_ref().is_some_and(|(when, announced)| {
            *announced == member && when.elapsed() < ANNOUNCED_EVERY
        });
        if is_announced {
            return;
        }
        let connection = self.stream.connected();
        let connected = connection.is_ok();
        if let Err(error @ StreamError::Refused { .. }) = &connection {
            self.retry_later(state, error);
        }
        if connected {
            match self.bucket.put(&self.key(), &member).await {
                Ok(()) => state.announced = Some((Instant::now(), member)),
                Err(error) => tracing::debug!(%error, "cannot announce this node"),
            }
            self.prune_members().await;
        }
        let facts = self.stream.facts(&[].into()).await;
        self.status.send_modify(|status| {
            status.connected = connected;
            if let Ok(facts) = &facts {
                status.record(facts);
            }
        });
    }

    async fn prune_members(&self) {
        let entries = self.bucket.entries().borrow().clone();
        let silent = entries.iter().find(|(key, entry)| {
            key.starts_with(MEMBER_PREFIX) && entry.seen.elapsed() > PRUNED_AFTER
        });
        if let Some((key, _)) = silent
            && let Err(error) = self.bucket.remove(key).await
        {
            tracing::debug!(%error, key, "cannot remove a member");
        }
    }

    /// Sends the assignment to the fold thread, if it has changed.
    fn assign(&self, state: &mut LoopState) {
        let plans = self.plans();
        let shards = self.shards(&plans);
        let mut wanted = Vec::new();
        for declared in self.manifest.projections() {
            let view_type = &declared.table.view_type;
            let Some((plan, _)) = plans.get(view_type) else {
                return;
            };
            let dropped = Arc::new(plan.dropped.clone());
            for (number, generation) in &plan.generations {
                let role = match generation.state {
                    _ if *number == plan.served => Role::Served,
                    GenerationState::Kept => Role::New,
                    GenerationState::Old { .. } => Role::Old,
                    GenerationState::Retired => continue,
                };
                let known = state.programs.get(&generation.hash).cloned();
                let program = match known.map_or_else(|| generation.program.compile(), Ok) {
                    Ok(program) => program,
                    Err(error) => {
                        tracing::error!(%view_type, number, %error, "cannot compile the program of the plan");
                        continue;
                    }
                };
                state
                    .programs
                    .insert(generation.hash.clone(), Arc::clone(&program));
                wanted.push(Assignment {
                    projection: Projection {
                        table: ViewTable::new(view_type, *number),
                        program,
                        text: generation.program.clone(),
                        policy: generation.policy,
                    },
                    role,
                    shards,
                    from: generation.from,
                    gap: plan.gap,
                    dropped: Arc::clone(&dropped),
                });
            }
        }
        self.add_checks(&mut wanted);
        let essence = |one: &Assignment| {
            let table = one.projection.table.clone();
            (table, one.role, one.shards, one.gap, one.dropped.len())
        };
        let assigned: Vec<_> = wanted.iter().map(essence).collect();
        if state.assigned != assigned {
            state.assigned = assigned;
            self.fold.send(Input::Assign(wanted));
        }
    }

    /// The shards that this node keeps: those assigned to it, and those that it still has while the assigned nodes catch up.
    fn shards(&self, plans: &BTreeMap<ViewType, (ViewPlan, u64)>) -> ShardSet {
        let members = self.members.borrow();
        let copies = self.settings.copies as usize;
        let served = self.manifest.projections().iter().filter_map(|declared| {
            let view_type = &declared.table.view_type;
            Some(ViewTable::new(view_type, plans.get(view_type)?.0.served))
        });
        let served: Vec<_> = served.collect();
        let own = served
            .iter()
            .map(|table| members[self.id()].held(table).complete);
        let own: ShardSet = own.collect();
        let keeps = |shard: &ShardId| {
            let owners = owners(&members, *shard, copies);
            let has_caught_up = |id: &&String| {
                let mut held = served.iter().map(|table| members[*id].held(table));
                held.all(|held| held.caught_up.contains(*shard))
            };
            owners.iter().any(|id| *id == self.id())
                || own.contains(*shard) && !owners.iter().all(has_caught_up)
        };
        ShardSet::ALL.iter().filter(keeps).collect()
    }

    /// Subscribes for generations that are not read yet, after checking the stream.
    async fn attach(self: &Arc<Self>, state: &mut LoopState) {
        let is_waiting = state.retry_at.is_some_and(|until| Instant::now() < until);
        if is_waiting || !self.status.borrow().attach {
            return;
        }
        let mut checkpoints = self.head_starts.clone();
        checkpoints.extend(self.status.borrow().generations.iter().map(|it| it.folded));
        let facts = match self.stream.facts(&checkpoints).await {
            Ok(facts) => facts,
            Err(error) => return self.retry_later(state, &error),
        };
        state.retry_at = None;
        self.status.send_modify(|status| status.record(&facts));
        let (answer, answered) = oneshot::channel();
        self.fold.send(Input::Attach(facts, answer));
        if let Ok(feeds) = answered.await {
            state.readers.read(self, feeds);
        }
    }
}
