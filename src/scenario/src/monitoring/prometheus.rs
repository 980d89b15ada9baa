//! A client for range queries of the Prometheus HTTP API.

use std::{collections::BTreeMap, time::Duration};

use node_http::HttpError;
use readable::NodeUrl;
use serde::Deserialize;
use trellis_clock::{Instant, sleep};

use super::now;
use crate::{StepError, StepResult};

/// The deadline for the next scrape of all targets: twice the default interval of Prometheus.
const SCRAPED_WITHIN: Duration = Duration::from_mins(2);
pub(super) const POLL_EVERY: Duration = Duration::from_millis(250);
const ANSWER_WITHIN: Duration = Duration::from_secs(30);
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// Prometheus refuses more than 11,000 points in a series.
const POINTS_MAX: u64 = 10_000;

/// The points of a range query, as times since 1970.
pub(super) struct Window {
    pub(super) start: Duration,
    pub(super) end: Duration,
    pub(super) step: Duration,
}

impl Window {
    /// The last point is now.
    pub(super) fn since(began: Duration) -> Self {
        let end = now();
        let seconds = end.saturating_sub(began).as_secs();
        let step = seconds.div_ceil(POINTS_MAX).max(1);
        Self {
            start: end.saturating_sub(Duration::from_secs(seconds / step * step)),
            end,
            step: Duration::from_secs(step),
        }
    }

    pub(super) fn times(&self) -> impl Iterator<Item = Duration> {
        (0..)
            .map(|index| self.start + self.step * index)
            .take_while(|time| *time <= self.end)
    }
}

pub(super) struct Prometheus {
    pub(super) url: NodeUrl,
    pub(super) http: reqwest::Client,
}

#[derive(Deserialize)]
#[serde(tag = "status", rename_all = "lowercase")]
enum Response {
    Success { data: Matrix },
    Error { error: String },
}

#[derive(Deserialize)]
struct Matrix {
    result: Vec<Series>,
}

#[derive(Deserialize)]
pub(super) struct Series {
    pub(super) metric: BTreeMap<String, String>,
    /// Seconds since 1970, and the value.
    pub(super) values: Vec<(f64, String)>,
}

impl Series {
    /// `NaN`, such as the quantile of no requests, counts as no data.
    pub(super) fn numbers(&self) -> impl Iterator<Item = (Duration, f64)> {
        self.values.iter().filter_map(|(time, value)| {
            let value = value.parse().ok().filter(|value: &f64| !value.is_nan());
            Duration::try_from_secs_f64(*time).ok().zip(value)
        })
    }
}

impl Prometheus {
    /// Without this wait, a breach in the last seconds would not be seen.
    pub(super) async fn await_scrape(&self, targets: &str) -> StepResult {
        let deadline = Instant::now() + SCRAPED_WITHIN;
        let scraped = format!("min(timestamp({targets})) >= {}", now().as_secs_f64());
        while self
            .range(&scraped, &Window::since(now()))
            .await?
            .is_empty()
        {
            if Instant::now() >= deadline {
                return Err(StepError::environment(format!(
                    "Prometheus at {} did not scrape {targets} within {SCRAPED_WITHIN:?}; check its targets",
                    self.url
                )));
            }
            sleep(POLL_EVERY).await;
        }
        Ok(())
    }

    pub(super) async fn range(&self, query: &str, window: &Window) -> StepResult<Vec<Series>> {
        let time = |time: Duration| format!("{}.{:03}", time.as_secs(), time.subsec_millis());
        let mut url = self.url.at("/api/v1/query_range").expose();
        url.query_pairs_mut()
            .append_pair("query", query)
            .append_pair("start", &time(window.start))
            .append_pair("end", &time(window.end))
            .append_pair("step", &time(window.step));
        let series = self.get(url).await;
        series.map_err(|error| error.within(format!("cannot query Prometheus at {}", self.url)))
    }

    async fn get(&self, url: url::Url) -> StepResult<Vec<Series>> {
        let response = self.http.get(url).timeout(ANSWER_WITHIN).send().await;
        let response = response.map_err(HttpError::from)?;
        let status = response.status();
        match serde_json::from_slice(&node_http::body(response, ANSWER_BYTES_MAX).await?) {
            Ok(Response::Success { data }) => Ok(data.result),
            Ok(Response::Error { error }) => Err(StepError::mistake(error)),
            Err(_) => Err(StepError::environment(format!(
                "not a Prometheus response ({status})"
            ))),
        }
    }
}
