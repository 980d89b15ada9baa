//! Masks the secrets in an event.
//!
//! Only free text changes. Names of fields, statuses, files and nodes stay, so that any secret leaves the event readable.
//! The patterns list every field, so that a new one cannot be forgotten.

use std::borrow::Cow;

use readable::{mask, mask_json, masked, masked_own, masked_source};
use trellis_domain::Evidence;

use super::{ClusterEvent, Event, Exchange, FinishedStep, Reason};
use crate::Fact;

impl Event {
    pub(crate) fn mask(&mut self) {
        match self {
            Self::FeatureSelected(feature) => {
                mask_own(&mut feature.name);
                mask_own(&mut feature.description);
            }
            Self::ScenarioSelected(scenario) => {
                mask_own(&mut scenario.name);
                scenario.rule.iter_mut().for_each(mask_own);
            }
            Self::StepDefined(definition) => mask_own(&mut definition.pattern),
            Self::FeatureSource { file: _, text } => *text = masked_source(text).into_owned(),
            Self::Invoked { command } => mask_own(command),
            Self::StepFinished(step) => step.mask(),
            Self::HookFailed { hook: _, error } => mask(error),
            Self::Cluster(event) => event.mask(),
            Self::Observed(fact) => fact.mask(),
            Self::AttemptFinished {
                status: _,
                duration_us: _,
                reason,
                kind: _,
            } => {
                // They come from a failure report, which has masked what it quotes.
                if let Some(Reason { message, details }) = reason {
                    mask_own(message);
                    mask_own(details);
                }
            }
            Self::RunStarted { .. }
            | Self::Repeated { times: _ }
            | Self::StepsMatched {
                file: _,
                line: _,
                steps: _,
            }
            | Self::AttemptStarted
            | Self::AttemptFailed { kind: _ }
            | Self::RunFinished { interrupted: _ }
            | Self::Unknown => {}
        }
    }
}

impl Fact {
    fn mask(&mut self) {
        // Programs read these fields, which have only tags and names of nodes.
        let kept = match self.kind.as_str() {
            "leader" => "leader",
            "node" => "state",
            "random_faults" => "round",
            "file_calls" => "cause",
            _ => return mask_json(&mut self.value),
        };
        let Some(fields) = self.value.as_object_mut() else {
            return mask_json(&mut self.value);
        };
        let free = fields.iter_mut().filter(|(name, _)| *name != kept);
        free.for_each(|(_, value)| mask_json(value));
    }
}

impl FinishedStep {
    fn mask(&mut self) {
        let Self {
            keyword: _,
            text,
            line: _,
            background: _,
            doc_string,
            table,
            status: _,
            duration_us: _,
            error,
        } = self;
        mask_own(text);
        let cells = table.iter_mut().flatten();
        cells.chain(doc_string).for_each(mask_own);
        error.iter_mut().for_each(mask);
    }
}

impl ClusterEvent {
    fn mask(&mut self) {
        match self {
            Self::Note { text }
            | Self::FaultFailed { error: text }
            | Self::Operation {
                operation: _,
                node: _,
                duration_us: _,
                result: text,
            }
            | Self::StopCrashed {
                node: _,
                status: text,
            } => mask(text),
            Self::Passed {
                assertion,
                evidence,
            } => {
                mask(assertion);
                mask_evidence(evidence);
            }
            Self::Violated { text, step } => [text, step].into_iter().for_each(mask),
            Self::NodeEnded {
                node: _,
                instance: _,
                attempt_us: _,
                status,
                log_lines,
            } => log_lines.iter_mut().chain([status]).for_each(mask),
            Self::Alarm { node: _, lines } => lines.iter_mut().for_each(mask),
            Self::NotKept { subject, error } => [subject, error].into_iter().for_each(mask),
            Self::Anomaly {
                anomaly: _,
                key,
                operations,
                attempt_us: _,
            } => {
                let texts = operations.iter_mut();
                let texts = texts.flat_map(|it| it.before_next.iter_mut().chain([&mut it.text]));
                texts.chain([key]).for_each(mask);
            }
            Self::Exchange(Exchange {
                step: _,
                node: _,
                request,
                request_headers,
                headers,
                body,
                duration_us: _,
                status: _,
                answer,
                is_body_cut: _,
                is_answer_cut: _,
                is_received: _,
                messages: _,
                read_in: _,
            }) => [request]
                .into_iter()
                .chain(request_headers)
                .chain(headers)
                .chain(body)
                .chain(answer)
                .for_each(mask),
            Self::Messages {
                stream,
                left_out: _,
                messages,
            } => {
                let texts = messages.iter_mut().map(|(_, text)| text);
                texts.chain([stream]).for_each(mask);
            }
            Self::Polled {
                value,
                node: _,
                changes,
            } => {
                let texts = changes.iter_mut().filter_map(|(_, text)| text.as_mut());
                texts.chain([value]).for_each(mask);
            }
            // Only names of nodes and files, and numbers.
            Self::FaultInjected { fault: _ }
            | Self::StepBegan { step: _ }
            | Self::StepEnded { step: _ }
            | Self::Log { node: _, file: _ }
            | Self::FaultEnded {
                fault: _,
                effect: _,
            }
            | Self::Links {
                links: _,
                overload: _,
            }
            | Self::Unknown => {}
        }
    }
}

/// For a text that is older than any response.
fn mask_own(text: &mut String) {
    if let Cow::Owned(shown) = masked_own(text) {
        *text = shown;
    }
}

/// A source may be a request, and a reason the answer of a node.
fn mask_evidence(evidence: &mut Evidence) {
    let reasons = evidence.left_out().map(|(_, reason)| reason);
    let has_secret = |text| matches!(masked(text), Cow::Owned(_));
    if !evidence.sources().chain(reasons).any(has_secret) {
        return;
    }
    let sources = evidence.sources().map(masked);
    let shown = Evidence::new(sources, evidence.samples(), evidence.duration());
    let shown = shown.expect("evidence has a source and a sample");
    *evidence = evidence.left_out().fold(shown, |shown, (node, reason)| {
        shown.leaving_out(node, masked(reason))
    });
}
