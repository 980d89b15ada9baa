//! Long lists and objects in a filter, as recorded values bring them. The parser of jq recurses for each item, so they become data.

use std::fmt::Write as _;

use serde_json::{Deserializer, Value, value::RawValue};

use crate::data::worker::LARGE_STACK_TEXT_BYTES_MAX;

/// Shorter values stay in the code.
const DATA_BYTES_MIN: usize = 100;

/// A filter that the parser can take.
#[derive(Debug, Clone, Default)]
pub(super) struct Program {
    /// It has a variable in place of each long value.
    pub(super) code: String,
    /// Defines those variables.
    data: String,
}

impl Program {
    /// `None` if `code` is too long even without such values.
    pub(super) fn of(code: &str) -> Option<Self> {
        let mut program = Self::default();
        let mut rest = code;
        let is_long = code.len() > LARGE_STACK_TEXT_BYTES_MAX;
        while let Some(start) = rest.find(['"', '[', '{']).filter(|_| is_long) {
            program.code += &rest[..start];
            rest = &rest[start..];
            // A string is taken whole, since its brackets are text.
            let json = Deserializer::from_str(rest).into_iter::<&RawValue>().next();
            let taken = json.and_then(Result::ok).map_or(&rest[..1], RawValue::get);
            rest = &rest[taken.len()..];
            if taken.len() < DATA_BYTES_MIN || taken.starts_with('"') {
                program.code += taken;
            } else {
                let name = format!("$trellis_data_{}", program.data.len());
                let _ = write!(
                    program.data,
                    "({} | fromjson) as {name} | ",
                    Value::from(taken)
                );
                program.code += &name;
            }
            if program.code.len() > LARGE_STACK_TEXT_BYTES_MAX {
                return None;
            }
        }
        program.code += rest;
        (program.code.len() <= LARGE_STACK_TEXT_BYTES_MAX).then_some(program)
    }

    /// The whole text of `code`, which may use its variables.
    pub(super) fn with_data(&self, code: &str) -> String {
        format!("{}{code}", self.data)
    }
}
