//! Records the requests and commands of steps, with their answers, for reports.
//!
//! A later step may declare a part of an answer a secret, so they are recorded at the end of the attempt.

use std::{collections::VecDeque, time::Instant};

use async_trait::async_trait;
use cucumber::gherkin::Step;
use trellis_apps::{Answer, NodeClient, Request, Variables, json_text};
use trellis_report::{ClusterEvent, Exchange};
use trellis_runtime::Journal;

use crate::{Extension, TrellisWorld};

/// The number of recorded exchanges of an attempt, the last ones.
const EXCHANGES_MAX: usize = 200;
/// A part of the phrase that records a secret.
const RECORDS_SECRET: &str = " of the answer as secret ";

#[derive(Default)]
struct Exchanges {
    journal: Option<Journal>,
    kept: VecDeque<Exchange>,
    dropped: usize,
    /// The number of the last step that records a secret, until it has done so. Until then any answer may have a secret that cannot be masked.
    secret_step: Option<u64>,
    /// The texts of the steps of the scenario.
    steps: Vec<String>,
}

#[async_trait]
impl Extension for Exchanges {
    async fn release(self: Box<Self>) {
        let Some(journal) = self.journal else { return };
        if self.dropped > 0 {
            let text = format!(
                "the answers of the first {} requests and commands are not recorded; the limit is {EXCHANGES_MAX}",
                self.dropped
            );
            journal.attach(ClusterEvent::Note { text });
        }
        for mut exchange in self.kept {
            if self.secret_step.is_some() {
                // A body may repeat a part of an earlier answer.
                exchange.answer = None;
                exchange.body = None;
            }
            journal.attach(ClusterEvent::Exchange(exchange));
        }
    }
}

impl TrellisWorld {
    /// Keeps a request of the current step that was `sent` then, and has ended now.
    pub(super) fn keep_exchange(
        &mut self,
        client: &NodeClient,
        request: &Request,
        variables: &Variables,
        sent: Instant,
        answer: Option<&Answer>,
    ) {
        let (node, took) = (client.node().name().clone(), sent.elapsed());
        let (line, body) = client.rendered_with_body(request, variables);
        let exchange = Exchange::new(self.steps_begun, node, &line, body.as_deref(), took);
        let exchange = match answer {
            // As in messages, what a filter drops is not shown.
            Some(answer) if request.has_filter() && answer.is_success => {
                exchange.answered(answer.status, &json_text(&answer.value))
            }
            Some(answer) => exchange.answered(answer.status, &answer.text),
            None => exchange,
        };
        let journal = self.journal.clone();
        let exchanges = self.extension_mut::<Exchanges>();
        exchanges.journal = Some(journal);
        if exchanges.kept.len() == EXCHANGES_MAX {
            exchanges.kept.pop_front();
            exchanges.dropped += 1;
        }
        exchanges.kept.push_back(exchange);
    }

    /// Notes which of the `steps` of the scenario record secrets, since it may fail before them.
    pub(crate) fn expect_secrets<'a>(&mut self, steps: impl Iterator<Item = &'a Step>) {
        let exchanges = self.extension_mut::<Exchanges>();
        exchanges.steps = steps.map(|step| step.value.clone()).collect();
        let secret = (1..).zip(&exchanges.steps);
        let secret = secret.filter(|(_, step)| step.contains(RECORDS_SECRET));
        exchanges.secret_step = secret.last().map(|(number, _)| number);
    }

    /// After a failed step, conceals what later steps would have recorded as secrets of the last answer, since the error may show that answer.
    pub(crate) fn conceal_unrecorded_secrets(&mut self) {
        let begun = usize::try_from(self.steps_begun).unwrap_or(usize::MAX);
        let later = self.extension_mut::<Exchanges>().steps.iter().skip(begun);
        let later = later.take_while(|it| !it.starts_with("I send ") && !it.starts_with("I run "));
        let value = |step: &String| {
            let (value, _) = step.strip_prefix("I record ")?.split_once(RECORDS_SECRET)?;
            Some(value.to_owned())
        };
        for value in later.filter_map(value).collect::<Vec<_>>() {
            if let Ok(secret) = self.value_in_answer(&value, |_| String::new()) {
                super::requests::conceal(&secret);
            }
        }
    }

    /// Notes that the current step records a secret; it may be a part of a composite step.
    pub(super) fn expect_secret(&mut self) {
        let step = self.steps_begun;
        let exchanges = self.extension_mut::<Exchanges>();
        exchanges.secret_step = exchanges.secret_step.max(Some(step));
    }

    /// Notes that the current step has concealed its secret.
    pub(super) fn secret_is_concealed(&mut self) {
        let step = self.steps_begun;
        let exchanges = self.extension_mut::<Exchanges>();
        exchanges.secret_step.take_if(|last| *last <= step);
    }
}
