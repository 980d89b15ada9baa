//! Which keys of filters may be misspelt: those that a filter has needed, and that no answer has had there.

use std::{collections::BTreeMap, sync::LazyLock, time::Duration};

use parking_lot::Mutex;

use super::{Request, received::Received};
use crate::data::{
    filter::{Filter, Key, keys_in},
    text::TextForm,
    value::ValueRef,
};

/// What the answers of one cluster have shown, by the keys of their requests.
#[derive(Debug, Default)]
pub struct Spelling(Mutex<BTreeMap<String, Shown>>);

#[derive(Debug, Default)]
struct Shown {
    reported: Vec<Key>,
    suspects: Vec<Key>,
}

impl Spelling {
    /// Learns from an answer to `request`, whose form for the kind of its node is `own`.
    pub async fn learn_from(
        &self,
        request: &Request,
        own: &Request,
        received: &Received,
        within: Duration,
    ) {
        if let Some(filter) = own.filter.as_ref().filter(|_| received.answer.is_success) {
            let (text, form) = (received.body(), received.form_for(own));
            self.learn(&request.key(), filter, text, form, within).await;
        }
    }

    async fn learn(
        &self,
        request: &str,
        filter: &Filter,
        text: &str,
        form: TextForm,
        within: Duration,
    ) {
        let open: Vec<&Key> = self.with(request, |shown| {
            let keys = filter.keys.iter();
            keys.filter(|it| !shown.reported.contains(it)).collect()
        });
        // Collecting the keys of a long stream is slow, and a wait gets here at every poll.
        let present = LazyLock::new(|| keys_in(text));
        for key in open {
            let is_suspect = self.with(request, |shown| shown.suspects.contains(key));
            if is_suspect && !(text.contains(&key.name) && present.contains(&*key.name)) {
                continue;
            }
            let is_found = filter.finds(key, &present, text, form, within).await;
            self.with(request, |shown| {
                let list = match is_found {
                    Some(true) => &mut shown.reported,
                    Some(false) => &mut shown.suspects,
                    None => return,
                };
                if !list.contains(key) {
                    list.push(key.clone());
                }
            });
        }
    }

    /// Why `value` in the result of `request` is unknown, if it is.
    pub fn doubt(&self, request: &str, value: &ValueRef, label: &str) -> Option<String> {
        let key = self.suspect(request, value)?;
        Some(format!(
            "no node has ever reported `.{key}` where the filter of {label} reads it, so check its spelling, or give it a default with `//`"
        ))
    }

    /// Such a key, if `value` in the result of `request` is computed from one.
    pub fn suspect(&self, request: &str, value: &ValueRef) -> Option<String> {
        let pointer = value.pointer()?;
        let all = self.0.lock();
        let Shown { reported, suspects } = all.get(request)?;
        let mut suspects = suspects.iter();
        let suspect = suspects.find(|it| it.affects(pointer) && !reported.contains(it));
        suspect.map(|it| it.name.clone())
    }

    fn with<T>(&self, request: &str, action: impl FnOnce(&mut Shown) -> T) -> T {
        let mut all = self.0.lock();
        action(all.entry(request.to_owned()).or_default())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::data::worker::DONE_WITHIN;

    async fn suspect(code: &str, answers: &[&str], value: &str) -> Option<String> {
        let (spelling, filter) = (Spelling::default(), Filter::new(code).unwrap());
        for text in answers {
            let learnt = spelling.learn("", &filter, text, TextForm::String, DONE_WITHIN);
            learnt.await;
        }
        spelling.suspect("", &value.parse().unwrap())
    }

    #[tokio::test]
    async fn only_a_key_that_cannot_be_optional_is_suspect() {
        let answer = r#"{"role": "leader", "is_ready": true, "jobs": [],
            "peers": [{"state": "up", "link": {"rtt": 1}}]}"#;
        let fields = r#"{a: (.mode == "leader"), b: .role}"#;
        for (code, value, expected) in [
            (r#".role == "leader""#, "w", None),
            (fields, "w/a", Some("mode")),
            (fields, "w/b", None),
            ("if 0 < .raft.term then 1 else 0 end", "w", Some("raft")),
            (".isReady | not", "w", Some("isReady")),
            (
                r#".peers // [] | map(select(.mode == "down"))"#,
                "w",
                Some("mode"),
            ),
            ("[.peers[] | select(.link.lag > 5)]", "w", Some("lag")),
            ("any(.peers[]; .alive == false)", "w", Some("alive")),
            (". as $all | [.peers[] | .id != $all.role]", "w", Some("id")),
            (r#"(.rol // "") == "leader""#, "w", None),
            (r#".role == "boss" or .mode == "leader""#, "w", None),
            (".peers | map(select(.isLearner != true))", "w", None),
            (r#"[.peers[] | .state == "new" and .lag > 5]"#, "w", None),
            ("[.jobs[] | .age > 5]", "w", None),
            ("{n: (.peers | length)} | .n > 0", "w", None),
            (r#"to_entries | map(select(.key == "role"))"#, "w", None),
            (".error == null", "w", None),
            ("[.peerz[]?] | length", "w", Some("peerz")),
            (r#"contains({rol: "follower"})"#, "w", Some("rol")),
            (r#"contains({"learner": true})"#, "w", None),
            (r#"has("is_redy")"#, "w", Some("is_redy")),
            (r#"has("error")"#, "w", None),
        ] {
            let found = suspect(code, &[answer], value).await;
            assert_eq!(found.as_deref(), expected, "{code}");
        }
    }

    const PEERS: &str = r#"{"term": 3, "peers": [
        {"state": "down", "lag": 9, "health": {"ok": false}}, {"state": "up", "age": 1}]}"#;

    #[tokio::test]
    async fn a_wrong_key_is_found_however_its_value_is_used() {
        for (code, key) in [
            (r#"[.[].mode | select(. == "down")]"#, "mode"),
            (r#"map(.mode) | any(. == "down")"#, "mode"),
            (r#"map(.mode) | index("down") == null"#, "mode"),
            (r#"map(select(.["mode"] == "down"))"#, "mode"),
            (r#"map(.mode as $it | select($it == "down"))"#, "mode"),
            (r#"any(.[]; .mode? == "down")"#, "mode"),
            (r#"map({mode}) | map(.mode == "down")"#, "mode"),
            (r#"map(select(.mode | tostring | test("down")))"#, "mode"),
            ("group_by(.mode) | length", "mode"),
            ("map(.delay) | max < 5", "delay"),
            ("map(select(.delay + 0 > 5))", "delay"),
            ("reduce .[] as $it (0; . + $it.delay)", "delay"),
            ("map(select(.term > 5))", "term"),
            ("map(select(.ok == false))", "ok"),
        ] {
            let found = suspect(&format!(".peers | {code}"), &[PEERS], "w").await;
            assert_eq!(found.as_deref(), Some(key), "{code}");
        }
    }

    #[tokio::test]
    async fn a_key_that_the_filter_takes_for_optional_is_not_suspect() {
        for code in [
            "map(select(.error))",
            "map(select(.learner | not))",
            "map(select(.lag > 5 and .learner))",
            "map(select((.learner)))",
            "map(select(.pending and .pending > 5))",
            "map(if .pending then .pending > 5 else false end)",
            r#"map(select(.error | type == "string"))"#,
            "map(.error) | map(select(. != null))",
            "map(.error) | map(values)",
            "map(.learner) | any",
            "map(.pending[0] // 0) | max",
            "[.[].problems[]?]",
            "map(.age) | add",
            "map(.health.ok == false)",
            "first.lag + (last).age",
            "del(.[].secret)",
            "map(.x = 1) | all(.x == 1)",
            r#"map(["a"])"#,
        ] {
            let found = suspect(&format!(".peers | {code}"), &[PEERS], "w").await;
            assert_eq!(found, None, "{code}");
        }
    }

    #[tokio::test]
    async fn only_an_answer_with_the_key_ends_the_doubt() {
        let code = r#"map(select(.mode == "down")) | length"#;
        let (other, same) = (r#"[{"state": "down"}]"#, r#"[{"mode": "up"}]"#);
        assert!(suspect(code, &["[]", other, "[]"], "w").await.is_some());
        assert!(suspect(code, &[other, same, other], "w").await.is_none());
    }
}
