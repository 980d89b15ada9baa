//! Companions: phrases that have an effect only together with another step of their scenario.

use cucumber::gherkin::Step;

use super::Planner;
use crate::{phrase::Position, world::Definition};

impl Planner<'_> {
    /// Refuses each of the `steps` of a scenario that lacks a companion.
    pub(super) fn check_companions(&mut self, steps: &[(&Definition, &Step)]) {
        if self.uncertain {
            return;
        }
        for (index, (definition, step)) in steps.iter().enumerate() {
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
                        other
                            .declaration
                            .is_none_or(|it| it.counts_as.contains(needed))
                    });
                    (!is_there).then_some((needed, place))
                });
            if let Some((needed, place)) = lacking {
                let needed = needed.0.join("` or `");
                let message = format!("{:?} needs a step `{needed}` {place}", step.value);
                let help = "add that step, or remove this one".to_owned();
                self.problem(step, message, Some(help));
            }
        }
    }
}
