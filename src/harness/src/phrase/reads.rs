//! The values and requests that phrases use.

use trellis_apps::AppFile;
use trellis_requests::{Request, ValueRef};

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
    /// The request that it stands for, if `file` names one.
    pub(crate) fn named_request(&self, file: &AppFile) -> Option<Request> {
        match self {
            Self::Request(name) | Self::Repeated(name) if !name.contains(' ') => {
                file.request(name).ok()
            }
            _ => None,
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
