//! `--steps`: lists or searches the phrases that the applications of the project can use, each with an example.

use std::fmt::Write as _;

use readable::counted;
use regex::Regex;

use super::{HarnessError, screen::Screen};
use crate::{
    check::OwnPhrases,
    phrase::{Index, PhraseDoc},
    world::{Definition, Definitions, SuiteApp},
};

const OTHERS: (usize, &str) = (usize::MAX, "Steps of this project");
/// The most phrases that a search shows although they lack the searched text.
const RELATED_MAX: usize = 8;

/// A phrase as the list has it.
struct Listed {
    expression: String,
    /// The position and the heading of its topic.
    topic: (usize, &'static str),
    /// One step, without its keyword.
    example: Option<String>,
    /// Gherkin with the other steps that it needs.
    full_example: Option<&'static str>,
    meaning: Option<String>,
    is_usable: bool,
}

impl Listed {
    /// The lines below its expression.
    fn lines(&self, is_detailed: bool) -> Vec<String> {
        // A phrase without parameters is its own example.
        let step = self.example.as_deref().filter(|it| *it != self.expression);
        let step = step.unwrap_or_default();
        if !is_detailed {
            return step.lines().map(str::to_owned).collect();
        }
        let meaning = self.meaning.as_deref().unwrap_or_default();
        let example = self.full_example.unwrap_or(step);
        let example = example.lines().map(|line| format!("    {line}"));
        meaning.lines().map(str::to_owned).chain(example).collect()
    }
}

/// Prints the phrases that one of `apps` can use: all by topic, or those about `words`, the best first and with their meanings.
pub(super) fn list(apps: &[&SuiteApp], words: &str, screen: &Screen) -> Result<(), HarnessError> {
    let names: Vec<&str> = apps.iter().map(|app| app.name().as_str()).collect();
    let (names, all) = (names.join(", "), listed(apps, words));
    let found = found(&all, words).into_iter();
    let (usable, others): (Vec<_>, Vec<_>) = found.partition(|it| it.is_usable);
    let others = match others.len() {
        0 => String::new(),
        count => format!("; {count} more for other applications, which --app NAME lists"),
    };
    let advice = advice_for(words);
    if usable.is_empty() {
        let advice = advice.map_or_default(|it| format!("\n{it}"));
        let text = format!("no phrase for {names} is about {words:?}{others}{advice}");
        return Err(HarnessError::NoPhrase(text));
    }
    let mut text = String::new();
    for phrases in usable.chunk_by(|a, b| words.is_empty() && a.topic == b.topic) {
        if words.is_empty() {
            writeln!(text, "{}:", phrases[0].topic.1).expect("a String takes any text");
        }
        for phrase in phrases {
            writeln!(text, "  {}", phrase.expression).expect("a String takes any text");
            for line in phrase.lines(!words.is_empty()) {
                writeln!(text, "      {line}").expect("a String takes any text");
            }
        }
        text.push('\n');
    }
    text.extend(advice.map(|it| format!("{it}\n")));
    let count = counted(usable.len(), "phrase");
    let text = readable::text(&text);
    screen.totals(format_args!("{text}{count} for {names}{others}"));
    Ok(())
}

/// What to use for something that has no phrase of its own.
fn advice_for(words: &str) -> Option<&'static str> {
    let word = words.to_lowercase().replace([' ', '-'], "");
    Some(match word.trim_end_matches('s') {
        "mock" | "stub" | "webhook" | "fake" | "callback" => {
            "for an outside service, add needs.NAME = \"stub\" to the application file"
        }
        "grpc" => "a gRPC call is a request, as in `I send grpc shop.Orders/Place to NODE_1`",
        "websocket" => "a WebSocket is a request, as in `I send ws /feed to NODE_1`",
        "browser" | "selenium" | "playwright" => {
            "Trellis has no browser; start one with `I run`, and pass it {{ node.http.url }}"
        }
        "cleanup" | "reset" | "teardown" => {
            "each scenario gets a new cluster; for one that stays up, set `reset` in the application file"
        }
        _ => return None,
    })
}

/// The phrases in the order of their topics. A variant of another one is there only if `words` are its beginning.
fn listed(apps: &[&SuiteApp], words: &str) -> Vec<Listed> {
    let is_asked = |it: &Definition| words.contains(' ') && it.expression.starts_with(words);
    let defined = Definitions::get()
        .all()
        .filter(|it| it.is_listed() || is_asked(it));
    let mut defined: Vec<&Definition> = defined.collect();
    defined.sort_by_key(|it| (topic(it).0, it.location.path, it.location.line));
    let defined = defined.into_iter().map(|it| Listed {
        expression: it.expression.clone(),
        topic: topic(it),
        example: it.example(),
        full_example: PhraseDoc::of(&it.expression).map(|doc| doc.example),
        meaning: PhraseDoc::of(&it.expression).map(|doc| doc.meaning.clone()),
        is_usable: apps.iter().any(|app| it.is_usable_with(app)),
    });
    let mut all: Vec<Listed> = defined.collect();
    for app in apps {
        for phrase in OwnPhrases::of(&app.file()).0.all() {
            if all.iter().all(|it| it.expression != phrase.expression) {
                all.push(Listed {
                    expression: phrase.expression.clone(),
                    topic: OTHERS,
                    example: phrase.example(),
                    full_example: None,
                    meaning: Some(phrase.meaning()),
                    is_usable: true,
                });
            }
        }
    }
    all
}

/// Those that have `words` in their text or that the index finds, or else those of a topic with that word.
fn found<'a>(all: &'a [Listed], words: &str) -> Vec<&'a Listed> {
    let wanted = words.to_lowercase();
    let has = |text: &str| text.to_lowercase().contains(&wanted);
    let ranked = Index::of(all.iter().map(|it| &*it.expression)).search(words);
    let rank = |it: &Listed| ranked.iter().position(|ranked| *ranked == it.expression);
    let mut found: Vec<&Listed> = all
        .iter()
        .filter(|it| has(&it.expression) || rank(it).is_some())
        .collect();
    found.sort_by_key(|it| (!has(&it.expression), rank(it).unwrap_or(usize::MAX)));
    let mut related = [0, 0];
    found.retain(|it| {
        let count = &mut related[usize::from(it.is_usable)];
        *count += usize::from(!has(&it.expression));
        has(&it.expression) || *count <= RELATED_MAX
    });
    if found.is_empty() {
        found.extend(all.iter().filter(|it| has(it.topic.1)));
    }
    found
}

/// The position and the heading of the topic of `phrase`.
fn topic(phrase: &Definition) -> (usize, &'static str) {
    let topic = phrase.declaration.map(|it| it.topic);
    topic.map_or(OTHERS, |it| (it as usize, it.heading()))
}

/// Each shipped phrase with the heading of its topic, in the order of `trellis steps`.
pub fn topics() -> Vec<(&'static str, &'static str)> {
    let shipped = Definitions::get().all().filter(|it| it.is_shipped());
    let mut shipped: Vec<_> = shipped.collect();
    shipped.sort_by_key(|it| topic(it).0);
    let shipped = shipped.into_iter();
    shipped.map(|it| (&*it.expression, topic(it).1)).collect()
}

/// The assertions of this program: the source file, the expression and the regular expression of each.
pub fn assertions() -> impl Iterator<Item = (&'static str, &'static str, &'static Regex)> {
    let assertions = Definitions::get().all().filter(|it| it.is_assertion);
    assertions.map(|it| (it.location.path, &*it.expression, it.regex()))
}
