//! Random documents in all styles, written by a generator that knows the bytes of each value.

use std::{fmt::Write as _, ops::Range};

use fastrand::Rng;

use super::*;

const YAML_SCALARS: &[&str] = &[
    "1",
    "~",
    "ab12",
    "two words",
    "é日本",
    "'1.000000000'",
    "'it''s # no comment'",
    "\"a\\n\\\"b]\"",
    "1234567890123456789012345678901234567890123456789012345678901234",
];
const JSON_SCALARS: &[&str] = &[
    "1",
    "null",
    "1.50",
    "\"é # ]\"",
    "123456789012345678901234567890",
];

struct Document {
    random: Rng,
    is_json: bool,
    newline: &'static str,
    text: String,
    /// The path and the bytes of each value.
    values: Vec<(Vec<String>, Range<usize>)>,
}

impl Document {
    fn of(seed: u64) -> Self {
        let mut random = Rng::with_seed(seed);
        let mut document = Self {
            is_json: random.u8(..4) == 0,
            newline: if random.u8(..4) == 0 { "\r\n" } else { "\n" },
            random,
            text: String::new(),
            values: Vec::new(),
        };
        if document.is_json {
            document.flow(&[], true);
        } else {
            let preamble = document.pick(&["", "---\n", "# - a: [\n"]);
            document.text += preamble;
            document.block(&[], 0, true);
            document.end_line(0);
        }
        document
    }

    fn pick(&mut self, texts: &[&'static str]) -> &'static str {
        texts[self.random.usize(..texts.len())]
    }

    fn end_line(&mut self, indent: usize) {
        // A comment after a block scalar would be a part of it.
        if !self.text.ends_with("last line") && self.random.u8(..4) == 0 {
            self.text += " # - é: [";
        }
        self.text += self.newline;
        self.text += &" ".repeat(indent);
    }

    fn block(&mut self, path: &[String], indent: usize, is_map: bool) {
        for index in 0..self.random.usize(1..4) {
            if index > 0 {
                self.end_line(indent);
            }
            let key = key(is_map, index);
            self.text += if is_map { &key } else { "" };
            self.text += if is_map { ":" } else { "-" };
            let path = [path, &[key]].concat();
            let has_tag = self.random.u8(..4) == 0;
            if has_tag {
                self.text += " !Zk";
            }
            let start = match self.random.u8(..if path.len() < 4 { 8 } else { 4 }) {
                0 => self.text.len(),
                1 => {
                    let (start, newline) = (self.text.len() + 1, self.newline);
                    let margin = " ".repeat(indent + 2);
                    write!(
                        self.text,
                        " |{newline}{margin}# a: 1{newline}{margin}last line"
                    )
                    .unwrap();
                    start
                }
                2..5 => {
                    self.text += " ";
                    self.flow_value(&path);
                    continue;
                }
                _ => {
                    let holds_map = self.random.bool();
                    let is_flush = is_map && !holds_map && self.random.bool();
                    let indent = indent + if is_flush { 0 } else { 2 };
                    if !is_map && !has_tag && self.random.bool() {
                        self.text += " ";
                    } else {
                        self.end_line(indent);
                    }
                    let start = self.text.len();
                    self.block(&path, indent, holds_map);
                    start
                }
            };
            self.values.push((path, start..self.text.len()));
        }
    }

    fn flow_value(&mut self, path: &[String]) {
        let start = self.text.len();
        if path.len() < 4 && self.random.u8(..3) == 0 {
            let is_map = self.random.bool();
            self.flow(path, is_map);
        } else {
            let scalar = self.pick(if self.is_json {
                JSON_SCALARS
            } else {
                YAML_SCALARS
            });
            self.text += scalar;
        }
        self.values.push((path.to_vec(), start..self.text.len()));
    }

    fn flow(&mut self, path: &[String], is_map: bool) {
        self.text += if is_map { "{" } else { "[" };
        for index in 0..self.random.usize(usize::from(path.is_empty())..4) {
            if index > 0 {
                let comma = self.pick(&[",", " , ", ",\n            "]);
                self.text += comma;
            }
            let key = key(is_map, index);
            if is_map {
                write!(self.text, "\"{key}\": ").unwrap();
            }
            if !self.is_json && self.random.u8(..4) == 0 {
                self.text += "!Ed25519 ";
            }
            self.flow_value(&[path, &[key]].concat());
        }
        self.text += if is_map { "}" } else { "]" };
    }
}

fn key(is_map: bool, index: usize) -> String {
    format!("{}{index}", if is_map { "k" } else { "" })
}

#[test]
fn an_override_changes_only_the_bytes_of_its_value() {
    let mut checked = 0;
    for seed in 0..300 {
        let mut document = Document::of(seed);
        let (value, yaml, json, meaning) = match document.random.u8(..3) {
            0 => ("77", "77", "77", json!(77)),
            1 => ("'a, b'", "'a, b'", "\"a, b\"", json!("a, b")),
            _ => ("p:\n- 1\n", "{p: [1]}", "{\"p\": [1]}", json!({"p": [1]})),
        };
        let (file, written) = if document.is_json {
            ("node.json", json)
        } else {
            ("node.yaml", yaml)
        };
        let text = &document.text;
        // Another reader than that of the overrides. Tags would change what it reads.
        let read = |text: &str| -> Value {
            let text = text.replace(" !Zk", "").replace("!Ed25519 ", "");
            // It has no integers of that size.
            let text = text.replace("123456789012345678901234567890", "1e29");
            serde_saphyr::from_str(&text).unwrap_or_else(|error| panic!("{error}\n{text}"))
        };
        let before = read(text);
        for (path, range) in &document.values {
            let context = format!("seed {seed}, path {path:?} of\n{text}");
            let result = patched_file(file, text, &path.join("."), value);
            let result = result.unwrap_or_else(|error| panic!("{error}; {context}"));
            let changed = result.strip_prefix(&text[..range.start]);
            let changed = changed.and_then(|rest| rest.strip_suffix(&text[range.end..]));
            assert_eq!(
                changed.map(str::trim_start),
                Some(written),
                "{context}\n{result}"
            );
            let mut expected = before.clone();
            *expected
                .pointer_mut(&format!("/{}", path.join("/")))
                .unwrap() = meaning.clone();
            assert_eq!(read(&result), expected, "{context}\n{result}");
            checked += 1;
        }
    }
    assert!(checked > 1_000, "{checked}");
}
