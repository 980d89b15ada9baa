//! jq filters, which transform answers. They run in a worker process.

mod bytes;
mod code;
mod digits;
mod interpreter;
mod keys;
mod library;
mod lists;
mod predicate;
mod selection;
pub(crate) mod shape;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use parking_lot::Mutex;
use tokio::{sync::Semaphore, task::spawn_blocking};
use trellis_clock::{Instant, timeout};

pub(crate) use code::Bindings;
pub use code::Code;
pub(crate) use digits::TWO_READINGS;
pub(crate) use interpreter::Interpreter;
pub(crate) use keys::Key;
pub use keys::keys_in;
pub(crate) use predicate::Predicate;
use selection::Selection;

use crate::data::{
    json::{self, Value},
    text::TextForm,
    worker::{self, DONE_WITHIN, Job, LARGE_STACK_TEXT_BYTES_MAX},
};

/// The number of workers that one filter uses at a time. An endless filter delays no other.
const WORKERS_MAX: usize = 4;
/// For each so many bytes of an answer and of its own values, a filter has one more second.
const BYTES_PER_SECOND: usize = 1 << 20;
/// The number of filters that a process remembers as checked, or as compiled.
const REMEMBERED_MAX: usize = 4_000;

/// A valid filter.
#[derive(Debug)]
pub struct Filter {
    code: Code,
    /// Whether the `length` of a key that does not exist is 0, as in jq, instead of making the result missing.
    is_plain_jq: bool,
    /// The same filter, if it only selects values.
    pub selection: Option<Selection>,
    /// The keys that it reads.
    pub keys: Arc<keys::Keys>,
    workers: Arc<Semaphore>,
    /// The queue of the answers to load, so that their wait for a worker is not part of the time of the filter.
    pub turns: Semaphore,
}

impl Filter {
    /// Checks a filter.
    ///
    /// # Errors
    /// A jq syntax error, or a filter that is too long.
    pub fn new(code: &str) -> Result<Self, String> {
        Self::of(code.into())
    }

    /// Checks a filter that may have recorded values.
    ///
    /// # Errors
    /// As for [`Filter::new`].
    pub fn of(code: Code) -> Result<Self, String> {
        if code.text.len() > LARGE_STACK_TEXT_BYTES_MAX {
            return Err(format!(
                "the jq filter is longer than the limit of {LARGE_STACK_TEXT_BYTES_MAX} bytes"
            ));
        }
        let selection = Selection::parse(&code.text);
        let keys = match selection {
            Some(_) => Arc::default(),
            None => checked(&code)?,
        };
        Ok(Self {
            selection,
            keys,
            code,
            is_plain_jq: false,
            workers: Arc::new(Semaphore::new(WORKERS_MAX)),
            turns: Semaphore::new(WORKERS_MAX),
        })
    }

    /// The same filter, for which the `length` of a key that does not exist is 0.
    pub(crate) fn as_plain_jq(&self) -> Self {
        Self {
            code: self.code.clone(),
            is_plain_jq: true,
            selection: Selection::parse(&self.code.text),
            keys: Arc::clone(&self.keys),
            workers: Arc::clone(&self.workers),
            turns: Semaphore::new(WORKERS_MAX),
        }
    }

    /// Its program.
    pub fn code(&self) -> &Code {
        &self.code
    }

    /// Whether it looks at a field with this name.
    pub fn reads(&self, key: &str) -> bool {
        let path = format!(".{key}");
        let mut rests = self.code.text.split(&path).skip(1);
        self.keys.iter().any(|it| it.name == key)
            || rests.any(|rest| !rest.starts_with(|it: char| it.is_alphanumeric() || it == '_'))
    }

    /// The result for the answer `text`. No result is [`Value::Missing`], and so is each `null` that the answer does not have.
    ///
    /// # Errors
    /// A runtime error of the filter, several results, or an exceeded limit.
    pub async fn apply(
        &self,
        text: &str,
        text_form: TextForm,
        within: Duration,
    ) -> Result<Value, String> {
        self.run(&self.code.text, text, text_form, within).await
    }

    /// A key that it reads, and for which the answer `text` has only a similar one.
    pub fn misspelt_in(&self, text: &str) -> Option<&str> {
        let present = keys_in(text);
        let mut absent = self.keys.iter().filter(|it| !present.contains(&*it.name));
        let key = absent.find(|it| self.keys.has_look_alike(it, &present))?;
        Some(&key.name)
    }

    /// Like [`Filter::misspelt_in`], but also for a key that has a default, or is as short as `tx`.
    pub fn any_misspelt_in(&self, text: &str) -> Option<&str> {
        let present = keys_in(text);
        let has_look_alike = |key: &str| {
            present
                .iter()
                .any(|it| !self.reads(it) && strsim::osa_distance(it, key) == 1)
        };
        let ends_key = |it: char| !it.is_alphanumeric() && it != '_';
        let paths = self.code.text.split('.').skip(1);
        paths
            .filter_map(|path| path.split(ends_key).next())
            .find(|key| !key.is_empty() && !present.contains(key) && has_look_alike(key))
    }

    /// Whether the answer `text`, with these `present` keys, has `key` where the filter reads it.
    ///
    /// It lacks the key only if that may be misspelt: the filter needs its value, or the answer has a similar one. Otherwise the result is `None`.
    pub async fn finds(
        &self,
        key: &Key,
        present: &BTreeSet<&str>,
        text: &str,
        text_form: TextForm,
        within: Duration,
    ) -> Option<bool> {
        let meets = async |has| {
            let probed = key.probe(&self.code.text, has)?;
            let probed = self.run(&probed, text, text_form, within);
            Some(probed.await.is_err_and(|error| error.contains(keys::MET)))
        };
        if present.contains(&*key.name) {
            if meets(true).await != Some(false) {
                return Some(true);
            }
        } else if self.keys.has_look_alike(key, present) {
            return Some(false);
        }
        meets(false).await?.then_some(false)
    }

    async fn run(
        &self,
        code: &str,
        text: &str,
        text_form: TextForm,
        within: Duration,
    ) -> Result<Value, String> {
        let start = Instant::now();
        let bound_bytes: usize = self.code.bindings.values().map(String::len).sum();
        let for_size = Duration::from_secs(((text.len() + bound_bytes) / BYTES_PER_SECOND) as u64);
        let within = within.saturating_add(for_size).min(DONE_WITHIN);
        let permit = timeout(within, Arc::clone(&self.workers).acquire_owned()).await;
        let permit = permit.map_err(|_| {
            format!("it was busy with other answers for {within:.1?}; look for an endless loop")
        })?;
        let job = Job::Filter {
            code: code.to_owned(),
            bindings: Bindings::clone(&self.code.bindings),
            text_form,
            is_plain_jq: self.is_plain_jq,
        };
        let text = text.to_owned();
        let result = spawn_blocking(move || {
            let _permit = permit;
            let left = within.saturating_sub(start.elapsed());
            worker::run(&job, &text, left)
        });
        let result = result.await.map_err(|error| error.to_string())??;
        json::received(&result).map_err(|problem| format!("cannot read its result: {problem}"))
    }
}

/// The keys that `code` reads, if it is valid. The check and the run of a step ask for that several times.
fn checked(code: &Code) -> Result<Arc<keys::Keys>, String> {
    static CHECKED: Mutex<BTreeMap<String, Arc<keys::Keys>>> = Mutex::new(BTreeMap::new());
    // The name of a bound value stands for its content, so the text is enough.
    if let Some(keys) = CHECKED.lock().get(&code.text) {
        return Ok(Arc::clone(keys));
    }
    let compiled = worker::on_stack_for(&code.text, || {
        let compiled = interpreter::compile(&code.text, &code.bindings, false);
        compiled.map(|_| Arc::new(keys::Keys::of(&code.text)))
    });
    let keys = compiled.map_err(|problem| format!("cannot check the jq filter: {problem}"))??;
    let mut all = CHECKED.lock();
    if all.len() >= REMEMBERED_MAX {
        all.clear();
    }
    all.insert(code.text.clone(), Arc::clone(&keys));
    Ok(keys)
}

#[cfg(test)]
mod tests {
    use super::*;

    const ANSWER: &str = r#"{"peers": [{"id": "a", "up": true}, {"id": "b", "up": false}], "leader": null, "wei": 18446744073709551617}"#;

    async fn result(code: &str, within: Duration) -> Result<String, String> {
        let filter = Filter::new(code)?;
        let value = filter.apply(ANSWER, TextForm::String, within).await?;
        Ok(json::shown(&value))
    }

    #[tokio::test]
    async fn a_filter_transforms_an_answer() {
        for (code, expected) in [
            (".peers | length", "2"),
            (".peers | {up: map(select(.up)) | length}", r#"{"up":1}"#),
            (
                ".peers | map({(.id): .up}) | add",
                r#"{"a":true,"b":false}"#,
            ),
            (".peers[0].id | test(\"^a\")", "true"),
            (".wei + 1", "18446744073709551618"),
            (
                r#"["0x14", "0XfF", "14", 1.5] | map(tonumber)"#,
                "[20,255,14,1.5]",
            ),
            (
                r#""0x10000000000000001" | tonumber"#,
                "18446744073709551617",
            ),
            (r#""/wA=" | @base64d | tohex"#, r#""ff00""#),
            (r#""0xFF00" | fromhex | @base64"#, r#""/wA=""#),
            (r#""abc" | sha256[:8]"#, r#""ba7816bf""#),
            (r#""616263" | fromhex | blake2b256[:8]"#, r#""bddd813c""#),
            ("[1 / 0, 0 / 0]", "[+Inf,NaN]"),
        ] {
            assert_eq!(
                result(code, DONE_WITHIN).await.as_deref(),
                Ok(expected),
                "{code}"
            );
        }
    }

    #[tokio::test]
    async fn a_filter_reads_no_field_that_several_lines_have() {
        let lines = "cart:7\nuser:1\nuser:3\n";
        for (code, expected) in [
            (".cart", Some(7)),
            (r#"split("\n") | length"#, Some(3)),
            (".user", None),
            ("keys | length", None),
        ] {
            let filter = Filter::new(code).unwrap();
            let result = filter.apply(lines, TextForm::Table, DONE_WITHIN).await;
            assert_eq!(result.ok(), expected.map(Value::from), "{code}");
        }
    }

    #[tokio::test]
    async fn only_a_null_of_the_answer_is_a_value() {
        for (code, expected) in [
            (".leader", "null"),
            (".leeder", "missing"),
            ("empty", "missing"),
            ("[.leader, .leeder]", "[null,missing]"),
            ("{a: .leeder, b: .leader}", r#"{"a":missing,"b":null}"#),
        ] {
            assert_eq!(
                result(code, DONE_WITHIN).await.as_deref(),
                Ok(expected),
                "{code}"
            );
        }
    }

    #[tokio::test]
    async fn a_key_that_does_not_exist_has_no_length() {
        for (code, expected) in [
            (".peerz | length", "missing"),
            (".peerz | length == 0", "missing"),
            (".leader.peers | length", "missing"),
            ("[.peers[].naem | length] | add", "missing"),
            ("{a: (.leader | length), b: (.peerz | length)}", "missing"),
            (".leader | length", "0"),
            (".peerz // [] | length", "0"),
            ("{a: (.leader | length), b: .leader}", r#"{"a":0,"b":null}"#),
        ] {
            let result = result(code, DONE_WITHIN).await;
            assert_eq!(result.as_deref(), Ok(expected), "{code}");
        }
        let plain = Filter::new(".errors | length == 0").unwrap().as_plain_jq();
        let result = plain.apply(ANSWER, TextForm::String, DONE_WITHIN).await;
        assert_eq!(result, Ok(true.into()));
    }

    #[tokio::test]
    async fn a_filter_that_fails_or_exceeds_a_limit_is_an_error() {
        for (code, expected) in [
            ("length(", "not a jq filter"),
            ("lenth", "unknown lenth"),
            (&"[".repeat(LARGE_STACK_TEXT_BYTES_MAX), "not a jq filter"),
            (
                &("-".repeat(LARGE_STACK_TEXT_BYTES_MAX - 1) + "x"),
                "unknown x",
            ),
            (&".|".repeat(5_000), "8000 bytes"),
            (".peers.id", "cannot index"),
            ("error(\"\")", "\"\""),
            (".peers[].up", "several results"),
            ("repeat(1)", "several results"),
            (r#"["1 2" | tonumber]"#, "as a number"),
            (r#""0x1g" | tonumber"#, "as a number"),
            (r#""0x1g" | fromhex"#, "hexadecimal digits"),
            (".leader | sha256", "expected a string"),
            ("halt", "halt"),
            ("\"stop\" | halt_error", "halt"),
            ("def deeper: [deeper]; deeper", "too deeply"),
            ("reduce range(200) as $_ (0; [.])", "128 levels"),
            ("\"x\" * 4000000000", "1024 MiB"),
            ("\"x\" * 17000000", "16777216 bytes"),
        ] {
            let error = result(code, DONE_WITHIN).await.unwrap_err();
            assert!(error.contains(expected), "{expected}: {error}");
        }
    }

    #[tokio::test]
    async fn an_endless_filter_ends_at_the_deadline() {
        let error = result("last(repeat(1))", Duration::from_millis(200)).await;
        assert!(error.unwrap_err().contains("did not finish"));
        assert_eq!(result("length", DONE_WITHIN).await.as_deref(), Ok("3"));
    }
}
