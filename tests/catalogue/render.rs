//! Renders the pages of steps. `src/harness/src/phrase/catalogue.rs` reads the section of each phrase back.

use std::collections::BTreeMap;

use super::{
    anchor,
    parts::{PARTS, Part},
    sources::{Module, StepFunction},
};

const INTRODUCTION: &str = "\
# Steps

Trellis comes with its own step definitions, which this manual calls *phrases*.
Each topic below has a page that explains its phrases, with an example for each.
In a terminal, `trellis steps` lists the phrases that your applications can use, and `trellis steps WORD` searches them.";

const NOTATION: &str = "\
## How to read a phrase

The phrase `{count} node(s) is/are running` matches both of these steps:

```gherkin
Then 1 node is running
And 3 nodes are running
```

- A word in braces is a [parameter](#parameters).
- Text in parentheses is optional, and a slash separates alternatives.
- A phrase that ends in a colon takes a table or a doc string below it.
- Any phrase can begin with `in DB,`, and then runs in [that dependency](../how-to/dependencies.md#which-steps-accept-a-dependency).
- Any phrase can follow `Given`, `When`, `Then`, `And` or `But`. The keyword matters only to [assertions that count from the last `When`](../explanation/effects.md).

The paths, values and kinds of nodes in the examples depend on the application, so replace them with your own.";

/// The description of each parameter type, by its name.
type Parameters = BTreeMap<String, String>;

/// The first page, with the topics and all parameters.
pub(super) fn overview(parameters: &Parameters) -> String {
    let topics = PARTS.iter().map(|part| {
        let sections = section_links(part, part.file);
        format!("| **[{}]({})** | {sections} |", part.title, part.file)
    });
    let mut blocks = vec![
        INTRODUCTION.to_owned(),
        table("| topic | sections |", topics),
        NOTATION.to_owned(),
        "## Parameters".to_owned(),
    ];
    for (name, text) in parameters {
        blocks.push(format!("### `{{{name}}}`\n\n{text}"));
    }
    blocks.join("\n\n") + "\n"
}

/// The page of `part`. `overview` is the link to the first page.
pub(super) fn topic(
    part: &Part,
    modules: &[Module],
    parameters: &Parameters,
    overview: &str,
) -> String {
    let titled = |title: &&str| modules.iter().find(|module| module.title == *title);
    let modules: Vec<&Module> = part.modules.iter().filter_map(titled).collect();
    let mut blocks = vec![
        format!("# {}", part.title),
        part.introduction.to_owned(),
        format!("On this page: {}.", section_links(part, "")),
        "## Parameters".to_owned(),
        parameter_table(&modules, parameters, overview),
    ];
    if let Some(background) = part.background {
        blocks.push(format!(
            "An example that begins with `Given` sets up its own nodes.\nThe other examples continue a scenario that begins like this:\n\n```gherkin\n{background}\n```"
        ));
    }
    for module in modules {
        blocks.push(format!(
            "## {}\n\n{}",
            module.title,
            capitalised(&module.summary)
        ));
        blocks.extend(module.steps.iter().map(phrase));
    }
    blocks.join("\n\n") + "\n"
}

/// The example comes right after the first sentence, since most readers need no more.
fn phrase(step: &StepFunction) -> String {
    let heading = format!("### `{}`", step.expressions[0]);
    let fence = step.doc.find("```gherkin").unwrap_or(step.doc.len());
    let (text, example) = step.doc.split_at(fence);
    let (summary, details) = text.split_once('\n').unwrap_or((text, ""));
    let mut blocks = vec![heading.as_str(), summary, example, details.trim()];
    blocks.retain(|block| !block.is_empty());
    blocks.join("\n\n")
}

/// The first sentence about each parameter that `modules` use.
fn parameter_table(modules: &[&Module], parameters: &Parameters, overview: &str) -> String {
    let steps = modules.iter().flat_map(|module| &module.steps);
    let phrases: String = steps.map(|step| step.expressions.concat()).collect();
    let used = parameters
        .iter()
        .filter(|(name, _)| phrases.contains(&format!("{{{name}}}")));
    let rows = used.map(|(name, text)| {
        let summary = text.lines().next().unwrap_or_default().replace('|', "\\|");
        format!("| [`{{{name}}}`]({overview}#{name}) | {summary} |")
    });
    table("| parameter | meaning |", rows)
}

fn section_links(part: &Part, file: &str) -> String {
    let link = |title: &&str| format!("[{title}]({file}#{})", anchor(title));
    let links: Vec<String> = part.modules.iter().map(link).collect();
    links.join(", ")
}

fn table(header: &str, rows: impl Iterator<Item = String>) -> String {
    let rows: Vec<String> = rows.collect();
    format!("{header}\n| --- | --- |\n{}", rows.join("\n"))
}

fn capitalised(text: &str) -> String {
    let mut chars = text.chars();
    chars
        .next()
        .map_or_default(|first| first.to_uppercase().chain(chars).collect())
}
