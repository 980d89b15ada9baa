//! The links of a running cluster: their active faults, and the record of their counters.

use std::{
    fmt::Write as _,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use readable::joined;
use serde_json::{Map, Value};
use tokio::sync::{Mutex, watch};
use trellis_clock::{Instant, sleep};
use trellis_domain::NodeName;
use trellis_network::{
    Counters, InvalidFault, LinkCounters, NetworkControl, NetworkFault, NetworkState,
};
use trellis_report::{ClusterEvent, Fact, LinkRecord};

use crate::{FaultKind, Journal, OperationError, Tasks, Timeline};

/// The time between two samples of the counters.
const SAMPLE_EVERY: Duration = Duration::from_millis(500);
/// How long a fault that has touched no packet yet is kept, so that the verdict on a short one does not depend on the moment of a heartbeat.
const TOUCHED_WITHIN: Duration = Duration::from_secs(2);
/// The time between two samples during that wait.
const CONFIRM_EVERY: Duration = Duration::from_millis(50);
/// The number of links whose counters are recorded over time. All links are recorded after each fault.
const CHARTED_MAX: usize = 24;

/// The network of a cluster that was started with support for faults.
pub struct Links {
    control: Arc<dyn NetworkControl>,
    journal: Journal,
    timeline: Timeline,
    /// Locked during a change and a sample.
    active: Mutex<Vec<Active>>,
    faults: watch::Sender<Vec<NetworkFault>>,
    latest: watch::Sender<Counters>,
    /// The time of the latest sample.
    sampled_us: AtomicU64,
    /// Set by the first fault.
    is_sampled: OnceLock<()>,
}

struct Active {
    fault: NetworkFault,
    /// The same with the dependencies that it spares.
    applied: NetworkFault,
    /// The packets of its links while it governed them, up to the latest sample.
    packets: LinkCounters,
    /// Whether a stronger impairment has taken packets of its links.
    is_outdone: bool,
    /// A node of it that was down, so that the packets for that node do not count.
    down: Option<NodeName>,
}

impl Active {
    fn is_confirmed(&self) -> bool {
        self.fault.touched(&self.packets) > 0
    }

    fn unconfirmed(&self) -> OperationError {
        let counters = self.packets;
        let seen = match (counters.sent, &self.down) {
            (0, Some(node)) => format!("{node} was down, so it would not have received any packet; start it during the fault"),
            (0, _) if self.is_outdone => "a stronger fault of its kind applied to its links".to_owned(),
            (0, _) if self.fault.port().is_some() => "no packet of its links used that port, or another fault dropped them first; name a port that nodes use among themselves, since the requests of Trellis are never disturbed".to_owned(),
            (0, _) => "no packet was sent on its links; check that the nodes are connected, and give them work during the fault".to_owned(),
            (sent, _) if sent == counters.cut => format!("another fault cut all packets on its links ({counters})"),
            _ => format!("it touched none of the packets on its links ({counters}); send more, or make it stronger"),
        };
        let fault = self.fault.to_string();
        OperationError::Unconfirmed { fault, seen }
    }
}

impl Links {
    pub(crate) fn new(
        control: Arc<dyn NetworkControl>,
        journal: Journal,
        timeline: Timeline,
    ) -> Arc<Self> {
        Arc::new(Self {
            control,
            journal,
            timeline,
            active: Mutex::default(),
            faults: watch::Sender::default(),
            latest: watch::Sender::default(),
            sampled_us: AtomicU64::default(),
            is_sampled: OnceLock::new(),
        })
    }

    /// The port of the backend, for a scenario of another process.
    pub fn control(&self) -> &Arc<dyn NetworkControl> {
        &self.control
    }

    /// The active faults, oldest first.
    pub fn faults(&self) -> Vec<NetworkFault> {
        self.faults.borrow().clone()
    }

    /// The packets on each link so far.
    ///
    /// # Errors
    /// A router that has ended.
    pub async fn counters(&self) -> Result<Counters, OperationError> {
        Ok(self.control.counters().await?)
    }

    /// Confirms all faults, and heals them at once, confirmed or not.
    ///
    /// # Errors
    /// No active fault, a fault that touched no packet, or a router that has ended.
    pub async fn heal_all(&self) -> Result<(), OperationError> {
        let confirmed = self.confirm(|_| true).await;
        self.heal(|_| true).await?;
        confirmed.map_err(|error| ended(error, "the network is healed"))
    }

    /// Adds a fault. An impairment that it replaces is confirmed first.
    pub(super) async fn inject(
        self: &Arc<Self>,
        fault: &NetworkFault,
        applied: NetworkFault,
        tasks: &Tasks,
    ) -> Result<(), OperationError> {
        if self.faults.borrow().contains(fault) {
            return Err(InvalidFault::new(format!("the {fault} is active already")).into());
        }
        let confirmed = self.confirm(|earlier| fault.replaces(earlier)).await;
        let mut active = self.active.lock().await;
        self.sample(&mut active).await?;
        let replaced = active.extract_if(.., |it| fault.replaces(&it.fault));
        self.record_ends(replaced.collect());
        active.push(Active {
            fault: fault.clone(),
            applied,
            packets: LinkCounters::default(),
            is_outdone: false,
            down: None,
        });
        self.apply(&active).await?;
        let fault = fault.to_string();
        self.journal.record(ClusterEvent::FaultInjected { fault });
        if self.is_sampled.set(()).is_ok() {
            tasks
                .rewindable()
                .spawn("network counters", Arc::clone(self).keep_sampling());
        }
        confirmed.map_err(|error| ended(error, "the new fault has replaced it"))
    }

    /// Waits briefly until each selected fault has touched a packet.
    pub(super) async fn confirm(
        &self,
        is_selected: impl Fn(&NetworkFault) -> bool,
    ) -> Result<(), OperationError> {
        let deadline = Instant::now() + TOUCHED_WITHIN;
        loop {
            let mut active = self.active.lock().await;
            self.sample(&mut active).await?;
            let mut selected = active.iter().filter(|it| is_selected(&it.fault));
            let Some(idle) = selected.find(|it| !it.is_confirmed()) else {
                return Ok(());
            };
            if Instant::now() >= deadline {
                return Err(idle.unconfirmed());
            }
            drop(active);
            sleep(CONFIRM_EVERY).await;
        }
    }

    /// Ends the selected faults at once.
    pub(super) async fn heal(
        &self,
        is_selected: impl Fn(&NetworkFault) -> bool,
    ) -> Result<(), OperationError> {
        let mut active = self.active.lock().await;
        self.sample(&mut active).await?;
        let healed: Vec<Active> = active.extract_if(.., |it| is_selected(&it.fault)).collect();
        if healed.is_empty() {
            return Err(InvalidFault::new("there is no network fault to heal").into());
        }
        self.apply(&active).await?;
        self.record_ends(healed);
        self.record_links();
        Ok(())
    }

    /// Judges the faults that are still active, and completes the record. The rules stay until the nodes are gone.
    pub(crate) async fn finish(&self) {
        if let Err(error) = self.confirm(|_| true).await {
            self.journal.fault_failed(&error);
        }
        let left = std::mem::take(&mut *self.active.lock().await);
        if self.is_sampled.get().is_some() {
            self.record_ends(left);
            self.record_links();
        }
    }

    /// The active faults and the recent counters of at most `links_max` links, as lines of text. `None` if there never was a fault.
    pub fn describe(&self, links_max: usize) -> Option<String> {
        self.is_sampled.get()?;
        let mut text = match &self.faults.borrow()[..] {
            [] => "network: healed".to_owned(),
            faults => format!("network: {}", joined(faults, "; ")),
        };
        let counters = self.latest.borrow().totals();
        let mut links: Vec<_> = counters.links().collect();
        links.sort_by_key(|(.., link)| !link.is_affected());
        // Writing to a string cannot fail.
        for (from, to, link) in links.iter().take(links_max) {
            let _ = write!(text, "\n  {from} -> {to}: {link}");
        }
        if links.len() > links_max {
            let _ = write!(text, "\n  and {} more links", links.len() - links_max);
        }
        if counters.overload() > 0 {
            let lost = counters.overload();
            let _ = write!(text, "\n  the router lost {lost} packets by overload");
        }
        Some(text)
    }

    async fn apply(&self, active: &[Active]) -> Result<(), OperationError> {
        let faults: Vec<NetworkFault> = active.iter().map(|it| it.fault.clone()).collect();
        self.timeline.open_links(&faults);
        self.control.apply(&state_of(active)).await?;
        self.timeline.keep_links(&faults);
        self.faults.send_replace(faults);
        Ok(())
    }

    /// Reads the counters, and credits their increase to the `active` faults.
    async fn sample(&self, active: &mut [Active]) -> Result<(), OperationError> {
        let counters = self.control.counters().await?;
        let (state, earlier) = (state_of(active), self.latest.send_replace(counters.clone()));
        let since_us = self
            .sampled_us
            .swap(self.timeline.now_us(), Ordering::Relaxed);
        let view = self.timeline.view();
        let downtimes = view
            .open()
            .filter(|it| it.kind == FaultKind::Downtime && it.begin_us <= since_us);
        let down: Vec<&NodeName> = downtimes.flat_map(|it| &it.nodes).collect();
        for it in active {
            // Other nodes keep calling a node that is down, and no fault changes the result.
            let mut named = it.fault.nodes();
            named.retain(|node| down.contains(node));
            let [counters, earlier] = [&counters, &earlier].map(|of| of.without_receivers(&named));
            it.down = named.first().map(|node| (*node).clone());
            let [now, before] = [&counters, &earlier].map(|of| state.counters_of(&it.applied, of));
            it.packets = it.packets.plus(&now.since(&before));
            let alone = NetworkState::default();
            let all = [&counters, &earlier].map(|of| alone.counters_of(&it.applied, of).sent);
            it.is_outdone |= all[0].saturating_sub(all[1]) > now.since(&before).sent;
        }
        Ok(())
    }

    async fn keep_sampling(self: Arc<Self>) {
        loop {
            sleep(SAMPLE_EVERY).await;
            match self.sample(&mut self.active.lock().await).await {
                Ok(()) => self
                    .journal
                    .observe(|| charted(&self.latest.borrow().totals())),
                Err(error) => return self.journal.fault_failed(&error),
            }
        }
    }

    fn record_ends(&self, ended: Vec<Active>) {
        for it in ended {
            self.journal.record(ClusterEvent::FaultEnded {
                fault: it.fault.to_string(),
                effect: format!("packets on its links: {}", it.packets),
            });
        }
    }

    fn record_links(&self) {
        let counters = self.latest.borrow().totals();
        self.journal.observe(|| charted(&counters));
        let links = counters
            .links()
            .map(|(from, to, link)| LinkRecord::new(from.clone(), to.clone(), link.named()));
        self.journal.record(ClusterEvent::Links {
            links: links.collect(),
            overload: counters.overload(),
        });
    }
}

/// Adds what became of a fault that had no effect, since the failed operation did change the network.
fn ended(mut error: OperationError, how: &str) -> OperationError {
    if let OperationError::Unconfirmed { seen, .. } = &mut error {
        *seen = format!("{seen} ({how})");
    }
    error
}

fn state_of(active: &[Active]) -> NetworkState {
    active.iter().map(|it| it.applied.clone()).collect()
}

/// The effects of faults on links. `sent` is left out, so that a fact changes only during a fault.
fn charted(counters: &Counters) -> Vec<Fact> {
    let affected = counters.links().filter(|(.., link)| link.is_affected());
    let facts = affected.take(CHARTED_MAX).map(|(from, to, link)| {
        let effects = link.named().into_iter().skip(1).filter(|it| it.1 > 0);
        let effects = effects.map(|(name, count)| (name.to_owned(), Value::from(count)));
        let effects: Map<String, Value> = effects.collect();
        Fact::new("packets", Some(&format!("{from} -> {to}")), effects)
    });
    facts.collect()
}
