//! The records that `run --record` of Trellis 0.0.1 to 0.1.4 left in `<state>/records`.
//!
//! `record.json` describes a record. Its data are in the run folder `latest`, or in a store of views if 0.0.1 wrote it.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use serde_json::{Map, Value};

use super::views;
use crate::command::exit::{FAILED, Failure};

const ABOUT: &str = "record.json";
const STORE: &str = "views/mdbx.dat";
/// The format of `record.json`; also of one without `version`.
const VERSION: u64 = 1;

/// The data of a record.
pub(super) enum Record {
    /// An ordinary run folder.
    Run(PathBuf),
    /// The members of `record.json`, and `views` with all rows.
    Views(Value),
}

impl Record {
    /// The record in `folder`, or `None` if it is not the folder of a record.
    pub(super) fn open(folder: &Path) -> Result<Option<Self>, Failure> {
        let store = folder.join(STORE);
        let description = folder.join(ABOUT);
        if !description.exists() && !store.exists() {
            return Ok(None);
        }
        let mut about = read_about(&description)?;
        let run = folder.join("latest");
        if run.join("events.ndjson").exists() {
            return Ok(Some(Self::Run(run)));
        }
        let views = views::read(&store).map_err(|error| damaged(&store, &error))?;
        about.insert("views".to_owned(), views.into());
        Ok(Some(Self::Views(about.into())))
    }
}

fn read_about(file: &Path) -> Result<Map<String, Value>, Failure> {
    let about = fs::read(file).and_then(|text| Ok(serde_json::from_slice(&text)?));
    let about: Map<String, Value> = about.map_err(|error| damaged(file, &error))?;
    match about.get("version").and_then(Value::as_u64) {
        Some(found) if found > VERSION => {
            let text = format!(
                "{} has format version {found}, but this program reads up to version {VERSION}; upgrade Trellis",
                file.display()
            );
            Err(Failure::new(FAILED, text))
        }
        _ => Ok(about),
    }
}

fn damaged(file: &Path, error: &io::Error) -> Failure {
    let file = file.display();
    let text = format!("the record is damaged: cannot read {file}: {error}");
    Failure::new(FAILED, text)
}
