//! Clients that send to logs, and poll them.

mod generator;

use std::collections::HashMap;
use std::sync::OnceLock;

use parking_lot::Mutex;
use trellis_clock::Instant;
use trellis_consistency::{Action, Claim, Offset};
use trellis_domain::{Evidence, NodeHandle};
use trellis_macros::async_trait;

use super::markers::{self, Marked, Marker};
use super::{
    ClientModel, EMPTY_POLLS_MAX, FinalReads, Generator, Purpose, Query, Store, usual_purpose,
};
use crate::StepResult;
use crate::kv::{KvError, retry::Retry};

pub(super) struct Logs {
    names: Vec<String>,
    /// The last offset that each client has polled from each log. It outlasts a stop of the clients.
    positions: Mutex<HashMap<(u32, usize), Offset>>,
    /// The first message of the preflight. It stays in the history, so each further attempt must find it.
    earliest: OnceLock<String>,
}

impl Logs {
    pub(super) fn new(names: impl Iterator<Item = String>) -> Self {
        Self {
            names: names.collect(),
            positions: Mutex::default(),
            earliest: OnceLock::new(),
        }
    }
}

#[async_trait]
impl ClientModel for Logs {
    fn generator(&self, number: u32) -> Box<dyn Generator + '_> {
        Box::new(generator::of(self, number))
    }

    fn write(&self, _: &str, value: &str) -> Action {
        send(value)
    }

    fn key_to_write(&self, _: &Store, turn: usize) -> String {
        self.names[turn % self.names.len()].clone()
    }

    fn forget(&self) {
        self.positions.lock().clear();
    }

    /// Two sends, a poll from the beginning, and one between their offsets.
    async fn try_on(&self, store: &Store, node: &NodeHandle, _: &str) -> Result<(), KvError> {
        let log = &self.names[0];
        let send_new = async || {
            let value = store.next_value();
            match store.record(node, log, send(&value)).await? {
                Action::Send { offset, .. } => Ok::<_, KvError>((value, offset)),
                _ => unreachable!("a result has the kind of its action"),
            }
        };
        let (first, first_offset) = send_new().await?;
        let earliest = self.earliest.get_or_init(|| first.clone());
        let (second, second_offset) = send_new().await?;
        if let Some((one, other)) = first_offset.as_ref().zip(second_offset.as_ref())
            && other <= one
        {
            return Err(KvError::Other(format!(
                "two sends to {log} gave the offsets {one} and {other}, which do not rise"
            )));
        }
        let marker = Marker {
            key: log.clone(),
            value: second.clone(),
        };
        let mut retry = Retry::new(None, Instant::now());
        let all = poll_up_to(store, node, None, &marker, &mut retry).await?;
        let find = |value: &str| match all.iter().find(|(_, polled)| polled == value) {
            Some((offset, _)) => Ok(offset.clone()),
            None => Err(KvError::Other(format!(
                "a poll of {log} from the beginning gave {}, without {value:?}; it must include offset 0, and if it does, that message is lost",
                shown(&all)
            ))),
        };
        // If the poll has offset 0, a missing message is lost, which the checker reports.
        if all.first().is_none_or(|(at, _)| *at != Offset::from(0)) {
            find(earliest)?;
        }
        let after = first_offset.map_or_else(|| find(&first), Ok)?;
        let expected = (second_offset.map_or_else(|| find(&second), Ok)?, second);
        let polled = poll_up_to(store, node, Some(after.clone()), &marker, &mut retry).await?;
        if !polled.contains(&expected) || polled.iter().any(|(at, _)| *at <= after) {
            return Err(KvError::Other(format!(
                "a poll of {log} after the offset {after} gave {}; expected {}",
                shown(&polled),
                shown(&[expected])
            )));
        }
        Ok(())
    }

    /// Any copy of a log can have the wrong or doubled message, so a pass waits for all of them.
    fn purpose_for(&self, claim: Claim) -> Option<Purpose> {
        Some(match claim {
            Claim::Without(_) => usual_purpose(claim),
            _ => Purpose::Losses,
        })
    }

    async fn read_back(&self, reads: FinalReads<'_>) -> StepResult<Evidence> {
        markers::read_back(self, reads).await
    }

    fn first_query(&self, _: &Store) -> Option<Query> {
        Some(poll(&self.names[0], None))
    }
}

#[async_trait]
impl Marked for Logs {
    fn keys_to_mark(&self, store: &Store) -> Vec<String> {
        store.history().logs().map(str::to_owned).collect()
    }

    async fn read_up_to(
        &self,
        store: &Store,
        node: &NodeHandle,
        marker: &Marker,
        retry: &mut Retry,
    ) -> Result<Vec<(String, Action)>, KvError> {
        let polled = poll_up_to(store, node, None, marker, retry).await?;
        let messages = polled.into_iter().map(|(at, value)| (at, value.into()));
        let poll = Action::Poll {
            after: None,
            messages: messages.collect(),
        };
        Ok(vec![(marker.key.clone(), poll)])
    }
}

/// Polls a log up to its marker. A poll may be empty although there are further messages.
async fn poll_up_to(
    store: &Store,
    node: &NodeHandle,
    mut after: Option<Offset>,
    marker: &Marker,
    retry: &mut Retry,
) -> Result<Vec<(Offset, String)>, KvError> {
    // A log with more messages than these has many that were never sent, and may never end.
    let messages_max = 10 * store.history().len();
    let mut messages = Vec::new();
    let mut empty_polls = 0;
    let first_later = store.values_used() + 1;
    // Values are rising numbers, so any later message of a running client will do.
    let is_marker = |value: &str| {
        let later = first_later..=store.values_used();
        value == marker.value
            || value
                .parse()
                .is_ok_and(|number: u64| later.contains(&number))
    };
    loop {
        let answer = poll(&marker.key, after.clone()).attempt(store, node).await;
        match answer.map(messages_of) {
            Ok(polled) if polled.last().map(|(offset, _)| offset) > after.as_ref() => {
                retry.reset();
                empty_polls = 0;
                let has_marker = polled.iter().any(|(_, value)| is_marker(value));
                after = polled.last().map(|(offset, _)| offset.clone());
                messages.extend(polled);
                if has_marker || messages.len() > messages_max {
                    return Ok(messages);
                }
            }
            Ok(_) => {
                empty_polls += 1;
                if marker.is_overdue(store, node, retry).await? && empty_polls >= EMPTY_POLLS_MAX {
                    return Ok(messages);
                }
            }
            Err(error) => retry.back_off(store, error).await?,
        }
    }
}

fn poll(log: &str, after: Option<Offset>) -> Query {
    let messages = Vec::new();
    Query::new(log, Action::Poll { after, messages })
}

fn messages_of(done: Action) -> Vec<(Offset, String)> {
    let Action::Poll { messages, .. } = done else {
        unreachable!("a result has the kind of its action")
    };
    let texts = messages.into_iter().map(|(at, value)| (at, value.into()));
    texts.collect()
}

fn send(value: &str) -> Action {
    Action::Send {
        value: value.into(),
        offset: None,
    }
}

fn shown(messages: &[(Offset, String)]) -> String {
    let texts = messages
        .iter()
        .map(|(at, text)| format!("{text:?} at {at}"));
    format!("[{}]", texts.take(3).collect::<Vec<_>>().join(", "))
}
