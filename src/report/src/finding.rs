//! A failure as a value, which the screen, JUnit and the page render. Times are microseconds since the attempt began.

use std::{fmt, time::Duration};

use readable::abridged;
use serde::{Deserialize, Serialize};

use crate::OperationRecord;

/// The most faults, and the most leaders, in a line.
const NAMED_MAX: usize = 5;

/// Kind `failure`: what has refuted a claim, and what the cluster went through meanwhile.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    /// The step that has failed.
    pub claim: String,
    /// What was found, in one line; empty if only the error of the step says so.
    pub headline: String,
    /// The number of lost writes.
    pub lost: usize,
    /// The number of acknowledged ones, if any is lost.
    pub acknowledged: usize,
    /// When lost writes were sent; a sample if there are many.
    pub lost_us: Vec<u64>,
    /// The begin of the first operation, or of the step.
    pub begin_us: u64,
    /// The end of the last operation, or of the step.
    pub end_us: u64,
    /// The nodes whose answers were wrong.
    pub nodes: Vec<String>,
    /// The operations that contradict each other.
    pub operations: Vec<OperationRecord>,
    /// The faults in that time.
    pub faults: Vec<FaultFact>,
    /// The leaders in that time, in their order.
    pub leaders: Vec<String>,
}

/// Kind `fault`: a fault has begun, has ended, or has got a more exact name.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultFact {
    /// Its number in its cluster, from 0.
    pub number: usize,
    /// Such as `kill of NODE_1`.
    pub name: String,
    /// When it began.
    pub begin_us: u64,
    /// When it ended, if it has.
    pub end_us: Option<u64>,
}

impl Finding {
    /// The line below the headline. It says what lay between, which need not be the cause.
    pub fn circumstances(&self) -> String {
        let span = match (self.lost, &self.operations[..]) {
            (_, []) => "during the step",
            (0, _) => "between these operations",
            _ => "between the write and the read",
        };
        let leaders = match &self.leaders[..] {
            [] => String::new(),
            leaders => format!("; led by {}", abridged(leaders, ", then ", NAMED_MAX)),
        };
        match &self.faults[..] {
            [] => format!("no fault {span}{leaders}"),
            faults => format!("{span}: {}{leaders}", abridged(faults, ", ", NAMED_MAX)),
        }
    }
}

impl fmt::Display for FaultFact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let seconds = |us| Duration::from_micros(us).as_secs_f64();
        let begin = seconds(self.begin_us);
        match self.end_us.map(seconds) {
            Some(end) => write!(f, "{} ({begin:.1} to {end:.1} s)", self.name),
            None => write!(f, "{} (from {begin:.1} s on)", self.name),
        }
    }
}
