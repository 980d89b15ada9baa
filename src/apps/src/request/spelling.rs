//! Which keys of filters may be misspelt: those that a filter has needed, and that no answer has had.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Mutex, PoisonError},
    time::Duration,
};

use crate::data::{
    filter::{Filter, Key, keys_in},
    text::TextForm,
    value::ValueRef,
};

/// What the answers of one cluster have shown, by the keys of their requests.
#[derive(Debug, Default)]
pub(crate) struct Spelling(Mutex<BTreeMap<String, Shown>>);

#[derive(Debug, Default)]
struct Shown {
    reported: BTreeSet<String>,
    suspects: Vec<Key>,
}

impl Spelling {
    /// Learns from the `text` of a successful answer to `request`, which has this `filter`.
    pub(crate) async fn learn(
        &self,
        request: &str,
        filter: &Filter,
        text: &str,
        form: TextForm,
        within: Duration,
    ) {
        let open: Vec<&Key> = self.with(request, |shown| {
            let keys = filter.keys.iter();
            keys.filter(|it| !shown.reported.contains(&it.name))
                .collect()
        });
        if open.is_empty() {
            return;
        }
        let present = keys_in(text);
        for key in open {
            if present.contains(&*key.name) {
                self.with(request, |it| it.reported.insert(key.name.clone()));
            } else if !self.with(request, |it| it.suspects.contains(key))
                && filter.misses(key, &present, text, form, within).await
            {
                self.with(request, |it| it.suspects.push(key.clone()));
            }
        }
    }

    /// Such a key, if `value` in the result of `request` is computed from one.
    pub(crate) fn suspect(&self, request: &str, value: &ValueRef) -> Option<String> {
        let ValueRef::Watched { pointer, .. } = value else {
            return None;
        };
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let Shown { reported, suspects } = all.get(request)?;
        let mut suspects = suspects.iter();
        let suspect = suspects.find(|it| it.affects(pointer) && !reported.contains(&it.name));
        suspect.map(|it| it.name.clone())
    }

    fn with<T>(&self, request: &str, action: impl FnOnce(&mut Shown) -> T) -> T {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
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
        ] {
            let found = suspect(code, &[answer], value).await;
            assert_eq!(found.as_deref(), expected, "{code}");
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
