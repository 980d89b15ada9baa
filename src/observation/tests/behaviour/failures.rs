//! Cycles that hang, fail, panic or block.

use std::{sync::atomic::Ordering, time::Duration};

use tokio::time::{Instant, sleep};
use trellis_observation::{
    Cursor, CyclePhase, FailureKind, ObservationHandle, ObservationStatus, StaticSources,
};

use crate::support::{Action, INTERVAL, LONG, POLL_TIMEOUT, Scripted, config};

/// Does `act` in call number `nth`; all other calls return their number as an event.
fn once(nth: u64, act: Action) -> impl Fn(u64) -> Action + Send + Sync + 'static {
    move |call| {
        if call == nth {
            act.clone()
        } else {
            Action::Find(vec![u32::try_from(call).unwrap()])
        }
    }
}

async fn until_failing(handle: &ObservationHandle<Scripted>) -> (Instant, u64, String) {
    loop {
        if let ObservationStatus::Failing {
            since,
            consecutive,
            last_error,
        } = handle.status()
        {
            return (
                since,
                consecutive,
                readable::in_one_line(last_error.as_ref()),
            );
        }
        sleep(Duration::from_millis(1)).await;
    }
}

fn all_events(handle: &ObservationHandle<Scripted>) -> Vec<u32> {
    let backlog = handle.events_since(Cursor::START);
    assert_eq!(backlog.dropped, 0);
    backlog.events().copied().collect()
}

#[tokio::test(start_paused = true)]
async fn a_hanging_poll_is_dropped_at_its_deadline_and_recorded() {
    let began = Instant::now();
    let hang_twice = |call| match call {
        2..=3 => Action::Hang,
        _ => Action::Find(Vec::new()),
    };
    let (_runtime, handle) = Scripted::polling(hang_twice).start();

    let (since, consecutive, error) = until_failing(&handle).await;

    assert_eq!(since - began, INTERVAL + POLL_TIMEOUT);
    assert_eq!(consecutive, 1);
    assert_eq!(error, "the poll did not end within 1s");
    assert_eq!(
        handle.latest().unwrap().version,
        1,
        "the old snapshot is kept"
    );
    handle
        .wait_until(LONG, |seen| seen.polls == 4)
        .await
        .unwrap();
    assert!(handle.status().is_running());
}

#[tokio::test(start_paused = true)]
async fn a_dropped_poll_keeps_its_changes_to_the_state() {
    let (_runtime, handle) = Scripted::polling(once(2, Action::HangHalfway)).start();

    let third = handle
        .wait_until(LONG, |seen| seen.polls == 3)
        .await
        .unwrap();

    assert_eq!((third.inits, third.polls_ended), (1, 2));
}

#[tokio::test(start_paused = true)]
async fn an_event_kept_in_the_state_survives_a_dropped_poll() {
    let (_runtime, handle) = Scripted::polling(once(2, Action::HangWith(77))).start();

    handle
        .wait_until(LONG, |seen| seen.polls == 4)
        .await
        .unwrap();

    assert_eq!(all_events(&handle), [1, 77, 3, 4]);
}

#[tokio::test(start_paused = true)]
async fn a_panicking_poll_is_recorded_and_the_next_cycle_starts_with_init() {
    let (_runtime, handle) = Scripted::polling(once(3, Action::Panic)).start();

    let (_, _, error) = until_failing(&handle).await;
    assert_eq!(error, "the poll panicked: poll panics");
    let next = handle
        .wait_until(LONG, |seen| seen.inits == 2)
        .await
        .unwrap();

    assert_eq!(
        (next.polls, next.polls_ended),
        (1, 1),
        "no partial change is left"
    );
    assert_eq!((next.version, next.cycle), (3, 4));
    assert_eq!(all_events(&handle), [1, 2, 4]);
}

#[tokio::test(start_paused = true)]
async fn events_found_before_a_failure_are_published_once() {
    let (_runtime, handle) = Scripted::polling(once(2, Action::FailAfter(vec![7, 8]))).start();

    let (_, _, error) = until_failing(&handle).await;
    assert_eq!(error, "the poll failed: connection refused");
    assert_eq!(all_events(&handle), [1, 7, 8]);
    assert_eq!(
        handle.latest().unwrap().polls,
        1,
        "the old snapshot is kept"
    );
    let third = handle
        .wait_until(LONG, |seen| seen.polls == 3)
        .await
        .unwrap();

    assert_eq!(third.inits, 1, "the state is kept");
    assert_eq!(all_events(&handle), [1, 7, 8, 3]);
}

#[tokio::test(start_paused = true)]
async fn a_panicking_snapshot_loses_no_event_and_keeps_the_state() {
    let (_runtime, handle) = Scripted::polling(once(2, Action::PanicInSnapshot(vec![7]))).start();

    let (_, _, error) = until_failing(&handle).await;
    assert_eq!(error, "the snapshot panicked: snapshot panics");
    let third = handle
        .wait_until(LONG, |seen| seen.polls == 3)
        .await
        .unwrap();

    assert_eq!(third.inits, 1);
    assert_eq!(all_events(&handle), [1, 7, 3]);
}

#[tokio::test(start_paused = true)]
async fn consecutive_failures_are_counted() {
    let fail_five = |call| match call {
        2..=6 => Action::FailAfter(Vec::new()),
        _ => Action::Find(Vec::new()),
    };
    let began = Instant::now();
    let (_runtime, handle) = Scripted::polling(fail_five).start();

    sleep(5 * INTERVAL + INTERVAL / 2).await;
    let (since, consecutive, _) = until_failing(&handle).await;
    assert_eq!((since - began, consecutive), (INTERVAL, 5));
    sleep(INTERVAL).await;

    assert!(handle.status().is_running());
    assert_eq!(handle.last_failure().unwrap().cycle, 6, "it is kept");
}

#[tokio::test(start_paused = true)]
async fn an_init_that_fails_hangs_or_panics_is_retried() {
    let faulty = |call| match call {
        1 => Action::FailAfter(Vec::new()),
        2 => Action::Hang,
        3 => Action::Panic,
        _ => Action::Find(Vec::new()),
    };
    let observer = Scripted::quiet().starting(faulty);
    let polls = observer.poll_count();
    let config = config().with_interval(Duration::MAX);
    let (_runtime, handle) = observer.start_with(StaticSources::new([]), config);

    let mut errors = Vec::new();
    while errors.len() < 3 {
        let failed = handle.refresh().await.unwrap_err().failure.unwrap();
        assert_eq!(failed.phase, CyclePhase::Init);
        errors.push(readable::in_one_line(failed.as_ref()));
    }

    assert_eq!(errors[0], "observer init failed: init broke");
    assert_eq!(errors[1], "observer init did not end within 1s");
    assert_eq!(errors[2], "observer init panicked: init panics");
    assert_eq!(polls.load(Ordering::SeqCst), 0);
    assert!(handle.latest().is_none());
    assert_eq!(handle.refresh().await.unwrap().inits, 4);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_poll_that_blocks_its_thread_is_reported_as_failing() {
    let block = once(1, Action::Block(Duration::from_secs(2)));
    let config = config().with_poll_timeout(Duration::from_millis(10));
    let (_runtime, handle) = Scripted::polling(block).start_with(StaticSources::new([]), config);

    let (_, _, error) = until_failing(&handle).await;

    let expected = "the poll did not end within 10ms and blocks its thread";
    assert_eq!(error, expected);
    let kind = &handle.last_failure().unwrap().kind;
    std::assert_matches!(kind, FailureKind::Blocking { .. });
    handle
        .wait_until(LONG, |seen| seen.polls == 2)
        .await
        .unwrap();
    assert!(handle.status().is_running());
}
