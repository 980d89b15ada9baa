//! A world with a replicated store: what is claimed, the habits of its nodes, its faults and stalls, and at most one bug.

use std::time::Duration;

use fastrand::Rng;

use super::{bodies::Dialect, draw_stall, pick};

/// The failover that a slow system declares.
pub(super) const DECLARED_FAILOVER: Duration = Duration::from_secs(30);

const BUGS: &[(Subject, Bug)] = &[
    (Subject::Load, Bug::NoFailover),
    (Subject::Load, Bug::BreaksDown),
    (Subject::Load, Bug::BrokenAfterRestart),
    (Subject::Writer, Bug::NoFailover),
    (Subject::Keys, Bug::Volatile),
    (Subject::Keys, Bug::RefusesAfterRestart),
    (Subject::Copies, Bug::Volatile),
    (Subject::Copies, Bug::NoReplication),
    (Subject::Transactions, Bug::Volatile),
    (Subject::Logs, Bug::Volatile),
    (Subject::Logs, Bug::DropsMessages),
    (Subject::Queues, Bug::Volatile),
    (Subject::Queues, Bug::DropsMessages),
    (Subject::Queues, Bug::DropsOneMessage),
    (Subject::OneLeader, Bug::SecondLeader),
    (Subject::OneLeader, Bug::HiddenLeader),
    (Subject::OneLeader, Bug::UnseenLeader),
];

#[derive(Debug, Clone)]
pub(super) struct World {
    pub(super) subject: Subject,
    pub(super) bug: Option<Bug>,
    pub(super) dialect: Dialect,
    pub(super) nodes: usize,
    pub(super) followers: Followers,
    /// The share of the operations that are refused, and of those that fail although they take effect.
    pub(super) rough_percent: u8,
    pub(super) start_takes: Duration,
    pub(super) failover_takes: Duration,
    pub(super) faults: Vec<Fault>,
    /// When the harness stalls after the last fault, and for how long.
    pub(super) stall: Option<(Duration, Duration)>,
    /// The stall comes during the first fault instead.
    pub(super) stalls_early: bool,
    /// The whole machine freezes. Otherwise the nodes go on during a stall.
    pub(super) freezes_nodes: bool,
    /// The links of one node are slow throughout, which does it no harm.
    pub(super) has_delay: bool,
    /// A node that is killed for good in the end.
    pub(super) last_kill: Option<usize>,
    pub(super) stops_all: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Subject {
    Load,
    Writer,
    Keys,
    Copies,
    Transactions,
    Logs,
    Queues,
    OneLeader,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Bug {
    /// All data is gone once all nodes were down.
    Volatile,
    /// No node takes over from the leader.
    NoFailover,
    /// After its first successes, it responds only with errors.
    BreaksDown,
    BrokenAfterRestart,
    RefusesAfterRestart,
    /// Some messages that are acknowledged without an offset are dropped.
    DropsMessages,
    /// One acknowledged message is dropped.
    DropsOneMessage,
    /// Followers keep no copy.
    NoReplication,
    /// For some seconds, a second node leads.
    SecondLeader,
    /// That one answers with an error meanwhile.
    HiddenLeader,
    /// A second node leads only while Trellis stalls.
    UnseenLeader,
}

/// What the followers do with an operation of a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Followers {
    Forward,
    Refuse,
    Redirect,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Harm {
    Kill,
    Pause,
    Isolation,
    /// The node does not hear the next one, and the others go on without it.
    CutLink,
}

/// A fault that is healed.
#[derive(Debug, Clone)]
pub(super) struct Fault {
    pub(super) harm: Harm,
    pub(super) nodes: Vec<usize>,
    pub(super) lasts: Duration,
    pub(super) rest: Duration,
}

impl World {
    /// The worlds of successive numbers cover each subject with each of its bugs, and as often without any.
    pub(super) fn draw(number: usize, random: &mut Rng) -> Self {
        use Subject::{Keys, Logs, Queues, Transactions};
        let (subject, bug) = BUGS[number / 2 % BUGS.len()];
        let bug = number.is_multiple_of(2).then_some(bug);
        let needs_peers = matches!(
            bug,
            Some(
                Bug::NoFailover
                    | Bug::NoReplication
                    | Bug::SecondLeader
                    | Bug::HiddenLeader
                    | Bug::UnseenLeader
            )
        );
        let nodes = if needs_peers {
            3
        } else {
            pick(random, &[1, 3, 3])
        };
        // Clients make many operations a second.
        let longest_s = if matches!(subject, Keys | Transactions | Logs | Queues) {
            8
        } else {
            50
        };
        let mut world = Self {
            dialect: Dialect::draw(random),
            subject,
            nodes,
            bug,
            followers: pick(
                random,
                &[Followers::Forward, Followers::Refuse, Followers::Redirect],
            ),
            rough_percent: pick(random, &[0, 0, 5]),
            start_takes: up_to(random, 2),
            failover_takes: Duration::from_secs(pick(random, &[1, 2, 4, 8, longest_s / 2])),
            faults: (0..pick(random, &[0, 1, 1, 2]))
                .map(|_| Fault::draw(random, nodes, longest_s))
                .collect(),
            stall: draw_stall(random).map(|length| (up_to(random, 2), length)),
            last_kill: (nodes > 1 && random.u8(..3) == 0).then(|| random.usize(..nodes)),
            stops_all: random.bool(),
            stalls_early: random.u8(..4) == 0,
            freezes_nodes: random.bool(),
            has_delay: nodes > 1 && random.u8(..4) == 0,
        };
        if random.u8(..3) > 0 {
            world.provoke_bug(random);
        }
        world
    }

    /// Random faults seldom bring out these bugs.
    fn provoke_bug(&mut self, random: &mut Rng) {
        match self.bug {
            Some(Bug::Volatile | Bug::BrokenAfterRestart | Bug::RefusesAfterRestart) => {
                self.faults.pop();
                self.faults.push(Fault {
                    harm: Harm::Kill,
                    nodes: (0..self.nodes).collect(),
                    lasts: up_to(random, 2),
                    rest: up_to(random, 3),
                });
            }
            Some(Bug::NoFailover) => self.last_kill = Some(0),
            Some(Bug::UnseenLeader) => {
                self.stall = Some((up_to(random, 2), Duration::from_millis(2_300)));
                self.stalls_early = false;
                self.freezes_nodes = false;
            }
            _ => {}
        }
    }

    pub(super) fn declares_failover(&self) -> bool {
        self.failover_takes.as_secs() > 8
    }
}

impl Fault {
    fn draw(random: &mut Rng, nodes: usize, longest_s: u64) -> Self {
        let first = random.usize(..nodes);
        let harms = [
            Harm::Kill,
            Harm::Kill,
            Harm::Kill,
            Harm::Pause,
            Harm::Isolation,
            Harm::CutLink,
        ];
        let harm = pick(random, if nodes > 1 { &harms } else { &harms[..4] });
        let count = if harm == Harm::CutLink {
            1
        } else {
            pick(random, &[1, 1, 1, 2, 3, 3]).min(nodes)
        };
        Self {
            harm,
            nodes: (first..first + count).map(|it| it % nodes).collect(),
            lasts: up_to(random, longest_s),
            rest: up_to(random, 3),
        }
    }
}

fn up_to(random: &mut Rng, seconds: u64) -> Duration {
    Duration::from_millis(random.u64(1..seconds * 1_000))
}
