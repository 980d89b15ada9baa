//! The tags that say how a scenario is searched.

use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

use crate::{Arguments, SearchError, scenario::Template, subject::System};

/// It has no fault. If its `Given` steps fail, the files are wrong and the series ends.
pub(crate) const NO_FAULT: &str = "@no-fault";
/// Its crash points are searched.
pub(crate) const CRASH_POINTS: &str = "@crash-points";
/// Those points are the calls with which a node catches up.
pub(crate) const CATCH_UP: &str = "@catch-up";
/// A search adds no crash of most or all nodes to it.
pub(crate) const SPARE_MAJORITY: &str = "@spare-majority";
/// With a request in brackets, it works like `--during`.
const DURING: &str = "@during";

/// What a tag cannot contain.
const ESCAPED: &AsciiSet = &CONTROLS.add(b' ').add(b'@').add(b'#').add(b'%');

/// The tag for the crash points of this `request`.
pub(crate) fn during(request: &str) -> String {
    format!("{DURING}({})", utf8_percent_encode(request, ESCAPED))
}

fn request_of(template: &Template) -> Option<String> {
    let encoded = template.tag_value(DURING)?;
    Some(percent_decode_str(encoded).decode_utf8_lossy().into_owned())
}

impl Arguments {
    /// These options, with those that the tags of a scenario and its application file stand for.
    pub(crate) fn completed_for(
        &self,
        template: &Template,
        system: &System,
    ) -> Result<Self, SearchError> {
        let mut all = self.clone();
        all.spare_majority |= template.has_tag(SPARE_MAJORITY)
            || template.random_step().is_ok_and(|it| it.spares_majority);
        if !self.crash_points {
            return Ok(all);
        }
        all.during = all.during.or_else(|| request_of(template));
        all.catches_up = template.has_tag(CATCH_UP);
        if all.catches_up && (all.during.is_some() || !system.can_lag()) {
            return Err(SearchError::new(format!(
                "{CATCH_UP} needs three or more nodes with a [client] table, and no request to aim at"
            )));
        }
        if let Some(promises) = &system.promises {
            all.known_failures = promises.skipped()?;
        }
        Ok(all)
    }
}
