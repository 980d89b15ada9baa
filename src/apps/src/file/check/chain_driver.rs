//! Validates the table `[chain_driver]`.

use std::time::Duration;

use trellis_requests::{Request, RequestKind, template};

use super::{Checked, Checker};
use crate::file::{
    chain_driver::{ChainDriverTable, GENESIS_VALUE},
    keys::START_WITHIN,
    raw::{RawChainDriver, RawFile, RawRequest, Spanned, Text},
};

const ANSWER_WITHIN: Duration = Duration::from_secs(10);
/// The variables that exist before a cluster does, when the genesis block is made.
const KNOWN_EARLY: [&str; 2] = ["app", "values"];

impl Checker<'_> {
    pub(super) fn chain_driver(&self, file: &RawFile) -> Checked<Option<ChainDriverTable>> {
        let Some(table) = &file.chain_driver else {
            return Ok(None);
        };
        let raw = table.get_ref();
        if file.binding.is_none() {
            self.require_chain_for(table, file)?;
        }
        if [raw.start_within, raw.answer_within].contains(&Some(Duration::ZERO)) {
            return Err(self.at(table.span(), "no driver answers within 0 seconds"));
        }
        Ok(Some(ChainDriverTable {
            command: self.chain_driver_command(&raw.command)?,
            start_within: raw.start_within.unwrap_or(START_WITHIN),
            answer_within: raw.answer_within.unwrap_or(ANSWER_WITHIN),
            makes_genesis: raw.genesis,
            has_inscriptions: raw.inscriptions,
            has_exact_fees: raw.exact_fees,
            smallest_output: raw.smallest_output,
        }))
    }

    fn chain_driver_command(&self, text: &Text) -> Checked<Request> {
        let raw = Spanned::new(text.span(), RawRequest::Short(text.get_ref().clone()));
        let command = self.request(&raw, None)?;
        if !matches!(command.kind, RequestKind::Command { .. }) || command.filter.is_some() {
            let error = self.at(text.span(), "a driver is a command without a filter");
            return Err(error.with_help("for example \"run python3 {{ app.dir }}/driver.py\""));
        }
        for name in template::variables_in(text.get_ref()).unwrap_or_default() {
            let root = name.split('.').next().unwrap_or_default();
            if template::ROOTS.contains(&root) && !KNOWN_EARLY.contains(&root) {
                let message = "one chain driver serves all nodes, so its command can use only `app` and `values`";
                let error = self.at(self.span_of(&text.span(), &name), message);
                return Err(error
                    .with_help("the driver finds the node in the field `node` of each operation"));
            }
        }
        Ok(command)
    }

    /// Checks that the results of the driver have a way to the nodes.
    fn require_chain_for(&self, driver: &Spanned<RawChainDriver>, file: &RawFile) -> Checked {
        let Some(chain) = &file.chain else {
            return Err(self.at(
                driver.span(),
                "a chain driver needs a [chain] table or a `binding`",
            ));
        };
        if chain.submit.is_none() {
            let error = self.at(chain.span(), "a chain with a driver needs `submit`");
            return Err(error.with_help(
                r#"for example submit = 'rpc sendrawtransaction ["{{ transaction }}"]'"#,
            ));
        }
        let variable = format!("values.{GENESIS_VALUE}");
        if driver.genesis && !self.text.contains(&variable) {
            let error = self.at(
                driver.span(),
                "no template passes the genesis block to the nodes",
            );
            return Err(error.with_help(format!(
                "add {GENESIS_VALUE} = \"\" to [values], and write {{{{ {variable} }}}} into a file"
            )));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::file::AppFile;

    const FILE: &str = "image = 'i'
        ports.http = 1
        chain_driver = { command = 'run driver' }
        [chain]
        head = 'GET /'
        block = 'GET /{{ id }} | {parent, height, transactions}'
        mine = 'POST /mine/{{ owner }}'
        submit = 'POST /{{ transaction }}'";

    #[test]
    fn a_driver_that_cannot_work_is_refused_when_the_file_is_loaded() {
        AppFile::parse("a.toml".as_ref(), FILE).unwrap();
        let table = &FILE[FILE.find("[chain]").unwrap()..];
        for (old, new, expected) in [
            (table, "", "needs a [chain] table or a `binding`"),
            ("submit", "# submit", "needs `submit`"),
            ("{{ transaction }}", "", "does not use `transaction`"),
            (", transactions", "", "must give `transactions`"),
            (
                "chain_driver",
                "# chain_driver",
                "`submit` needs a [chain_driver]",
            ),
            ("run driver", "GET /", "a command without a filter"),
            ("run driver", "run d {{ node.name }}", "serves all nodes"),
            ("{ command", "{ genesis = true, command", "values.genesis"),
            ("{ command", "{ answer_within = '0s', command", "0 seconds"),
        ] {
            let error = AppFile::parse("a.toml".as_ref(), &FILE.replace(old, new));
            let error = error.unwrap_err().render(false);
            assert!(error.contains(expected), "{expected}: {error}");
        }
    }
}
