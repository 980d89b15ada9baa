//! The check of linearizability, in O(n log n) for keys whose written values are unique.
//!
//! Unique values tell which write each read saw, so no order has to be searched for (Gibbons and Korach, 1997).
//! A write, its reads, the swap that replaced its value, the reads of that one and so on form a *chain*, and no other operation can come between them.
//! A history is linearizable if the operations of each chain are in order, and of any two chains one can come first.
//! Equal times count as concurrent. Other keys need a `search`.

pub(crate) mod search;

use std::collections::BTreeMap;

use self::search::Searched;
use crate::{
    Anomaly, History, Outcome, Violation,
    history::{ABSENT, Entry, Kind, Register},
};

/// A time, and the index of the entry that has it. Absence is written before all times, by no entry.
type Moment = (i128, Option<usize>);

/// The earliest violation of each kind: its time, and its entries.
type Findings = BTreeMap<Anomaly, (u64, Vec<usize>)>;

/// The times of several operations.
#[derive(Debug, Clone, Copy)]
struct Zone {
    first_end: Moment,
    last_begin: Moment,
}

/// What is known about one value.
#[derive(Debug, Clone, Copy, Default)]
struct Version {
    writer: Option<u32>,
    /// The read that ended first and the one that began last.
    reads: Option<(u32, u32)>,
    /// The value of the swap that replaced it.
    next: Option<u32>,
    /// Whether it was acknowledged or seen. Other writes can be taken as never done.
    is_certain: bool,
}

impl History {
    /// The earliest violation of linearizability of each kind, in the order of their times. Keys of [`History::unchecked_keys`] are left out.
    pub fn violations(&self) -> Vec<Violation> {
        self.violations_of(0..self.keys.len())
    }

    /// The same for one key.
    pub fn violations_of_key(&self, key: &str) -> Vec<Violation> {
        self.violations_of(self.keys.get_index_of(key).into_iter())
    }

    /// The keys whose values repeat, and whose search for an order has used up its budget.
    pub fn unchecked_keys(&self) -> impl Iterator<Item = &str> {
        let keys = self.keys.iter();
        keys.filter(|(_, register)| !register.is_checkable())
            .map(|(key, _)| key.as_str())
    }

    fn violations_of(&self, keys: impl Iterator<Item = usize>) -> Vec<Violation> {
        let mut earliest = BTreeMap::<Anomaly, (u64, usize, Vec<usize>)>::new();
        for key in keys {
            let register = &self.keys[key];
            let findings =
                Check::of(register).map_or_else(|| register.findings_of_search(), Check::run);
            for (anomaly, (at_us, entries)) in findings {
                if earliest.get(&anomaly).is_none_or(|known| at_us < known.0) {
                    earliest.insert(anomaly, (at_us, key, entries));
                }
            }
        }
        let explain = |(anomaly, (_, key, entries)): (Anomaly, (u64, usize, Vec<usize>))| {
            let entries = entries.into_iter().map(|it| &self.keys[key].entries[it]);
            let mut violation =
                self.violation(anomaly, entries.map(|it| self.operation(key, it)).collect());
            violation.detail = Check::of(&self.keys[key]).is_none().then(|| {
                "values repeat, so all orders were searched; none gets past the last of these"
                    .to_owned()
            });
            violation
        };
        let mut violations: Vec<Violation> = earliest.into_iter().map(explain).collect();
        violations.sort_by_key(Violation::at_us);
        violations
    }
}

impl Register {
    pub(crate) fn is_checkable(&self) -> bool {
        Check::of(self).is_some() || self.search() != Searched::OutOfBudget
    }

    /// The operation at which each order ends, with the last ones before it that had its value, and another value.
    fn findings_of_search(&self) -> Findings {
        let Searched::StuckAt(index) = self.search() else {
            return Findings::new();
        };
        let stuck = &self.entries[index];
        let seen = if stuck.is_read() {
            stuck.value()
        } else {
            stuck.old()
        };
        let last_with = |has_it: bool| {
            let earlier = self.entries.iter().enumerate().filter(|(_, it)| {
                it.latest_us() < stuck.begin_us && (it.value() == seen) == has_it
            });
            earlier
                .max_by_key(|(_, it)| it.begin_us)
                .map(|(index, _)| index)
        };
        let wrote =
            |it: &Entry| it.may_write() && it.value() == seen && it.begin_us <= stuck.end_us;
        let anomaly = if seen == ABSENT || self.entries.iter().any(wrote) {
            Anomaly::StaleRead
        } else {
            Anomaly::PhantomValue
        };
        let shown = [last_with(true), last_with(false), Some(index)];
        let shown = shown.into_iter().flatten().collect();
        Findings::from([(anomaly, (stuck.begin_us, shown))])
    }
}

/// The check of one key.
struct Check<'a> {
    entries: &'a [Entry],
    versions: Vec<Version>,
    /// For a key that got its only value several times: the earliest of these writes, which may be the one that reads saw.
    first_attempt: Option<usize>,
    findings: Findings,
}

impl<'a> Check<'a> {
    /// Finds the writer and the reads of each value; `None` if a writer is ambiguous.
    fn of(register: &'a Register) -> Option<Self> {
        let entries = &register.entries[..];
        let mut versions = vec![Version::default(); register.values.len() + 1];
        let at = |index: u32| &entries[index as usize];
        let mut is_repeated = false;
        for (entry, index) in entries.iter().zip(0..) {
            let version = &mut versions[entry.value()];
            version.is_certain |= entry.is_ok();
            if entry.may_write() {
                if entry.value() == ABSENT {
                    return None;
                }
                is_repeated |= version.writer.is_some();
                let is_first = |known: u32| entry.latest_us() < at(known).latest_us();
                if version.writer.is_none_or(is_first) {
                    version.writer = Some(index);
                }
            } else if entry.is_ok() {
                let (first, last) = version.reads.get_or_insert((index, index));
                if entry.end_us < at(*first).end_us {
                    *first = index;
                }
                if entry.begin_us > at(*last).begin_us {
                    *last = index;
                }
            }
        }
        let mut first_attempt = None;
        if is_repeated {
            let writes = || entries.iter().enumerate().filter(|(_, it)| it.may_write());
            let (index, first) = writes().min_by_key(|(_, it)| it.begin_us)?;
            if !writes().all(|(_, it)| it.kind == Kind::Write && it.value() == first.value()) {
                return None;
            }
            first_attempt = Some(index);
        }
        Some(Self {
            entries,
            versions,
            first_attempt,
            findings: Findings::new(),
        })
    }

    fn run(mut self) -> Findings {
        let swaps = self.link_swaps();
        let (mut zones, mut reached) = (Vec::new(), 0);
        for value in 0..self.versions.len() {
            let version = self.versions[value];
            let writer = version.writer.map(|it| &self.entries[it as usize]);
            match writer {
                _ if value == ABSENT => zones.push(self.chain(value, &mut reached)),
                _ if !version.is_certain => {}
                None => self.unwritten(value),
                Some(writer) if writer.kind == Kind::Cas => {}
                Some(_) => zones.push(self.chain(value, &mut reached)),
            }
        }
        assert!(reached <= swaps, "a swap is in two chains");
        if reached < swaps && self.findings.is_empty() {
            self.cycle();
        }
        self.compare(zones);
        self.check_mismatches();
        let mut findings = std::mem::take(&mut self.findings);
        for (_, entries) in findings.values_mut() {
            let witnesses: Vec<usize> = entries.iter().filter_map(|it| self.witness(*it)).collect();
            entries.extend(witnesses);
            self.add_links(entries);
        }
        findings
    }

    /// For a swap with an unknown outcome, the successful operation that shows that it took effect.
    fn witness(&self, index: usize) -> Option<usize> {
        let entry = &self.entries[index];
        if entry.kind != Kind::Cas || entry.outcome != Outcome::Unknown {
            return None;
        }
        let values = self.values_from(entry.value());
        values.take(self.versions.len()).find_map(|value| {
            let swap = self.swap_to(value).filter(|it| self.entries[*it].is_ok());
            swap.or(self.versions[value].reads.map(|(first, _)| first as usize))
        })
    }

    /// Adds the swaps that lead from the value of one of `entries` to that of another. Without them, these may not contradict each other.
    fn add_links(&self, entries: &mut Vec<usize>) {
        let values: Vec<usize> = entries.iter().map(|it| self.entries[*it].value()).collect();
        let earlier = |swap: &usize| self.swap_to(self.entries[*swap].old());
        for value in &values {
            // Swaps may form a cycle.
            let swaps = std::iter::successors(self.swap_to(*value), earlier);
            let swaps: Vec<usize> = swaps.take(self.versions.len()).collect();
            let links = |swap: &usize| values.contains(&self.entries[*swap].old());
            if let Some(last) = swaps.iter().position(links) {
                entries.extend(&swaps[..=last]);
            }
        }
        entries.sort_unstable();
        entries.dedup();
    }

    /// Links each value to the certain swap that replaced it, which makes that value certain too. Returns the number of these swaps.
    fn link_swaps(&mut self) -> usize {
        let is_certain = |value: &usize| self.versions[*value].is_certain;
        let mut open: Vec<usize> = (0..self.versions.len()).filter(is_certain).collect();
        let mut swaps = 0;
        while let Some(value) = open.pop() {
            let Some(swap) = self.swap_to(value) else {
                continue;
            };
            swaps += 1;
            let old = self.entries[swap].old();
            if !std::mem::replace(&mut self.versions[old].is_certain, true) {
                open.push(old);
            }
            let number = u32::try_from(value).expect("it was an entry's number");
            if let Some(other) = self.versions[old].next.replace(number) {
                let both = [Some(swap), self.swap_to(other as usize)];
                self.found(Anomaly::DoubleSwap, both);
            }
        }
        swaps
    }

    /// `value`, and those by which swaps have replaced it in turn.
    fn values_from(&self, value: usize) -> impl Iterator<Item = usize> {
        let next = |value: &usize| self.versions[*value].next.map(|it| it as usize);
        std::iter::successors(Some(value), next)
    }

    /// The entry that wrote `value`, if it is a swap.
    fn swap_to(&self, value: usize) -> Option<usize> {
        let writer = self.versions[value].writer? as usize;
        (self.entries[writer].kind == Kind::Cas).then_some(writer)
    }

    /// Checks the order within the chain that begins with `value`, and counts its swaps.
    fn chain(&mut self, value: usize, swaps: &mut usize) -> Zone {
        let before_all = (i128::MIN, None);
        let mut zone = match self.versions[value].writer {
            Some(writer) => {
                let writer = writer as usize;
                self.zone(writer, self.first_attempt.unwrap_or(writer))
            }
            None => Zone {
                first_end: before_all,
                last_begin: before_all,
            },
        };
        let mut version = self.versions[value];
        loop {
            if let Some((first, last)) = version.reads {
                let reads = self.zone(first as usize, last as usize);
                self.append(&mut zone, reads, version.writer);
            }
            let Some(next) = version.next else {
                return zone;
            };
            let replaced = version.writer;
            version = self.versions[next as usize];
            let swap = version.writer.expect("a swap wrote it") as usize;
            let swap = self.zone(swap, swap);
            self.append(&mut zone, swap, replaced);
            *swaps += 1;
        }
    }

    fn zone(&self, ends_first: usize, begins_last: usize) -> Zone {
        let end_us = self.entries[ends_first].latest_us();
        let begin_us = self.entries[begins_last].begin_us;
        Zone {
            first_end: (end_us.into(), Some(ends_first)),
            last_begin: (begin_us.into(), Some(begins_last)),
        }
    }

    /// Adds operations that must take effect after all of `zone`. They saw the value of `writer`.
    fn append(&mut self, zone: &mut Zone, later: Zone, writer: Option<u32>) {
        if later.first_end.0 < zone.last_begin.0 {
            let late = zone.last_begin.1;
            let anomaly = match late.map(|it| self.entries[it].is_read()) {
                Some(true) => Anomaly::StaleRead,
                _ => Anomaly::PhantomValue,
            };
            let writer = writer.map(|it| it as usize);
            self.found(anomaly, [writer, later.first_end.1, late]);
        }
        zone.first_end = zone.first_end.min(later.first_end);
        zone.last_begin = zone.last_begin.max(later.last_begin);
    }

    /// Finds two chains of which each has an operation that ended before one of the other began.
    fn compare(&mut self, zones: Vec<Zone>) {
        // A long chain occupies the time from its first end to its last begin; a short one needs a moment between the two.
        let is_long = |zone: &Zone| zone.first_end.0 < zone.last_begin.0;
        let (mut long, short): (Vec<Zone>, Vec<Zone>) = zones.into_iter().partition(is_long);
        long.sort_by_key(|zone| zone.first_end.0);
        let neighbours = long.windows(2).map(|pair| (&pair[0], &pair[1]));
        let enclosed = short.iter().filter_map(|zone| {
            let before = long.partition_point(|it| it.first_end.0 < zone.last_begin.0);
            Some((&long[before.checked_sub(1)?], zone))
        });
        for (one, other) in neighbours.chain(enclosed) {
            if other.first_end.0 < one.last_begin.0 {
                let moments = [one, other].map(|zone| [zone.first_end.1, zone.last_begin.1]);
                self.found(Anomaly::StaleRead, moments.into_iter().flatten());
            }
        }
    }

    /// Finds a swap that missed its old value between two operations that saw it. No value comes back once it is replaced.
    fn check_mismatches(&mut self) {
        let entries = self.entries;
        for (index, swap) in entries.iter().enumerate().filter(|(_, it)| it.is_mismatch) {
            let version = self.versions[swap.old()];
            let (first_read, last_read) = version.reads.unzip();
            let replacement = version
                .next
                .and_then(|it| self.versions[it as usize].writer);
            let indices = |all: [Option<u32>; 2]| all.into_iter().flatten().map(|it| it as usize);
            let before = indices([version.writer, first_read])
                .find(|it| entries[*it].latest_us() < swap.begin_us);
            let after =
                indices([last_read, replacement]).find(|it| swap.end_us < entries[*it].begin_us);
            if before.is_some() && after.is_some() {
                self.found(Anomaly::StaleRead, [before, Some(index), after]);
            }
        }
    }

    /// Reports a value that was seen, and that no operation can have written.
    fn unwritten(&mut self, value: usize) {
        let version = self.versions[value];
        let seen = match (version.reads, version.next) {
            (Some((read, _)), _) => Some(read as usize),
            (None, next) => next.and_then(|next| self.swap_to(next as usize)),
        };
        // Each of these costs a search, so only the first one is explained.
        let kinds = [Anomaly::RefusedWrite, Anomaly::PhantomValue];
        if kinds.iter().any(|it| self.findings.contains_key(it)) {
            return;
        }
        let is_refused =
            |it: &Entry| !it.is_read() && it.outcome == Outcome::Failed && it.value() == value;
        let refused = self.entries.iter().position(is_refused);
        self.found(kinds[usize::from(refused.is_none())], [refused, seen]);
    }

    /// Reports swaps that have replaced each other's values.
    fn cycle(&mut self) {
        let mut is_in_chain = vec![false; self.versions.len()];
        for first in (0..self.versions.len()).filter(|it| self.swap_to(*it).is_none()) {
            self.values_from(first)
                .for_each(|it| is_in_chain[it] = true);
        }
        let mut values = 0..self.versions.len();
        let value = values.find(|it| self.versions[*it].is_certain && !is_in_chain[*it]);
        let swap = value.and_then(|value| self.swap_to(value));
        let before = swap.and_then(|swap| self.swap_to(self.entries[swap].old()));
        self.found(Anomaly::PhantomValue, [swap, before]);
    }

    fn found(&mut self, anomaly: Anomaly, entries: impl IntoIterator<Item = Option<usize>>) {
        let mut entries: Vec<usize> = entries.into_iter().flatten().collect();
        entries.sort_unstable();
        entries.dedup();
        let begins = entries.iter().map(|it| self.entries[*it].begin_us);
        let at_us = begins.max().expect("a violation has an operation");
        if self.findings.get(&anomaly).is_none_or(|it| at_us < it.0) {
            self.findings.insert(anomaly, (at_us, entries));
        }
    }
}

#[cfg(test)]
pub(crate) mod tests;
