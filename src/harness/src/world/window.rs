//! The window of a claim about an effect: the steps whose log lines, messages and rises it counts.
//!
//! The check uses it to plan where values are read, and the run to choose among its marks.

use std::collections::VecDeque;

use cucumber::gherkin::{Step, StepType};
use trellis_domain::Operation;
use trellis_watch::Quantifier;

use super::Definition;
use crate::phrase::{Effect, EffectClaim, Meaning, NodesRef};

/// The steps of a scenario so far, each with a `T`. An own phrase counts as its steps.
pub(crate) struct Windows<T> {
    entries: Vec<Entry<T>>,
    /// The type of the current step of the feature, and the keyword that began that type.
    section: Option<(StepType, String)>,
    /// Whether the next action below `When` opens a window.
    is_due: bool,
}

struct Entry<T> {
    cluster: super::ClusterKey,
    role: Role,
    section: StepType,
    opens: bool,
    /// Whether it has ended. A step in Rust may run others.
    has_ended: bool,
    /// Whether it begins or ends a fault.
    is_fault: bool,
    claim: Option<EffectClaim>,
    /// The text that it looks for in logs.
    text: Option<String>,
    /// The request that it sends.
    request: Option<String>,
    /// The value or the condition that it names.
    value: Option<String>,
    nodes: Option<NodesRef>,
    count: Option<usize>,
    data: T,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Role {
    Acts,
    /// Such as random faults. Later claims are about the time after it.
    ActsForLong,
    Waits,
    /// An assertion that asks the nodes.
    Asks,
    /// Such as a step about the last response.
    Passive,
}

impl<T> Default for Windows<T> {
    fn default() -> Self {
        Self {
            entries: Vec::new(),
            section: None,
            is_due: false,
        }
    }
}

impl<T> Windows<T> {
    /// Notes the keyword of the next step of the feature.
    pub(crate) fn begin_step(&mut self, step: &Step) {
        let keyword = step.keyword.trim();
        // `And` has the type of the step before it, and another keyword in each language.
        let continues =
            |(ty, first): &(StepType, String)| keyword == "*" || *ty == step.ty && first != keyword;
        if !self.section.as_ref().is_some_and(continues) {
            self.section = Some((step.ty, keyword.to_owned()));
            self.is_due = true;
        }
        self.is_due |= self.entries.last().is_some_and(|it| it.role == Role::Asks);
    }

    /// Adds a step that begins, and returns its index for [`Windows::end`].
    pub(crate) fn begin(
        &mut self,
        definition: &Definition,
        arguments: &[String],
        meaning: &Meaning,
        cluster: super::ClusterKey,
        data: T,
    ) -> usize {
        let role = Role::of(definition);
        let section = self.section.as_ref().map_or(StepType::Given, |(ty, _)| *ty);
        let can_open = section == StepType::When && !matches!(role, Role::Asks | Role::Passive);
        let argument = |wanted: &str| {
            let position = definition.parameters().position(|it| it == wanted)?;
            arguments.get(position)
        };
        self.entries.push(Entry {
            role,
            section,
            opens: can_open && std::mem::take(&mut self.is_due),
            has_ended: false,
            is_fault: role != Role::Passive && meaning.effects.iter().any(is_fault),
            claim: meaning.claim(),
            cluster,
            text: argument("string").cloned(),
            request: argument("request").cloned(),
            value: argument("value").or(argument("condition")).cloned(),
            nodes: argument("nodes").and_then(|it| it.parse().ok()),
            count: argument("count").and_then(|it| it.parse().ok()),
            data,
        });
        self.entries.len() - 1
    }

    /// Ends a step. The steps that it has run become a part of it, since the check has not seen them.
    pub(crate) fn end(&mut self, index: usize) {
        self.entries.truncate(index + 1);
        self.entries[index].has_ended = true;
    }

    /// Notes that a step in Rust has begun or ended a fault, which it need not declare.
    pub(crate) fn note_fault(&mut self, index: usize) {
        self.entries[index].is_fault = true;
    }

    /// The actions in the window of the current step, which begins before the first of them.
    pub(crate) fn actions(&self) -> Vec<&T> {
        let Some((claim, earlier)) = self.entries.split_last() else {
            return Vec::new();
        };
        let mut actions = VecDeque::new();
        let mut stops_at_faults = claim.denies();
        for step in earlier.iter().rev() {
            // "Exactly once" limits a rise that was seen, and must count a retry after a fault.
            stops_at_faults &= !step.has_seen_rise_of(claim);
            let is_limit = step.is_fault && stops_at_faults;
            let has_acted = !actions.is_empty();
            if step.has_ended && (is_limit && has_acted || step.precedes(claim, has_acted)) {
                return actions.into();
            }
            if is_limit || step.begins_window_of(claim) {
                actions.push_front(&step.data);
                return actions.into();
            }
            if step.role == Role::Acts && (claim.counts_lines() || step.section != StepType::Given)
            {
                actions.push_front(&step.data);
            }
        }
        // Without a `When`, such a claim reads the whole log.
        if claim.counts_lines() {
            actions.clear();
        }
        actions.into()
    }

    /// The first action in the window of the current step, if that is an assertion about a stream.
    ///
    /// This is the window of `logs .. within`: it begins before the last `When`, but after an
    /// earlier step that has waited for the same message.
    pub(crate) fn start_for_messages(&self) -> Option<&T> {
        let (assertion, earlier) = self.entries.split_last()?;
        let mut first = None;
        for step in earlier.iter().rev() {
            if step.has_ended && first.is_some() && step.has_used_message_of(assertion) {
                return first;
            }
            if step.opens {
                return Some(&step.data);
            }
            if step.role == Role::Acts {
                first = Some(&step.data);
            }
        }
        None
    }

    /// The last action before the current step, apart from those that only set up the scenario.
    pub(crate) fn last_action(&self) -> Option<&T> {
        let (_, earlier) = self.entries.split_last()?;
        let action = earlier.iter().rfind(|step| {
            step.has_ended && step.role == Role::Acts && step.section != StepType::Given
        })?;
        Some(&action.data)
    }
}

impl<T> Entry<T> {
    /// Whether it is an assertion with the request and the condition of `assertion`, on the same
    /// nodes.
    fn has_used_message_of(&self, assertion: &Self) -> bool {
        self.role == Role::Asks
            && self.request == assertion.request
            && self.value == assertion.value
            && self.covers_nodes_of(assertion)
    }

    fn covers_nodes_of(&self, other: &Self) -> bool {
        let is_of_all = |nodes: &NodesRef| {
            nodes.kind().is_none() && nodes.quantifier() == Ok(Quantifier::Every)
        };
        self.cluster == other.cluster
            && (self.nodes == other.nodes || self.nodes.as_ref().is_some_and(is_of_all))
    }

    /// Whether the window of `claim` begins after this step. `has_acted` says whether an action lies between them.
    fn precedes(&self, claim: &Self, has_acted: bool) -> bool {
        if claim.counts_lines() {
            // A line stays logged, so other assertions do not matter.
            return has_acted && self.has_used_line_of(claim);
        }
        // An action among the assertions is like a new `When`.
        let precedes_action =
            has_acted && self.section == StepType::Then && self.role != Role::Acts;
        precedes_action || self.ends_window_of(claim)
    }

    /// Whether this is the first step in the window of `claim`.
    fn begins_window_of(&self, claim: &Self) -> bool {
        let is_wait = self.role == Role::Waits && self.section == StepType::When;
        self.opens || is_wait && claim.counts_lines() && claim.denies()
    }

    /// Whether `claim` is about the time after this step.
    fn ends_window_of(&self, claim: &Self) -> bool {
        match self.role {
            _ if self.section == StepType::Given => true,
            Role::ActsForLong => true,
            Role::Acts | Role::Passive => false,
            Role::Waits => claim.denies(),
            Role::Asks if self.denies() => false,
            // One action may raise one counter, and must leave another alone.
            Role::Asks if self.is_rise() && claim.is_rise() => {
                // "But not by 2" and "on no other node" describe the same rise further.
                let is_again = if claim.denies() {
                    claim.count <= self.count
                } else {
                    claim.nodes == self.nodes
                };
                is_again && self.has_seen(claim)
            }
            Role::Asks => claim.denies() || self.has_seen(claim),
        }
    }

    /// Whether it has found the text of `claim` on the nodes of that claim.
    fn has_used_line_of(&self, claim: &Self) -> bool {
        self.claim == Some(EffectClaim::Logs)
            && self.claim == claim.claim
            && self.text == claim.text
            && self.covers_nodes_of(claim)
    }

    fn has_seen_rise_of(&self, claim: &Self) -> bool {
        matches!(self.claim, Some(EffectClaim::Rises(_))) && self.has_seen(claim)
    }

    fn counts_lines(&self) -> bool {
        matches!(
            self.claim,
            Some(EffectClaim::Logs | EffectClaim::LogsNowhere)
        )
    }

    /// Whether it claims that something does not happen.
    fn denies(&self) -> bool {
        !matches!(
            self.claim,
            None | Some(EffectClaim::Logs | EffectClaim::Rises(_))
        )
    }

    fn is_rise(&self) -> bool {
        matches!(
            self.claim,
            Some(EffectClaim::Rises(_) | EffectClaim::NeverRises(_))
        )
    }

    /// Whether it has asked for the value of `claim`, and not just on other nodes.
    fn has_seen(&self, claim: &Self) -> bool {
        let (Some(seen), Some(value)) = (&self.value, &claim.value) else {
            return false;
        };
        let rest = seen.strip_prefix(value);
        let is_same = rest.is_some_and(|it| it.is_empty() || it.starts_with(' '));
        let nodes = self.nodes.as_ref().zip(claim.nodes.as_ref());
        let is_elsewhere = self.cluster != claim.cluster
            || nodes.is_some_and(|(one, other)| one.names_others_than(other));
        // The check does not know recorded values, so it plans for the wider window.
        is_same && !is_elsewhere && !value.contains("{{")
    }
}

impl Role {
    fn of(definition: &Definition) -> Self {
        let takes_time = definition.parameters().any(|it| it == "duration");
        match definition.declaration {
            Some(it) if it.is_passive && takes_time => Self::Waits,
            Some(it) if it.is_passive => Self::Passive,
            _ if definition.is_assertion => Self::Asks,
            // A step of the user, such as `I wait 5 seconds`.
            None if takes_time => Self::Waits,
            Some(it) if it.ends_windows => Self::ActsForLong,
            _ => Self::Acts,
        }
    }
}

fn is_fault(effect: &Effect) -> bool {
    match effect.operation() {
        Some(Operation::Query | Operation::Submit | Operation::ReadLogs) => false,
        Some(_) => true,
        None => matches!(effect, Effect::Starts(_) | Effect::StartsAll(_)),
    }
}
