//! Requests at a constant rate.

use std::{collections::BTreeMap, fmt};

use async_trait::async_trait;
use tokio_util::sync::CancellationToken;
use trellis_apps::{AppFile, Request};
use trellis_settings::Limit;

use super::{
    delivery::Delivery,
    sender::{Mode, Sender},
};
use crate::{Context, Plan, StepError, StepResult, Workload};

/// Sends a request to the running nodes round-robin at a constant rate, whether or not earlier ones were answered.
///
/// It fails if more than half of its requests fail or cannot be sent. Failures during a fault do not count, and a [`Latency`](crate::Latency) can state a lower share.
#[derive(Debug, Clone)]
pub struct Requests {
    per_second: u32,
    request: String,
    body: Option<String>,
    headers: BTreeMap<String, String>,
    /// Cancelled at the first success of this request.
    answered: CancellationToken,
}

impl Requests {
    /// `rate` requests a second, such as `GET /health`, or the name of a request in the file of the application.
    pub fn per_second(rate: u32, request: impl Into<String>) -> Self {
        Self {
            per_second: rate,
            request: request.into(),
            body: None,
            headers: BTreeMap::new(),
            answered: CancellationToken::new(),
        }
    }

    /// Sets the body; JSON, unless the file of the application sets another type.
    #[must_use]
    pub fn with_body(mut self, body: impl Into<String>) -> Self {
        self.body = Some(body.into());
        self
    }

    /// Adds headers.
    #[must_use]
    pub fn with_headers(mut self, headers: BTreeMap<String, String>) -> Self {
        self.headers.extend(headers);
        self
    }

    /// Waits for the first success of this workload or of a clone. Cancel-safe.
    pub async fn answered(&self) {
        self.answered.cancelled().await;
    }

    /// Like [`Workload::run`], for a caller that awaits [`Requests::answered`] and needs no complete summary.
    ///
    /// Requests that fail before the first success are tolerated. After the stop it waits only for the answers that its result depends on.
    ///
    /// # Errors
    /// An invalid rate or request, or too few successes.
    pub async fn run_in_background(&self, context: &Context) -> StepResult {
        self.send(context, Mode::Background).await
    }

    async fn send(&self, context: &Context, mode: Mode) -> StepResult {
        let rate = self.checked_rate().map_err(StepError::new)?;
        let request = self.parsed_request(context.values().file());
        let request = request.map_err(StepError::new)?;
        let delivery = Delivery::default();
        let sender = Sender::new(context, &delivery, request, rate, mode, &self.answered);
        delivery.during(context, sender.run()).await
    }

    fn checked_rate(&self) -> Result<u32, String> {
        match self.per_second {
            0 => Err("it needs a rate".to_owned()),
            rate => Limit::RATE.check(rate).map_err(|error| error.to_string()),
        }
    }

    fn parsed_request(&self, file: &AppFile) -> Result<Request, String> {
        let request = file.request(&self.request)?;
        if self.body.is_some() && request.has_params() {
            return Err("the parameters are given twice: after the method, and as the body".into());
        }
        let request = request.with_headers(self.headers.clone());
        Ok(match &self.body {
            Some(body) => request.with_body(body),
            None => request,
        })
    }
}

impl fmt::Display for Requests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let request = trellis_apps::data::fill_text(&self.request);
        write!(f, "{} times {request} a second", self.per_second)
    }
}

#[async_trait]
impl Workload for Requests {
    fn plan(&self, plan: &mut Plan) {
        let request = self.parsed_request(&plan.file);
        for problem in [self.checked_rate().err(), request.err()].iter().flatten() {
            plan.refuse(format!("{self}: {problem}"));
        }
    }

    async fn run(&self, context: &Context) -> StepResult {
        self.send(context, Mode::Workload).await
    }
}
