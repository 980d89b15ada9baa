//! Wrong wall clocks.

use std::{
    io,
    num::NonZeroU32,
    sync::atomic::AtomicU32,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use rustix::{
    io::{Errno, read},
    thread::{clock_nanosleep_absolute, futex},
    time::{
        ClockId, Itimerspec, TimerfdClockId, TimerfdFlags, TimerfdTimerFlags, Timespec,
        clock_gettime, timerfd_create, timerfd_settime,
    },
};

use crate::{
    child::Action,
    rig::{Node, Rig},
    sys,
};

const SECOND_NS: i64 = 1_000_000_000;
const SOON: Duration = Duration::from_millis(30);

#[test]
fn every_wall_clock_follows_each_jump_and_the_monotonic_one_does_not() {
    let rig = Rig::new();
    let mut node = rig.start();
    for offset_s in [0, 3600, -86_400, 0] {
        rig.supervisor.set_clock(offset_s * SECOND_NS).unwrap();
        assert_offset(&mut node, offset_s);
    }
    assert_eq!(rig.supervisor.clock().unwrap().unpatched, [""; 0]);
}

#[test]
fn the_offset_lasts_across_restarts_forks_and_execs() {
    let rig = Rig::new();
    rig.supervisor.set_clock(3600 * SECOND_NS).unwrap();
    drop(rig.start());

    let direct = Node::command(rig.root.path());
    let mut nested = std::process::Command::new("sh");
    nested
        .args(["-c", r#""$@"; exit"#, "sh"])
        .arg(direct.get_program())
        .args(direct.get_args());
    nested.env_clear().env(crate::child::VARIABLE, "1");

    assert_offset(&mut rig.spawn(nested).unwrap(), 3600);
}

#[test]
fn reads_are_counted_since_the_last_jump() {
    let rig = Rig::new();
    let mut node = rig.start();
    node.run(&Action::ReadClocks);

    rig.supervisor.set_clock(SECOND_NS).unwrap();
    assert_eq!(rig.supervisor.clock().unwrap().reads, 0);
    node.run(&Action::ReadClocks);

    assert_eq!(rig.supervisor.clock().unwrap().reads, 8);
}

#[test]
fn absolute_timeouts_last_as_long_as_the_node_expects() {
    let rig = Rig::new();
    let mut node = rig.start();
    for offset_s in [-3600, 3600] {
        rig.supervisor.set_clock(offset_s * SECOND_NS).unwrap();
        let waits_ms = node.run(&Action::WaitUntilSoon);
        assert!(
            waits_ms
                .iter()
                .all(|&wait| i128::from(wait) >= SOON.as_millis().cast_signed()),
            "{waits_ms:?}"
        );
    }
}

#[test]
fn a_time_that_the_kernel_cannot_represent_is_refused() {
    let rig = Rig::new();
    for offset_ns in [i64::MIN, i64::MAX] {
        let refusal = rig.supervisor.set_clock(offset_ns).unwrap_err();
        assert!(refusal.to_string().contains("before 1970 or after 2262"));
    }
}

#[track_caller]
fn assert_offset(node: &mut Node, offset_s: i64) {
    let (before, seen, after) = (read_all(), node.run(&Action::ReadClocks), read_all());
    assert!(
        (before[0]..=after[0]).contains(&seen[0]),
        "the monotonic clock moved"
    );
    // Coarse clocks lag by a tick.
    let expected = before[1] + offset_s - 1..=after[1] + offset_s;
    assert!(
        seen[1..].iter().all(|time| expected.contains(time)),
        "{seen:?} outside {expected:?}"
    );
}

/// The seconds of the monotonic clock, and then of each way to read the wall clock.
pub(crate) fn read_all() -> Vec<i64> {
    let standard = SystemTime::now().duration_since(UNIX_EPOCH).unwrap();
    // `rustix` parses the vDSO itself, and checks that its symbols lie within it.
    let clocks = [
        ClockId::Monotonic,
        ClockId::Realtime,
        ClockId::RealtimeCoarse,
    ];
    let mut seconds = Vec::from(clocks.map(|clock| clock_gettime(clock).tv_sec));
    seconds.push(standard.as_secs().cast_signed());
    seconds.extend(sys::other_wall_clocks());
    seconds
}

/// Runs in the node. Returns the milliseconds that each kind of wait took.
pub(crate) fn wait_until_soon() -> io::Result<Vec<i64>> {
    type Wait = fn(Timespec) -> Result<(), Errno>;
    let waits: [(ClockId, Wait); 4] = [
        (ClockId::Realtime, |deadline| {
            clock_nanosleep_absolute(ClockId::Realtime, &deadline)
        }),
        (ClockId::Realtime, wait_for_futex),
        (ClockId::Realtime, |deadline| {
            wait_for_timer(TimerfdClockId::Realtime, deadline)
        }),
        (ClockId::Monotonic, |deadline| {
            wait_for_timer(TimerfdClockId::Monotonic, deadline)
        }),
    ];
    let measure = |(clock, wait): (ClockId, Wait)| {
        let began = Instant::now();
        wait(clock_gettime(clock) + SOON.try_into().unwrap())?;
        Ok(began.elapsed().as_millis().try_into().unwrap())
    };
    waits.into_iter().map(measure).collect()
}

fn wait_for_futex(deadline: Timespec) -> Result<(), Errno> {
    let (word, flags) = (AtomicU32::new(0), futex::Flags::CLOCK_REALTIME);
    match futex::wait_bitset(&word, flags, 0, Some(&deadline), NonZeroU32::MAX) {
        Err(Errno::TIMEDOUT) => Ok(()),
        other => other,
    }
}

fn wait_for_timer(clock: TimerfdClockId, it_value: Timespec) -> Result<(), Errno> {
    let timer = timerfd_create(clock, TimerfdFlags::empty())?;
    let it_interval = Timespec::default();
    timerfd_settime(
        &timer,
        TimerfdTimerFlags::ABSTIME,
        &Itimerspec {
            it_interval,
            it_value,
        },
    )?;
    read(&timer, &mut [0; 8]).map(drop)
}
