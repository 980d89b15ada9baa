//! Names in a plan: finds wallets, heights, blocks and transactions that are used before a step names them.

use std::collections::{BTreeMap, BTreeSet};

use cucumber::gherkin::Step;
use trellis_domain::NodeName;
use trellis_requests::Text;
use trellis_sessions::chain::{AccountRef, ChainFeature, NamedWallet, WalletRegistry};

use super::Planner;
use crate::{
    phrase::Recorded,
    world::{SuiteApp, arguments::Variable, names::known_names},
};

/// The names that the steps of a scenario have given so far.
#[derive(Default)]
pub(super) struct Names {
    wallets: WalletRegistry,
    recorded: BTreeMap<Recorded, BTreeSet<String>>,
    /// Whether a step or a load has named a transaction.
    pub(super) has_transactions: bool,
}

impl Names {
    /// Exchanges the names that belong to the chain of one cluster. Recorded values belong to the scenario.
    pub(super) fn swap_chain(&mut self, other: &mut Self) {
        let values = self.recorded.remove_entry(&Recorded::Value);
        std::mem::swap(self, other);
        self.recorded.extend(values);
    }
}

impl Planner<'_> {
    /// Adds a wallet of the node `home`.
    pub(super) fn open_wallet(&mut self, name: String, account: u64, home: NodeName, step: &Step) {
        let wallet = NamedWallet {
            name,
            account: AccountRef::Index(account),
            home,
        };
        let added = self.names.wallets.add(wallet);
        self.refuse(step, added.err());
    }

    /// Refuses an unknown wallet.
    pub(super) fn use_wallet(&mut self, name: &str, step: &Step) {
        if !self.borrowed.is_attached() {
            let found = self.names.wallets.get(name, &self.known_nodes());
            self.refuse_if_certain(step, found.err());
        }
    }

    pub(super) fn record(&mut self, kind: Recorded, name: String) {
        if kind == Recorded::Transaction {
            self.names.has_transactions = true;
            self.record(Recorded::Value, name.clone());
        }
        self.names.recorded.entry(kind).or_default().insert(name);
    }

    /// Refuses a claim about final transactions if Trellis would know of none.
    pub(super) fn require_transactions(&mut self, step: &Step) {
        if self.uncertain || self.names.has_transactions {
            return;
        }
        let lacking = |app: &SuiteApp| {
            app.chain()?.lacks(ChainFeature::Wallets)?;
            Some(format!(
                "the application {} has no wallets, and no earlier step names a transaction; write `I keep sending .., and record /hash of each answer as a transaction`",
                app.name()
            ))
        };
        self.check_app(lacking, step);
    }

    /// Refuses a prefix that no earlier transaction has.
    pub(super) fn recall_prefix(&mut self, prefix: &str, step: &Step) {
        let known = self.names.recorded.get(&Recorded::Transaction);
        if !known.into_iter().flatten().any(|it| it.starts_with(prefix)) {
            self.recall(Recorded::Transaction, &format!("{prefix}.."), step);
        }
    }

    /// Records an argument of an own phrase.
    pub(super) fn record_argument(&mut self, variable: &Variable, step: &Step) {
        let templates = variable.source.templates();
        let names = templates.iter().flat_map(|it| it.names(false));
        for name in names.flatten() {
            self.recall(Recorded::Value, &name, step);
        }
        for name in variable.source.doubtful_names() {
            self.refuse_recorded(name, step);
        }
        self.record(Recorded::Value, variable.name.clone());
    }

    /// Runs `plan` with the `lent` arguments as recorded values.
    pub(super) fn with_lent<T>(
        &mut self,
        lent: &[Variable],
        step: &Step,
        plan: impl FnOnce(&mut Self) -> T,
    ) -> T {
        for variable in lent {
            self.refuse_recorded(&variable.name, step);
            self.record_argument(variable, step);
        }
        let planned = plan(self);
        if let Some(known) = self.names.recorded.get_mut(&Recorded::Value) {
            for variable in lent {
                known.remove(&variable.name);
            }
        }
        planned
    }

    fn refuse_recorded(&mut self, argument: &str, step: &Step) {
        if self.is_recorded(Recorded::Value, argument) {
            let message =
                format!("{{{{ {argument} }}}} could be the argument or the recorded value");
            let help = "rename the parameter of the phrase, or the recorded value";
            self.advise(step, message, help);
        }
    }

    /// `command` with a sample for each tag of recorded values. The `order.id` of such a tag is no variable of the file.
    pub(super) fn with_samples(&self, command: &str) -> String {
        let is_known = |name: &String| self.is_recorded(Recorded::Value, name);
        Text::from(command).replaced(|tag, written| {
            let is_recorded = tag.is_closed && tag.names.iter().all(is_known);
            if is_recorded { "0" } else { written }.to_owned()
        })
    }

    /// Refuses a name that no earlier step has recorded.
    pub(super) fn recall(&mut self, kind: Recorded, name: &str, step: &Step) {
        if self.uncertain || self.is_recorded(kind, name) {
            return;
        }
        let known = known_names(self.names.recorded.get(&kind).into_iter().flatten());
        let message = format!("unknown {kind} {name:?}; known: {known}");
        let help = (kind == Recorded::Value).then(|| {
            "record it in an earlier step; if you mean the braces as text, put them between {% raw %} and {% endraw %}".to_owned()
        });
        self.problem_at(step.position.line, message, help);
    }

    fn is_recorded(&self, kind: Recorded, name: &str) -> bool {
        let known = self.names.recorded.get(&kind);
        known.is_some_and(|known| known.contains(name))
    }
}
