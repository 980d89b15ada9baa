//! `--steps`: lists the phrases that the applications of the project can use, each with an example.

use std::fmt::Write as _;

use super::{HarnessError, screen::Screen, summary::counted};
use crate::world::{Definition, Definitions, SuiteApp};

const OTHERS: &str = "Steps of this project";

/// Prints the phrases with `word` that one of `apps` can use.
pub(super) fn list(apps: &[&SuiteApp], word: &str, screen: &Screen) -> Result<(), HarnessError> {
    let names: Vec<&str> = apps.iter().map(|app| app.name().as_str()).collect();
    let names = names.join(", ");
    let wanted = word.to_lowercase();
    let with_word = |text: fn(&Definition) -> &str| -> Vec<&Definition> {
        let current = Definitions::get().all().filter(|it| it.is_current());
        current
            .filter(|it| text(it).to_lowercase().contains(&wanted))
            .collect()
    };
    let mut matching = with_word(|phrase| &phrase.expression);
    if matching.is_empty() {
        matching = with_word(|phrase| topic(phrase).1);
    }
    let matching = matching.into_iter();
    let (mut usable, others): (Vec<_>, Vec<_>) =
        matching.partition(|phrase| apps.iter().any(|app| phrase.is_usable_with(app)));
    let others = match others.len() {
        0 => String::new(),
        count => format!("; {count} more for other applications, which --app NAME lists"),
    };
    if usable.is_empty() {
        let text = format!("no phrase for {names} contains {word:?}{others}");
        return Err(HarnessError::NoPhrase(text));
    }
    usable.sort_by_key(|it| (topic(it).0, it.location.path, it.location.line));
    let mut text = String::new();
    for phrases in usable.chunk_by(|a, b| topic(a) == topic(b)) {
        writeln!(text, "{}:", topic(phrases[0]).1).expect("a String takes any text");
        for phrase in phrases {
            writeln!(text, "  {}", phrase.expression).expect("a String takes any text");
            // A phrase without parameters is its own example.
            let example = phrase.example().filter(|it| *it != phrase.expression);
            for line in example.iter().flat_map(|example| example.lines()) {
                writeln!(text, "      {line}").expect("a String takes any text");
            }
        }
        text.push('\n');
    }
    let count = counted(usable.len(), "phrase");
    screen.totals(format_args!("{text}{count} for {names}{others}"));
    Ok(())
}

/// The position and the heading of the topic of `phrase`.
fn topic(phrase: &Definition) -> (usize, &'static str) {
    let topic = phrase.declaration.map(|it| it.topic);
    topic.map_or((usize::MAX, OTHERS), |it| (it as usize, it.heading()))
}

/// Each shipped phrase with the heading of its topic, in the order of `trellis steps`.
#[doc(hidden)]
pub fn topics() -> Vec<(&'static str, &'static str)> {
    let shipped = Definitions::get().all().filter(|it| it.is_shipped());
    let mut shipped: Vec<_> = shipped.collect();
    shipped.sort_by_key(|it| topic(it).0);
    let shipped = shipped.into_iter();
    shipped.map(|it| (&*it.expression, topic(it).1)).collect()
}
