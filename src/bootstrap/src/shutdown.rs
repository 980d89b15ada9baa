//! How a node is asked to end.

use std::{fmt, str::FromStr, time::Duration};

use thiserror::Error;

/// The signal and the grace period with which a node is stopped, by steps and by the teardown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Shutdown {
    /// The signal; `None` for that of the image, or else SIGTERM.
    pub signal: Option<StopSignal>,
    /// The time after which the node is killed.
    pub grace: Duration,
}

impl Shutdown {
    /// `signal`, and a kill after `grace`.
    pub fn new(signal: Option<StopSignal>, grace: Duration) -> Self {
        Self { signal, grace }
    }
}

/// A signal that asks a program to end. It is displayed without `SIG`, such as `INT`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct StopSignal(&'static str);

/// A name that is not a [`StopSignal`].
#[derive(Debug, Error)]
#[error("unknown signal {0:?}; expected one of {names}", names = StopSignal::NAMES.join(", "))]
pub struct UnknownSignal(String);

impl StopSignal {
    /// The names of all such signals.
    pub const NAMES: [&str; 7] = ["TERM", "INT", "QUIT", "HUP", "USR1", "USR2", "WINCH"];

    /// Its name without `SIG`.
    pub fn name(self) -> &'static str {
        self.0
    }
}

impl FromStr for StopSignal {
    type Err = UnknownSignal;

    fn from_str(text: &str) -> Result<Self, UnknownSignal> {
        let name = text.trim_prefix("SIG");
        let known = Self::NAMES.into_iter().find(|known| *known == name);
        known
            .map(Self)
            .ok_or_else(|| UnknownSignal(text.to_owned()))
    }
}

impl fmt::Display for StopSignal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0)
    }
}
