//! Expectations in PromQL, evaluated by the HTTP API of Prometheus.

use std::{collections::BTreeMap, fmt, time::Duration};

use async_trait::async_trait;
use node_http::HttpError;
use readable::NodeUrl;
use serde::Deserialize;
use tokio::time::{Instant, sleep};

use super::{Monitoring, now};
use crate::{Context, Expectation, Plan, StepError, StepResult};

/// The deadline for the next scrape of all targets: twice the default interval of Prometheus.
const SCRAPED_WITHIN: Duration = Duration::from_mins(2);
const ASK_EVERY: Duration = Duration::from_millis(250);
const ANSWER_WITHIN: Duration = Duration::from_secs(30);
const ANSWER_BYTES_MAX: usize = 64 << 20;
/// Prometheus refuses more than 11,000 points in a series.
const POINTS_MAX: u64 = 10_000;

/// All series of a PromQL query stay below a threshold, from the start of the cluster on.
///
/// `$cluster` in the query is the value of the label `cluster` of the nodes. A query without data fails.
#[derive(Debug, Clone)]
pub struct Query {
    text: String,
    threshold: f64,
    percent: f64,
}

impl Query {
    /// The error if the settings name no server.
    pub const NO_SERVER: &str =
        "PromQL queries need a Prometheus server; set TRELLIS_METRICS_QUERY_URL";

    /// The query stays below `threshold` all the time.
    pub fn stays_below(query: impl Into<String>, threshold: f64) -> Self {
        Self {
            text: query.into(),
            threshold,
            percent: 100.0,
        }
    }

    /// Requires it only for this share of the time.
    #[must_use]
    pub fn for_percent(self, percent: f64) -> Self {
        Self { percent, ..self }
    }

    /// Waits for the next scrape, and judges the time until then.
    ///
    /// # Errors
    /// A breach with its highest value, a query without data, or an error of the server.
    pub async fn check(&self, monitoring: &Monitoring) -> StepResult {
        let url = monitoring.prometheus.as_ref();
        let server = Prometheus {
            url: url.ok_or_else(|| StepError::new(Self::NO_SERVER))?.into(),
            http: node_http::client(),
        };
        let cluster = monitoring.cluster.id();
        let targets = if monitoring.has_targets {
            format!("up{{cluster={cluster:?}}}")
        } else {
            "up".to_owned()
        };
        server.await_scrape(&targets).await?;
        let query = self.text.replace("$cluster", cluster);
        self.judge(
            &server.range(&query, monitoring.began).await?,
            monitoring.began,
        )
    }

    fn judge(&self, series: &[Series], began: Duration) -> StepResult {
        // The highest value at each time.
        let mut peaks = BTreeMap::<Duration, (f64, &Series)>::new();
        for one in series {
            for (time, value) in one.numbers() {
                let peak = peaks.entry(time).or_insert((value, one));
                if value > peak.0 {
                    *peak = (value, one);
                }
            }
        }
        let highest = peaks
            .iter()
            .max_by(|(_, left), (_, right)| left.0.total_cmp(&right.0));
        let Some((time, (value, Series { metric, .. }))) = highest else {
            return Err(StepError::new(
                "the query has no data; check its names, or add `or vector(0)` if no data means zero",
            ));
        };
        let below = peaks.values().filter(|(value, _)| *value < self.threshold);
        #[expect(clippy::cast_precision_loss, reason = "there are few points")]
        let percent = 100.0 * below.count() as f64 / peaks.len() as f64;
        if percent >= self.percent {
            return Ok(());
        }
        Err(StepError::new(format!(
            "the query was below {} for only {percent:.1} % of the time; its highest value was {value} at {}s, in {metric:?}",
            self.threshold,
            time.saturating_sub(began).as_secs()
        )))
    }
}

impl fmt::Display for Query {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            text,
            threshold,
            percent,
        } = self;
        write!(f, "{text} below {threshold} for {percent} % of the time")
    }
}

#[async_trait]
impl Expectation for Query {
    fn plan(&self, plan: &mut Plan) {
        plan.require_percent(self, self.percent);
        plan.queries_metrics = true;
    }

    async fn evaluate(&self, context: &Context) -> StepResult {
        self.check(&context.monitoring).await
    }
}

struct Prometheus {
    url: NodeUrl,
    http: reqwest::Client,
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
struct Series {
    metric: BTreeMap<String, String>,
    /// Seconds since 1970, and the value.
    values: Vec<(f64, String)>,
}

impl Series {
    /// `NaN`, such as the quantile of no requests, counts as no data.
    fn numbers(&self) -> impl Iterator<Item = (Duration, f64)> {
        self.values.iter().filter_map(|(time, value)| {
            let value = value.parse().ok().filter(|value: &f64| !value.is_nan());
            Duration::try_from_secs_f64(*time).ok().zip(value)
        })
    }
}

impl Prometheus {
    /// Without this wait, a breach in the last seconds would not be seen.
    async fn await_scrape(&self, targets: &str) -> StepResult {
        let deadline = Instant::now() + SCRAPED_WITHIN;
        let scraped = format!("min(timestamp({targets})) >= {}", now().as_secs_f64());
        while self.range(&scraped, now()).await?.is_empty() {
            if Instant::now() >= deadline {
                return Err(StepError::new(format!(
                    "Prometheus at {} did not scrape {targets} within {SCRAPED_WITHIN:?}; check its targets",
                    self.url
                )));
            }
            sleep(ASK_EVERY).await;
        }
        Ok(())
    }

    /// The values of `query` since `began`. The last point is now.
    async fn range(&self, query: &str, began: Duration) -> StepResult<Vec<Series>> {
        let end = now();
        let seconds = end.saturating_sub(began).as_secs();
        let step = seconds.div_ceil(POINTS_MAX).max(1);
        let start = end.saturating_sub(Duration::from_secs(seconds / step * step));
        let time = |time: Duration| format!("{}.{:03}", time.as_secs(), time.subsec_millis());
        let mut url = self.url.at("/api/v1/query_range").expose();
        url.query_pairs_mut()
            .append_pair("query", query)
            .append_pair("start", &time(start))
            .append_pair("end", &time(end))
            .append_pair("step", &step.to_string());
        let series = self.get(url).await;
        series.map_err(|error| error.within(format!("cannot query Prometheus at {}", self.url)))
    }

    async fn get(&self, url: url::Url) -> StepResult<Vec<Series>> {
        let response = self.http.get(url).timeout(ANSWER_WITHIN).send().await;
        let response = response.map_err(HttpError::from)?;
        let status = response.status();
        match serde_json::from_slice(&node_http::body(response, ANSWER_BYTES_MAX).await?) {
            Ok(Response::Success { data }) => Ok(data.result),
            Ok(Response::Error { error }) => Err(StepError::new(error)),
            Err(_) => Err(StepError::new(format!(
                "not a Prometheus response ({status})"
            ))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn holds(percent: f64, series: &[&[&str]]) -> bool {
        let series = series.iter().map(|values| Series {
            metric: BTreeMap::new(),
            values: (0..)
                .map(f64::from)
                .zip(values.iter().map(ToString::to_string))
                .collect(),
        });
        let query = Query::stays_below("q", 5.0).for_percent(percent);
        query
            .judge(&series.collect::<Vec<_>>(), Duration::ZERO)
            .is_ok()
    }

    #[test]
    fn a_breach_of_any_series_counts_for_its_time() {
        let series: [&[&str]; 2] = [&["5", "1", "1", "1"], &["1", "+Inf", "1", "1"]];
        assert!(holds(50.0, &series) && !holds(51.0, &series));
    }

    #[test]
    fn a_query_without_numbers_fails() {
        assert!(!holds(1.0, &[]) && !holds(1.0, &[&["NaN"]]));
        assert!(holds(100.0, &[&["NaN", "4.9"]]));
    }
}
