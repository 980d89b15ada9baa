//! The bookkeeping of requests and its verdicts, with paused time.

use tokio::time::{advance, sleep};
use trellis_domain::Evidence;

use super::*;

fn ms(millis: u64) -> Duration {
    Duration::from_millis(millis)
}

fn send(latencies: &Latencies, node: &str) -> Entry {
    latencies.enter(latencies.index_of(&node.parse().unwrap()), Instant::now())
}

async fn answer(latencies: &Latencies, node: &str, count: usize, after: Duration) {
    let entries: Vec<Entry> = (0..count).map(|_| send(latencies, node)).collect();
    advance(after).await;
    for entry in entries {
        entry.complete(Ok(()));
    }
}

fn end_later(entry: Entry, after: Duration, result: Result<(), String>) {
    tokio::spawn(async move {
        sleep(after).await;
        entry.complete(result);
    });
}

/// The verdict, and how long it took.
async fn judge(
    latencies: &Latencies,
    percent: f64,
    within: Duration,
) -> (Result<Evidence, String>, Duration) {
    let begun = Instant::now();
    let verdict = latencies.judge(Share::from_percent(percent), within).await;
    (verdict.map_err(|error| error.to_string()), begun.elapsed())
}

#[tokio::test(start_paused = true)]
async fn nothing_passes_without_a_request() {
    let latencies = Latencies::default();
    latencies.index_of(&"A".parse().unwrap());
    assert_eq!(latencies.share_within(ms(1)), None);
    let error = judge(&latencies, 1.0, ms(1)).await.0.unwrap_err();
    assert!(error.starts_with("no request was sent"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn late_failed_waiting_and_unsent_requests_all_count() {
    let latencies = Latencies::default();
    let _hangs = [send(&latencies, "C"), send(&latencies, "C")];
    answer(&latencies, "A", 4, ms(1)).await;
    answer(&latencies, "B", 1, ms(1)).await;
    answer(&latencies, "B", 3, ms(300)).await;
    for _ in 0..3 {
        latencies.enter_unsent(3, Instant::now(), "no node".to_owned());
    }
    assert_eq!(latencies.last_error().as_deref(), Some("no node"));
    send(&latencies, "B").complete(Err("B refused".to_owned()));
    assert_eq!(latencies.waiting(), 2);
    assert_eq!(latencies.share_within(ms(100)), Some(0.25));
    assert_eq!(latencies.share_within(Duration::MAX), Some(0.4));
    assert!(judge(&latencies, 25.0, ms(100)).await.0.is_ok());
    let (verdict, took) = judge(&latencies, 25.1, ms(100)).await;
    assert_eq!(took, Duration::ZERO);
    assert_eq!(
        verdict.unwrap_err(),
        "only 25.00 % were: 5 of 20 requests were answered within 100ms
  B: 3 answered late, 1 failed, of 5
  C: 2 still waiting, of 2
  9 could not be sent
  8 requests answered, 10 failed; half within 1.0 ms, 99 % within 300.0 ms
  the last error: B refused"
    );
}

#[tokio::test(start_paused = true)]
async fn evidence_has_the_nodes_that_answered_and_the_time_of_the_load() {
    let latencies = Latencies::default();
    advance(ms(5_000)).await;
    latencies.index_of(&"IDLE".parse().unwrap());
    answer(&latencies, "A", 2, ms(100)).await;
    answer(&latencies, "B", 1, ms(100)).await;
    answer(&latencies, "C", 1, ms(900)).await;
    let evidence = judge(&latencies, 75.0, ms(500)).await.0.unwrap();
    assert_eq!(
        evidence.to_string(),
        "4 samples of A, B over 1.1 s; left out: C (no answer in time)"
    );
}

#[tokio::test(start_paused = true)]
async fn a_late_departure_is_no_latency_and_no_proof() {
    for (late, share) in [(ms(3), 1.0), (ms(4), 0.0)] {
        let latencies = Latencies::default();
        let mut entry = send(&latencies, "A");
        advance(late).await;
        entry.note_departure();
        advance(ms(2)).await;
        entry.note_answer();
        advance(ms(1_000)).await;
        entry.complete(Ok(()));
        assert_eq!(latencies.summary().p50_us, 2_000);
        assert_eq!(latencies.share_within(ms(2)), Some(share));
        let less = Duration::from_micros(1_999);
        assert_eq!(latencies.share_within(less), Some(0.0));
        let lateness = latencies.take_recent().unwrap().lateness;
        assert_eq!(u128::from(lateness.left_late_us), late.as_micros());
    }
}

#[tokio::test(start_paused = true)]
async fn a_node_is_named_only_if_a_stall_cannot_explain_its_latency() {
    let harness = "Trellis fell behind by up to 100ms, so the latency of 10 of 20 requests is unknown; no node is proven to be too slow
  Trellis could not keep the rate: it sent 150 of 200 requests a second, and skipped 5 of 20";
    let node = "only 66.66 % were: 10 of 15 requests were answered within 50ms
  A: 1 answered late, 4 still waiting, of 15
  5 more are left out, because Trellis fell behind";
    for (after_stall, expected) in [(ms(0), harness), (ms(200), node)] {
        let latencies = Latencies::default();
        answer(&latencies, "A", 10, ms(1)).await;
        let pace = latencies.pace(200);
        pace.expect_turn(Instant::now());
        let entries: Vec<_> = (0..5).map(|_| send(&latencies, "A")).collect();
        advance(ms(100)).await;
        latencies.enter_skipped(5, Instant::now());
        drop(pace);
        // They still wait when the verdict begins.
        for entry in entries {
            end_later(entry, after_stall, Ok(()));
        }
        let error = judge(&latencies, 100.0, ms(50)).await.0.unwrap_err();
        assert!(error.starts_with(expected), "{error}");
        assert!(judge(&latencies, 50.0, ms(50)).await.0.is_ok());
    }
}

#[tokio::test(start_paused = true)]
async fn many_short_stalls_explain_as_much_as_they_last() {
    // A large answer that Trellis reads in 20 turns; a slow node, while Trellis stalls twice.
    for (turns, idle, expected) in [(20, 0, "Trellis fell behind"), (2, 90, "only 0.00 %")] {
        let latencies = Latencies::default();
        let (pace, entry) = (latencies.pace(1), send(&latencies, "A"));
        for _ in 0..turns {
            pace.expect_turn(Instant::now() + ms(idle));
            advance(ms(idle + 60)).await;
        }
        drop(pace);
        entry.complete(Ok(()));
        let error = judge(&latencies, 90.0, ms(100)).await.0.unwrap_err();
        assert!(error.starts_with(expected), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_stall_does_not_excuse_a_node_that_hangs() {
    let latencies = Latencies::default();
    let pace = latencies.pace(1);
    pace.expect_turn(Instant::now());
    let hangs = send(&latencies, "A");
    advance(ms(100)).await;
    drop(pace);
    assert!(hangs.is_excused(ms(200)) && !hangs.is_excused(ms(201)));
    let (verdict, took) = judge(&latencies, 90.0, ms(50)).await;
    assert!(verdict.unwrap_err().contains("A: 1 still waiting"));
    assert_eq!(took, ms(250));
}

#[tokio::test(start_paused = true)]
async fn an_answer_just_above_the_limit_is_not_rounded_into_it() {
    let latencies = Latencies::default();
    answer(&latencies, "A", 1, Duration::from_micros(1_000_001)).await;
    assert_eq!(latencies.share_within(ms(1_000)), Some(0.0));
    assert_eq!(latencies.share_within(ms(1_001)), Some(1.0));
}

#[tokio::test(start_paused = true)]
async fn a_request_that_can_still_be_in_time_is_awaited() {
    for (after, result, expected) in [
        (ms(30), Ok(()), None),
        (ms(60), Ok(()), None),
        (ms(61), Ok(()), Some("B: 1 answered late, of 1")),
        (ms(30), Err("no".to_owned()), Some("B: 1 failed, of 1")),
        (ms(9_000), Ok(()), Some("B: 1 still waiting, of 1")),
    ] {
        let latencies = Latencies::default();
        let entry = send(&latencies, "B");
        answer(&latencies, "A", 9, ms(40)).await;
        end_later(entry, after, result);
        let (verdict, took) = judge(&latencies, 100.0, ms(100)).await;
        assert_eq!(took, after.min(ms(100)));
        match expected {
            Some(line) => assert_eq!(verdict.unwrap_err().lines().nth(1).unwrap().trim(), line),
            None => assert_eq!(verdict.unwrap().samples(), 10),
        }
    }
}

#[tokio::test(start_paused = true)]
async fn the_wait_ends_as_soon_as_the_result_is_certain() {
    for (percent, first, passes, expected) in [
        (50.0, Ok(()), true, ms(0)),
        (75.0, Ok(()), true, ms(10)),
        (100.0, Err("no".to_owned()), false, ms(10)),
    ] {
        let latencies = Latencies::default();
        answer(&latencies, "A", 2, ms(1)).await;
        end_later(send(&latencies, "A"), ms(10), first);
        let _hangs = send(&latencies, "B");
        let (verdict, took) = judge(&latencies, percent, Duration::MAX).await;
        assert_eq!((verdict.is_ok(), took), (passes, expected), "{percent}");
    }
}

#[tokio::test(start_paused = true)]
async fn later_answers_do_not_dilute_a_node_that_hangs() {
    let latencies = Latencies::default();
    answer(&latencies, "A", 1, ms(1)).await;
    let _hangs = send(&latencies, "B");
    let later = async {
        sleep(ms(1)).await;
        answer(&latencies, "A", 100, Duration::ZERO).await;
    };
    let ((verdict, _), ()) = tokio::join!(judge(&latencies, 90.0, ms(100)), later);
    let error = verdict.unwrap_err();
    assert!(error.starts_with("only 50.00 % were: 1 of 2"), "{error}");
}

#[tokio::test(start_paused = true)]
async fn a_failure_names_the_five_slowest_nodes_first() {
    for (nodes, last) in [(5, "N1: 1 answered late, of 1"), (7, "and 2 more")] {
        let latencies = Latencies::default();
        for number in 1..=nodes {
            answer(&latencies, &format!("N{number}"), number, ms(2)).await;
        }
        let error = judge(&latencies, 1.0, ms(1)).await.0.unwrap_err();
        let lines: Vec<&str> = error.lines().map(str::trim).collect();
        assert!(lines[1].starts_with(&format!("N{nodes}:")), "{error}");
        assert_eq!(lines[lines.len() - 2], last);
        assert_eq!(lines.len(), 2 + nodes.min(6));
    }
}

#[tokio::test(start_paused = true)]
async fn a_request_that_is_dropped_has_failed() {
    let latencies = Latencies::default();
    drop(send(&latencies, "A"));
    assert_eq!((latencies.summary().failed, latencies.waiting()), (1, 0));
    assert!(latencies.last_error().unwrap().contains("ended before"));
}

#[tokio::test(start_paused = true)]
async fn memory_does_not_grow_with_requests_that_have_ended() {
    let latencies = Latencies::default();
    for _ in 0..100 {
        answer(&latencies, "A", 3, ms(1)).await;
    }
    answer(&latencies, "A", 1, Duration::from_hours(9)).await;
    let state = latencies.state.lock();
    assert_eq!((state.slots.len(), state.nodes.len()), (3, 1));
    assert_eq!(state.all.summary().answered, 301);
}

#[tokio::test(start_paused = true)]
async fn recent_requests_are_taken_once_in_whole_seconds() {
    let latencies = Latencies::default();
    answer(&latencies, "A", 2, ms(999)).await;
    latencies.enter_unsent(3, Instant::now(), "no node".to_owned());
    assert_eq!(latencies.take_recent(), None);
    advance(ms(501)).await;
    let recent = latencies.take_recent().unwrap().summary;
    assert_eq!((recent.answered, recent.failed), (2, 3));
    advance(ms(499)).await;
    assert_eq!(latencies.take_recent(), None);
    advance(ms(1)).await;
    assert_eq!(latencies.take_recent(), Some(Recent::default()));
    assert_eq!(latencies.summary(), recent);
}

#[tokio::test(start_paused = true)]
async fn an_expectation_can_only_lower_the_required_share() {
    let latencies = Latencies::default();
    for (stated, required) in [(99.0, 50.0), (20.0, 20.0), (30.0, 20.0)] {
        assert!(judge(&latencies, stated, ms(1)).await.0.is_err());
        assert_eq!(latencies.required(), Share::from_percent(required));
    }
}
