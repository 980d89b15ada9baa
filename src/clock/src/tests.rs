//! The clock in paused time, where `advance` is a stall.

use std::{future::pending, time::Duration};

use tokio::time::{self as real, advance};

use crate::{
    Deadline, Elapsed, Instant, check_polling, sleep, stalls::BEAT_EVERY, start_heartbeat, timeout,
};

const SECOND: Duration = Duration::from_secs(1);

/// Runs for `before` seconds, and stalls for `length`.
async fn stall(before: u32, length: u32) {
    sleep(before * SECOND).await;
    advance(length * SECOND + BEAT_EVERY).await;
}

#[tokio::test(start_paused = true)]
async fn a_stall_makes_timers_longer() {
    start_heartbeat();
    let began = real::Instant::now();
    let slept = async {
        sleep(7 * SECOND).await;
        began.elapsed()
    };
    let timed_out = async {
        assert_eq!(timeout(3 * SECOND, pending::<()>()).await, Err(Elapsed));
        began.elapsed()
    };
    let (slept, timed_out, ()) = tokio::join!(slept, timed_out, stall(1, 8));
    assert_eq!((slept, timed_out), (15 * SECOND, 11 * SECOND));
    assert_eq!(Instant::from_real(began).elapsed(), 7 * SECOND);
    assert_eq!(Instant::from_real(began).stalled(), 8 * SECOND);
    assert_eq!(
        Instant::from_real(began + 10 * SECOND).elapsed(),
        5 * SECOND
    );
}

#[tokio::test(start_paused = true)]
async fn a_runtime_without_a_heartbeat_has_no_stalls() {
    let began = Instant::now();
    advance(8 * SECOND).await;
    assert_eq!(began.elapsed(), 8 * SECOND);
}

#[tokio::test(start_paused = true)]
async fn a_result_is_judged_only_if_both_lengths_agree() {
    start_heartbeat();
    // The seconds of watching and of the stall; whether a result, and the end of a wait, can be judged.
    for (watched, stalled, result, wait) in [
        (9, 0, true, true),
        (3, 6, true, true),
        (3, 8, false, false),
        (9, 2, false, false),
        (10, 2, true, true),
        (10, 3, true, false),
    ] {
        let deadline = Deadline::after(10 * SECOND);
        stall(watched, stalled).await;
        let judged = (deadline.check().is_ok(), deadline.check_wait().is_ok());
        assert_eq!(judged, (result, wait), "{watched} and {stalled}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_wait_that_was_stalled_for_most_of_its_time_blames_no_node() {
    start_heartbeat();
    for (stalled, is_judged) in [(1, true), (3, false)] {
        let deadline = Deadline::after(60 * SECOND);
        for _ in 0..30 {
            assert_eq!(deadline.check_miss().is_ok(), deadline.check().is_ok());
            stall(2, stalled).await;
        }
        assert_eq!(deadline.check_wait(), Ok(()));
        assert_eq!(deadline.check_miss().is_ok(), is_judged, "{stalled}");
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_long_stall_since_their_start_spoils_polls() {
    start_heartbeat();
    stall(0, 60).await;
    let began = Instant::now();
    for _ in 0..10 {
        stall(1, 1).await;
    }
    assert_eq!(check_polling(began, 5 * SECOND), Ok(()));
    stall(1, 3).await;
    assert_eq!(check_polling(began, 20 * SECOND), Ok(()));
    let error = check_polling(began, 5 * SECOND).unwrap_err().to_string();
    assert!(error.starts_with("Trellis stalled for 3.0 s"), "{error}");
}

#[tokio::test]
async fn work_that_never_waits_times_out() {
    let work = async {
        loop {
            tokio::task::coop::consume_budget().await;
        }
    };
    assert!(timeout(BEAT_EVERY, work).await.is_err());
}

#[tokio::test(start_paused = true)]
async fn stalls_without_a_poll_between_them_count_as_one() {
    start_heartbeat();
    let began = Instant::now();
    for _ in 0..3 {
        stall(0, 1).await;
    }
    assert!(check_polling(began, 5 * SECOND).is_err());
}
