//! Requests that use `sequence`, a unique id or the time. For load, their templates are compiled once, and those without it are rendered once.

use std::{
    cell::{Cell, RefCell},
    ops::Range,
    sync::atomic::Ordering,
};

use minijinja::{Environment, Value};
use parking_lot::Mutex;
use trellis_requests::{
    Escape, Request, SEQUENCE, Variables,
    template::{changing, limits::is_shallow},
};

use super::{NodeClient, Rendered, RequestError};

/// Load takes numbers in runs of a random length up to this. Taken in turn, each node or workload would get only some values of `sequence % 100`.
const RUN_MAX: u64 = 8;

/// A request of one workload to one node.
pub(super) struct Varying {
    /// Its templates, in the order in which they are rendered.
    parts: Vec<Part>,
    numbers: Mutex<Range<u64>>,
}

enum Part {
    Constant(String),
    /// It has the template under the empty name, and all other variables as globals.
    Compiled(Box<Environment<'static>>),
    /// It needs the limits of templates each time.
    Guarded(Variables),
}

pub(super) fn is_varying(request: &Request) -> bool {
    request.templates().into_iter().any(varies)
}

fn varies(text: &str) -> bool {
    (text.contains("{{") || text.contains("{%"))
        && (text.contains(SEQUENCE) || changing::is_called_in(text))
}

impl NodeClient {
    pub(super) fn next_in_sequence(&self) -> Value {
        self.take_numbers(1).start.into()
    }

    fn take_numbers(&self, count: u64) -> Range<u64> {
        let first = self.cluster.sequence.fetch_add(count, Ordering::Relaxed) + 1;
        first..first + count
    }
}

impl Varying {
    pub(super) fn of(client: &NodeClient, request: &Request) -> Result<Self, RequestError> {
        let variables = client.variables(&[(SEQUENCE.to_owned(), 1.into())].into());
        let parts = RefCell::new(Vec::new());
        client.render_by(request, &|text, escape| {
            let sample = escape.render(text, &variables)?;
            parts.borrow_mut().push(if !varies(text) {
                Part::Constant(sample.clone())
            } else if is_shallow(text) {
                compiled(text, escape, &variables)?
            } else {
                Part::Guarded(variables.clone())
            });
            Ok(sample)
        })?;
        Ok(Self {
            parts: parts.into_inner(),
            numbers: Mutex::default(),
        })
    }

    fn next_number(&self, client: &NodeClient) -> u64 {
        let mut numbers = self.numbers.lock();
        if numbers.is_empty() {
            *numbers = client.take_numbers(fastrand::Rng::with_seed(numbers.end).u64(1..=RUN_MAX));
        }
        numbers.next().expect("a run has a number")
    }

    pub(super) fn next(
        &self,
        client: &NodeClient,
        request: &Request,
    ) -> Result<Rendered, RequestError> {
        let sequence = Value::from(self.next_number(client));
        let own = || Variables::from([(SEQUENCE.to_owned(), sequence.clone())]);
        let turn = Cell::new(0);
        client.render_by(
            request,
            &|text, escape| match &self.parts[turn.replace(turn.get() + 1)] {
                Part::Constant(text) => Ok(text.clone()),
                Part::Compiled(engine) => engine.get_template("")?.render(Value::from(own())),
                Part::Guarded(variables) => {
                    escape.render(text, &variables.clone().into_iter().chain(own()).collect())
                }
            },
        )
    }
}

fn compiled(text: &str, escape: Escape, variables: &Variables) -> Result<Part, minijinja::Error> {
    let mut engine = escape.engine().clone();
    engine.add_template_owned("", text.to_owned())?;
    for (name, value) in variables {
        engine.add_global(name.clone(), value.clone());
    }
    Ok(Part::Compiled(engine.into()))
}
