//! Expectations in PromQL, evaluated by the HTTP API of Prometheus.

use std::{collections::BTreeMap, fmt, time::Duration};

use trellis_clock::sleep;
use trellis_domain::{Evidence, VerdictKind};

use super::{
    Monitoring,
    gaps::{self, ScrapeGap},
    now,
    prometheus::{POLL_EVERY, Prometheus, Series, Window},
};
use crate::{StepError, StepResult};

/// All series of a PromQL query stay below a threshold, from the start of the cluster on.
///
/// `$cluster` in the query is the value of the label `cluster` of the nodes. A query without data fails, and time in which a running node was not scraped counts as a breach.
#[derive(Debug, Clone)]
pub struct Query {
    text: String,
    threshold: f64,
    pub(crate) percent: f64,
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

    /// Waits for the next scrape, and evaluates the time until then.
    ///
    /// # Errors
    /// A breach with its highest value, a query without data, or an error of the server.
    pub async fn check(&self, monitoring: &Monitoring) -> StepResult {
        self.confirm(monitoring).await.map(drop)
    }

    /// Like [`Query::check`], with the evidence: the series of the query, and their values.
    ///
    /// # Errors
    /// As for [`Query::check`].
    pub async fn confirm(&self, monitoring: &Monitoring) -> StepResult<Evidence> {
        let url = monitoring.prometheus.as_ref();
        let server = Prometheus {
            url: url
                .ok_or_else(|| StepError::mistake(Self::NO_SERVER))?
                .into(),
            http: node_http::client(),
        };
        let cluster = monitoring.cluster.id();
        let targets = if monitoring.has_targets {
            format!("up{{cluster={cluster:?}}}")
        } else {
            "up".to_owned()
        };
        let asked = now();
        server.await_scrape(&targets).await?;
        let (window, gaps) = if monitoring.has_targets {
            Self::await_nodes(&server, monitoring, &targets, asked).await?
        } else {
            (Window::since(monitoring.began), Vec::new())
        };
        let query = self.text.replace("$cluster", cluster);
        self.judge(&server.range(&query, &window).await?, &gaps, &window)
    }

    /// Waits until each running node was scraped after `asked`, or has a gap. A failed scrape alone is too short for a gap, so a node that has just begun to hang would pass.
    async fn await_nodes(
        server: &Prometheus,
        monitoring: &Monitoring,
        targets: &str,
        asked: Duration,
    ) -> StepResult<(Window, Vec<ScrapeGap>)> {
        let attempted = format!("timestamp({targets})");
        let succeeded = format!("{attempted} and {targets} == 1");
        loop {
            let window = Window::since(monitoring.began);
            let attempts = server.range(&attempted, &window).await?;
            let successes = server.range(&succeeded, &window).await?;
            let uptimes = monitoring.uptimes.borrow().clone();
            let gaps = gaps::find(&uptimes, &attempts, &successes, window.end);
            if gaps::are_final(&uptimes, &successes, &gaps, asked..=window.end) {
                return Ok((window, gaps));
            }
            sleep(POLL_EVERY).await;
        }
    }

    fn judge(
        &self,
        series: &[Series],
        gaps: &[ScrapeGap],
        window: &Window,
    ) -> StepResult<Evidence> {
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
            return Err(StepError::inconclusive(
                "the query has no data; check its names, or add `or vector(0)` if no data means zero",
            ));
        };
        let in_gap = |time: &Duration| gaps.iter().any(|gap| gap.times.contains(time));
        let observed = peaks.iter().filter(|(time, _)| !in_gap(time));
        let points = observed.clone().count() + window.times().filter(in_gap).count();
        let below = observed.filter(|(_, (value, _))| *value < self.threshold);
        #[expect(clippy::cast_precision_loss, reason = "there are few points")]
        let percent_of = |count: usize| 100.0 * count as f64 / points as f64;
        let percent = percent_of(below.count());
        if percent >= self.percent {
            return evidence(series, peaks.len(), window);
        }
        let seconds = |time: Duration| time.saturating_sub(window.start).as_secs();
        let mut lines = vec![format!(
            "the query was below {} for only {percent:.1} % of the time; its highest value was {value} at {}s, in {metric:?}",
            self.threshold,
            seconds(*time)
        )];
        lines.extend(gaps.iter().map(|ScrapeGap { node, times }| {
            let (start, end) = (seconds(*times.start()), seconds(*times.end()));
            format!("{node} was not scraped from {start}s to {end}s, which counts as a breach")
        }));
        let above = peaks
            .iter()
            .filter(|(time, (value, _))| !in_gap(time) && *value >= self.threshold);
        let kind = VerdictKind::of_unmet(percent_of(points - above.count()) < self.percent);
        Err(StepError::of(kind, lines.join("\n")))
    }
}

/// The evidence of `series`, which have data at `points` times of the window.
fn evidence(series: &[Series], points: usize, window: &Window) -> StepResult<Evidence> {
    let with_data = series.iter().filter(|it| it.numbers().next().is_some());
    let source = |it: &Series| it.metric.get("node").cloned();
    let sources = with_data.map(|it| source(it).unwrap_or_else(|| "Prometheus".to_owned()));
    let samples = series.iter().flat_map(Series::numbers).count() as u64;
    let covered = window.step * u32::try_from(points.saturating_sub(1))?;
    let evidence = Evidence::new(sources, samples, covered)?;
    let all = window.times().count();
    Ok(match all.saturating_sub(points) {
        0 => evidence,
        empty => evidence.leaving_out(format!("{empty} of {all} points in time"), "no data"),
    })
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

#[cfg(test)]
mod tests {
    use super::*;

    fn holds(percent: f64, series: &[&[&str]]) -> bool {
        holds_with_gaps(percent, series, &[])
    }

    fn holds_with_gaps(percent: f64, series: &[&[&str]], gaps: &[ScrapeGap]) -> bool {
        let [start, step, end] = [0, 1, 3].map(Duration::from_secs);
        let series = series.iter().map(|values| Series {
            metric: BTreeMap::new(),
            values: (0..)
                .map(f64::from)
                .zip(values.iter().map(ToString::to_string))
                .collect(),
        });
        let query = Query::stays_below("q", 5.0).for_percent(percent);
        query
            .judge(
                &series.collect::<Vec<_>>(),
                gaps,
                &Window { start, end, step },
            )
            .is_ok()
    }

    #[test]
    fn a_breach_of_any_series_counts_for_its_time() {
        let series: [&[&str]; 2] = [&["5", "1", "1", "1"], &["1", "+Inf", "1", "1"]];
        assert!(holds(50.0, &series) && !holds(51.0, &series));
    }

    #[test]
    fn the_evidence_counts_only_points_with_data() {
        let [start, step, end] = [0, 1, 3].map(Duration::from_secs);
        let values = [(1.0, "NaN"), (2.0, "1"), (3.0, "2")];
        let series = Series {
            metric: [("node".to_owned(), "A".to_owned())].into(),
            values: values.map(|(time, it)| (time, it.to_owned())).into(),
        };
        let query = Query::stays_below("q", 5.0);
        let evidence = query.judge(&[series], &[], &Window { start, end, step });
        assert_eq!(
            evidence.unwrap().to_string(),
            "2 samples of A over 1.0 s; left out: 2 of 4 points in time (no data)"
        );
    }

    #[test]
    fn a_query_without_numbers_fails() {
        assert!(!holds(1.0, &[]) && !holds(1.0, &[&["NaN"]]));
        assert!(holds(100.0, &[&["NaN", "4.9"]]));
    }

    #[test]
    fn a_scrape_gap_counts_as_a_breach_with_or_without_data() {
        let gaps = [ScrapeGap {
            node: "A".parse().unwrap(),
            times: Duration::from_secs(2)..=Duration::from_secs(3),
        }];
        for values in [&["1"; 2][..], &["1"; 4]] {
            assert!(holds_with_gaps(50.0, &[values], &gaps));
            assert!(!holds_with_gaps(51.0, &[values], &gaps));
        }
    }
}
