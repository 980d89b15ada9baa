//! Marks: the responses from before an action, so that a later claim counts the rise which the action has caused.

use std::time::Duration;

use trellis_clock::{Instant, sleep, timeout};

use crate::{
    awaited::Awaited,
    claim::{Claim, Reported},
    sampler::Feed,
    timeline::{Timeline, Timelines},
    view::ValuesView,
    watcher::Watcher,
};

/// A number that stays the same for this long is at rest.
pub(super) const AT_REST_FOR: Duration = Duration::from_millis(500);
/// How many such times Trellis waits for a second change. A single one may be the late effect of an earlier step.
const RESTS_MAX: usize = 4;

/// The responses of the running nodes. They are kept whole, since the name of a value may depend on the result of the action.
#[derive(Debug)]
pub struct Mark {
    pub(super) view: ValuesView,
    /// The responses of a moment earlier, if this is the first mark of a window.
    pub(super) earlier: ValuesView,
    pub(super) taken: Instant,
    /// How long the nodes took to respond.
    pub waited: Duration,
    reported: Reported,
}

impl Mark {
    /// Sends the request of `claim` to all nodes; if this `is_first`, until it is clear whether the value is at rest.
    pub async fn take(
        watcher: &Watcher,
        mut claim: Claim,
        awaited: &Awaited,
        is_first: bool,
    ) -> Self {
        let begun = Instant::now();
        let mut feed = watcher.sampler.subscribe(&mut claim);
        let mut timelines = Timelines::new(&mut claim, begun);
        let mut view = look(&mut feed, &mut timelines, awaited, begun).await;
        let mut earlier = ValuesView::default();
        let waited = begun.elapsed();
        let rests = if is_first { RESTS_MAX } else { 0 };
        let mut changes = 0;
        for _ in 0..rests {
            earlier = view;
            sleep(AT_REST_FOR).await;
            let asked = Instant::now();
            feed.ask_again();
            // A node that is late now keeps its earlier response.
            let none = Awaited::Nodes(Vec::new());
            view = look(&mut feed, &mut timelines, &none, asked).await;
            let value = |node, view| timelines.claim().value_of(node, view);
            let has_changed = |node| value(node, &view) != value(node, &earlier);
            changes += usize::from(view.nodes.keys().any(has_changed));
            if changes != 1 {
                break;
            }
        }
        Self {
            taken: Instant::now(),
            waited,
            view,
            earlier,
            reported: claim.reported,
        }
    }

    /// Lets `claim` count rises from `marks`, which are in the order of their actions.
    pub fn apply<'a>(marks: impl Iterator<Item = &'a Self>, claim: &mut Claim) {
        for mark in marks {
            claim.reported = mark.reported.clone();
            claim.count_from(mark);
        }
    }
}

/// Waits for the results of the requests since `asked`.
async fn look(
    feed: &mut Feed,
    timelines: &mut Timelines<'_>,
    awaited: &Awaited,
    asked: Instant,
) -> ValuesView {
    let within = timelines.claim().readings()[0].answer_within;
    let is_missing = |node: &Timeline| !node.was_asked_since(asked);
    let answered = async {
        feed.advance(timelines).await;
        while feed.has_backlog() || !awaited.can_leave_out(is_missing, timelines, asked) {
            feed.advance(timelines).await;
        }
    };
    let _ = timeout(within, answered).await;
    timelines.view()
}
