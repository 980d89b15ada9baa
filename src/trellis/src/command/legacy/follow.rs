//! `trellis run --cluster NAME --record` of 9009a13: keeps the events of a cluster that is up.
//!
//! Its supervisor observes it already, so the record is a copy of that event log, from the start of the cluster.

use std::{
    fs::{self, File},
    io::Write as _,
    path::Path,
    time::{Duration, SystemTime},
};

use serde_json::json;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;
use trellis_domain::ClusterName;
use trellis_manual::ClusterClient;
use trellis_report::{Event, EventReader, History, RecordedEvent, RunFolder};

use super::{
    fold::begun_ms,
    record::{Record, failed, millis, run_folder},
    run::{announce, expire, finish, publish, published},
};
use crate::command::{
    StateArguments, Trellis, block_on,
    console::Console,
    exit::{FAILED, Failure},
    run::Arguments,
    signals::Signals,
};

const READ_EVERY: Duration = Duration::from_millis(200);

pub(super) fn record(
    trellis: &Trellis,
    state: &StateArguments,
    arguments: &Arguments,
    cluster: &ClusterName,
) -> Result<(), Failure> {
    let (settings, options) = (state.settings()?, &arguments.legacy);
    let state = settings.state_folder();
    let client = ClusterClient::find(&state, Some(cluster), "trellis run --record")?;
    let app = block_on(client.status())??.app;
    let source = client.run_folder().map_err(|error| {
        let text = format!(
            "cannot find the events of {cluster}: {error}; if an earlier release started it, start it again with this one"
        );
        Failure::new(FAILED, text)
    })?;
    let begun = begun_ms(&History::read(&source)?);
    let ports = trellis.registry(&settings).find(app.as_str()).ok();
    let about = options.about(cluster, app.as_str(), ports.as_ref());
    let (mut record, _lock) = Record::create(&state, about)?;
    let mut copy = LogCopy::create(&source, &run_folder(&record.folder))?;
    let console = Console::new(options.quiet);
    block_on(async {
        let (mut signals, unusable) = (Signals::install()?, CancellationToken::new());
        copy.catch_up()?;
        announce(&record, &console);
        let publishing = publish(options, run_folder(&record.folder), &unusable);
        let how = tokio::select! {
            followed = copy.follow() => followed.map(|()| format!("{cluster} is down"))?,
            how = expire(arguments.run_for, &console) => how,
            () = signals.next() => "ended by hand".to_owned(),
            () = unusable.cancelled() => "its events could not be published".to_owned(),
        };
        copy.close(millis(SystemTime::now()).saturating_sub(begun) * 1000)?;
        finish(&mut record, &how, &console)?;
        published(publishing).await
    })?
}

/// A growing copy of an event log.
struct LogCopy<'a> {
    source: &'a Path,
    events: EventReader,
    file: File,
    last: Option<RecordedEvent>,
}

impl<'a> LogCopy<'a> {
    fn create(source: &'a Path, folder: &Path) -> Result<Self, Failure> {
        let file = fs::create_dir(folder).and_then(|()| File::create(folder.join("events.ndjson")));
        Ok(Self {
            source,
            events: EventReader::open(source)?,
            file: file.map_err(|error| failed("create", folder, error))?,
            last: None,
        })
    }

    /// Copies until the supervisor has ended.
    async fn follow(&mut self) -> Result<(), Failure> {
        while RunFolder::is_live(self.source) {
            sleep(READ_EVERY).await;
            self.catch_up()?;
        }
        Ok(())
    }

    fn catch_up(&mut self) -> Result<(), Failure> {
        while let Some(event) = self.events.next_event()? {
            self.append(event)?;
        }
        Ok(())
    }

    /// Ends the copy with `run_finished`, which readers wait for, also if the cluster stays up.
    fn close(&mut self, at_us: u64) -> Result<(), Failure> {
        self.catch_up()?;
        match &self.last {
            Some(last) if !matches!(last.event, Event::RunFinished { .. }) => {
                self.append(RecordedEvent {
                    seq: last.seq + 1,
                    at_us: at_us.max(last.at_us),
                    attempt: None,
                    event: Event::RunFinished { interrupted: true },
                })
            }
            _ => Ok(()),
        }
    }

    fn append(&mut self, event: RecordedEvent) -> Result<(), Failure> {
        let written = self
            .file
            .write_all(format!("{}\n", json!(event)).as_bytes());
        self.last = Some(event);
        written.map_err(|error| failed("copy the events of", self.source, error))
    }
}
