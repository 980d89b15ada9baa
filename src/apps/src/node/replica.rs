//! The replication state of a node, by `roles.leader` and the `[replica]` table of an application file.

pub(crate) mod implied;

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use futures::future::join_all;
use trellis_domain::KindName;
use trellis_requests::{
    Answer, Request, RequestError, ValueRef, Variables, as_text, is_shown,
    json::{self, Value},
    unordered,
};

use self::implied::is_telling;
use crate::{
    file::{LEADER, kinds::leader_condition, replica::ReplicaField},
    node::client::NodeClient,
};

const ANSWER_WITHIN: Duration = Duration::from_secs(2);

/// The outcomes of requests, by their keys.
type Outcomes = BTreeMap<String, Result<Answer, RequestError>>;

/// The answers of one node. Values that the file does not define are `None`.
#[derive(Debug, Clone, Default)]
pub struct ReplicaState {
    /// Whether it meets `roles.leader`.
    pub leads: bool,
    /// Its id; by default its name.
    pub id: String,
    /// The id of the leader that it follows.
    pub leader: Option<String>,
    /// Its term.
    pub term: Option<u64>,
    /// The index of the last log entry that it applied.
    pub applied: Option<u64>,
    /// The digest of its data.
    pub digest: Option<String>,
    /// The ids of the voters.
    pub voters: Option<BTreeSet<String>>,
    /// The values that nodes may omit while there is no leader, and whether this node reported each.
    pub optional: BTreeMap<String, bool>,
    kind: Option<KindName>,
    /// Whether it has reported each value that its file only implies.
    implied: BTreeMap<ReplicaField, Result<(), String>>,
}

impl ReplicaState {
    /// Sets `field` to what was `found` at `value`.
    fn set(&mut self, field: ReplicaField, value: &ValueRef, found: &Value) -> Result<(), String> {
        let invalid = |expected: &str| match found {
            Value::Null => format!("{value} is missing"),
            found => format!("{value} is {}, not {expected}", json::shown(found)),
        };
        let text = as_text(found.clone()).ok_or_else(|| invalid("a value"));
        let number = || text.clone()?.parse().map_err(|_| invalid("a whole number"));
        match field {
            ReplicaField::Id => self.id = text?,
            ReplicaField::Leader => {
                self.optional.insert(value.to_string(), text.is_ok());
                self.leader = text.ok();
            }
            ReplicaField::Term => self.term = Some(number()?),
            ReplicaField::Applied => self.applied = Some(number()?),
            // A filter gives null for a misspelt field, on all nodes alike.
            ReplicaField::Digest if has_null(found) => {
                return Err(invalid("a digest without null"));
            }
            ReplicaField::Digest => self.digest = Some(text?),
            ReplicaField::Voters => {
                let ids = found
                    .as_array()
                    .and_then(|ids| ids.iter().cloned().map(as_text).collect());
                self.voters = Some(ids.ok_or_else(|| invalid("a list of ids"))?);
            }
        }
        Ok(())
    }
}

impl NodeClient {
    /// Polls the node once.
    ///
    /// # Errors
    /// No answer, or one without a required value.
    pub async fn replica_state(&self) -> Result<ReplicaState, String> {
        let name = self.node().name();
        let role = self.file.roles.get(LEADER);
        let role = role.and_then(|role| leader_condition(name.as_str(), role));
        let values = self
            .file
            .replica
            .values()
            .chain(role.as_ref().map(|role| &role.value));
        let mut answers = self.answers(values.collect()).await?;
        // A response with the role is a status, even if it reports a trouble in place of the leader.
        if let Some(role) = &role
            && let Some(Ok(answer)) = answers.get_mut(&self.file.request_for(&role.value)?.key())
            && self.is_unknown(answer)
            && role.value.find(&answer.value).is_some()
        {
            answer.is_success = is_shown(&role.value, answer);
        }
        let find = |value: &ValueRef| {
            let request = self.file.request_for(value)?;
            match &answers[&request.key()] {
                Ok(answer) => self.read_value(&request, value, answer),
                Err(error) => Err(readable::in_one_line(error)),
            }
        };
        let mut state = ReplicaState {
            id: name.to_string(),
            kind: self.node().kind.clone(),
            ..ReplicaState::default()
        };
        if let Some(role) = &role {
            let found = find(&role.value)?;
            state.leads = role.holds(found.as_ref());
            let request = self.file.request_for(&role.value)?;
            let spelling = self.spelling();
            let is_suspect = || spelling.suspect(&request.key(), &role.value).is_some();
            let is_reported = found.is_some() && (state.leads || !is_suspect());
            state.optional.insert(role.value.to_string(), is_reported);
        }
        for (&field, value) in &self.file.replica {
            if self.file.implies(field.key())
                && is_telling(&answers[&self.file.request_for(value)?.key()])
            {
                let found =
                    find(value).and_then(|it| it.ok_or_else(|| format!("{value} is missing")));
                let read = found.and_then(|found| state.set(field, value, &found));
                state.implied.insert(field, read);
            } else {
                state.set(field, value, &find(value)?.unwrap_or_default())?;
            }
        }
        Ok(state)
    }

    /// The `value` in the `answer` to `request`; `None` if it is missing.
    pub(super) fn read_value(
        &self,
        request: &Request,
        value: &ValueRef,
        answer: &Answer,
    ) -> Result<Option<Value>, String> {
        let found = self.cluster.reader.read(&request.key(), value, answer);
        found.map(|it| it.map(unordered)).map_err(|_| {
            format!(
                "{} returned {answer}",
                self.rendered(request, &Variables::new())
            )
        })
    }

    /// The answers that contain `values`. Each request is sent once.
    async fn answers(&self, values: Vec<&ValueRef>) -> Result<Outcomes, String> {
        let mut requests = BTreeMap::new();
        for value in values {
            let request = self.file.request_for(value)?;
            requests.insert(request.key(), request);
        }
        let answers = requests.into_iter().map(|(key, request)| async move {
            let variables = Variables::new();
            let polled = self.poll(&request, &variables, ANSWER_WITHIN, self.spelling());
            (key, polled.await.map(|(answer, _)| answer))
        });
        Ok(join_all(answers).await.into_iter().collect())
    }
}

fn has_null(value: &Value) -> bool {
    match value {
        _ if value.is_missing() => true,
        Value::Array(values) => values.iter().any(has_null),
        Value::Object(fields) => fields.values().any(has_null),
        other => other.is_null(),
    }
}
