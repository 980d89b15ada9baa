//! The account of acknowledged writes, which is the same for keys, lists, logs and queues.

use std::fmt;

use crate::{Action, Operation, Violation};

/// The acknowledged writes that the final reads of one node lack.
#[derive(Debug, Clone)]
pub struct Losses {
    /// The node.
    pub node: String,
    /// The keys, appends or messages that it should have.
    pub acknowledged: usize,
    /// Those that it lacks.
    pub lost: usize,
    /// When each of these was sent, the earliest first.
    pub written_us: Vec<u64>,
    /// Whether a later append or message has taken the place of one, which therefore is not merely late.
    pub is_overwritten: bool,
    /// The earliest of them.
    pub first: Violation,
    /// What the first keys read instead.
    pub(super) keys: Vec<String>,
}

/// What a final read shows of one key, list, log or queue.
pub(crate) struct Account<'a> {
    pub(super) read: &'a Operation,
    pub(crate) acknowledged: usize,
    pub(super) lost_us: Vec<u64>,
    pub(crate) is_overwritten: bool,
    pub(crate) first: Option<Violation>,
}

impl<'a> Account<'a> {
    pub(crate) fn of(read: &'a Operation) -> Self {
        Self {
            read,
            acknowledged: 0,
            lost_us: Vec::new(),
            is_overwritten: false,
            first: None,
        }
    }

    /// Enters a write that was acknowledged before the read.
    pub(crate) fn add(
        &mut self,
        is_found: bool,
        begin_us: u64,
        explain: impl FnOnce() -> Violation,
    ) {
        self.acknowledged += 1;
        if !is_found {
            self.lost_us.push(begin_us);
            self.first.get_or_insert_with(explain);
        }
    }

    pub(super) fn wrong_key(&self) -> Option<String> {
        let Action::Read { value } = &self.read.action else {
            return None;
        };
        let expected = match self.first.as_ref()?.operations[0].action.value() {
            Some(value) => format!("not {value:?}"),
            None => "although it was deleted".to_owned(),
        };
        let found = value
            .as_ref()
            .map_or("nothing".to_owned(), |it| format!("{it:?}"));
        Some(format!("{} reads {found}, {expected}", self.read.key))
    }
}

impl fmt::Display for Losses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let node = &self.node;
        let write = &self.first.operations[0];
        write!(f, "{} of {} acknowledged ", self.lost, self.acknowledged)?;
        match write.action {
            Action::Enqueue { .. } => write!(
                f,
                "messages are lost; {} acknowledged the first",
                write.answerer()
            )?,
            Action::Send { .. } => write!(f, "messages are not on {node}:")?,
            Action::Transaction { .. } => write!(f, "appends are not on {node}:")?,
            _ => write!(f, "writes are not on {node}:")?,
        }
        self.keys.iter().try_for_each(|it| write!(f, "\n  {it}"))?;
        writeln!(f)?;
        self.first.fmt(f)
    }
}
