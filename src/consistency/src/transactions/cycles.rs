//! Finds the cycles that an isolation forbids. Whether there is one is decided exactly, in linear time; only the search for short ones is limited.

use std::collections::{BTreeMap, HashMap, VecDeque};

use super::{
    graph::{Dependency, Edge, Graph},
    isolation::{Isolation, Level, Order},
};
use crate::{Anomaly, history::small};

/// No further search for a short cycle begins after so many steps under the same rules.
const SEARCH_STEPS_MAX: usize = 500_000;
/// The component of a state that is on no cycle.
const ACYCLIC: u32 = u32::MAX;
const NONE: u32 = u32::MAX;

/// Which closed paths count.
///
/// Snapshot isolation allows those with two read-write edges in a row. So each vertex has two states, and no such edge leaves the one that such an edge enters.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Rules(Isolation);

/// A closed path without repeated transactions.
#[derive(Debug, Clone)]
pub(super) struct Cycle {
    /// Each transaction, with the edge by which the path leaves it.
    pub(super) steps: Vec<(u32, Edge)>,
    /// The weakest rules under which it counts.
    pub(super) rules: Rules,
}

impl Rules {
    /// Weaker ones first, so that a cycle is explained by as little as possible.
    const ALL: [Self; 7] = [
        Self(Isolation::READ_COMMITTED),
        Self(Isolation::SNAPSHOT_ISOLATED),
        Self(Isolation::SERIALIZABLE),
        Self(Isolation::of(Level::SnapshotIsolated, Order::Client)),
        Self(Isolation::of(Level::Serializable, Order::Client)),
        Self(Isolation::of(Level::SnapshotIsolated, Order::Time)),
        Self(Isolation::STRICTLY_SERIALIZABLE),
    ];

    /// Whether `isolation` forbids all cycles that count under these rules.
    pub(super) fn is_within(self, isolation: Isolation) -> bool {
        self.0.level <= isolation.level && self.0.order <= isolation.order
    }

    /// The number of bits of a state below its vertex.
    fn shift(self) -> u32 {
        (self.0.level == Level::SnapshotIsolated).into()
    }

    fn states(self, graph: &Graph) -> usize {
        graph.vertices() << self.shift()
    }

    /// The state that `edge` leads to from `state`, if it may be taken.
    fn follow(self, state: u32, edge: &Edge) -> Option<u32> {
        let to = edge.to << self.shift();
        match (edge.kind, self.0.level) {
            (Dependency::Client, _) => (self.0.order >= Order::Client).then_some(to),
            (Dependency::Time, _) => (self.0.order == Order::Time).then_some(to),
            (Dependency::ReadWrite, Level::ReadCommitted) => None,
            (Dependency::ReadWrite, Level::SnapshotIsolated) => (state & 1 == 0).then_some(to | 1),
            _ => Some(to),
        }
    }
}

impl Graph {
    pub(super) fn has_cycle(&self, isolation: Isolation) -> bool {
        let components = self.components(Rules(isolation));
        components.iter().any(|it| *it != ACYCLIC)
    }

    /// Of the cycles that `isolation` forbids, the shortest one of each kind, and the number found. Those of weaker rules come first.
    pub(super) fn cycles(&self, isolation: Isolation) -> Vec<(Cycle, usize)> {
        if !self.has_cycle(isolation) {
            return Vec::new();
        }
        let mut found = BTreeMap::<Anomaly, (usize, Cycle, usize)>::new();
        let searched = Rules::ALL.into_iter().filter(|it| it.is_within(isolation));
        for (rank, rules) in searched.enumerate() {
            for cycle in Search::new(self, rules).all() {
                let slot = found.entry(cycle.anomaly());
                let (first_rank, best, count) = slot.or_insert_with(|| (rank, cycle.clone(), 0));
                // Stronger rules find the same cycles again.
                if *first_rank == rank {
                    *count += 1;
                    if cycle.cost() < best.cost() {
                        *best = cycle;
                    }
                }
            }
        }
        // Otherwise a history with a forbidden cycle would pass.
        assert!(!found.is_empty(), "the search has missed a known cycle");
        let mut found: Vec<_> = found.into_values().collect();
        found.sort_by_key(|(rank, cycle, _)| (*rank, cycle.cost()));
        let found = found.into_iter();
        found.map(|(_, cycle, count)| (cycle, count)).collect()
    }

    /// The strongly connected component of each state, by Tarjan's algorithm. It has its own stack, because paths are as long as the history.
    fn components(&self, rules: Rules) -> Vec<u32> {
        /// The low link of a state whose component is complete.
        const DONE: u32 = u32::MAX;
        let states = rules.states(self);
        let (mut components, mut lows) = (vec![ACYCLIC; states], vec![0_u32; states]);
        // Each state with its number, and the edges that it has left to follow.
        let mut path: Vec<(u32, u32, &[Edge])> = Vec::new();
        let (mut open, mut count) = (Vec::new(), 0);
        // Most edges lead to later transactions, so from the end the paths stay short.
        for root in (0..small(states)).rev() {
            let mut entered = (lows[root as usize] == 0).then_some(root);
            loop {
                if let Some(state) = entered.take() {
                    count += 1;
                    lows[state as usize] = count;
                    open.push(state);
                    path.push((state, count, self.edges(state >> rules.shift())));
                }
                let Some((state, number, edges)) = path.last_mut() else {
                    break;
                };
                let (state, number) = (*state, *number);
                if let Some(edge) = edges.split_off_first() {
                    match rules.follow(state, edge).map(|it| (it, lows[it as usize])) {
                        Some((next, 0)) => entered = Some(next),
                        Some((_, low)) => lows[state as usize] = low.min(lows[state as usize]),
                        None => {}
                    }
                    continue;
                }
                path.pop();
                let low = lows[state as usize];
                if low == number {
                    let first = open.iter().rposition(|it| *it == state);
                    let members = open.drain(first.expect("it is open")..);
                    let component = if members.len() > 1 { state } else { ACYCLIC };
                    for member in members {
                        (components[member as usize], lows[member as usize]) = (component, DONE);
                    }
                } else if let Some((parent, ..)) = path.last() {
                    lows[*parent as usize] = low.min(lows[*parent as usize]);
                }
            }
        }
        assert!(open.is_empty(), "a state is in no component");
        components
    }
}

/// Searches for short cycles under one set of rules.
struct Search<'a> {
    graph: &'a Graph,
    rules: Rules,
    components: Vec<u32>,
    /// For each state that the current search has reached, the state and the index of the edge from which it came.
    parents: Vec<(u32, u32)>,
    steps: usize,
}

impl<'a> Search<'a> {
    fn new(graph: &'a Graph, rules: Rules) -> Self {
        Self {
            graph,
            rules,
            components: graph.components(rules),
            parents: vec![(NONE, 0); rules.states(graph)],
            steps: 0,
        }
    }

    /// A shortest cycle through each transaction that is on one, unless an earlier cycle has it.
    fn all(mut self) -> Vec<Cycle> {
        let mut cycles = Vec::new();
        let mut is_covered = vec![false; self.graph.transactions as usize];
        for start in 0..self.graph.transactions << self.rules.shift() {
            let vertex = (start >> self.rules.shift()) as usize;
            if self.components[start as usize] == ACYCLIC || is_covered[vertex] {
                continue;
            }
            let path = self.closed_path(start);
            let cycle = Cycle::of(path, self.rules, self.graph.transactions);
            if !cycle.steps.iter().all(|it| is_covered[it.0 as usize]) {
                for (transaction, _) in &cycle.steps {
                    is_covered[*transaction as usize] = true;
                }
                cycles.push(cycle);
            }
            if self.steps > SEARCH_STEPS_MAX {
                break;
            }
        }
        cycles
    }

    /// Breadth-first; the vertices of ends add nothing to the length. Returns each state with the edge that leaves it.
    fn closed_path(&mut self, start: u32) -> Vec<(u32, Edge)> {
        let (graph, rules) = (self.graph, self.rules);
        let component = self.components[start as usize];
        let (mut queue, mut reached) = (VecDeque::from([start]), Vec::new());
        while self.parents[start as usize].0 == NONE {
            let state = queue.pop_front().expect("its component leads back to it");
            for (edge, index) in graph.edges(state >> rules.shift()).iter().zip(0..) {
                self.steps += 1;
                let Some(next) = rules.follow(state, edge) else {
                    continue;
                };
                let parent = &mut self.parents[next as usize];
                if self.components[next as usize] == component && parent.0 == NONE {
                    *parent = (state, index);
                    reached.push(next);
                    if edge.to < graph.transactions {
                        queue.push_back(next);
                    } else {
                        queue.push_front(next);
                    }
                }
            }
        }
        let (mut path, mut state) = (Vec::new(), start);
        while path.is_empty() || state != start {
            let index;
            (state, index) = self.parents[state as usize];
            path.push((state, graph.edges(state >> rules.shift())[index as usize]));
        }
        for state in reached {
            self.parents[state as usize].0 = NONE;
        }
        path.reverse();
        path
    }
}

impl Cycle {
    /// The cycle of a closed path of states, in a graph with so many `transactions`.
    fn of(mut path: Vec<(u32, Edge)>, rules: Rules, transactions: u32) -> Self {
        let shift = rules.shift();
        path.retain(|(state, _)| state >> shift < transactions);
        // If it passes both states of a vertex, the part from the restricted one to the other is closed too.
        while shift > 0
            && let Some((from, to)) = both_states(&path)
        {
            let length = (to + path.len() - from) % path.len();
            path.rotate_left(from);
            path.truncate(length);
            path[0].0 &= !1;
        }
        let steps = path.into_iter().map(|(state, it)| (state >> shift, it));
        let steps = steps.collect();
        Self { steps, rules }
    }

    pub(super) fn count(&self, kind: Dependency) -> usize {
        self.steps.iter().filter(|(_, it)| it.kind == kind).count()
    }

    /// The kind of the edge before each read-write edge.
    fn before_misses(&self) -> impl Iterator<Item = Dependency> {
        let kinds = self.steps.iter().map(|it| it.1.kind);
        let pairs = kinds.clone().zip(kinds.cycle().skip(1));
        pairs.filter_map(|(one, next)| (next == Dependency::ReadWrite).then_some(one))
    }

    /// Whether two read-write edges follow each other.
    pub(super) fn has_adjacent_misses(&self) -> bool {
        self.before_misses().any(|it| it == Dependency::ReadWrite)
    }

    pub(super) fn anomaly(&self) -> Anomaly {
        let is_order = |kind| matches!(kind, Dependency::Client | Dependency::Time);
        let is_ordered = self.steps.iter().any(|it| is_order(it.1.kind));
        match (self.count(Dependency::ReadWrite), is_ordered) {
            // Only an order edge into a reader shows that it began after the commit that it missed.
            (1.., true) if self.before_misses().all(is_order) => Anomaly::StaleRead,
            (_, true) => Anomaly::ReorderedCommits,
            (0, _) if self.count(Dependency::WriteRead) == 0 => Anomaly::WriteCycle,
            (0, _) => Anomaly::ReadCycle,
            (1, _) => Anomaly::ReadSkew,
            _ if self.has_adjacent_misses() => Anomaly::WriteSkew,
            _ => Anomaly::LongFork,
        }
    }

    fn cost(&self) -> (usize, usize) {
        (self.steps.len(), self.count(Dependency::ReadWrite))
    }
}

/// The positions of the restricted and the other state of one vertex.
fn both_states(path: &[(u32, Edge)]) -> Option<(usize, usize)> {
    let positions: HashMap<u32, usize> = path.iter().map(|it| it.0).zip(0..).collect();
    let mut restricted = path.iter().enumerate().filter(|(_, it)| it.0 & 1 == 1);
    restricted.find_map(|(from, it)| Some((from, *positions.get(&(it.0 & !1))?)))
}
