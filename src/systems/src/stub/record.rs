//! What a stub has been told and has received. A file keeps both, so that a kill loses neither.
//!
//! A request is in memory only while it arrives. Afterwards, steps read it from the file, where its
//! headers and its body are unchanged.

use std::{collections::VecDeque, fs, io, path::Path, sync::Arc};

use hyper::{Request, body::Incoming};
use trellis_apps::RecordPlace;
use trellis_requests::StubRequest;

use super::{
    entries::{Assembler, BYTES_MAX, Entry, Loss, Received, shown},
    log::{Log, Span},
    rules::{Miss, Rule, Rules},
};

/// The number of requests that a failure lists.
const RECENT_MAX: usize = 10;
/// The number of entries that are read at once, during which the stub serves no request.
const BATCH_ENTRIES: usize = 256;

/// The number of a request among all that this process knows, also those that it has forgotten.
#[derive(Clone, Copy)]
pub(super) struct RequestId(usize);

/// Where the requests of the current scenario begin.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Beginning {
    /// How often the file has been emptied, which invalidates all places in it.
    clearings: u64,
    pub(super) place: RecordPlace,
}

pub(super) struct Record {
    log: Log,
    state: State,
    /// The number of requests before the first of `state`.
    forgotten: usize,
    clearings: u64,
}

#[derive(Default)]
struct State {
    rules: Rules,
    requests: Assembler,
    recent: VecDeque<String>,
    garbled: u64,
    /// What is older than the scenario that has borrowed the stub.
    older: Option<Older>,
}

#[derive(Clone, Copy, Default)]
struct Older {
    rules: usize,
    end: RecordPlace,
    garbled: u64,
}

impl Record {
    pub(super) fn open(folder: &Path) -> io::Result<Self> {
        // Assertions need the real values, so the credentials in the file cannot be masked.
        fs::write(folder.join(trellis_bootstrap::PRIVATE_DATA_MARKER), "")?;
        let mut state = State::default();
        let log = Log::open(&folder.join("record"), |entry, span| {
            state.apply(entry, span);
        })?;
        let mut record = Self {
            log,
            state,
            forgotten: 0,
            clearings: 0,
        };
        while let Some(&number) = record.state.requests.arriving.keys().next() {
            record.commit(Entry::Loss(number, Loss::Cut))?;
        }
        Ok(record)
    }

    /// Adds a rule that [`Rule::new`] has accepted.
    pub(super) fn add_rule(&mut self, rule: &Rule) -> io::Result<()> {
        self.commit(Entry::Rule(rule.written.clone(), rule.step))
    }

    pub(super) fn add_garbled(&mut self) -> io::Result<()> {
        self.commit(Entry::Garbled)
    }

    pub(super) fn lend(&mut self) -> io::Result<()> {
        self.commit(Entry::Lent)
    }

    pub(super) fn take_back(&mut self) -> io::Result<()> {
        self.commit(Entry::Returned)
    }

    /// Forgets all rules and requests.
    pub(super) fn clear(&mut self) -> io::Result<()> {
        let old = std::mem::take(&mut self.state);
        self.forgotten += old.requests.next.requests;
        self.clearings += 1;
        self.log.clear()?;
        old.older.map_or(Ok(()), |_| self.lend())
    }

    /// Keeps only the rules that outlast scenarios.
    pub(super) fn forget_requests(&mut self) -> io::Result<()> {
        self.take_back()?;
        let rules = std::mem::take(&mut self.state.rules);
        self.clear()?;
        (rules.iter()).try_for_each(|it| self.commit(Entry::Rule(it.written.clone(), None)))
    }

    /// Counts a request whose head has arrived.
    pub(super) fn begin(&mut self, request: &Request<Incoming>) -> io::Result<RequestId> {
        let id = RequestId(self.forgotten + self.state.requests.next.requests);
        let target = request.uri().path_and_query().map_or("/", |it| it.as_str());
        let head = Entry::Head(request.method().as_str().to_owned(), target.to_owned());
        self.add(head, &StubRequest::header_lines(request.headers()))?;
        Ok(id)
    }

    pub(super) fn add_chunk(&mut self, id: RequestId, chunk: &[u8]) -> io::Result<()> {
        let Some((position, request)) = self.find(id).filter(|(_, it)| it.body.is_ok()) else {
            return Ok(());
        };
        if request.body_bytes + chunk.len() > StubRequest::BODY_BYTES_MAX {
            self.add(Entry::Loss(position, Loss::TooLarge), &[])
        } else if self.log.length() > BYTES_MAX {
            self.add(Entry::Loss(position, Loss::RecordFull), &[])
        } else {
            self.add(Entry::Chunk(position), chunk)
        }
    }

    /// Completes a request, which gets the response of `rule` or else the default one.
    pub(super) fn end(&mut self, id: RequestId, rule: Option<&Arc<Rule>>) -> io::Result<()> {
        let Some((position, _)) = self.find(id) else {
            return Ok(());
        };
        let rule = rule.and_then(|rule| self.state.rules.position(rule));
        self.commit(Entry::End(position, rule))
    }

    /// Notes that a request has reached `rule` without getting its response.
    pub(super) fn add_miss(&mut self, rule: &Arc<Rule>, miss: Miss) -> io::Result<()> {
        match self.state.rules.position(rule) {
            Some(position) if self.state.rules.is_news(position, &miss) => {
                self.commit(Entry::Miss(position, miss))
            }
            _ => Ok(()),
        }
    }

    /// Notes that no more of a request will come.
    pub(super) fn cut(&mut self, id: RequestId) -> io::Result<()> {
        match self.find(id) {
            Some((position, _)) => self.commit(Entry::Loss(position, Loss::Cut)),
            None => Ok(()),
        }
    }

    /// A request that has not got its response yet.
    pub(super) fn whole(&mut self, id: RequestId) -> io::Result<Option<StubRequest>> {
        let position = id.0.checked_sub(self.forgotten);
        let request = position.and_then(|it| self.state.requests.arriving.get(&it));
        request.map(|it| load(&mut self.log, it)).transpose()
    }

    pub(super) fn rules(&self) -> &Rules {
        &self.state.rules
    }

    pub(super) fn rules_for(&self, id: RequestId) -> Vec<Arc<Rule>> {
        let rules = &self.state.rules;
        self.find(id)
            .map_or_default(|(_, it)| rules.candidates(&it.method, &it.target))
    }

    pub(super) fn beginning(&self) -> Beginning {
        Beginning {
            clearings: self.clearings,
            place: self.older().end,
        }
    }

    /// The offset after the last entry.
    pub(super) fn length(&self) -> u64 {
        self.log.length()
    }

    /// The next entries from `offset` on, for a search that has started at `beginning`.
    pub(super) fn entries(
        &mut self,
        beginning: Beginning,
        offset: u64,
    ) -> io::Result<VecDeque<(Entry, Span)>> {
        self.log_since(beginning)?.entries(offset, BATCH_ENTRIES)
    }

    /// Reads a request that such a search has found.
    pub(super) fn load(
        &mut self,
        beginning: Beginning,
        request: &Received,
    ) -> io::Result<StubRequest> {
        load(self.log_since(beginning)?, request)
    }

    pub(super) fn garbled(&self) -> u64 {
        self.state.garbled - self.older().garbled
    }

    pub(super) fn recent(&self) -> Vec<String> {
        self.state.recent.iter().cloned().collect()
    }

    fn log_since(&mut self, beginning: Beginning) -> io::Result<&mut Log> {
        if beginning.clearings != self.clearings {
            return Err(io::Error::other("the stub was told to forget its requests"));
        }
        Ok(&mut self.log)
    }

    fn older(&self) -> Older {
        self.state.older.unwrap_or_default()
    }

    /// A request that is still arriving, and its number in the file.
    fn find(&self, id: RequestId) -> Option<(usize, &Received)> {
        let position = id.0.checked_sub(self.forgotten)?;
        Some((position, self.state.requests.arriving.get(&position)?))
    }

    fn add(&mut self, entry: Entry, bytes: &[u8]) -> io::Result<()> {
        let span = self.log.append(&entry, bytes)?;
        self.state.apply(entry, span);
        Ok(())
    }

    fn commit(&mut self, entry: Entry) -> io::Result<()> {
        self.add(entry, &[])?;
        self.log.flush()
    }
}

impl State {
    fn apply(&mut self, entry: Entry, span: Span) {
        let ended = self.requests.push(&entry, span, |_, _| true);
        match entry {
            Entry::Rule(written, step) => {
                let rule = Rule::new(written, step);
                self.rules.push(rule.expect("only a valid rule is entered"));
            }
            Entry::Head(method, target) => {
                if self.recent.len() == RECENT_MAX {
                    self.recent.pop_front();
                }
                self.recent.push_back(shown(&method, &target));
            }
            Entry::Chunk(_) | Entry::Loss(..) => {}
            Entry::End(_, rule) => {
                if let Some(request) = ended {
                    let shown = || shown(&request.method, &request.target);
                    self.rules.note_response(rule, shown);
                }
            }
            Entry::Miss(rule, miss) => self.rules.note_miss(rule, miss),
            Entry::Garbled => self.garbled += 1,
            Entry::Lent | Entry::Returned => {
                if let Some(older) = self.older {
                    self.rules.truncate(older.rules);
                }
                self.recent.clear();
                self.older = matches!(entry, Entry::Lent).then(|| Older {
                    rules: self.rules.len(),
                    end: self.requests.next,
                    garbled: self.garbled,
                });
            }
        }
    }
}

fn load(log: &mut Log, request: &Received) -> io::Result<StubRequest> {
    Ok(StubRequest {
        method: request.method.clone(),
        target: request.target.clone(),
        header_lines: log.read(&[request.headers])?,
        body: match &request.body {
            Ok(spans) => Ok(log.read(spans)?),
            Err(loss) => Err(loss.reason()),
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_unfinished_requests_stay_in_memory_until_a_restart_ends_them() {
        let folder = tempfile::tempdir().unwrap();
        let mut record = Record::open(folder.path()).unwrap();
        for number in 0..1000 {
            let head = Entry::Head("POST".to_owned(), format!("/{number}"));
            record.add(head, b"").unwrap();
            record.add_chunk(RequestId(number), b"body").unwrap();
            if number != 7 {
                record.end(RequestId(number), None).unwrap();
            }
        }
        assert!(record.state.requests.arriving.keys().eq(&[7]));
        assert_eq!(record.recent().len(), RECENT_MAX);

        drop(record);
        let record = Record::open(folder.path()).unwrap();
        assert!(record.state.requests.arriving.is_empty());
        assert_eq!(record.state.requests.next.requests, 1000);
    }
}
