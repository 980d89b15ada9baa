//! The window of a claim about an effect: the steps whose log lines and rises it counts.
//!
//! The check uses it to plan where values are read, and the run to choose among its marks.

use cucumber::gherkin::{Step, StepType};

use super::Definition;
use crate::phrase::{EffectClaim, NodesRef};

/// The steps of a scenario so far, each with a `T`. An own phrase counts as its steps.
pub(crate) struct Windows<T> {
    entries: Vec<Entry<T>>,
    /// The type of the current step of the feature, and the keyword that began that type.
    section: Option<(StepType, String)>,
    /// Whether the next action below `When` opens a window.
    is_due: bool,
}

struct Entry<T> {
    role: Role,
    section: StepType,
    opens: bool,
    /// Whether it has ended. A step in Rust may run others.
    has_ended: bool,
    claim: Option<EffectClaim>,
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
        claim: Option<EffectClaim>,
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
            claim,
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

    /// The actions in the window of the current step, which begins before the first of them.
    pub(crate) fn actions(&self) -> Vec<&T> {
        let Some((current, earlier)) = self.entries.split_last() else {
            return Vec::new();
        };
        let counts_lines = matches!(
            current.claim,
            Some(EffectClaim::Logs | EffectClaim::LogsNowhere)
        );
        let mut actions = Vec::new();
        for entry in earlier.iter().rev() {
            if counts_lines {
                // A line stays logged, so it counts whatever was asserted since.
                let has_waited = entry.role == Role::Waits && entry.section == StepType::When;
                if entry.opens || has_waited && current.denies() {
                    return vec![&entry.data];
                }
                continue;
            }
            // An action among the assertions is like a new `When`.
            let precedes_action =
                !actions.is_empty() && entry.section == StepType::Then && entry.role != Role::Acts;
            if entry.has_ended && (precedes_action || entry.ends_window_of(current)) {
                break;
            }
            if entry.opens || entry.role == Role::Acts && entry.section != StepType::Given {
                actions.push(&entry.data);
            }
            if entry.opens {
                break;
            }
        }
        actions.reverse();
        actions
    }
}

impl<T> Entry<T> {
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
        let is_elsewhere = nodes.is_some_and(|(one, other)| one.names_others_than(other));
        // The check does not know recorded values, so it plans for the wider window.
        is_same && !is_elsewhere && !value.contains("{{")
    }
}

impl Role {
    fn of(definition: &Definition) -> Self {
        let takes_time = definition.parameters().any(|it| it == "duration");
        if definition.declaration.is_some_and(|it| it.is_passive) {
            if takes_time {
                Self::Waits
            } else {
                Self::Passive
            }
        } else if definition.is_assertion {
            Self::Asks
        } else if takes_time && !definition.is_shipped() {
            // A step of the user, such as `I wait 5 seconds`.
            Self::Waits
        } else if definition.expression.ends_with(" for {duration}") {
            Self::ActsForLong
        } else {
            Self::Acts
        }
    }
}
