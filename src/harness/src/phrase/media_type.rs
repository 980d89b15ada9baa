//! The media types of doc strings.
//!
//! The `Step` of cucumber has no field for one, and the steps of users read all of its texts. So its unused `span` has the number of the type.

use cucumber::gherkin::{Span, Step};
use parking_lot::Mutex;

static KNOWN: Mutex<Vec<String>> = Mutex::new(Vec::new());

/// The `span` of a step whose doc string has `media_type`. A word such as `json` is only a hint for editors.
pub(super) fn span_for(media_type: Option<&str>) -> Span {
    let Some(media_type) = media_type.map(str::trim).filter(|it| it.contains('/')) else {
        return Span::default();
    };
    let mut known = KNOWN.lock();
    let index = known.iter().position(|it| it == media_type);
    let index = index.unwrap_or_else(|| {
        known.push(media_type.to_owned());
        known.len() - 1
    });
    Span {
        start: index + 1,
        end: index + 1,
    }
}

/// The media type after the opening quotes of the doc string of `step`.
pub fn media_type_of(step: &Step) -> Option<String> {
    let known = KNOWN.lock();
    known.get(step.span.start.checked_sub(1)?).cloned()
}
