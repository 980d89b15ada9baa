//! The requests to a supervisor about saved states.

use std::{path::PathBuf, time::Duration};

use crate::{
    Supervisor, SupervisorError,
    protocol::Request,
    states::{Aftermath, FileChange, Recorded, Recording, Restored, State},
};

/// The requests about the crash states of one node. All of them block.
pub struct States<'a>(pub &'a Supervisor);

impl States<'_> {
    /// Begins to save states at the first calls of each name, and at some later ones.
    ///
    /// # Errors
    /// A supervisor without a data folder.
    pub fn record(&self, recording: Recording) -> Result<(), SupervisorError> {
        self.0.ask("record states", &Request::Record(recording))
    }

    /// For how long the current recording has held the node.
    pub fn held_for(&self) -> Result<Duration, SupervisorError> {
        self.0.ask("report on a recording", &Request::HeldFor)
    }

    /// Ends the recording. Its states stay until the supervisor ends.
    pub fn finish(&self) -> Result<Recorded, SupervisorError> {
        self.0.ask("end a recording", &Request::EndRecording)
    }

    /// Gives the folder of an ended node the state with this `number`. The contents that a kill has left unsynced are unsynced again.
    ///
    /// # Errors
    /// A file that cannot be read or written.
    pub fn restore(&self, number: usize) -> Result<Restored, SupervisorError> {
        self.0.ask("restore a state", &Request::Restore(number))
    }

    /// Saves any `folder` as a state, and returns its number.
    ///
    /// # Errors
    /// A file that cannot be read, or a folder that is too large.
    pub fn save_folder(&self, folder: PathBuf) -> Result<usize, SupervisorError> {
        self.0.ask("save a folder", &Request::SaveFolder(folder))
    }

    /// Kills what the command of a recording has left running, and saves the states of a crash now.
    ///
    /// # Errors
    /// As for [`States::save_folder`].
    pub fn save_end(&self) -> Result<Vec<State>, SupervisorError> {
        self.0.ask("save the last states", &Request::SaveEnd)
    }

    /// Gives any folder `target` the state with this `number`. The second time, only the differences are written.
    ///
    /// # Errors
    /// As for [`States::restore`].
    pub fn place(&self, number: usize, target: PathBuf) -> Result<Aftermath, SupervisorError> {
        self.0.ask("write a state", &Request::Place(number, target))
    }

    /// The files of the state `number` that may differ from those of the state `base`.
    ///
    /// Without a `base`, it lists all files.
    pub fn compare(
        &self,
        base: Option<usize>,
        number: usize,
    ) -> Result<Vec<FileChange>, SupervisorError> {
        self.0
            .ask("compare states", &Request::Compare(base, number))
    }

    /// Writes the data folder of that state to the new folder `target`.
    ///
    /// # Errors
    /// As for [`States::restore`].
    pub fn export(&self, number: usize, target: PathBuf) -> Result<Aftermath, SupervisorError> {
        self.0.ask("copy a state", &Request::Export(number, target))
    }
}
