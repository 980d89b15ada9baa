//! Faults that are aimed at a file call of a node: its supervisor holds the node there, and the ordinary operations do the rest.

use std::{
    fmt,
    path::{Path, PathBuf},
    time::Duration,
};

use futures::future::join_all;
use parking_lot::MutexGuard;
use tokio_util::sync::CancellationToken;
use trellis_bootstrap::{CrashPoint, FileCall, PointAction, Supervisor, Syncs};
use trellis_clock::{sleep, timeout};
use trellis_domain::{NodeName, NodeState, Operation};
use trellis_macros::async_trait;

use super::{
    aimed::{AimedFault, ArmedFaults, Crash},
    file_calls::{FileCalls, Listing, shown_calls},
    interference::{TOUCHED_WITHIN, kind_of_delay},
    power::CAUSE,
};
use crate::{Cluster, ClusterSupervision, Fault, FaultKind, OperationError, restart::Restart};

/// The node does nothing meanwhile, so this only delays its end.
const POLL_EVERY: Duration = Duration::from_millis(10);

impl AimedFault {
    /// The default time for reaching a point.
    pub const WITHIN: Duration = Duration::from_secs(30);

    /// `node` crashes at `point`.
    pub fn crash(node: NodeName, point: CrashPoint, crash: Crash) -> Self {
        Self {
            crash: Some(crash),
            ..Self::new(node, point, PointAction::Crash)
        }
    }

    /// One thread of `node` waits at `point` for `delay`.
    pub fn hold(node: NodeName, point: CrashPoint, delay: Duration) -> Self {
        Self {
            delay,
            ..Self::new(node, point, PointAction::Hold)
        }
    }

    /// The syncs of `node` fail from `point` on.
    pub fn failing_disk(node: NodeName, point: CrashPoint) -> Self {
        Self::new(node, point, PointAction::FailSyncs)
    }

    /// The write of `node` at `point` fails with `ENOSPC`.
    #[doc(hidden)]
    pub fn failing_write(node: NodeName, point: CrashPoint) -> Self {
        Self::new(node, point, PointAction::FailWrite)
    }

    /// Before its crash, all calls in its data folder wait for `delay`, while its sockets work.
    #[must_use]
    pub fn after_stall(mut self, delay: Duration) -> Self {
        (self.point.action, self.delay) = (PointAction::Stall, delay);
        self
    }

    /// The node is down, and is started with the point armed.
    #[must_use]
    pub fn at_start(mut self) -> Self {
        self.starts = true;
        self
    }

    /// Sets the time for reaching the point. In a start, it begins when the node is ready.
    #[must_use]
    pub fn within(mut self, within: Duration) -> Self {
        self.within = within;
        self
    }

    /// Arms the point, and returns. It must be reached before the cluster ends.
    ///
    /// # Errors
    /// A refusal, or a node that has a point already.
    pub async fn arm(self, cluster: &Cluster) -> Result<(), OperationError> {
        self.begin(cluster).await?;
        let done = CancellationToken::new();
        let supervision = cluster.supervision();
        supervision.armed().push((self.clone(), done.clone()));
        let (name, owned) = (self.to_string(), cluster.clone());
        cluster.tasks().spawn(name, async move {
            let happened = async { self.act(&owned, self.fired(&owned).await?).await };
            if let Err(error) = happened.await {
                owned.journal().fault_failed(&error);
            }
            done.cancel();
        });
        Ok(())
    }

    fn new(node: NodeName, mut point: CrashPoint, action: PointAction) -> Self {
        point.action = action;
        Self {
            node,
            point,
            delay: Duration::ZERO,
            crash: None,
            starts: false,
            within: Self::WITHIN,
        }
    }

    fn fails_disk(&self) -> bool {
        matches!(
            self.point.action,
            PointAction::FailSyncs | PointAction::FailWrite
        )
    }

    async fn begin(&self, cluster: &Cluster) -> Result<(), OperationError> {
        let (name, point) = (&self.node, self.point.clone());
        let operation = self.crash.map_or(Operation::DisturbSyncs, Crash::operation);
        if self.starts {
            cluster.permit(name, Operation::Start)?;
        } else {
            cluster.permit(name, Operation::Kill)?;
            // Observers take their last look now, since the node cannot wait for them at the point.
            cluster.hooks().announce(Operation::Kill, name).await;
        }
        let supervision = cluster.supervision();
        let is_waiting =
            |(fault, done): &(Self, CancellationToken)| fault.node == *name && !done.is_cancelled();
        if supervision.armed().iter().any(is_waiting) {
            let problem = "it has one already; wait until that is reached";
            let action = format!("{operation} {name} at a crash point");
            return Err(OperationError::pointless(action, problem));
        }
        if self.fails_disk() {
            supervision.begin_failing_disk(name).await?;
        }
        let armed = move |it: &Supervisor| it.take_calls().and(it.arm(point));
        supervision.supervise(name, armed).await
    }

    /// The file at which the node has reached its point, if it has.
    async fn reached(&self, cluster: &Cluster) -> Result<Option<PathBuf>, OperationError> {
        let supervision = cluster.supervision();
        supervision.supervise(&self.node, Supervisor::fired).await
    }

    /// Waits without a deadline, and returns the path of the call.
    async fn fired(&self, cluster: &Cluster) -> Result<PathBuf, OperationError> {
        loop {
            if let Some(path) = self.reached(cluster).await? {
                return Ok(path);
            }
            sleep(POLL_EVERY).await;
        }
    }

    /// The same, also through the start of the node. `None` if the time is over, or the node has ended.
    async fn reach(&self, cluster: &Cluster) -> Result<Option<PathBuf>, OperationError> {
        let mut launched = None;
        if self.starts {
            let permit = cluster.permit(&self.node, Operation::Start)?;
            launched = Some((Restart::of(cluster, &permit).launch().await?, permit));
        }
        let ended = async {
            if let Some((instance, permit)) = launched {
                Restart::of(cluster, &permit).admit(instance).await?;
                cluster.tell(format!(
                    "{} is ready, and has not reached its point yet",
                    self.node
                ));
            }
            let mut nodes = cluster.inventory().watch();
            let ended = nodes.wait_for(|it| it.node(&self.node).is_ok_and(|it| it.state.is_down()));
            drop(timeout(self.within, ended).await);
            // A node may end at the first error of its disk.
            self.reached(cluster).await
        };
        tokio::select! {
            // The start must be entered before the node is killed.
            biased;
            ended = Box::pin(ended) => ended,
            fired = self.fired(cluster) => fired.map(Some),
        }
    }

    async fn act(&self, cluster: &Cluster, path: PathBuf) -> Result<(), OperationError> {
        let (name, timeline) = (&self.node, cluster.timeline());
        let place = place_of(self.point.side(), self.point.call, &path);
        // An earlier slow disk outlasts it.
        let delayed = Some(kind_of_delay(self.delay))
            .filter(|it| !self.delay.is_zero() && timeline.view().open_on(*it, name).is_none());
        if let Some(kind) = delayed {
            timeline.set(kind, name, true);
        }
        sleep(self.delay).await;
        cluster.tell(format!("{name}: reached the point {place}"));
        if self.fails_disk() {
            let text = match self.point.action {
                PointAction::FailWrite => format!("failed write of {name} to {}", path.display()),
                _ => format!("failure of the disk of {name} {place}"),
            };
            cluster.supervision().record_disk_failure(name, text);
        }
        let crashed = match self.crash {
            Some(crash) => cluster.supervision().crash_held(name, crash, &place).await,
            None => Ok(()),
        };
        let disarmed = self.disarm(cluster, Listing::Reached).await;
        if let Some(kind) = delayed {
            timeline.set(kind, name, false);
        }
        crashed.and(disarmed.map(drop))
    }

    async fn disarm(&self, cluster: &Cluster, cause: Listing) -> Result<FileCalls, OperationError> {
        let supervision = cluster.supervision();
        supervision
            .supervise(&self.node, Supervisor::disarm)
            .await?;
        supervision.record_calls(&self.node, cause).await
    }

    /// Ends a fault whose point was not reached, and returns that as an error.
    async fn give_up(&self, cluster: &Cluster, within: Duration) -> OperationError {
        let ended = async {
            let listed = self.disarm(cluster, Listing::Missed).await?;
            if self.fails_disk() {
                let repair = |it: &Supervisor| it.set_syncs(Syncs::Normal);
                cluster.supervision().supervise(&self.node, repair).await?;
                let timeline = cluster.timeline();
                timeline.set(FaultKind::FailingDisk, &self.node, false);
            }
            let when = match &cluster.node(&self.node)?.state {
                NodeState::Running => format!("within {:?}", readable::rounded(within)),
                state => format!("before it was {state}"),
            };
            Err(OperationError::Unconfirmed {
                fault: self.to_string(),
                seen: format!(
                    "the node did not get there {when}; its calls meanwhile: {}",
                    shown_calls(&listed.calls)
                ),
            })
        };
        let Err::<std::convert::Infallible, _>(error) = ended.await;
        error
    }

    /// Waits for a fault in the background, whose own task reports its errors.
    async fn await_done(
        &self,
        cluster: &Cluster,
        done: &CancellationToken,
        within: Duration,
    ) -> Result<(), OperationError> {
        if timeout(within, done.cancelled()).await.is_ok() {
            return Ok(());
        }
        if self.reached(cluster).await?.is_some() {
            done.cancelled().await;
        }
        if done.is_cancelled() {
            return Ok(());
        }
        done.cancel();
        Err(self.give_up(cluster, within).await)
    }
}

/// Such as `after it renames wal.tmp`.
fn place_of(side: &str, call: FileCall, path: &Path) -> String {
    format!("{side} it {call} {}", path.display())
}

impl Crash {
    /// Such as `kill of NODE_1`, with its `place`.
    pub(super) fn describe(self, node: &NodeName, place: Option<&str>) -> String {
        let (cause, kind) = match self {
            Self::Kill => ("kill", ""),
            Self::PowerLoss(loss) => (CAUSE, loss.qualifier()),
        };
        let place = place.map_or_default(|it| format!(" {it}"));
        format!("{cause} of {node}{kind}{place}")
    }

    fn operation(self) -> Operation {
        match self {
            Self::Kill => Operation::Kill,
            Self::PowerLoss(_) => Operation::CutPower,
        }
    }
}

impl fmt::Display for AimedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = match (self.crash, self.point.action) {
            (Some(Crash::Kill), _) => "kill",
            (Some(Crash::PowerLoss(_)), _) => "power loss",
            (None, PointAction::Hold) => "hold",
            (None, _) => "failing disk",
        };
        write!(f, "{name} of {} {}", self.node, self.point)
    }
}

#[async_trait]
impl Fault for AimedFault {
    async fn inject(&self, cluster: &Cluster) -> Result<(), OperationError> {
        self.begin(cluster).await?;
        match self.reach(cluster).await {
            Ok(Some(path)) => self.act(cluster, path).await,
            Ok(None) => Err(self.give_up(cluster, self.within).await),
            Err(error) => self.disarm(cluster, Listing::Ended).await.and(Err(error)),
        }
    }

    /// Injecting it fails unless the point is reached.
    async fn confirm(&self, _: &Cluster) -> Result<(), OperationError> {
        Ok(())
    }

    async fn heal(&self, cluster: &Cluster) -> Result<(), OperationError> {
        if self.fails_disk() {
            cluster.supervision().repair_disk(&self.node).await?;
        }
        if cluster.node(&self.node)?.state.is_down() {
            cluster.start(&self.node).await?;
        }
        Ok(())
    }
}

impl<'a> ClusterSupervision<'a> {
    /// Kills a node, or cuts its power.
    ///
    /// # Errors
    /// As for [`Cluster::kill`] and [`ClusterSupervision::cut_power`].
    pub async fn crash(self, name: &NodeName, crash: Crash) -> Result<(), OperationError> {
        match crash {
            Crash::Kill => self.cluster.kill(name).await,
            Crash::PowerLoss(loss) => self.cut_power(std::slice::from_ref(name), loss).await,
        }
    }

    /// Waits until the last fault that was [armed](AimedFault::arm) for a node has happened.
    ///
    /// # Errors
    /// There is none, or its point is not reached `within` the time.
    pub async fn await_crash_point(
        self,
        name: &NodeName,
        within: Duration,
    ) -> Result<(), OperationError> {
        let last = self.armed().iter().rfind(|it| it.0.node == *name).cloned();
        let action = || format!("wait for the crash point of {name}");
        let (fault, done) =
            last.ok_or_else(|| OperationError::pointless(action(), "it has none"))?;
        fault.await_done(self.cluster, &done, within).await
    }

    /// Lets a start wait for the armed crash of a node that still counts as running. Its clients may notice the crash first.
    pub(crate) async fn await_armed_crash(self, name: &NodeName) -> Result<(), OperationError> {
        let last = self.armed().iter().rfind(|it| it.0.node == *name).cloned();
        match last {
            Some((fault, done))
                if fault.crash.is_some() && self.cluster.node(name)?.state.is_running() =>
            {
                fault.await_done(self.cluster, &done, TOUCHED_WITHIN).await
            }
            _ => Ok(()),
        }
    }

    /// Makes it an incident if a point was armed and is never reached.
    pub(crate) async fn confirm_crash_points(self) {
        let armed = std::mem::take(&mut *self.armed());
        let awaited = armed.iter();
        let awaited =
            awaited.map(|(fault, done)| fault.await_done(self.cluster, done, TOUCHED_WITHIN));
        for error in join_all(awaited).await.into_iter().filter_map(Result::err) {
            self.cluster.journal().fault_failed(&error);
        }
    }

    /// Ends a node that its supervisor holds at this `place`.
    async fn crash_held(
        self,
        name: &NodeName,
        crash: Crash,
        place: &str,
    ) -> Result<(), OperationError> {
        let cluster = self.cluster;
        let permit = cluster.permit(name, crash.operation())?;
        let _injection = cluster.timeline().begin(permit.operation(), name);
        let control = cluster.fleet(&permit)?.control();
        let failed = OperationError::provider(&permit);
        let Crash::PowerLoss(loss) = crash else {
            control.kill(&permit).await.map_err(failed)?;
            self.record_crash(name, crash.describe(name, Some(place)));
            return cluster.record_state(&permit, Duration::ZERO, NodeState::Stopped, place);
        };
        control.freeze_writes(&permit).await.map_err(failed)?;
        self.lose_power(&permit, loss, Some(place)).await.map(drop)
    }

    fn armed(self) -> MutexGuard<'a, ArmedFaults> {
        self.state.armed.lock()
    }
}
