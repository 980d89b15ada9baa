//! The claim that nodes stay synced.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use thiserror::Error;
use trellis_clock::{Instant, timeout};
use trellis_domain::{Evidence, InvariantMonitor, Lapse, Sighting};

use super::{
    LocalState, LocalStatus, NoTarget, PeerState, SYNCED_WITHIN, SyncProgress, SyncVerdict,
    SyncView, SyncWatch, Verdict, standing::LAG,
};

/// For how long the peers may neither confirm nor refute a node. Most quotas are renewed each minute.
const UNCONFIRMED_MAX: Duration = Duration::from_secs(90);
/// For how long a node may be on another branch while the chain goes on. Competing blocks are usual on many chains.
const FORKED_MAX: Duration = Duration::from_secs(10);
/// The least time that a node has to catch up after a fault, unless the application declares another.
const RECOVERY: Duration = Duration::from_secs(15);

/// The last fault that keeps a node from following the chain.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Excuse {
    /// When it began.
    pub began: Instant,
    /// `None` while it lasts.
    pub ended: Option<Instant>,
}

/// Why nodes were not seen to be synced.
#[derive(Clone, Debug, Error)]
#[error("{text}")]
pub struct SyncLapse {
    /// The kind of the reason.
    pub cause: LapseCause,
    /// The reason, with what was seen.
    pub text: String,
}

/// The kinds of a [`SyncLapse`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LapseCause {
    /// A node has fallen behind, or left the chain.
    Left,
    /// A node is on another network.
    OtherNetwork,
    /// A node does not answer.
    Silent,
    /// The peers neither confirm nor refute a node.
    Unconfirmed,
    /// The observation has ended.
    Ended,
}

type Excuses = Box<dyn Fn(&str) -> Option<Excuse> + Send + Sync>;

/// Checks that all local nodes of a [`SyncWatch`] stay synced, except while a fault excuses them.
pub struct SyncInvariant {
    watch: SyncWatch,
    excuses: Excuses,
    silence_max: Duration,
    recovery: Duration,
    begun: Instant,
    /// Its first question. Earlier snapshots tell nothing about its time.
    since: u64,
    nodes: BTreeMap<Arc<str>, Watched>,
    /// The number of snapshots in which each node was synced, or each peer had the target.
    samples: BTreeMap<Arc<str>, u64>,
}

struct Watched {
    answers: InvariantMonitor,
    confirmations: InvariantMonitor,
    /// Since when it is on another branch, and the height of the target then.
    forked: Option<(Instant, u64)>,
    recovery: Option<Recovery>,
    /// The start of a node that came later, which must catch up as after a fault.
    joined: Option<Excuse>,
}

/// A period after the fault that `ended`.
struct Recovery {
    ended: Instant,
    until: Instant,
    /// The lag that the node must be below by then: the highest of the first period, or that at the end of the last one.
    mark: u64,
    is_first: bool,
}

impl SyncInvariant {
    /// A claim about the nodes of `watch`, each of which may be silent for `silence_max`. `excuses` gets the name of a node.
    pub fn new(
        watch: SyncWatch,
        silence_max: Duration,
        excuses: impl Fn(&str) -> Option<Excuse> + Send + Sync + 'static,
    ) -> Self {
        Self {
            watch,
            excuses: Box::new(excuses),
            silence_max,
            recovery: RECOVERY,
            begun: Instant::now(),
            since: u64::MAX,
            nodes: BTreeMap::new(),
            samples: BTreeMap::new(),
        }
    }

    /// Sets the least time that a node has to catch up after a fault.
    #[must_use]
    pub fn with_recovery(self, recovery: Duration) -> Self {
        Self { recovery, ..self }
    }

    /// Checks the claim until the peers have confirmed anew each node without a lasting fault. It belongs at the beginning and at the end.
    ///
    /// Returns what was compared, if all nodes were.
    ///
    /// # Errors
    /// The claim is false, or unknown for too long.
    pub async fn confirm(
        &mut self,
        report: impl FnMut(&SyncProgress),
    ) -> Result<Option<String>, SyncLapse> {
        let watch = self.watch.clone();
        let question = watch.observer.ask(SYNCED_WITHIN);
        self.since = self.since.min(question);
        let check = |view: &SyncView| {
            if let Err(lapse) = self.advance(view) {
                return Some(Err(lapse));
            }
            let is_down = |name| (self.excuses)(name).is_some_and(|it| it.ended.is_none());
            let mut locals = view.locals.iter();
            let is_confirmed = locals.all(|it| it.state.is_synced() || is_down(&it.name));
            let passed = view.conclusion.as_ref().filter(|it| !it.report.timed_out);
            (view.question >= question && is_confirmed)
                .then(|| Ok(passed.map(|it| it.text.clone())))
        };
        if let Ok(followed) = timeout(SYNCED_WITHIN, watch.follow(question, report, check)).await {
            return followed?;
        }
        let last = watch.observation().latest();
        let last = last.as_ref().map(|it| &it.snapshot.progress.verdict);
        let seen = last.map_or_default(ToString::to_string);
        Err(SyncLapse {
            cause: match last {
                Some(last) if last.verdict == Verdict::Forked => LapseCause::Left,
                _ => LapseCause::Unconfirmed,
            },
            text: format!("the nodes were not confirmed for {SYNCED_WITHIN:?}: {seen}"),
        })
    }

    /// Checks the claim until it fails.
    ///
    /// # Cancel safety
    /// Dropping it loses nothing.
    pub async fn breached(&mut self, report: impl FnMut(&SyncProgress)) -> SyncLapse {
        let watch = self.watch.clone();
        let lapse = watch.follow(self.since, report, |view| self.advance(view).err());
        lapse.await.unwrap_or_else(|ended| ended)
    }

    /// The nodes that were seen to be synced, and the peers that agreed.
    ///
    /// # Errors
    /// No node was ever synced.
    pub fn evidence(&self) -> Result<Evidence, SyncLapse> {
        let samples = self.samples.iter().map(|(name, count)| (name, *count));
        let evidence = Evidence::of_answers(samples, self.begun.elapsed());
        let evidence = evidence.map_err(|_| SyncLapse {
            cause: LapseCause::Unconfirmed,
            text: "no node was seen to be synced, since none ran without a fault".to_owned(),
        })?;
        let unseen = self
            .nodes
            .keys()
            .filter(|it| !self.samples.contains_key(*it));
        Ok(unseen.fold(evidence, |all, it| all.leaving_out(it, "under a fault")))
    }

    fn advance(&mut self, view: &SyncView) -> Result<(), SyncLapse> {
        if view.question < self.since {
            return Ok(());
        }
        let seen = &view.progress.verdict;
        let lapse = |cause, text: String| SyncLapse { cause, text };
        match seen.verdict {
            Verdict::OtherNetwork { .. } => {
                return Err(lapse(LapseCause::OtherNetwork, seen.to_string()));
            }
            Verdict::NoTarget(NoTarget::Stalled { .. } | NoTarget::NoPeers) => {
                return Err(lapse(LapseCause::Unconfirmed, seen.to_string()));
            }
            _ => {}
        }
        let is_late = !self.nodes.is_empty();
        for local in &seen.locals {
            let node = self.nodes.entry(Arc::clone(&local.name));
            node.or_insert_with(|| Watched::new(self.silence_max, is_late));
        }
        for (name, node) in &mut self.nodes {
            let local = seen.locals.iter().find(|it| it.name == *name);
            let excuse = (self.excuses)(name).or(node.joined);
            let mut is_excused =
                |local| excuse.is_some_and(|it| node.is_excused(local, it, self.recovery));
            let (answer, confirmation) = match local {
                Some(local) if !is_excused(local) => node.sightings(local, seen),
                _ => (Sighting::Excused, Sighting::Excused),
            };
            let now = Instant::now().into_std();
            let answered = node.answers.advance(now, answer);
            // A gap in which no poll has ended does not name its node.
            answered.map_err(|gap| lapse(LapseCause::Silent, format!("{name}: {gap}")))?;
            let confirmed = node.confirmations.advance(now, confirmation);
            confirmed.map_err(|failure| match failure {
                Lapse::Breach => {
                    let text = format!("{name} did not stay synced: {seen}");
                    lapse(LapseCause::Left, text)
                }
                gap @ Lapse::Gap { .. } => lapse(LapseCause::Unconfirmed, gap.to_string()),
            })?;
        }
        let synced = seen.locals.iter().filter(|it| it.state.is_synced());
        let mut names: Vec<&Arc<str>> = synced.map(|it| &it.name).collect();
        if !names.is_empty() {
            let agreeing = seen.peers.iter().filter(|it| it.state == PeerState::Agrees);
            names.extend(agreeing.map(|it| &it.name));
        }
        for name in names {
            *self.samples.entry(Arc::clone(name)).or_default() += 1;
        }
        Ok(())
    }
}

impl Watched {
    fn new(silence_max: Duration, has_joined: bool) -> Self {
        let began = Instant::now();
        let now = began.into_std();
        Self {
            answers: InvariantMonitor::new(silence_max, now),
            confirmations: InvariantMonitor::new(UNCONFIRMED_MAX, now),
            forked: None,
            recovery: None,
            joined: has_joined.then_some(Excuse {
                began,
                ended: Some(began),
            }),
        }
    }

    /// Whether the node answers, and whether it is synced.
    fn sightings(&mut self, local: &LocalStatus, seen: &SyncVerdict) -> (Sighting, Sighting) {
        let has_left = self.has_left(local, seen);
        let confirmation = match &local.state {
            LocalState::Unreachable { why } => {
                let silence = Sighting::silence_of(&format!("{} ({why})", local.name));
                return (silence, Sighting::Excused);
            }
            state if state.is_synced() => Sighting::True,
            _ if local.is_late || has_left => Sighting::False,
            // The next blocks decide.
            LocalState::Forked { .. } => Sighting::Excused,
            _ if local.awaits_block => Sighting::Excused,
            _ => Sighting::Unknown(seen.to_string()),
        };
        (Sighting::True, confirmation)
    }

    /// Whether the node stays on another branch, although the chain goes on.
    fn has_left(&mut self, local: &LocalStatus, seen: &SyncVerdict) -> bool {
        let is_forked = matches!(local.state, LocalState::Forked { .. });
        let Some(target) = seen.target.filter(|_| is_forked) else {
            self.forked.take_if(|_| local.state.is_synced());
            return false;
        };
        let (since, height) = *self.forked.get_or_insert((Instant::now(), target.height));
        since.elapsed() > FORKED_MAX && target.height > height.saturating_add(LAG)
    }

    /// After its fault, a node has the `least` time and the length of that fault, since its attempts to reconnect have become rare.
    /// It gets that time again as long as it gains on the peers.
    fn is_excused(&mut self, local: &LocalStatus, excuse: Excuse, least: Duration) -> bool {
        let Some(ended) = excuse.ended else {
            return true;
        };
        let recovery = least + ended.saturating_duration_since(excuse.began);
        self.recovery.take_if(|it| it.ended != ended);
        let period = self.recovery.get_or_insert(Recovery {
            ended,
            until: ended + recovery,
            mark: 0,
            is_first: true,
        });
        let now = Instant::now();
        if now <= period.until {
            if period.is_first {
                period.mark = period.mark.max(local.behind.unwrap_or_default());
            }
            return true;
        }
        let gained = local.behind.filter(|it| local.is_late && *it < period.mark);
        period.is_first = false;
        period.mark = gained.unwrap_or_default();
        if gained.is_some() {
            period.until = now + recovery;
        }
        gained.is_some()
    }
}
