//! Timelines: what each node has answered for one claim, and when. No I/O, and no clock.

use std::{collections::BTreeMap, fmt::Write as _, mem::discriminant, time::Duration};

use trellis_clock::Instant;
use trellis_domain::{Evidence, NoEvidence, NodeName};

use crate::{
    claim::{Claim, Finding, Reason, Truth},
    members::Presence,
    trace::Trace,
    view::{NodeAnswers, Sample, ValuesView},
};

/// The longest gap that the evidence does not mention.
pub(super) const UNMENTIONED_GAP_MAX: Duration = Duration::from_secs(1);
/// The reason of a gap that nothing explains.
const UNANSWERED: &str = "no usable answer";

/// The timelines of the nodes that a claim is about.
pub(super) struct Timelines<'c> {
    claim: &'c mut Claim,
    begun: Instant,
    nodes: BTreeMap<NodeName, Timeline>,
    /// Only a wait has one.
    pub(super) trace: Option<Trace>,
}

/// The answers of one node.
pub(super) struct Timeline {
    pub(super) presence: Presence,
    answers: NodeAnswers,
    /// `None` until its present process has been asked for every reading.
    pub(super) latest: Option<Observation>,
    /// The number of usable findings.
    samples: u64,
    /// The time of the last usable finding or change of its presence.
    gap_began: Instant,
    /// The longest time without a usable finding, by its reason.
    gaps: BTreeMap<String, Duration>,
}

/// The latest finding for a node. The node was in that state at some time between `asked` and `answered`.
pub(super) struct Observation {
    pub(super) finding: Finding,
    pub(super) asked: Instant,
    pub(super) answered: Instant,
    /// When the first of the uninterrupted findings of this kind was answered.
    pub(super) since: Instant,
}

impl<'c> Timelines<'c> {
    pub(super) fn new(claim: &'c mut Claim, begun: Instant) -> Self {
        Self {
            claim,
            begun,
            nodes: BTreeMap::new(),
            trace: None,
        }
    }

    pub(super) fn claim(&self) -> &Claim {
        self.claim
    }

    /// Whether the claim is or was about `node`.
    pub(super) fn has(&self, node: &NodeName) -> bool {
        self.nodes.contains_key(node)
    }

    /// Whether `node` has ever given a usable answer.
    pub(super) fn has_sample_of(&self, node: &NodeName) -> bool {
        self.nodes.get(node).is_some_and(|it| it.samples > 0)
    }

    /// Sets all nodes of the cluster, each with its incarnation.
    pub(super) fn set_members<'m>(
        &mut self,
        members: impl ExactSizeIterator<Item = (&'m NodeName, u32, &'m Presence)>,
        now: Instant,
    ) {
        self.claim.cluster = self.claim.cluster.max(members.len());
        let start = if self.nodes.is_empty() {
            self.begun
        } else {
            now
        };
        for (name, incarnation, presence) in members {
            if let (Some(trace), Presence::Absent(_)) = (&mut self.trace, presence) {
                trace.leave_out(name);
            }
            if self.claim.concerns(name) {
                let node = self.nodes.entry(name.clone());
                node.or_insert_with(|| Timeline::new(start)).set_presence(
                    incarnation,
                    presence,
                    now,
                );
            }
        }
    }

    /// Adds a sample, unless the process that it came from is gone.
    pub(super) fn record(&mut self, sample: Sample) {
        let name = sample.node.clone();
        let Some(node) = self.nodes.get_mut(&name) else {
            return;
        };
        if !node.is_asked() || node.answers.incarnation != sample.incarnation {
            return;
        }
        if let Some(trace) = &mut self.trace {
            let readings = self.claim.readings().iter();
            for reading in readings.filter(|it| it.key == sample.key) {
                let text = sample.answer.as_ref().ok().map(|it| reading.traced(it));
                trace.add(&reading.traced_name(), &name, text);
            }
        }
        node.answers.record(sample);
        if let Some((asked, answered)) = node.answers.oldest(self.claim.readings()) {
            node.observe(self.claim.read(&name, &node.answers), asked, answered);
        }
    }

    /// The nodes that count for the claim.
    pub(super) fn asked(&self) -> impl Iterator<Item = (&NodeName, &Timeline)> {
        self.nodes.iter().filter(|(_, node)| node.is_asked())
    }

    /// The result if only the observations that `counts` accepts are known.
    pub(super) fn judge(&self, counts: impl Fn(&NodeName, &Observation) -> bool) -> Truth {
        let findings = self.asked().map(|(name, node)| {
            let latest = node.latest.as_ref().filter(|it| counts(name, it));
            latest.map_or(&Finding::Silent, |it| &it.finding)
        });
        let stopped = self
            .nodes
            .iter()
            .filter(|(name, node)| !node.is_asked() && self.claim.counts_stopped(name));
        let findings = findings.chain(stopped.map(|_| &Finding::Yes));
        self.claim.judge(&findings.collect::<Vec<_>>())
    }

    /// The result for the latest answer of each node, whatever its age.
    pub(super) fn latest(&self) -> Truth {
        self.judge(|_, _| true)
    }

    /// Whether the result is unknown, and only streams that have ended could make it true.
    pub(super) fn is_stuck(&self) -> bool {
        let reading = self.claim.readings().first();
        let Some(expectation) = reading.and_then(|it| it.expectation.as_ref()) else {
            return false;
        };
        let is_final = |(name, node): (&NodeName, &Timeline)| match node.finding() {
            Some(Finding::Yes) => true,
            Some(Finding::Silent) => expectation.has_overflowed(name),
            _ => false,
        };
        self.latest() == Truth::Unknown(Reason::UnknownNodes)
            && self
                .asked()
                .any(|(name, _)| expectation.has_overflowed(name))
            && self.asked().all(is_final)
    }

    /// Whether every node has answered, or failed to answer, a request that was sent at `time` or later.
    pub(super) fn all_asked_since(&self, time: Instant) -> bool {
        let mut nodes = self.asked();
        nodes.all(|(_, node)| node.was_asked_since(time))
    }

    /// The latest answers.
    pub(super) fn view(&self) -> ValuesView {
        let nodes = self.asked();
        let nodes = nodes.map(|(name, node)| (name.clone(), node.answers.clone()));
        ValuesView {
            nodes: nodes.collect(),
        }
    }

    /// The latest values, a line for each node; then the nodes that were left out.
    pub(super) fn describe(&self) -> String {
        let mut text = self.describe_answers();
        for (name, node) in &self.nodes {
            if let Presence::Absent(reason) = &node.presence {
                let state = if self.claim.counts_stopped(name) {
                    "has risen"
                } else {
                    "left out"
                };
                let _ = write!(text, "\n  {name}: {state}, {reason}");
            } else if let Some(origin) = self.claim.rises.describe(name) {
                let _ = write!(text, "\n  {name}: {origin}");
            }
        }
        text + &self.trace.as_ref().map_or_default(Trace::describe)
    }

    /// Overviews show only the first line of a failure. For a claim about responses, that line has the first node that fails it.
    fn describe_answers(&self) -> String {
        let readings = self.claim.readings();
        let view = self.view();
        if !self.claim.is_about_responses() || view.nodes.is_empty() {
            return view.describe(readings);
        }
        let passes = |(name, _): &(NodeName, _)| self.nodes[name].finding() == Some(&Finding::Yes);
        let (passing, failing) = view.nodes.into_iter().partition(passes);
        let groups = [failing, passing].map(|nodes| ValuesView { nodes });
        let groups = groups.iter().filter(|it| !it.nodes.is_empty());
        let text: String = groups.map(|it| it.describe(readings)).collect();
        text.trim_start().to_owned()
    }

    /// Why the latest answers decide nothing; `None` if they do.
    pub(super) fn doubt(&self) -> Option<String> {
        let Truth::Unknown(reason) = self.latest() else {
            return None;
        };
        Some(match reason {
            Reason::NoNode => "no node to ask is running".to_owned(),
            Reason::NeverReported(index) => {
                self.claim.reported.doubt(&self.claim.readings()[index])
            }
            Reason::UnknownNodes => self.incomparable(|_| true).unwrap_or_else(|| {
                let is_silent = |node: &Timeline| node.usable().is_none();
                match &*self.names(is_silent) {
                    "" => "the nodes do not have comparable values".to_owned(),
                    names => format!("{UNANSWERED} from {names}"),
                }
            }),
        })
    }

    /// The first value that cannot be compared, among the nodes that `counts` accepts.
    pub(super) fn incomparable(&self, counts: impl Fn(&Timeline) -> bool) -> Option<String> {
        let mut nodes = self.asked().filter(|(_, node)| counts(node));
        nodes.find_map(|(name, node)| match node.finding()? {
            Finding::Incomparable(why) => Some(format!("on {name} {why}")),
            Finding::Undecoded(why) => Some(format!("on {name}, {why}")),
            Finding::Unmarked => Some(format!("cannot tell how far the value has risen on {name}")),
            _ => None,
        })
    }

    /// The names of the nodes that `accepts`.
    pub(super) fn names(&self, accepts: impl Fn(&Timeline) -> bool) -> String {
        let nodes = self.asked().filter(|(_, node)| accepts(node));
        readable::joined(nodes.map(|(name, _)| name.as_str()), ", ")
    }

    /// The evidence for a claim about one moment: it names the nodes that had no usable answer then.
    pub(super) fn evidence(&self, now: Instant) -> Result<Evidence, NoEvidence> {
        self.evidence_with(now, |node| {
            let unused = node.usable().is_none();
            unused.then(|| node.reason().to_owned())
        })
    }

    /// The evidence for a claim about the whole time: it names the longest gaps of each node.
    pub(super) fn evidence_with_gaps(&self, now: Instant) -> Result<Evidence, NoEvidence> {
        self.evidence_with(now, |node| {
            let mut gaps = node.gaps.clone();
            node.add_open_gap(&mut gaps, now);
            let is_open = |reason: &str| node.usable().is_none() && reason == node.reason();
            gaps.retain(|reason, gap| {
                *gap > UNMENTIONED_GAP_MAX + self.claim.watch_every || is_open(reason)
            });
            let gaps = gaps.iter();
            let gaps = gaps.map(|(reason, gap)| format!("{reason} for {:.1} s", gap.as_secs_f64()));
            gaps.reduce(|all, next| format!("{all}, {next}"))
        })
    }

    fn evidence_with(
        &self,
        now: Instant,
        omission: impl Fn(&Timeline) -> Option<String>,
    ) -> Result<Evidence, NoEvidence> {
        let answers = self.nodes.iter().map(|(name, node)| (name, node.samples));
        let mut evidence = Evidence::of_answers(answers, now - self.begun)?;
        for (name, node) in &self.nodes {
            if let Some(reason) = omission(node) {
                evidence = evidence.leaving_out(name, reason);
            }
        }
        Ok(evidence)
    }
}

impl Timeline {
    fn new(start: Instant) -> Self {
        Self {
            presence: Presence::Expected,
            answers: NodeAnswers::default(),
            latest: None,
            samples: 0,
            gap_began: start,
            gaps: BTreeMap::new(),
        }
    }

    /// The latest observation, if the claim can use it.
    pub(super) fn usable(&self) -> Option<&Observation> {
        self.latest.as_ref().filter(|it| it.finding.is_usable())
    }

    /// Whether it has answered, or failed to answer, a request that was sent at `time` or later.
    pub(super) fn was_asked_since(&self, time: Instant) -> bool {
        self.latest.as_ref().is_some_and(|it| it.asked >= time)
    }

    fn finding(&self) -> Option<&Finding> {
        self.latest.as_ref().map(|it| &it.finding)
    }

    fn is_asked(&self) -> bool {
        !matches!(self.presence, Presence::Absent(_))
    }

    /// The reason of a gap at this time.
    fn reason(&self) -> &str {
        match &self.presence {
            Presence::Absent(reason) | Presence::Excused(reason) => reason,
            Presence::Expected => UNANSWERED,
        }
    }

    fn add_open_gap(&self, gaps: &mut BTreeMap<String, Duration>, now: Instant) {
        let longest = gaps.entry(self.reason().to_owned()).or_default();
        *longest = (now - self.gap_began).max(*longest);
    }

    fn end_gap(&mut self, now: Instant) {
        let mut gaps = std::mem::take(&mut self.gaps);
        self.add_open_gap(&mut gaps, now);
        (self.gaps, self.gap_began) = (gaps, now);
    }

    fn set_presence(&mut self, incarnation: u32, presence: &Presence, now: Instant) {
        if self.presence != *presence {
            self.end_gap(now);
            self.presence = presence.clone();
            // What a starting node could not answer is not held against it afterwards.
            self.latest.take_if(|it| !it.finding.is_usable());
        }
        if !self.is_asked() || self.answers.incarnation != incarnation {
            self.answers = NodeAnswers::of_incarnation(incarnation);
            self.latest = None;
        }
    }

    fn observe(&mut self, finding: Finding, asked: Instant, answered: Instant) {
        if finding.is_usable() {
            self.end_gap(answered);
            self.samples += 1;
        }
        let before = self.latest.as_ref();
        let same = before.filter(|it| discriminant(&it.finding) == discriminant(&finding));
        let since = same.map_or(answered, |it| it.since);
        self.latest = Some(Observation {
            finding,
            asked,
            answered,
            since,
        });
    }
}
