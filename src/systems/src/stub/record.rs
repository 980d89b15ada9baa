//! What a stub has been told and has received. A file keeps both, so that a kill loses neither.
//!
//! Headers and bodies stay in that file, unchanged.

use std::{io, path::Path, sync::Arc};

use hyper::{Request, body::Incoming};
use serde::{Deserialize, Serialize};
use trellis_apps::{StubRule, UnmetRule};
use trellis_requests::StubRequest;

use super::{
    log::{Log, Span},
    pattern::Pattern,
    rules::{Rule, Rules},
};

/// The number of requests that a failure lists.
const RECENT_MAX: usize = 10;
/// Beyond this size of the file, requests are kept without their bodies.
const BYTES_MAX: u64 = 1 << 30;

/// The number of a request among all that this process knows, also those that it has forgotten.
#[derive(Clone, Copy)]
pub(super) struct RequestId(usize);

/// A change of the record. A request is known by its position.
#[derive(Serialize, Deserialize)]
enum Entry {
    Rule(StubRule, Option<u64>),
    /// With the method and the target. Its bytes are the headers.
    Head(String, String),
    /// Its bytes are a part of the body.
    Chunk(usize),
    /// The rest of the body is left out.
    Loss(usize, Loss),
    /// The request is complete, and gets the response of the rule at this position.
    End(usize, Option<usize>),
    Garbled,
    /// A scenario has borrowed the stub. Requests count from here.
    Lent,
    /// It has ended, and so have its rules.
    Returned,
}

/// Why a body is not kept.
#[derive(Clone, Copy, Serialize, Deserialize)]
enum Loss {
    TooLarge,
    RecordFull,
    Cut,
}

struct Received {
    method: Box<str>,
    target: Box<str>,
    headers: Span,
    body: Result<Vec<Span>, Loss>,
    body_bytes: usize,
    is_arriving: bool,
}

pub(super) struct Record {
    log: Log,
    state: State,
    /// The number of requests before the first of `state`.
    forgotten: usize,
}

#[derive(Default)]
struct State {
    rules: Rules,
    requests: Vec<Received>,
    garbled: u64,
    /// What is older than the scenario that has borrowed the stub.
    older: Option<Older>,
}

#[derive(Clone, Copy, Default)]
struct Older {
    rules: usize,
    requests: usize,
    garbled: u64,
}

impl Record {
    pub(super) fn open(folder: &Path) -> io::Result<Self> {
        let mut state = State::default();
        let log = Log::open(&folder.join("record"), |entry, span| {
            state.apply(entry, span);
        })?;
        for request in state.requests.iter_mut().filter(|it| it.is_arriving) {
            request.lose(Loss::Cut);
        }
        Ok(Self {
            log,
            state,
            forgotten: 0,
        })
    }

    pub(super) fn add_rule(&mut self, rule: Rule) -> io::Result<()> {
        let entry = Entry::Rule(rule.written.clone(), rule.group);
        self.log.append(&entry, &[])?;
        self.state.rules.push(rule);
        self.log.flush()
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
        self.forgotten += old.requests.len();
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
        let id = RequestId(self.forgotten + self.state.requests.len());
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
        let rules = &self.state.rules;
        let rule = rule.and_then(|rule| rules.iter().position(|it| Arc::ptr_eq(it, rule)));
        self.commit(Entry::End(position, rule))
    }

    /// Notes that no more of a request will come.
    pub(super) fn cut(&mut self, id: RequestId) -> io::Result<()> {
        match self.find(id).filter(|(_, it)| it.is_arriving) {
            Some((position, _)) => self.commit(Entry::Loss(position, Loss::Cut)),
            None => Ok(()),
        }
    }

    pub(super) fn is_arriving(&self, id: RequestId) -> bool {
        self.find(id).is_some_and(|(_, it)| it.is_arriving)
    }

    /// A request for a step.
    pub(super) fn kept(&mut self, id: RequestId) -> io::Result<Option<StubRequest>> {
        let mut request = self.whole(id)?;
        if let Some(request) = request.as_mut().filter(|_| self.is_arriving(id)) {
            request.body = Err("it has not arrived completely".to_owned());
        }
        Ok(request)
    }

    /// A request whose body has arrived.
    pub(super) fn whole(&mut self, id: RequestId) -> io::Result<Option<StubRequest>> {
        let Some((position, _)) = self.find(id) else {
            return Ok(None);
        };
        let request = &self.state.requests[position];
        Ok(Some(StubRequest {
            method: request.method.to_string(),
            target: request.target.to_string(),
            header_lines: self.log.read(&[request.headers])?,
            body: match &request.body {
                Ok(spans) => Ok(self.log.read(spans)?),
                Err(loss) => Err(loss.reason()),
            },
        }))
    }

    pub(super) fn rules_for(&self, id: RequestId) -> Vec<Arc<Rule>> {
        let rules = &self.state.rules;
        self.find(id)
            .map_or_default(|(_, it)| rules.candidates(&it.method, &it.target))
    }

    pub(super) fn unmet_rules(&self) -> Vec<UnmetRule> {
        self.state.rules.unmet()
    }

    /// The requests of the scenario that are newer than `last`, and whether each matches `pattern`.
    pub(super) fn after(
        &self,
        last: Option<RequestId>,
        pattern: &Pattern,
    ) -> impl Iterator<Item = (RequestId, bool)> {
        let next = last.map_or(0, |it| (it.0 + 1).saturating_sub(self.forgotten));
        (next.max(self.older().requests)..self.state.requests.len()).map(|position| {
            let request = &self.state.requests[position];
            let is_match = pattern.matches(&request.method, &request.target);
            (RequestId(self.forgotten + position), is_match)
        })
    }

    pub(super) fn garbled(&self) -> u64 {
        self.state.garbled - self.older().garbled
    }

    pub(super) fn recent(&self) -> Vec<String> {
        let counted = &self.state.requests[self.older().requests..];
        let recent = &counted[counted.len().saturating_sub(RECENT_MAX)..];
        recent.iter().map(Received::shown).collect()
    }

    fn older(&self) -> Older {
        self.state.older.unwrap_or_default()
    }

    fn find(&self, id: RequestId) -> Option<(usize, &Received)> {
        let position = id.0.checked_sub(self.forgotten)?;
        Some((position, self.state.requests.get(position)?))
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
        match entry {
            Entry::Rule(written, group) => {
                let rule = Rule::new(written, group);
                self.rules.push(rule.expect("only a valid rule is entered"));
            }
            Entry::Head(method, target) => self.requests.push(Received {
                method: method.into(),
                target: target.into(),
                headers: span,
                body: Ok(Vec::new()),
                body_bytes: 0,
                is_arriving: true,
            }),
            Entry::Chunk(position) => {
                let request = &mut self.requests[position];
                request.body_bytes += span.length as usize;
                if let Ok(spans) = &mut request.body {
                    spans.push(span);
                }
            }
            Entry::Loss(position, loss) => self.requests[position].lose(loss),
            Entry::End(position, rule) => {
                let request = &mut self.requests[position];
                request.is_arriving = false;
                self.rules.note_response(rule, || request.shown());
            }
            Entry::Garbled => self.garbled += 1,
            Entry::Lent | Entry::Returned => {
                if let Some(older) = self.older {
                    self.rules.truncate(older.rules);
                }
                self.older = matches!(entry, Entry::Lent).then(|| Older {
                    rules: self.rules.len(),
                    requests: self.requests.len(),
                    garbled: self.garbled,
                });
            }
        }
    }
}

impl Received {
    fn lose(&mut self, loss: Loss) {
        self.is_arriving &= !matches!(loss, Loss::Cut);
        if self.body.is_ok() {
            self.body = Err(loss);
        }
    }

    /// Without its query, which may have a credential.
    fn shown(&self) -> String {
        let path = self.target.split('?').next().unwrap_or_default();
        format!("{} {path}", self.method)
    }
}

impl Loss {
    fn reason(self) -> String {
        match self {
            Self::TooLarge => StubRequest::too_large(),
            Self::RecordFull => format!("the stub has already kept {BYTES_MAX} bytes"),
            Self::Cut => "its connection ended before it was complete".to_owned(),
        }
    }
}
