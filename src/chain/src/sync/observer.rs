//! The observer: keeps a task for each source, and turns what those have learnt into a verdict.

use std::{ops::Deref, panic::resume_unwind, sync::Arc, time::Duration};

use parking_lot::Mutex;
use tokio::{
    sync::Notify,
    task::{AbortHandle, JoinSet},
};
use trellis_clock::{Instant, sleep_until};
use trellis_macros::async_trait;
use trellis_observation::{DynError, ObservationConfig, ObservedSource, Observer, PollFailure};

use super::{
    Conclusion, SyncProgress, SyncReport, SyncRules, SyncVerdict, Verdict, WAIT_MAX,
    facts::{Facts, NodeFacts, Question, SharedFacts},
    judge::Judge,
    local::Local,
    peer::Peer,
};
use crate::ChainSource;

/// The first report waits this long for the first answers.
const FIRST_REPORT_WITHIN: Duration = Duration::from_secs(3);
/// How long the peers have to show a block that came just before the time limit.
pub(super) const LAST_LOOK_WITHIN: Duration = Duration::from_secs(4);
/// The longest cycle, after which nodes that have joined or left are noticed.
const CYCLE_MAX: Duration = Duration::from_secs(1);

/// A node in a comparison.
#[derive(Clone)]
pub enum SyncSource {
    /// One that should follow the chain.
    Local(Arc<dyn ChainSource>),
    /// One that shows where the chain is.
    Public(Arc<dyn ChainSource>),
}

/// Compares local nodes with public peers. Clones share its rules and its question.
#[derive(Clone)]
pub struct SyncObserver(Arc<Inbox>);

struct Inbox {
    orders: Mutex<(SyncRules, Question)>,
    changed: Notify,
}

/// The heads of the local nodes and of the peers, the target of their majority, and the verdict. Derefs to those.
#[derive(Clone, Debug)]
pub struct SyncView {
    /// Its time counts from the last question.
    pub(super) progress: SyncProgress,
    pub(super) question: u64,
    /// The number of reports that were due since that.
    pub(super) reports: u64,
    /// Its answer, as soon as there is one.
    pub(super) conclusion: Option<Arc<Conclusion>>,
}

/// The state of a [`SyncObserver`]. Dropping it ends the requests.
pub struct SyncState {
    facts: Arc<SharedFacts>,
    peers: Vec<Arc<dyn ChainSource>>,
    /// The task of each local node that is listed, by its index in the facts.
    locals: Vec<Option<AbortHandle>>,
    tasks: JoinSet<()>,
    report_due: Instant,
    view: SyncView,
}

impl SyncSource {
    /// The sources for these nodes.
    pub fn all(
        local: Vec<Arc<dyn ChainSource>>,
        public: Vec<Arc<dyn ChainSource>>,
    ) -> Vec<ObservedSource<Self>> {
        let local = local.into_iter().map(Self::Local);
        let all = local.chain(public.into_iter().map(Self::Public));
        let named = |source: Self| {
            let (Self::Local(node) | Self::Public(node)) = &source;
            ObservedSource::new(node.name().to_owned(), source)
        };
        all.map(named).collect()
    }
}

impl SyncObserver {
    /// An observer of a chain with these `rules`.
    pub fn new(rules: SyncRules) -> Self {
        let question = Question {
            number: 0,
            began: Instant::now(),
            within: WAIT_MAX,
        };
        Self(Arc::new(Inbox {
            orders: Mutex::new((rules, question)),
            changed: Notify::new(),
        }))
    }

    /// The configuration of its runtime. A poll waits for news by itself.
    pub fn config() -> ObservationConfig {
        let config = ObservationConfig::default().with_name("sync");
        config.with_interval(Duration::ZERO)
    }

    /// Replaces its rules. If they differ, it forgets what it has learnt.
    pub fn set_rules(&self, rules: SyncRules) {
        self.0.orders.lock().0 = rules;
    }

    /// Has it confirm all nodes anew, and conclude after `within` at the latest. Returns the number of that question.
    pub(super) fn ask(&self, within: Duration) -> u64 {
        let (_, question) = &mut *self.0.orders.lock();
        *question = Question {
            number: question.number + 1,
            began: Instant::now(),
            within: within.min(WAIT_MAX),
        };
        self.0.changed.notify_one();
        question.number
    }

    fn current_orders(&self) -> (SyncRules, Question) {
        let (mut rules, question) = *self.0.orders.lock();
        rules.interval = rules.interval.min(WAIT_MAX);
        (rules, question)
    }
}

#[async_trait]
impl Observer for SyncObserver {
    type Source = SyncSource;
    type State = SyncState;
    type Snapshot = SyncView;
    type Event = ();

    async fn init(&self, sources: &[ObservedSource<SyncSource>]) -> Result<SyncState, DynError> {
        let (rules, question) = self.current_orders();
        Ok(SyncState::new(rules, question, sources))
    }

    async fn poll(
        &self,
        sources: &[ObservedSource<SyncSource>],
        state: &mut SyncState,
    ) -> Result<Vec<()>, PollFailure<()>> {
        let (rules, question) = self.current_orders();
        let peers = state.peers.iter().map(address_of);
        if state.facts.rules != rules || !peers.eq(peers_among(sources).map(address_of)) {
            *state = SyncState::new(rules, question, sources);
        }
        state.take_up(question);
        state.list_locals(sources);
        let next = state.next_verdict(question);
        tokio::select! {
            biased;
            Some(Err(ended)) = state.tasks.join_next() => {
                // The others were aborted with their nodes.
                if let Ok(panic) = ended.try_into_panic() {
                    resume_unwind(panic);
                }
            }
            () = state.facts.decisive_news() => {}
            () = self.0.changed.notified() => {}
            () = sleep_until(next) => {}
        }
        state.judge(question);
        Ok(Vec::new())
    }

    fn snapshot(&self, state: &SyncState) -> SyncView {
        state.view.clone()
    }
}

impl SyncState {
    fn new(rules: SyncRules, question: Question, sources: &[ObservedSource<SyncSource>]) -> Self {
        let peers: Vec<_> = peers_among(sources).cloned().collect();
        let facts = Arc::new(SharedFacts::new(rules, question, &peers));
        let verdict = Judge::new(&rules, &facts.lock()).verdict();
        let mut state = Self {
            facts,
            peers,
            locals: Vec::new(),
            tasks: JoinSet::new(),
            report_due: question.began + FIRST_REPORT_WITHIN,
            view: SyncView {
                progress: SyncProgress {
                    elapsed: Duration::ZERO,
                    verdict,
                },
                question: question.number,
                reports: 0,
                conclusion: None,
            },
        };
        state.list_locals(sources);
        for (index, source) in state.peers.iter().enumerate() {
            source.treat_as_public();
            let peer = Peer::new(Arc::clone(&state.facts), Arc::clone(source), index);
            state.tasks.spawn(peer.watch());
        }
        state
    }

    fn take_up(&mut self, question: Question) {
        if self.view.question != question.number {
            self.facts.ask(question);
            self.report_due = question.began + FIRST_REPORT_WITHIN;
            self.view.question = question.number;
            self.view.reports = 0;
            self.view.conclusion = None;
        }
    }

    /// Ends the tasks of the nodes that have left or have a new client, and starts those of the new ones.
    fn list_locals(&mut self, sources: &[ObservedSource<SyncSource>]) {
        let listed = sources.iter().filter_map(|it| match &it.source {
            SyncSource::Local(source) => Some(source),
            SyncSource::Public(_) => None,
        });
        let mut new: Vec<_> = listed.collect();
        for local in self.facts.locals() {
            let count = new.len();
            new.retain(|it| address_of(it) != address_of(&local.source));
            if new.len() == count {
                self.facts.remove_local(local.index);
                self.locals[local.index].take().inspect(AbortHandle::abort);
            }
        }
        for source in new {
            let local = self.facts.add_local(source);
            let index = local.index;
            self.locals.resize(self.locals.len().max(index + 1), None);
            let watch = Local::watch(local, Arc::clone(&self.facts));
            self.locals[index] = Some(self.tasks.spawn(watch));
        }
    }

    /// When the verdict may change without news.
    fn next_verdict(&self, question: Question) -> Instant {
        let now = Instant::now();
        let deadline = question.began + question.within;
        let next = self.report_due.min(now + CYCLE_MAX);
        match self.view.conclusion {
            Some(_) => next,
            None if now < deadline => next.min(deadline),
            None => next.min(deadline + LAST_LOOK_WITHIN),
        }
    }

    fn judge(&mut self, question: Question) {
        let rules = &self.facts.rules;
        let facts = &mut *self.facts.lock();
        let elapsed = question.began.elapsed();
        let is_open = self.view.conclusion.is_none();
        let judge = Judge::new(rules, facts);
        let is_over = is_open
            && elapsed >= question.within
            && (elapsed >= question.within + LAST_LOOK_WITHIN || !judge.awaits_last_look());
        let verdict = judge.verdict();
        let is_final = is_open && verdict.is_final();
        self.view.progress = SyncProgress { elapsed, verdict };
        if is_final || is_over {
            let mut progress = self.view.progress.clone();
            if !is_final {
                progress.verdict = last_verdict(rules, facts);
            }
            let timed_out = !progress.verdict.is_final();
            let report = SyncReport {
                progress,
                timed_out,
            };
            let conclusion = Judge::new(rules, facts).conclusion(report);
            self.view.conclusion = Some(Arc::new(conclusion));
            facts.locals.iter_mut().for_each(NodeFacts::restore_error);
        }
        let now = Instant::now();
        if now >= self.report_due || self.view.reports == 0 && facts.is_each_node_asked() {
            self.view.reports += 1;
            self.report_due = now + rules.interval;
        }
    }
}

impl Deref for SyncView {
    type Target = SyncVerdict;

    fn deref(&self) -> &SyncVerdict {
        &self.progress.verdict
    }
}

/// One error of a node just before the time limit does not make it unreachable. A pass needs its answer, though.
fn last_verdict(rules: &SyncRules, facts: &mut Facts) -> SyncVerdict {
    facts.locals.iter_mut().for_each(NodeFacts::ignore_error);
    let lenient = Judge::new(rules, facts).last_verdict();
    if lenient.verdict != Verdict::Synced {
        return lenient;
    }
    facts.locals.iter_mut().for_each(NodeFacts::restore_error);
    Judge::new(rules, facts).last_verdict()
}

fn peers_among(
    sources: &[ObservedSource<SyncSource>],
) -> impl Iterator<Item = &Arc<dyn ChainSource>> {
    sources.iter().filter_map(|it| match &it.source {
        SyncSource::Public(source) => Some(source),
        SyncSource::Local(_) => None,
    })
}

/// What tells a client from the next one of the same node.
fn address_of(source: &Arc<dyn ChainSource>) -> usize {
    Arc::as_ptr(source).addr()
}
