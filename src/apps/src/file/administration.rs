//! The tables `[faults.NAME]` and `[membership]`.

use std::{collections::BTreeMap, time::Duration};

use trellis_requests::Request;
use trellis_settings::suggest;

use super::AppFile;

/// A fault that requests cause.
#[derive(Debug, Clone)]
pub(crate) struct FaultRequests {
    pub(crate) inject: Request,
    pub(crate) heal: Option<Request>,
    pub(crate) confirm: Option<Request>,
    pub(crate) within: Duration,
}

/// The requests that change the members.
#[derive(Debug, Clone)]
pub(crate) struct Membership {
    pub(crate) announce: Option<Request>,
    pub(crate) add: Option<Request>,
    pub(crate) remove: Request,
    pub(crate) within: Duration,
}

#[doc(hidden)]
impl AppFile {
    /// The faults of all its kinds, each with whether it lasts until it is healed.
    pub fn faults(&self) -> BTreeMap<&str, bool> {
        let faults = self.all_kinds().flat_map(|file| &file.faults);
        faults
            .map(|(name, it)| (name.as_str(), it.heal.is_some()))
            .collect()
    }

    /// Whether the fault `name` lasts until it is healed.
    ///
    /// # Errors
    /// An unknown name, with the nearest known one.
    pub fn is_lasting_fault(&self, name: &str) -> Result<bool, String> {
        let faults = self.faults();
        faults.get(name).copied().ok_or_else(|| {
            let help = if faults.is_empty() {
                format!("add a table [faults.{name}] to its file")
            } else {
                suggest(name, faults.keys().copied())
            };
            format!(
                "the application {} declares no fault {name:?}; {help}",
                self.name
            )
        })
    }

    /// Whether it or one of its kinds has `[membership]`.
    pub fn has_membership(&self) -> bool {
        self.all_kinds().any(|file| file.membership.is_some())
    }
}
