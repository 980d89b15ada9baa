//! A step about a route that no shipped step reads.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use futures::future::join_all;
use serde::Deserialize;
use trellis::{
    DynError, Evidence, Extension, Fact, NodeHandle, NodeRef, NodeUrl, TrellisWorld, Verdict,
    Within, async_trait,
    observation::{ObservationConfig, ObservationHandle, ObservedSource, Observer, PollFailure},
    scenario::Needs,
    then,
};

/// The slot of each node, or why it gave none.
type Slots = BTreeMap<String, Result<u64, String>>;

#[derive(Deserialize)]
struct TimeInfo {
    current_slot: u64,
}

async fn slot(node: &NodeUrl) -> Result<u64, DynError> {
    let request = trellis::http::client().get(node.at("/time/info").expose());
    let answer = request.timeout(Duration::from_secs(2)).send().await?;
    let info: TimeInfo = answer.error_for_status()?.json().await?;
    Ok(info.current_slot)
}

struct SlotObserver;

#[async_trait]
impl Observer for SlotObserver {
    type Source = NodeUrl;
    type State = Slots;
    type Snapshot = Slots;
    type Event = ();

    async fn init(&self, _: &[ObservedSource<NodeUrl>]) -> Result<Slots, DynError> {
        Ok(Slots::new())
    }

    async fn poll(
        &self,
        nodes: &[ObservedSource<NodeUrl>],
        slots: &mut Slots,
    ) -> Result<Vec<()>, PollFailure<()>> {
        let answers = nodes.iter().map(|node| async {
            let slot = slot(&node.source).await;
            (node.name.clone(), slot.map_err(|error| error.to_string()))
        });
        *slots = join_all(answers).await.into_iter().collect();
        Ok(Vec::new())
    }

    fn snapshot(&self, slots: &Slots) -> Slots {
        slots.clone()
    }
}

/// The slots for the event log of the run, which keeps each change.
fn facts(slots: &Slots) -> Vec<Fact> {
    let known = slots
        .iter()
        .filter_map(|(node, slot)| Some((node, slot.as_ref().ok()?)));
    known
        .map(|(node, slot)| Fact::new("slot", Some(node), slot))
        .collect()
}

/// The observation that all steps share. It ends with the cluster.
struct Observed(ObservationHandle<SlotObserver>);

impl Extension for Observed {}

/// Waits until the clock of the node is at this slot or a later one.
#[then(expr = "{node} reaches slot {int} within {duration}")]
async fn reaches(world: &mut TrellisWorld, node: NodeRef, slot: u64, within: Within) -> Verdict {
    let name = world.resolve(&node).await?;
    if world.session::<Observed>("slot").is_err() {
        let url = |node: &NodeHandle| Some(node.endpoint("http")?.url().clone());
        let config = ObservationConfig::default().with_interval(Duration::from_millis(200));
        let slots = world.cluster()?.observe(SlotObserver, url, config);
        world.cluster()?.record(&slots, |slots, _| facts(slots));
        world.add_session(Observed(slots));
    }
    let Observed(slots) = world.session("slot")?;
    let (goal, began) = (format!("{name} to reach slot {slot}"), Instant::now());
    let wait = slots.wait_from_now(
        &goal,
        *within,
        |slots| matches!(slots.get(name.as_str()), Some(Ok(now)) if *now >= slot),
    );
    let seen = || format!("{:?}", slots.latest().map(|it| it.snapshot.clone()));
    let waited = world.watched(Needs::node(&name), &goal, *within, seen, wait);
    waited.await??;
    world.passed(Evidence::new([name], 1, began.elapsed())?)
}
