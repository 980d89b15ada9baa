//! Faults that change the system calls of a node: slow and failing syncs, and wrong clocks. All last across restarts.

use std::{fmt, time::Duration};

use futures::future::join_all;
use trellis_bootstrap::Interference;
use trellis_clock::{Instant, sleep};
use trellis_domain::{NodeName, Operation, VerdictKind};
use trellis_macros::async_trait;

use crate::{Cluster, ClusterSupervision, Fault, FaultKind, OperationError, PowerLoss};

/// How long a running node may take to make a call that a fault changes.
pub(super) const TOUCHED_WITHIN: Duration = Duration::from_secs(10);
const CONFIRM_EVERY: Duration = Duration::from_millis(50);
/// With syncs of this length, the queue of a correct node can outlast the time limits of its clients.
const STALLED_SYNC_MIN: Duration = Duration::from_secs(1);
const DISK_FAULTS: &[FaultKind] = &[
    FaultKind::SlowDisk,
    FaultKind::StalledDisk,
    FaultKind::FailingDisk,
];
const CLOCK_FAULTS: &[FaultKind] = &[FaultKind::WrongClock];

/// A slow disk, a failing disk, or a wrong clock. It replaces an earlier fault of the same disk or clock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CallFault {
    node: NodeName,
    kind: FaultKind,
    how: Interference,
}

/// Makes the syncs of a node fail. Healing cuts its power, which takes what those syncs did not store, and starts it with a working disk.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DiskFailure {
    fault: CallFault,
    is_repaired_first: bool,
}

impl CallFault {
    /// Each sync of the data of `node` takes `delay`.
    pub fn slow_disk(node: NodeName, delay: Duration) -> Self {
        let (kind, how) = (kind_of_delay(delay), Interference::SlowSyncs(delay));
        Self { node, kind, how }
    }

    /// Each sync of the data of `node` fails. The node may then end or panic.
    pub fn failing_disk(node: NodeName) -> Self {
        let (kind, how) = (FaultKind::FailingDisk, Interference::FailingSyncs);
        Self { node, kind, how }
    }

    /// The wall clock of `node` is ahead by `offset`.
    pub fn clock_ahead(node: NodeName, offset: Duration) -> Self {
        Self::clock(node, nanoseconds(offset))
    }

    /// The wall clock of `node` is behind by `offset`.
    pub fn clock_behind(node: NodeName, offset: Duration) -> Self {
        Self::clock(node, -nanoseconds(offset))
    }

    fn clock(node: NodeName, offset_ns: i64) -> Self {
        let (kind, how) = (FaultKind::WrongClock, Interference::ClockOffset(offset_ns));
        Self { node, kind, how }
    }
}

impl fmt::Display for CallFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {}", self.kind, self.node)
    }
}

#[async_trait]
impl Fault for CallFault {
    async fn inject(&self, cluster: &Cluster) -> Result<(), OperationError> {
        let kind = self.kind;
        let name = &self.node;
        let supervision = cluster.supervision();
        let earlier = supervision.open_among(rivals(kind), name);
        if let Some(earlier) = earlier {
            supervision.confirm_calls(earlier, name).await?;
        }
        if kind == FaultKind::WrongClock {
            supervision.require_time("set the clock of", name).await?;
        } else {
            cluster
                .hooks()
                .announce(Operation::DisturbSyncs, name)
                .await;
        }
        let node = cluster.node(name)?;
        cluster.timeline().set(kind, name, true);
        if supervision.may_crash(name) {
            supervision.expect_crashes(&node, true).await;
        }
        let changed = supervision.interfere(kind, name, self.how).await;
        let ended = if changed.is_ok() { earlier } else { Some(kind) };
        if let Some(ended) = ended.filter(|_| earlier != Some(kind)) {
            cluster.timeline().set(ended, name, false);
        }
        changed
    }

    async fn confirm(&self, cluster: &Cluster) -> Result<(), OperationError> {
        let supervision = cluster.supervision();
        supervision.confirm_calls(self.kind, &self.node).await
    }

    async fn heal(&self, cluster: &Cluster) -> Result<(), OperationError> {
        let supervision = cluster.supervision();
        supervision.end_interference(self.kind, &self.node).await
    }
}

impl DiskFailure {
    /// The fault of `node`.
    pub fn of(node: NodeName) -> Self {
        Self {
            fault: CallFault::failing_disk(node),
            is_repaired_first: false,
        }
    }

    /// Healing repairs the disk first, and lets the node work for a second before the power loss. That finds a node that repeats a failed sync.
    #[must_use]
    pub fn repaired_first(self) -> Self {
        Self {
            is_repaired_first: true,
            ..self
        }
    }
}

impl fmt::Display for DiskFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.fault.fmt(f)
    }
}

#[async_trait]
impl Fault for DiskFailure {
    async fn inject(&self, cluster: &Cluster) -> Result<(), OperationError> {
        self.fault.inject(cluster).await
    }

    async fn confirm(&self, cluster: &Cluster) -> Result<(), OperationError> {
        self.fault.confirm(cluster).await
    }

    async fn heal(&self, cluster: &Cluster) -> Result<(), OperationError> {
        let node = &self.fault.node;
        if self.is_repaired_first {
            self.fault.heal(cluster).await?;
            sleep(Duration::from_secs(1)).await;
        }
        PowerLoss::of(node.clone()).inject(cluster).await?;
        if !self.is_repaired_first {
            self.fault.heal(cluster).await?;
        }
        cluster.start(node).await.map(drop)
    }
}

impl ClusterSupervision<'_> {
    /// Confirms that the slow or failing disk of a node has had an effect, and ends that fault.
    ///
    /// # Errors
    /// No such fault, or one without an effect.
    pub async fn repair_disk(self, name: &NodeName) -> Result<(), OperationError> {
        self.confirm_and_end(DISK_FAULTS, name, "repair the disk")
            .await
    }

    /// The same for its wrong clock, which jumps to the true time.
    ///
    /// # Errors
    /// No such fault, or one without an effect.
    pub async fn correct_clock(self, name: &NodeName) -> Result<(), OperationError> {
        self.confirm_and_end(CLOCK_FAULTS, name, "correct the clock")
            .await
    }

    /// Opens the fault of a disk that a crash point will make fail.
    pub(super) async fn begin_failing_disk(self, name: &NodeName) -> Result<(), OperationError> {
        if self.open_among(DISK_FAULTS, name).is_some() {
            let action = format!("make the disk of {name} fail");
            return Err(OperationError::pointless(action, "it has a fault already"));
        }
        self.cluster
            .timeline()
            .set(FaultKind::FailingDisk, name, true);
        self.expect_crashes(&self.cluster.node(name)?, true).await;
        Ok(())
    }

    /// Makes it an incident if one of these faults was never ended, and has had no effect.
    pub(crate) async fn confirm_interferences(self) {
        let cluster = self.cluster;
        let view = cluster.timeline().view();
        let is_ours = |kind| DISK_FAULTS.contains(kind) || CLOCK_FAULTS.contains(kind);
        // The timeline also has the faults of dependencies.
        let open = view
            .open()
            .filter(|it| is_ours(&it.kind) && cluster.node(&it.nodes[0]).is_ok());
        let confirmed = join_all(open.map(|it| self.confirm_calls(it.kind, &it.nodes[0]))).await;
        for error in confirmed.into_iter().filter_map(Result::err) {
            cluster.journal().fault_failed(&error);
        }
    }

    async fn confirm_and_end(
        self,
        kinds: &[FaultKind],
        name: &NodeName,
        action: &str,
    ) -> Result<(), OperationError> {
        let lacking =
            || OperationError::pointless(format!("{action} of {name}"), "it has no fault");
        let kind = self.open_among(kinds, name).ok_or_else(lacking)?;
        let confirmed = self.confirm_calls(kind, name).await;
        self.end_interference(kind, name).await.and(confirmed)
    }

    fn open_among(self, kinds: &[FaultKind], name: &NodeName) -> Option<FaultKind> {
        let view = self.cluster.timeline().view();
        let is_open = |kind: &FaultKind| view.open_on(*kind, name).is_some();
        kinds.iter().copied().find(is_open)
    }

    async fn end_interference(
        self,
        kind: FaultKind,
        name: &NodeName,
    ) -> Result<(), OperationError> {
        let normal = match kind {
            FaultKind::WrongClock => Interference::ClockOffset(0),
            _ => Interference::NormalSyncs,
        };
        self.interfere(kind, name, normal).await?;
        self.cluster.timeline().set(kind, name, false);
        Ok(())
    }

    async fn interfere(
        self,
        kind: FaultKind,
        name: &NodeName,
        how: Interference,
    ) -> Result<(), OperationError> {
        let cluster = self.cluster;
        let (permit, begun) = (cluster.permit(name, operation(kind))?, Instant::now());
        let control = cluster.fleet(&permit)?.control();
        let changed = control.interfere(&permit, how).await;
        changed.map_err(OperationError::provider(&permit))?;
        if let (Interference::ClockOffset(offset_ns), Some(hooks)) = (how, cluster.app().hooks()) {
            hooks.clock_set(name, offset_ns);
        }
        cluster.record_operation(&permit, begun.elapsed(), &describe(how));
        Ok(())
    }

    /// Refuses an `action` from which a running node could not recover, or that it would not notice, for lack of a time server.
    pub(crate) async fn require_time(
        self,
        action: &str,
        name: &NodeName,
    ) -> Result<(), OperationError> {
        let deadline = Instant::now() + TOUCHED_WITHIN;
        let hooks = self.cluster.app().hooks();
        while let Some(problem) = hooks.and_then(|it| it.lack_of_time(name)) {
            let node = self.cluster.node(name)?;
            if !node.is_managed() || !node.state.is_running() {
                break;
            }
            if Instant::now() >= deadline {
                return Err(OperationError::Request {
                    action: format!("{action} {name}"),
                    problem,
                    kind: VerdictKind::Environment,
                });
            }
            sleep(CONFIRM_EVERY).await;
        }
        Ok(())
    }

    /// Waits while the node runs, since many systems sync only every second or so.
    async fn confirm_calls(self, kind: FaultKind, name: &NodeName) -> Result<(), OperationError> {
        let cluster = self.cluster;
        let permit = cluster.permit(name, operation(kind))?;
        let control = cluster.fleet(&permit)?.control();
        let deadline = Instant::now() + TOUCHED_WITHIN;
        loop {
            let is_last = Instant::now() >= deadline || !cluster.node(name)?.state.is_running();
            let count = control.changed_calls(&permit).await;
            let hooks = cluster.app().hooks();
            let has_old_time =
                kind == FaultKind::WrongClock && hooks.is_some_and(|it| it.has_old_time(name));
            if count.map_err(OperationError::provider(&permit))? > 0 && !has_old_time {
                return Ok(());
            }
            if is_last {
                break;
            }
            sleep(CONFIRM_EVERY).await;
        }
        let seen = match kind {
            FaultKind::WrongClock => "the node did not read its wall clock meanwhile",
            _ => {
                "the node did not sync its data meanwhile; write during the fault, and configure the node to call fsync"
            }
        };
        Err(OperationError::Unconfirmed {
            fault: format!("{kind} of {name}"),
            seen: seen.to_owned(),
        })
    }
}

/// The kinds of which a node can have only one together with `kind`.
fn rivals(kind: FaultKind) -> &'static [FaultKind] {
    match kind {
        FaultKind::WrongClock => CLOCK_FAULTS,
        _ => DISK_FAULTS,
    }
}

pub(super) fn kind_of_delay(delay: Duration) -> FaultKind {
    if delay < STALLED_SYNC_MIN {
        FaultKind::SlowDisk
    } else {
        FaultKind::StalledDisk
    }
}

fn operation(kind: FaultKind) -> Operation {
    match kind {
        FaultKind::WrongClock => Operation::SetClock,
        _ => Operation::DisturbSyncs,
    }
}

fn describe(how: Interference) -> String {
    match how {
        Interference::SlowSyncs(delay) => format!("each takes {delay:?}"),
        Interference::FailingSyncs => "each fails".to_owned(),
        Interference::ClockOffset(offset_ns) if offset_ns != 0 => {
            let offset = humantime::format_duration(Duration::from_nanos(offset_ns.unsigned_abs()));
            let side = if offset_ns > 0 { "ahead" } else { "behind" };
            format!("{offset} {side}")
        }
        _ => "normal".to_owned(),
    }
}

/// The backend refuses an offset that is this large.
fn nanoseconds(offset: Duration) -> i64 {
    i64::try_from(offset.as_nanos()).unwrap_or(i64::MAX)
}
