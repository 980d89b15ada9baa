//! Whether a workload has delivered its load: its successes against the failures that no fault explains.

use std::{
    collections::VecDeque,
    convert::Infallible,
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use tokio::time::Instant;
use trellis_domain::{NodeInventory, NodeState};
use trellis_report::ClusterEvent;
use trellis_runtime::Journal;

use crate::{Context, share::Share};

/// How long a fault explains failures after its nodes are ready again; the others may still have to notice that.
const RECOVERY: Duration = Duration::from_secs(1);
/// How long the times of failures are kept. An operation is reported when it has ended, and explains the failures since its start.
const LOOKBACK: Duration = Duration::from_mins(1);
/// The precision of these times.
const BUCKET: Duration = Duration::from_millis(100);

/// The successes and failures of one workload, in a unit of its choice.
///
/// A fault on any node explains all failures meanwhile, because the other nodes may depend on it.
#[derive(Debug, Default)]
pub(super) struct Delivery(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    succeeded: u64,
    unexplained: u64,
    /// The latest unexplained failures, with the start of their bucket.
    recent: VecDeque<(Instant, u64)>,
    is_disturbed: bool,
    /// When the last fault stopped explaining failures.
    recovered: Option<Instant>,
}

impl Delivery {
    /// Runs `work`, and follows the faults of the cluster meanwhile.
    pub(super) async fn during<T>(&self, context: &Context, work: impl Future<Output = T>) -> T {
        tokio::select! {
            biased;
            never = self.follow(context) => match never {},
            done = work => done,
        }
    }

    pub(super) fn succeed(&self, amount: u64) {
        self.state().succeeded += amount;
    }

    /// Adds a failure of something that began, or was due, at `since`.
    pub(super) fn fail(&self, amount: u64, since: Instant) {
        let (mut state, now) = (self.state(), Instant::now());
        if state.is_disturbed || state.recovered.is_some_and(|recovered| since <= recovered) {
            return;
        }
        state.unexplained += amount;
        match state.recent.back_mut() {
            Some((start, sum)) if now - *start < BUCKET => *sum += amount,
            _ => state.recent.push_back((now, amount)),
        }
        while state.recent.front().is_some_and(|it| now - it.0 > LOOKBACK) {
            state.recent.pop_front();
        }
    }

    /// Adds the time from `since` until now, and moves `since` there.
    ///
    /// For clients that wait for each answer: they make few attempts while the system hangs, so a count would hide that.
    pub(super) fn spend(&self, since: &mut Instant, has_succeeded: bool) {
        let begun = std::mem::replace(since, Instant::now());
        let micros = u64::try_from((*since - begun).as_micros()).unwrap_or(u64::MAX);
        if has_succeeded {
            self.succeed(micros);
        } else {
            self.fail(micros, begun);
        }
    }

    pub(super) fn is_met(&self, share: Share) -> bool {
        self.state().is_met(share, 0, 0)
    }

    /// Whether [`Delivery::is_met`] is the same however the `waiting` operations end.
    pub(super) fn is_certain(&self, share: Share, waiting: u64) -> bool {
        let state = self.state();
        let failures = if state.is_disturbed { 0 } else { waiting };
        state.is_met(share, waiting, 0) == state.is_met(share, 0, failures)
    }

    /// A fault has been active for `since_ago`, and still is if `continues`.
    fn disturb(&self, since_ago: Duration, continues: bool) {
        let (mut state, now) = (self.state(), Instant::now());
        while let Some(&(start, amount)) = state.recent.back()
            && now - start < since_ago + BUCKET
        {
            state.unexplained -= amount;
            state.recent.pop_back();
        }
        state.is_disturbed = continues;
        state.recovered = Some(now + RECOVERY);
    }

    /// Steps change the inventory, and workloads that end or pause nodes also hold a lease.
    async fn follow(&self, context: &Context) -> Infallible {
        let mut inventory = context.cluster.inventory().watch();
        let mut leases = context.arbiter.active();
        let mut network = context.cluster.network_faults();
        let mut operations = Operations::new(context.cluster.journal());
        let mut has_changed = false;
        loop {
            let has_lease = *leases.borrow_and_update() > 0;
            // A slow or lossy link should still carry the load.
            let has_cut = network
                .borrow_and_update()
                .iter()
                .any(|it| it.impairment().is_none());
            let continues =
                has_lease || has_cut || has_disturbed_node(&inventory.borrow_and_update());
            if continues || has_changed {
                self.disturb(operations.longest_new(), continues);
            }
            let changed = tokio::select! {
                changed = inventory.changed() => changed.map(|()| true),
                changed = leases.changed() => changed.map(|()| true),
                // A cluster without a network for faults has no sender.
                Ok(()) = network.changed() => Ok(has_cut),
            };
            has_changed = changed.expect("the context owns both senders");
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    fn is_met(&self, share: Share, more_successes: u64, more_failures: u64) -> bool {
        let succeeded = self.succeeded + more_successes;
        share.is_met(succeeded, succeeded + self.unexplained + more_failures)
    }
}

/// A borrowed node that was never reachable is no fault.
fn has_disturbed_node(inventory: &NodeInventory) -> bool {
    let mut nodes = inventory.nodes();
    nodes.any(|node| !matches!(node.state, NodeState::Running | NodeState::Unreachable))
}

/// The operations in a journal. A node that is being stopped refuses requests long before its state changes.
struct Operations<'a> {
    journal: &'a Journal,
    /// The time of the last entry that was read.
    read: Option<Duration>,
}

impl<'a> Operations<'a> {
    fn new(journal: &'a Journal) -> Self {
        let read = journal.entries().last().map(|entry| entry.at);
        Self { journal, read }
    }

    /// The longest duration of the operations since the last call.
    fn longest_new(&mut self) -> Duration {
        let entries = self.journal.entries();
        let read = std::mem::replace(&mut self.read, entries.last().map(|entry| entry.at));
        let new = entries.iter().filter(|entry| Some(entry.at) > read);
        let durations = new.filter_map(|entry| match entry.event {
            ClusterEvent::Operation { duration_us, .. } => Some(duration_us),
            _ => None,
        });
        Duration::from_micros(durations.max().unwrap_or(0))
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::advance;

    use super::*;

    fn ms(millis: u64) -> Duration {
        Duration::from_millis(millis)
    }

    #[tokio::test(start_paused = true)]
    async fn half_of_the_load_must_succeed() {
        let delivery = Delivery::default();
        delivery.succeed(3);
        delivery.fail(3, Instant::now());
        assert!(delivery.is_met(Share::HALF));
        delivery.fail(1, Instant::now());
        assert!(!delivery.is_met(Share::HALF));
        assert!(delivery.is_met(Share::from_percent(40.0)));
    }

    #[tokio::test(start_paused = true)]
    async fn a_fault_explains_what_began_before_the_recovery() {
        let delivery = Delivery::default();
        delivery.disturb(Duration::ZERO, true);
        advance(ms(9_000)).await;
        delivery.fail(1, Instant::now());
        delivery.disturb(Duration::ZERO, false);
        let recovered = Instant::now() + RECOVERY;
        advance(ms(9_000)).await;
        delivery.fail(10, recovered);
        delivery.fail(100, recovered + ms(1));
        assert_eq!(delivery.state().unexplained, 100);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_operation_explains_the_failures_since_its_start_only() {
        let delivery = Delivery::default();
        for amount in [1, 10, 100] {
            delivery.fail(amount, Instant::now());
            advance(ms(50)).await;
            delivery.fail(amount, Instant::now());
            advance(ms(950)).await;
        }
        delivery.disturb(ms(1_960), true);
        assert_eq!(delivery.state().unexplained, 2);
    }

    #[tokio::test(start_paused = true)]
    async fn old_failures_count_without_their_times() {
        let delivery = Delivery::default();
        for _ in 0..2_000 {
            delivery.fail(1, Instant::now());
            advance(ms(50)).await;
        }
        let state = delivery.state();
        assert_eq!((state.unexplained, state.recent.len()), (2_000, 600));
    }

    #[tokio::test(start_paused = true)]
    async fn one_long_failure_outweighs_many_quick_successes() {
        let (delivery, mut since) = (Delivery::default(), Instant::now());
        for (took, has_succeeded) in [(1, true); 100].into_iter().chain([(100, false)]) {
            advance(ms(took)).await;
            delivery.spend(&mut since, has_succeeded);
        }
        assert!(delivery.is_met(Share::HALF));
        advance(ms(1)).await;
        delivery.spend(&mut since, false);
        assert!(!delivery.is_met(Share::HALF));
    }

    #[tokio::test(start_paused = true)]
    async fn waiting_operations_matter_while_they_can_change_the_result() {
        let delivery = Delivery::default();
        delivery.succeed(2);
        assert!(delivery.is_certain(Share::HALF, 2));
        assert!(!delivery.is_certain(Share::HALF, 3));
        delivery.fail(5, Instant::now());
        assert!(delivery.is_certain(Share::HALF, 2));
        assert!(!delivery.is_certain(Share::HALF, 3));
        delivery.disturb(ms(1), true);
        assert!(delivery.is_certain(Share::HALF, 1_000));
    }

    #[test]
    fn each_operation_is_read_once() {
        let journal = Journal::default();
        let stop = |duration_us| {
            journal.record(ClusterEvent::Operation {
                operation: "stop".to_owned(),
                node: "A".parse().unwrap(),
                duration_us,
                result: String::new(),
            });
        };
        stop(9_000);
        let mut operations = Operations::new(&journal);
        stop(2_000);
        stop(1_000);
        assert_eq!(operations.longest_new(), ms(2));
        assert_eq!(operations.longest_new(), Duration::ZERO);
    }
}
