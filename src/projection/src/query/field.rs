//! Fields: the part of a view that a filter, a sort or an answer refers to.

use std::borrow::Cow;

use serde::Deserialize;
use serde_json::Value;

use super::Row;
use crate::types::member;

/// A member of a view by its path, such as `owner.name` or `lines.0.price`, or one of `$id`, `$last_seq` and `$applied`.
///
/// `$.` before a path allows members whose names have another meaning: `$.and`, `$.$id`.
#[derive(Debug, Clone, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Field {
    /// As written in the query.
    pub(super) name: String,
    part: Part,
}

#[derive(Debug, Clone)]
enum Part {
    Id,
    LastSeq,
    Applied,
    Member(Vec<String>),
}

impl Field {
    pub(super) fn is_id(&self) -> bool {
        matches!(self.part, Part::Id)
    }

    /// The value in `row`; `None` if the view has no such member.
    pub(super) fn of<'r>(&self, row: &'r Row) -> Option<Cow<'r, Value>> {
        match &self.part {
            Part::Id => Some(Cow::Owned(row.id.as_str().into())),
            Part::LastSeq => Some(Cow::Owned(row.last_seq.into())),
            Part::Applied => Some(Cow::Owned(row.applied.into())),
            Part::Member(path) => member(&row.view, path).map(Cow::Borrowed),
        }
    }
}

impl TryFrom<String> for Field {
    type Error = String;

    fn try_from(name: String) -> Result<Self, String> {
        let part = match name.as_str() {
            "$id" => Part::Id,
            "$last_seq" => Part::LastSeq,
            "$applied" => Part::Applied,
            text => {
                let path = text.strip_prefix("$.");
                if path.is_none() && text.starts_with('$') {
                    return Err(format!(
                        "unknown field {text:?}; expected $id, $last_seq, $applied or a path (a member called {text:?} is written \"$.{text}\")"
                    ));
                }
                let path: Vec<_> = path.unwrap_or(text).split('.').map(str::to_owned).collect();
                if path.iter().any(String::is_empty) {
                    return Err(format!(
                        "{text:?} is not a path; expected names joined by dots, such as owner.name"
                    ));
                }
                Part::Member(path)
            }
        };
        Ok(Self { name, part })
    }
}
