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
    rig::{Node, Rig, append, wait_until},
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
fn a_wait_ends_when_a_jump_passes_its_deadline() {
    let calls = [
        libc::SYS_clock_nanosleep,
        libc::SYS_futex,
        libc::SYS_read,
        libc::SYS_rt_sigtimedwait,
    ];
    for (way, call) in calls.into_iter().enumerate() {
        let rig = Rig::new();
        let mut node = rig.start();
        node.run(&Action::WaitForAnHour(way));
        wait_until("it waits", || node.is_in_call(call));

        for offset_s in [-60, 1800, 7200] {
            rig.supervisor.set_clock(offset_s * SECOND_NS).unwrap();
        }

        assert_eq!(node.receive(), Some(Ok(vec![])), "way {way}");
    }
}

#[test]
fn a_file_has_the_time_that_the_clock_showed_or_that_it_was_given() {
    let (rig, now_s) = (Rig::new(), read_all()[1]);
    let mut node = rig.start();
    let offsets_s = [0, 7200, -86_400];
    for offset_s in offsets_s {
        rig.supervisor.set_clock(offset_s * SECOND_NS).unwrap();
        node.run(&append(&offset_s.to_string(), "x"));
    }
    let given_s = read_all()[1] + 1;
    node.run(&append("given", "x"));
    node.run(&Action::Touch("given".into(), given_s.cast_unsigned()));

    for offset_s in offsets_s {
        let expected = now_s + offset_s - 1..=given_s + offset_s;
        let seen = node.run(&Action::Stat(offset_s.to_string()));
        assert!(seen.iter().all(|it| expected.contains(it)), "{seen:?}");
    }
    assert_eq!(node.run(&Action::Stat("given".into())), [given_s; 2]);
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

type Wait = fn(Timespec) -> Result<(), Errno>;

/// The ways to wait until a time.
const WAITS: [(ClockId, Wait); 5] = [
    (ClockId::Realtime, |deadline| {
        clock_nanosleep_absolute(ClockId::Realtime, &deadline)
    }),
    (ClockId::Realtime, wait_for_futex),
    (ClockId::Realtime, |deadline| {
        wait_for_timer(TimerfdClockId::Realtime, deadline)
    }),
    (ClockId::Realtime, sys::wait_for_posix_timer),
    (ClockId::Monotonic, |deadline| {
        wait_for_timer(TimerfdClockId::Monotonic, deadline)
    }),
];

/// Runs in the node.
pub(crate) fn wait_for_an_hour(way: usize, announce: impl Fn()) -> io::Result<()> {
    let (clock, wait) = WAITS[way];
    let deadline = clock_gettime(clock) + Duration::from_hours(1).try_into().unwrap();
    announce();
    wait(deadline)?;
    // An early end would look like the right one.
    assert!(clock_gettime(clock) >= deadline);
    Ok(())
}

/// Runs in the node. Returns the milliseconds that each kind of wait took.
pub(crate) fn wait_until_soon() -> io::Result<Vec<i64>> {
    let measure = |(clock, wait): (ClockId, Wait)| {
        let began = Instant::now();
        wait(clock_gettime(clock) + SOON.try_into().unwrap())?;
        Ok(began.elapsed().as_millis().try_into().unwrap())
    };
    WAITS.into_iter().map(measure).collect()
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
