//! The messages between the harness and a supervisor: one line of JSON each.

use std::{
    io::{self, BufRead, Write},
    path::PathBuf,
};

use serde::{Deserialize, Serialize, de::DeserializeOwned};

use crate::{CrashPoint, Loss, Scope, Syncs, states::Recording};

/// The answer to each request is a `Result` with a [`SupervisorError`](crate::SupervisorError).
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Request {
    /// The first request, and only that.
    Start(Scope),
    Freeze,
    Undo(Loss),
    Forget,
    WriteBack,
    FreeSpace,
    MakeStrict,
    Arm(CrashPoint),
    Fired,
    Disarm,
    TakeCalls,
    BlindSpots,
    Record(Recording),
    HeldFor,
    EndRecording,
    Restore(usize),
    Export(usize, PathBuf),
    SaveFolder(PathBuf),
    SaveEnd,
    Place(usize, PathBuf),
    Compare(Option<usize>, usize),
    PastCalls,
    SetSyncs(Syncs),
    DisturbedSyncs,
    SetClock(i64),
    Clock,
    IsPaused(u32),
    IsResumed(u32),
}

pub(crate) fn send(mut socket: impl Write, message: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    socket.write_all(&line)
}

pub(crate) fn receive<T: DeserializeOwned>(socket: &mut impl BufRead) -> io::Result<T> {
    let mut line = String::new();
    match socket.read_line(&mut line)? {
        0 => Err(io::ErrorKind::UnexpectedEof.into()),
        _ => Ok(serde_json::from_str(&line)?),
    }
}
