//! The pattern and the condition by which a rule or a count selects requests.

use trellis_apps::StubSelection;
use trellis_bootstrap::DynError;
use trellis_requests::{Condition, StubRequest};

use super::pattern::Pattern;

/// A [`StubSelection`] that has been parsed.
pub(super) struct Selector {
    pub(super) written: StubSelection,
    pub(super) pattern: Pattern,
    pub(super) condition: Option<Condition>,
}

impl Selector {
    /// # Errors
    /// An invalid pattern or condition.
    pub(super) fn new(written: StubSelection) -> Result<Self, DynError> {
        let condition = written.having.as_ref().map(Condition::parse).transpose()?;
        if let Some(condition) = &condition {
            StubRequest::check_condition(condition)?;
        }
        Ok(Self {
            pattern: written.like.parse()?,
            condition,
            written,
        })
    }

    /// Whether this selector matches all requests that `other` selects.
    pub(super) fn covers(&self, other: &Self) -> bool {
        let having = &self.written.having;
        (having.is_none() || *having == other.written.having)
            && self.pattern.covers(&other.written.like)
    }
}
