//! The nodes that an application expects.

use cfgsync_core::{NotReady, RegistrationOverview, RegistrationStore};

use crate::RegistrationSnapshot;

/// The nodes that must register. Waiting nodes are told which of them are missing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub enum Expected {
    /// Only the application knows.
    #[default]
    Unknown,
    /// At least this number of nodes.
    Count(usize),
    /// At least these nodes.
    Nodes(Vec<String>),
}

impl Expected {
    /// Nodes by name.
    pub fn nodes(names: impl IntoIterator<Item = impl Into<String>>) -> Self {
        Self::Nodes(names.into_iter().map(Into::into).collect())
    }

    /// Whether all expected nodes have registered; always true for [`Expected::Unknown`].
    pub fn is_met_by(&self, registrations: &RegistrationSnapshot) -> bool {
        match self {
            Self::Unknown => true,
            Self::Count(count) => registrations.len() >= *count,
            Self::Nodes(names) => names.iter().all(|name| registrations.contains(name)),
        }
    }

    /// What is missing in `registrations`.
    pub fn awaited(&self, registrations: &RegistrationSnapshot) -> NotReady {
        let missing = self.names().iter();
        NotReady {
            registered: registrations.len(),
            expected: self.count(),
            missing: missing
                .filter(|name| !registrations.contains(name))
                .cloned()
                .collect(),
        }
    }

    pub(crate) fn overview(&self, store: &RegistrationStore, ready: bool) -> RegistrationOverview {
        let missing = store.missing(self.names().iter().map(String::as_str));
        store.overview(ready, self.count(), missing)
    }

    fn count(&self) -> Option<usize> {
        match self {
            Self::Unknown => None,
            Self::Count(count) => Some(*count),
            Self::Nodes(names) => Some(names.len()),
        }
    }

    fn names(&self) -> &[String] {
        match self {
            Self::Nodes(names) => names,
            Self::Unknown | Self::Count(_) => &[],
        }
    }
}
