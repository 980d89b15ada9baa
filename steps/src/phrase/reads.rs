//! The values and requests that phrases use.

use trellis_apps::{__private::recalled_by, AppFile, ValueRef};

/// A value or request of a phrase, which the check looks up in the application file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reads {
    /// A value of nodes.
    Value(ValueRef),
    /// A request, by its text or its name.
    Request(String),
    /// The same, sent repeatedly.
    Repeated(String),
    /// The names of nodes and ports in a command.
    Command(String),
}

impl Reads {
    /// The recorded values that it needs, if it is a request that `file` names.
    pub(crate) fn recalled_in(&self, file: &AppFile) -> Vec<String> {
        match self {
            Self::Request(name) | Self::Repeated(name) if !name.contains(' ') => {
                file.request(name).iter().flat_map(recalled_by).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Why `file` does not have it.
    pub(crate) fn missing_in(&self, file: &AppFile) -> Option<String> {
        match self {
            Self::Value(value) => file.request_for(value).err(),
            Self::Request(request) => file.request(request).err(),
            Self::Repeated(request) => file.repeatable_request(request).err(),
            Self::Command(command) => file.check_command(command).err(),
        }
    }
}
