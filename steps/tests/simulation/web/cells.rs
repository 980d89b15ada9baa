//! Seeded texts with the syntax of all places into which a cell can go.

const PIECES: &[&str] = &[
    " ",
    "\"",
    "'",
    "\\",
    "|",
    "{",
    "}",
    "{%",
    "%}",
    "{#",
    "{text}",
    "getenv(HOME)",
    "env(",
    "file(a)",
    "%41",
    "&",
    "=",
    "+",
    "/",
    "?",
    "#",
    "$HOME",
    "`",
    ";",
    "<",
    " != ",
    "ü",
    "7",
    "null",
];

/// A text, and its form in a table. It has no `{{`, with which a feature inserts a recorded value.
pub(crate) fn awkward_cell(seed: u64) -> (String, String) {
    let mut random = fastrand::Rng::with_seed(seed);
    let pieces = (0..8).map(|_| PIECES[random.usize(..PIECES.len())]);
    let text = format!("a{}z", pieces.collect::<String>())
        .replace("{{", "{ {")
        .replace("{{", "{ {");
    let cell = text.replace('\\', r"\\").replace('|', r"\|");
    (text, cell)
}
