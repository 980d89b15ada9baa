//! The tally of the answers on which a claim was checked.

use std::collections::BTreeMap;

use trellis_clock::Instant;
use trellis_domain::{Evidence, NoEvidence};

/// The number of answers of each node since it began.
pub(crate) struct Tally {
    began: Instant,
    answers: BTreeMap<String, u64>,
}

impl Tally {
    pub(crate) fn begin() -> Self {
        Self {
            began: Instant::now(),
            answers: BTreeMap::new(),
        }
    }

    /// Adds an answer of each of `nodes`.
    pub(crate) fn count<'a>(&mut self, nodes: impl Iterator<Item = &'a str>) {
        for node in nodes {
            *self.answers.entry(node.to_owned()).or_default() += 1;
        }
    }

    /// The evidence of the poll that decided the claim: `asked` has each node, and whether it answered. The others are left out.
    pub(crate) fn evidence<'a>(
        &self,
        asked: impl Iterator<Item = (&'a str, bool)>,
    ) -> Result<Evidence, NoEvidence> {
        let counted =
            |(node, answered): &(&str, bool)| *answered && self.answers.contains_key(*node);
        let (sources, silent): (Vec<_>, Vec<_>) = asked.partition(counted);
        let answers = sources.iter().map(|(node, _)| (node, self.answers[*node]));
        let evidence = Evidence::of_answers(answers, self.began.elapsed())?;
        let silent = silent.iter();
        Ok(silent.fold(evidence, |it, (node, _)| it.leaving_out(node, "no answer")))
    }
}
