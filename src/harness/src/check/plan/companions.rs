//! Companions: phrases that have an effect only together with another step of their scenario.

use cucumber::gherkin::Step;

use super::{Defined, Planner};
use crate::phrase::Position;

impl Planner<'_> {
    /// Refuses each of the `steps` of a scenario that lacks a companion.
    pub(super) fn check_companions(&mut self, steps: &[(&Defined, &Step)]) {
        if self.uncertain {
            return;
        }
        for (index, (defined, step)) in steps.iter().enumerate() {
            let (definition, cluster) = (defined.definition, &defined.cluster);
            // Each cluster has its own load, clients and chain.
            let is_local = definition.keeps_load() || !definition.subjects().is_empty();
            let needs = definition.declaration.into_iter();
            let lacking = needs
                .flat_map(|it| it.companions)
                .find_map(|(position, needed)| {
                    let (others, place) = match position {
                        Position::Earlier => (&steps[..index], "before it"),
                        Position::Later => (&steps[index + 1..], "after it"),
                        Position::Anywhere => (steps, "in its scenario"),
                    };
                    // A step of another crate may be a composite one that runs the companion.
                    let is_there = others.iter().any(|(other, _)| {
                        let is_near = !is_local || other.cluster == *cluster;
                        let declared = other.definition.declaration;
                        declared.is_none_or(|it| is_near && it.counts_as.contains(needed))
                    });
                    (!is_there).then_some((needed, place))
                });
            if let Some((needed, place)) = lacking {
                let needed = needed.0.join("` or `");
                let message = format!("{:?} needs a step `{needed}` {place}", step.value);
                let help = if is_local && steps.iter().any(|(it, _)| it.cluster != *cluster) {
                    "add that step for the same cluster, or begin both with the same `in ..,`"
                } else {
                    "add that step, or remove this one"
                };
                self.advise(step, message, help);
            }
        }
    }
}
