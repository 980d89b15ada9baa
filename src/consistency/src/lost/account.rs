//! The account of acknowledged writes, which is the same for keys, lists and logs.

use std::fmt;

use crate::{Action, Operation, Violation};

/// The acknowledged writes that the final reads of one node lack.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Losses {
    /// The node.
    pub node: String,
    /// The keys, appends or messages that it should have.
    pub acknowledged: usize,
    /// Those that it lacks.
    pub lost: usize,
    /// Whether a later append or message has taken the place of one, which therefore is not merely late.
    pub is_overwritten: bool,
    /// The earliest of them.
    pub first: Violation,
    /// What the first keys read instead.
    pub(super) keys: Vec<String>,
}

/// What a final read shows of one key, list or log.
pub(crate) struct Account<'a> {
    pub(super) read: &'a Operation,
    pub(super) acknowledged: usize,
    pub(super) lost: usize,
    pub(crate) is_overwritten: bool,
    pub(crate) first: Option<Violation>,
}

impl<'a> Account<'a> {
    pub(crate) fn of(read: &'a Operation) -> Self {
        Self {
            read,
            acknowledged: 0,
            lost: 0,
            is_overwritten: false,
            first: None,
        }
    }

    /// Enters a write that was acknowledged before the read.
    pub(crate) fn add(&mut self, is_found: bool, explain: impl FnOnce() -> Violation) {
        self.acknowledged += 1;
        if !is_found {
            self.lost += 1;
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
        let writes = match self.first.operations[0].action {
            Action::Send { .. } => "messages",
            Action::Transaction { .. } => "appends",
            _ => "writes",
        };
        write!(
            f,
            "{} of {} acknowledged {writes} are not on {}:",
            self.lost, self.acknowledged, self.node
        )?;
        self.keys.iter().try_for_each(|it| write!(f, "\n  {it}"))?;
        writeln!(f)?;
        self.first.fmt(f)
    }
}
