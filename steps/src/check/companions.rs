//! Companions: phrases that have an effect only together with another step of their scenario.

use cucumber::{codegen::inventory, gherkin::Step};

use super::{definitions::Definition, plan::Planner};

/// The companions of the phrases in a source file. Register them next to the steps, with `submit!`.
pub(crate) struct Companions {
    pub(crate) file: &'static str,
    /// The beginning of a phrase, and the position and the beginning of the step that it needs; `|` separates alternatives.
    pub(crate) needs: &'static [(&'static str, Position, &'static str)],
}

cucumber::codegen::collect!(Companions);

/// Where the needed step must be.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Position {
    Earlier,
    Later,
    Anywhere,
}

impl Planner<'_> {
    /// Refuses each of the `steps` of a scenario that lacks a companion.
    pub(super) fn check_companions(&mut self, steps: &[(&Definition, &Step)]) {
        if self.uncertain {
            return;
        }
        for (index, (definition, step)) in steps.iter().enumerate() {
            let registered = inventory::iter::<Companions>.into_iter();
            let of_file = registered.filter(|it| it.file == definition.location.path);
            let needs = of_file.flat_map(|it| it.needs);
            let mut needs = needs.filter(|(phrase, ..)| definition.expression.starts_with(phrase));
            let lacking = needs.find_map(|(_, position, needed)| {
                let (others, place) = match position {
                    Position::Earlier => (&steps[..index], "before it"),
                    Position::Later => (&steps[index + 1..], "after it"),
                    Position::Anywhere => (steps, "in its scenario"),
                };
                // A step of another crate may be a composite one that runs the companion.
                let is_there = others.iter().any(|(other, _)| {
                    let mut alternatives = needed.split('|');
                    alternatives.any(|it| other.expression.starts_with(it)) || !other.is_shipped()
                });
                (!is_there).then_some((needed, place))
            });
            if let Some((needed, place)) = lacking {
                let needed = needed.replace('|', "` or `");
                let message = format!("{:?} needs a step `{needed}` {place}", step.value);
                let help = "add that step, or remove this one".to_owned();
                self.problem(step, message, Some(help));
            }
        }
    }
}
