//! Counts and lists the requests in the record, by reading its file.
//!
//! A step that waits asks for the same count again and again. The stub remembers where each recent
//! count has stopped, so that it tests every request only once.

use std::{collections::VecDeque, io, time::Duration};

use parking_lot::Mutex;
use trellis_apps::{
    CountQuestion, Items, RecordPlace, RequestsQuestion, StubClient, StubCount, StubSelection,
};
use trellis_bootstrap::DynError;
use trellis_clock::{Instant, sleep, timeout_at};
use trellis_requests::StubRequest;

use super::{
    Stub,
    entries::{Assembler, Entry, Received, shown},
    log::Span,
    record::Beginning,
    selector::Selector,
};

/// How long a step waits for the bodies of requests whose heads have arrived.
const BODIES_WITHIN: Duration = Duration::from_secs(5);
/// How long a count reads on after its wait, before it replies to show that the stub is alive.
const READ_WITHIN: Duration = Duration::from_secs(2);
/// The pause between two looks at a growing record, so that a wait does not slow the stub down.
const LOOK_EVERY: Duration = Duration::from_millis(10);
/// The number of counts that the stub can continue.
const COUNTS_MAX: usize = 16;

/// The recent counts, with the latest at the end.
#[derive(Default)]
pub(super) struct Counts(Mutex<VecDeque<Count>>);

struct Count {
    scan: Scan,
    result: StubCount,
    spelling: Spelling,
}

/// What the requests so far say about the spelling of a condition.
#[derive(Default)]
enum Spelling {
    #[default]
    Unknown,
    /// This many requests only have a field with a similar name.
    Doubtful(u64, String),
    /// A request has the field itself, so the similar ones are other fields.
    Confirmed,
}

/// Reads the record entry by entry, and puts together the requests that match a pattern.
struct Scan {
    selector: Selector,
    beginning: Beginning,
    requests: Assembler,
    unread: VecDeque<(Entry, Span)>,
}

/// What an entry means for a scan.
enum Progress {
    /// The head of a request that matches the pattern.
    Began(RecordPlace),
    /// The end of such a request.
    Ended(Received),
    Other,
}

pub(super) async fn count(stub: &Stub, question: CountQuestion) -> Result<StubCount, DynError> {
    let beginning = stub.record.borrow().beginning();
    let mut count = match stub.counts.take(&question.selection, beginning) {
        Some(count) => count,
        None => Count {
            scan: Scan::new(question.selection.clone(), beginning, beginning.place)?,
            result: StubCount::default(),
            spelling: Spelling::default(),
        },
    };
    let mut result = match question.end {
        Some(end) => count.complete(stub, end).await?,
        None => count.wait(stub, question.until, question.within).await?,
    };
    if let Spelling::Doubtful(requests, doubt) = &count.spelling {
        result.undecided += requests;
        result.doubt.get_or_insert_with(|| doubt.clone());
    }
    stub.counts.put(count);
    let record = stub.record.borrow();
    result.garbled = record.garbled();
    result.recent = record.recent();
    Ok(result)
}

/// The encoded requests that a count has found, in the order of their heads.
pub(super) async fn list(stub: &Stub, question: RequestsQuestion) -> Result<Vec<u8>, DynError> {
    let end = question.end;
    let beginning = stub.record.borrow().beginning();
    let mut scan = Scan::new(question.selection, beginning, question.from)?;
    let mut found = Found::default();
    // Without a condition, a request has been counted before its body was complete.
    let awaits_bodies = scan.selector.condition.is_none();
    let mut deadline = None;
    while scan.offset() < end || awaits_bodies && scan.arriving_before(end).next().is_some() {
        if scan.offset() >= end {
            let deadline = *deadline.get_or_insert_with(|| Instant::now() + BODIES_WITHIN);
            if !scan.has_more_by(stub, deadline).await {
                break;
            }
        }
        if let Progress::Ended(received) = scan.step(stub).await?
            && received.place.offset < end
        {
            if let Some(condition) = &scan.selector.condition {
                let result = scan.load(stub, &received)?.test(condition).await;
                if !result.holds || result.doubt.is_some() {
                    continue;
                }
            }
            found.push(received.place, scan.load(stub, &received)?)?;
        }
    }
    if awaits_bodies {
        for received in scan.arriving_before(end) {
            let mut request = scan.load(stub, received)?;
            request.body = Err("it has not arrived completely".to_owned());
            found.push(received.place, request)?;
        }
    }
    found.requests.sort_by_key(|(place, _)| *place);
    let encoded = found.requests.into_iter().map(|(_, bytes)| bytes);
    Ok(encoded.collect::<Vec<_>>().concat())
}

/// The encoded requests of a list, in the order in which they ended.
#[derive(Default)]
struct Found {
    requests: Vec<(RecordPlace, Vec<u8>)>,
    bytes: usize,
}

impl Found {
    fn push(&mut self, place: RecordPlace, request: StubRequest) -> Result<(), String> {
        let mut encoded = Vec::new();
        request.encode(&mut encoded);
        self.bytes += encoded.len();
        if self.bytes > StubClient::REQUESTS_BYTES_MAX {
            return Err(Items::too_large());
        }
        self.requests.push((place, encoded));
        Ok(())
    }
}

impl Counts {
    fn take(&self, selection: &StubSelection, beginning: Beginning) -> Option<Count> {
        let mut counts = self.0.lock();
        counts.retain(|it| it.scan.beginning == beginning);
        let index = counts
            .iter()
            .position(|it| it.scan.selector.written == *selection)?;
        counts.remove(index)
    }

    fn put(&self, count: Count) {
        let mut counts = self.0.lock();
        if counts.len() == COUNTS_MAX {
            counts.pop_front();
        }
        counts.push_back(count);
    }
}

impl Count {
    /// Counts until there are `until` requests, or until the time is over.
    async fn wait(&mut self, stub: &Stub, until: u64, within: Duration) -> io::Result<StubCount> {
        let deadline = Instant::now() + within;
        loop {
            let is_last = Instant::now() >= deadline;
            let end = stub.record.borrow().length();
            let has_read_all = self.read_to(stub, end, deadline + READ_WITHIN).await?;
            if is_last || !has_read_all || self.result.count >= until {
                return Ok(StubCount {
                    end,
                    is_complete: has_read_all && self.untested_before(end).next().is_none(),
                    ..self.result.clone()
                });
            }
            sleep(LOOK_EVERY.min(deadline.saturating_duration_since(Instant::now()))).await;
            self.scan.has_more_by(stub, deadline).await;
        }
    }

    /// Tests the remaining requests whose heads are before `end`.
    async fn complete(&mut self, stub: &Stub, end: u64) -> io::Result<StubCount> {
        let has_read_all = self
            .read_to(stub, end, Instant::now() + READ_WITHIN)
            .await?;
        if !has_read_all {
            return Ok(StubCount {
                end,
                ..self.result.clone()
            });
        }
        let deadline = Instant::now() + BODIES_WITHIN;
        while self.untested_before(end).next().is_some()
            && self.scan.has_more_by(stub, deadline).await
        {
            self.step(stub).await?;
        }
        let mut result = StubCount {
            end: self.scan.offset(),
            is_complete: true,
            ..self.result.clone()
        };
        for request in self.untested_before(end) {
            let request = shown(&request.method, &request.target);
            result.undecided += 1;
            result
                .doubt
                .get_or_insert(format!("the body of {request} has not arrived completely"));
        }
        Ok(result)
    }

    /// Returns whether it has reached `end` before `deadline`.
    async fn read_to(&mut self, stub: &Stub, end: u64, deadline: Instant) -> io::Result<bool> {
        while self.scan.offset() < end {
            if Instant::now() >= deadline {
                return Ok(false);
            }
            self.step(stub).await?;
        }
        Ok(true)
    }

    async fn step(&mut self, stub: &Stub) -> io::Result<()> {
        let progress = self.scan.step(stub).await?;
        let place = match (progress, &self.scan.selector.condition) {
            (Progress::Began(place), None) => place,
            (Progress::Ended(received), Some(condition)) => {
                let result = self.scan.load(stub, &received)?.test(condition).await;
                if result.confirms_spelling {
                    self.spelling = Spelling::Confirmed;
                }
                if let Some(doubt) = result.doubt {
                    match (result.may_be_misspelt, &mut self.spelling) {
                        (true, Spelling::Unknown) => self.spelling = Spelling::Doubtful(1, doubt),
                        (true, Spelling::Doubtful(requests, _)) => *requests += 1,
                        (true, Spelling::Confirmed) => {}
                        (false, _) => {
                            self.result.undecided += 1;
                            self.result.doubt.get_or_insert(doubt);
                        }
                    }
                    return Ok(());
                }
                if !result.holds {
                    return Ok(());
                }
                received.place
            }
            _ => return Ok(()),
        };
        let (first, last) = self.result.matches.unwrap_or((place, place));
        self.result.matches = Some((first.min(place), last.max(place)));
        self.result.count += 1;
        Ok(())
    }

    /// The requests for which the condition still awaits the body.
    fn untested_before(&self, end: u64) -> impl Iterator<Item = &Received> {
        let has_condition = self.scan.selector.condition.is_some();
        self.scan
            .arriving_before(end)
            .filter(move |_| has_condition)
    }
}

impl Scan {
    fn new(
        selection: StubSelection,
        beginning: Beginning,
        from: RecordPlace,
    ) -> Result<Self, DynError> {
        Ok(Self {
            selector: Selector::new(selection)?,
            beginning,
            requests: Assembler {
                next: from,
                ..Assembler::default()
            },
            unread: VecDeque::new(),
        })
    }

    /// The offset of the next entry.
    fn offset(&self) -> u64 {
        self.requests.next.offset
    }

    fn arriving_before(&self, end: u64) -> impl Iterator<Item = &Received> {
        let arriving = self.requests.arriving.values();
        arriving.take_while(move |it| it.place.offset < end)
    }

    /// Waits for another entry, and returns whether there is one before `deadline`.
    async fn has_more_by(&self, stub: &Stub, deadline: Instant) -> bool {
        let offset = self.offset();
        let mut changes = stub.record.subscribe();
        let grown = changes.wait_for(|record| record.length() > offset);
        Instant::now() < deadline && timeout_at(deadline, grown).await.is_ok()
    }

    /// Reads the next entry, which must exist.
    async fn step(&mut self, stub: &Stub) -> io::Result<Progress> {
        if self.unread.is_empty() {
            // The stub has one thread, which must keep serving requests during a long search.
            tokio::task::yield_now().await;
            self.unread = stub.read(|record| record.entries(self.beginning, self.offset()))?;
        }
        let (entry, span) = self.unread.pop_front().ok_or_else(|| {
            io::Error::other("the stub no longer has the requests that it has counted")
        })?;
        let place = self.requests.next;
        let mut has_begun = false;
        let ended = self.requests.push(&entry, span, |method, target| {
            has_begun = self.selector.pattern.matches(method, target);
            has_begun
        });
        Ok(match ended {
            Some(request) => Progress::Ended(request),
            None if has_begun => Progress::Began(place),
            None => Progress::Other,
        })
    }

    fn load(&self, stub: &Stub, request: &Received) -> io::Result<StubRequest> {
        stub.read(|record| record.load(self.beginning, request))
    }
}
