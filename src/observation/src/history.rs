//! The bounded history of events, read by cursor.
//!
//! A position counts the events since the start of the runtime, dropped ones included. So a cursor
//! shows exactly how many events its reader missed.

use std::{collections::VecDeque, sync::Arc};

/// A position between two events of one runtime's history.
///
/// Valid only with the runtime that returned it. The default is [`Cursor::START`].
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Cursor(u64);

impl Cursor {
    /// Before the first event.
    pub const START: Self = Self(0);

    /// The number of events before this position.
    pub fn position(self) -> u64 {
        self.0
    }
}

/// The events after a cursor.
#[derive(Debug)]
pub struct Backlog<E> {
    events: Vec<Arc<E>>,
    /// The number of events that were dropped before this read. All are older than the retained ones.
    pub dropped: u64,
    /// The cursor for the next read.
    pub next: Cursor,
}

impl<E> Backlog<E> {
    /// The retained events, oldest first.
    pub fn events(&self) -> impl Iterator<Item = &E> {
        self.events.iter().map(Arc::as_ref)
    }

    /// True when there are no new events, retained or dropped.
    pub fn is_empty(&self) -> bool {
        self.events.is_empty() && self.dropped == 0
    }
}

/// The last `entries_max` events.
pub(crate) struct History<E> {
    events: VecDeque<Arc<E>>,
    entries_max: usize,
    end: u64,
}

impl<E> History<E> {
    pub(crate) fn new(entries_max: usize) -> Self {
        Self {
            events: VecDeque::new(),
            entries_max,
            end: 0,
        }
    }

    /// The position after the last event.
    pub(crate) fn end(&self) -> Cursor {
        Cursor(self.end)
    }

    /// Adds the events of a cycle and returns those that exceed the bound.
    ///
    /// The caller drops them after releasing its lock: an event's destructor is application code.
    #[must_use = "drop it outside of the lock"]
    pub(crate) fn publish(&mut self, events: Vec<E>) -> Vec<Arc<E>> {
        self.end += events.len() as u64;
        self.events.extend(events.into_iter().map(Arc::new));
        let excess = self.events.len().saturating_sub(self.entries_max);
        self.events.drain(..excess).collect()
    }

    /// The retained events after `cursor`, and the number of dropped ones.
    pub(crate) fn since(&self, cursor: Cursor) -> Backlog<E> {
        let oldest = self.end - self.events.len() as u64;
        let read = usize::try_from(cursor.0.saturating_sub(oldest)).unwrap_or(usize::MAX);
        Backlog {
            events: self.events.iter().skip(read).cloned().collect(),
            dropped: oldest.saturating_sub(cursor.0),
            next: self.end(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::{
        sync::{
            Mutex,
            atomic::{AtomicBool, Ordering},
        },
        thread,
    };

    use proptest::prelude::*;

    use super::*;

    /// Publishes `count` events, each of which is its own position.
    fn publish(history: &mut History<u64>, count: u64) {
        let end = history.end;
        drop(history.publish((end..end + count).collect()));
    }

    /// Checks that `backlog` continues at `cursor`.
    fn assert_continues(cursor: Cursor, backlog: &Backlog<u64>) {
        let events: Vec<_> = backlog.events().copied().collect();
        let expected: Vec<_> = (cursor.0 + backlog.dropped..backlog.next.0).collect();
        assert_eq!(events, expected, "each event once, and in order");
    }

    #[test]
    fn the_bound_can_split_a_batch() {
        let mut history = History::new(4);
        publish(&mut history, 3);
        publish(&mut history, 3);

        let backlog = history.since(Cursor::START);

        assert_eq!(backlog.dropped, 2);
        assert_eq!(backlog.events().copied().collect::<Vec<_>>(), [2, 3, 4, 5]);
    }

    #[test]
    fn a_batch_larger_than_the_bound_keeps_its_newest_events() {
        let mut history = History::new(2);
        publish(&mut history, 1);
        publish(&mut history, 5);

        let backlog = history.since(Cursor(1));

        assert_eq!(backlog.dropped, 3);
        assert_eq!(backlog.events().copied().collect::<Vec<_>>(), [4, 5]);
    }

    #[test]
    fn a_cursor_within_a_batch_returns_the_rest_of_it() {
        let mut history = History::new(9);
        publish(&mut history, 5);

        assert_continues(Cursor(3), &history.since(Cursor(3)));
    }

    #[test]
    fn a_cursor_past_the_end_returns_nothing() {
        let mut history = History::new(2);
        publish(&mut history, 1);

        let backlog = history.since(Cursor(9));

        assert!(backlog.is_empty());
        assert_eq!(backlog.next, history.end());
    }

    #[derive(Clone, Debug)]
    enum Step {
        Publish(u64),
        Read(usize),
    }

    fn steps() -> impl Strategy<Value = Vec<Step>> {
        let step = prop_oneof![
            (0u64..12).prop_map(Step::Publish),
            (0usize..3).prop_map(Step::Read),
        ];
        prop::collection::vec(step, 0..60)
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..ProptestConfig::default() })]

        #[test]
        fn every_event_is_read_once_or_counted_as_dropped(
            steps in steps(),
            entries_max in 0usize..20,
        ) {
            let mut history = History::new(entries_max);
            let mut readers = [Cursor::START; 3];
            for step in steps {
                match step {
                    Step::Publish(count) => publish(&mut history, count),
                    Step::Read(reader) => {
                        let cursor = readers[reader];
                        let backlog = history.since(cursor);
                        assert_continues(cursor, &backlog);
                        let unseen = history.end - cursor.0;
                        let lost = unseen.saturating_sub(entries_max as u64);
                        prop_assert_eq!(backlog.dropped, lost, "only the bound drops events");
                        readers[reader] = backlog.next;
                    }
                }
                prop_assert!(history.events.len() <= entries_max, "memory is bounded");
            }
        }
    }

    #[test]
    fn concurrent_readers_see_each_event_once_or_its_loss() {
        const EVENTS: u64 = 20_000;
        let history = Mutex::new(History::new(500));
        let done = AtomicBool::new(false);
        let read = || {
            let mut cursor = history.lock().unwrap().end();
            loop {
                let last_read = done.load(Ordering::Acquire);
                let backlog = history.lock().unwrap().since(cursor);
                assert_continues(cursor, &backlog);
                cursor = backlog.next;
                if last_read {
                    return cursor;
                }
            }
        };

        thread::scope(|scope| {
            let readers = [(); 3].map(|()| scope.spawn(read));
            while history.lock().unwrap().end < EVENTS {
                publish(&mut history.lock().unwrap(), 7);
            }
            done.store(true, Ordering::Release);
            for reader in readers {
                assert_eq!(reader.join().unwrap(), history.lock().unwrap().end());
            }
        });
    }
}
