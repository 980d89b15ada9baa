//! An example of each phrase. A shipped phrase has one in its doc comment, and those of a project get sample arguments.

use crate::{phrase::PhraseDoc, world::Definition};

/// The value of each parameter type. Those of `{string}`, `{node}` and `{int}` depend on their place.
const PARAMETERS: &[(&str, &str)] = &[
    ("", "something"),
    ("amount", "3 or more"),
    ("anomaly", "a stale read"),
    ("condition", "status/term >= 1"),
    ("count", "3"),
    ("crash", "is killed"),
    ("duration", "10 seconds"),
    ("faults", "kills and partitions"),
    ("float", "0.5"),
    ("isolation", "serializable"),
    ("node_kind", "replica"),
    ("node_kinds", "1 primary and 2 replica"),
    ("node_list", "NODE_1 and NODE_2"),
    ("node_names", "DB"),
    ("nodes", "every node"),
    ("outcome", "torn writes"),
    ("percent", "95 %"),
    ("status_code", "200"),
    ("point", "before it next renames \"*.tmp\""),
    ("port_name", "p2p"),
    ("rate", "1 Mbit/s"),
    ("request", "GET /status"),
    ("requests", "POST /charges"),
    ("touched", "stopped and started"),
    ("value", "status/term"),
    ("word", "something"),
];

/// The value of a `{string}` after these words; the first match counts.
const STRINGS: &[(&str, &str)] = &[
    ("application is ", "etcd"),
    ("override ", "log.level"),
    ("snapshot ", "base"),
    ("to wallet ", "BOB"),
    ("into ", "BOB"),
    ("wallet ", "ALICE"),
    ("transaction ", "TX_1"),
    ("prefix ", "TX"),
    ("URL ", "env(FAUCET_URL)"),
    ("username ", "qa"),
    ("password ", "env(FAUCET_PASSWORD)"),
    ("I run ", "ls {{ node.data }}"),
    ("query ", "max(process_open_fds)"),
    ("the header ", "Content-Type"),
    ("matching ", "^WARN"),
    ("key ", "colour"),
    ("I write ", "blue"),
    ("reads ", "blue"),
    ("secret ", "token"),
    ("block ", "before"),
    ("height ", "before"),
    (" as ", "before"),
];

impl Definition {
    /// A step of this phrase without its keyword, with its table or doc string. `None` for a pattern or a parameter type of another crate that no sample matches.
    pub fn example(&self) -> Option<String> {
        if self.is_shipped() {
            return PhraseDoc::of(&self.expression)?.step(self.regex());
        }
        sample_step(&self.expression).filter(|it| self.regex().is_match(it))
    }
}

/// `expression` with a sample for each parameter.
pub(super) fn sample_step(expression: &str) -> Option<String> {
    let (mut text, mut rest) = (String::new(), plain(expression));
    while let Some((before, after)) = rest.split_once('{') {
        let (name, after) = after.split_once('}')?;
        text.push_str(before);
        text.push_str(&sample(name, &text)?);
        rest = after.to_owned();
    }
    text.push_str(&rest);
    // `every node` takes the singular.
    Some(text.replace("every node have", "every node has"))
}

fn sample(parameter: &str, before: &str) -> Option<String> {
    let sample = match parameter {
        "node" => format!("NODE_{}", before.matches("NODE_").count() + 1),
        "int" if before.ends_with("expecting ") => "200".to_owned(),
        "int" => "3".to_owned(),
        "string" => {
            let known = STRINGS.iter().find(|(words, _)| before.ends_with(words));
            format!("\"{}\"", known.map_or("ready", |(_, text)| text))
        }
        _ => {
            let (_, sample) = PARAMETERS.iter().find(|(name, _)| *name == parameter)?;
            (*sample).to_owned()
        }
    };
    Some(sample)
}

/// `expression` with the plural of each word: its optional text, and the last alternative.
fn plain(expression: &str) -> String {
    let words = expression.split(' ').map(|word| match word {
        "succeed(s)" => "succeed",
        _ => word.rsplit('/').next().unwrap_or(word),
    });
    let words: Vec<&str> = words.collect();
    words.join(" ").replace(['(', ')', '\\'], "")
}
