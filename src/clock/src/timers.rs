//! Timers in watched time. A stall makes them longer.

use std::{
    pin::Pin,
    task::{Context, Poll, ready},
    time::Duration,
};

use pin_project_lite::pin_project;
use thiserror::Error;

use crate::{Instant, stalls};

/// The end of a [`timeout`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
#[error("the deadline has passed")]
pub struct Elapsed;

/// Waits for `duration`.
pub async fn sleep(duration: Duration) {
    Timer::new(Instant::now() + duration).await;
}

/// Waits until `end`.
pub async fn sleep_until(end: Instant) {
    Timer::new(end).await;
}

/// Awaits `work` for `within`. That time begins at the first poll, and so after the [`Deadline`](crate::Deadline) of a caller.
pub fn timeout<F: Future>(
    within: Duration,
    work: F,
) -> impl Future<Output = Result<F::Output, Elapsed>> {
    Timeout {
        work,
        within,
        timer: None,
    }
}

/// Awaits `work` until `end`.
pub fn timeout_at<F: Future>(
    end: Instant,
    work: F,
) -> impl Future<Output = Result<F::Output, Elapsed>> {
    Timeout {
        work,
        within: Duration::ZERO,
        timer: Some(Timer::new(end)),
    }
}

// An async function would hold `work` twice, and the futures of steps are large.
pin_project! {
    struct Timeout<F> {
        #[pin]
        work: F,
        within: Duration,
        #[pin]
        timer: Option<Timer>,
    }
}

impl<F: Future> Future for Timeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let mut this = self.project();
        if this.timer.is_none() {
            this.timer
                .set(Some(Timer::new(Instant::now() + *this.within)));
        }
        if let Poll::Ready(done) = this.work.poll(context) {
            return Poll::Ready(Ok(done));
        }
        let timer = this.timer.as_pin_mut().expect("it was set above");
        // Work that uses up the budget of its task at each poll must still time out.
        let timer = std::pin::pin!(tokio::task::coop::unconstrained(timer));
        timer.poll(context).map(|()| Err(Elapsed))
    }
}

pin_project! {
    struct Timer {
        end: Instant,
        #[pin]
        sleep: tokio::time::Sleep,
    }
}

impl Timer {
    fn new(end: Instant) -> Self {
        let sleep = tokio::time::sleep_until(real(end));
        Self { end, sleep }
    }
}

impl Future for Timer {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let mut this = self.project();
        loop {
            ready!(this.sleep.as_mut().poll(context));
            if Instant::now() >= *this.end {
                return Poll::Ready(());
            }
            this.sleep.as_mut().reset(real(*this.end));
        }
    }
}

/// When `end` comes, unless there is another stall.
fn real(end: Instant) -> tokio::time::Instant {
    end.0 + stalls::read(|it| it.total)
}
