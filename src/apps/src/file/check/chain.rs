//! Validates the table `[chain]`.

use trellis_requests::Request;
use trellis_settings::suggest;

use super::{Checked, Checker};
use crate::file::{
    chain::{BLOCK_KEYS, ChainTable, Finalized, Steady},
    raw::{RawFile, RawFinalized, RawRequest, RawSteady, Spanned},
    uses,
};

const BLOCK_EXAMPLE: &str =
    "end it with a filter such as `| {parent: .parentHash, height: .number}`";

impl Checker<'_> {
    pub(super) fn chain(&self, file: &RawFile) -> Checked<Option<ChainTable>> {
        let Some(table) = &file.chain else {
            return Ok(None);
        };
        if let Some(binding) = &file.binding {
            let error = self.at(
                binding.span(),
                "`binding` and [chain] both describe the chain",
            );
            return Err(error.with_help("remove one of them"));
        }
        let raw = table.get_ref();
        let request = |raw: &Spanned<RawRequest>, operands| -> Checked<Request> {
            let mut request = self.chain_request(raw, operands)?;
            request.answer_within = request.answer_within.or(file.answer_within);
            Ok(request)
        };
        let optional = |raw: &Option<Spanned<RawRequest>>, operands| {
            raw.as_ref().map(|raw| request(raw, operands)).transpose()
        };
        let finalized = raw.finalized.as_ref().map(|it| match it.get_ref() {
            RawFinalized::Depth(depth) if *depth > ChainTable::DEPTH_MAX => {
                let message = format!("the depth can be at most {}", ChainTable::DEPTH_MAX);
                Err(self.at(it.span(), message))
            }
            RawFinalized::Depth(depth) => Ok(Finalized::Depth(*depth)),
            RawFinalized::Request(raw) => {
                let request = request(&Spanned::new(it.span(), raw.clone()), &[])?;
                Ok(Finalized::Request(Box::new(request)))
            }
        });
        let steady = raw.steady.as_ref().map(|it| match it.get_ref() {
            RawSteady::Stated(is_steady) => Ok(Steady::Stated(*is_steady)),
            RawSteady::Request(raw) => request(&Spanned::new(it.span(), raw.clone()), &[])
                .map(|it| Steady::Request(it.into())),
        });
        let mine = match (&file.chain_driver, &raw.submit) {
            (Some(_), _) => optional(&raw.mine, &["count", "owner"])?,
            (None, None) => optional(&raw.mine, &["count"])?,
            (None, Some(submit)) => {
                let message = "`submit` needs a [chain_driver] that signs the transactions";
                return Err(self.at(submit.span(), message));
            }
        };
        let mine_uses = |name| mine.iter().any(|it| uses(&it.templates(), name));
        let chain = ChainTable {
            head: request(&raw.head, &[])?,
            block: request(&raw.block, &["id"])?,
            transactions: optional(&raw.transactions, &["id"])?,
            finalized: finalized.transpose()?,
            at_height: optional(&raw.at_height, &["height", "height_hex"])?,
            chain_id: optional(&raw.chain_id, &[])?,
            syncing: optional(&raw.syncing, &[])?,
            steady: steady.transpose()?,
            block_time: raw.block_time,
            slot: optional(&raw.slot, &[])?,
            epoch: optional(&raw.epoch, &[])?,
            peers: optional(&raw.peers, &[])?,
            mines_many: mine_uses("count"),
            mines_for_owner: mine_uses("owner"),
            mine,
            mempool: optional(&raw.mempool, &[])?,
            submit: optional(&raw.submit, &["transaction"])?,
        };
        self.block_keys(&chain, &raw.block)?;
        Ok(Some(chain))
    }

    /// A request that ignores its node or its operand would give the same block for all of them.
    fn chain_request(
        &self,
        raw: &Spanned<RawRequest>,
        operands: &'static [&'static str],
    ) -> Checked<Request> {
        let request = self.with_operands(operands).escaped_request(raw)?;
        let templates = request.templates();
        if let Some(first) = operands.first().filter(|it| **it != "count")
            && !operands.iter().any(|name| uses(&templates, name))
        {
            let message = format!("the request does not use `{}`", operands.join("` or `"));
            let help = format!("write {{{{ {first} }}}} into its parameters, path or body");
            return Err(self.at(raw.span(), message).with_help(help));
        }
        if request.port().is_none() && !uses(&templates, "node") {
            let error = self.at(raw.span(), "the command is the same for all nodes");
            let help = "pass the address of the node, as in {{ node.http.address }}";
            return Err(error.with_help(help));
        }
        Ok(request)
    }

    /// Checks the keys that `block` gives, if its filter shows them.
    fn block_keys(&self, chain: &ChainTable, raw: &Spanned<RawRequest>) -> Checked {
        let Some(keys) = chain.block_keys() else {
            return Ok(());
        };
        if let Some(key) = keys.iter().find(|key| !BLOCK_KEYS.contains(&key.as_str())) {
            let error = self.at(
                self.span_of(&raw.span(), key),
                format!("unknown key `{key}`"),
            );
            return Err(error.with_help(suggest(key, BLOCK_KEYS.into_iter())));
        }
        let has = |key: &str| keys.iter().any(|it| it == key);
        if !has("parent") || !(has("height") || has("slot")) {
            let message = "`block` must give `parent`, and `height` or `slot`";
            return Err(self.at(raw.span(), message).with_help(BLOCK_EXAMPLE));
        }
        if !has("transactions") && chain.submit.is_some() {
            let message = "with a chain driver, `block` must give `transactions`";
            let help = "give the `id`, the `inputs` and the `outputs` of each";
            return Err(self.at(raw.span(), message).with_help(help));
        }
        if !has("height") && chain.has_at_height() {
            let error = self.at(
                raw.span(),
                "`at_height` needs a `block` that gives `height`",
            );
            return Err(error.with_help("remove `at_height` for a chain with only slots"));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use crate::file::AppFile;

    const BLOCK: &str = "block = 'GET /{{ id }} | {parent, height}'";

    #[test]
    fn a_mistake_in_the_table_is_found_when_the_file_is_loaded() {
        let with_block = |more: &str| format!("{BLOCK}\n{more}");
        for (table, expected) in [
            (String::new(), "missing key `block`"),
            ("block = 'GET /block'".into(), "does not use `id`"),
            (
                "block = 'GET /{{ hash }}'".into(),
                "unknown variable `hash`",
            ),
            ("block = 'rpc b [{{ id }}]'".into(), "a list or an object"),
            (
                "block = 'rpc x:/ b [\"{{ id }}\"]'".into(),
                "unknown port x",
            ),
            ("block = 'run b {{ id }}'".into(), "the same for all nodes"),
            (BLOCK.replace("height", "heigth"), "did you mean height?"),
            (BLOCK.replace("parent, ", ""), "must give `parent`"),
            (
                with_block("at_height = 'GET /1'"),
                "`height` or `height_hex`",
            ),
            (with_block("finalized = -1"), "expected a depth"),
            (with_block("finalized = 10001"), "at most 10000"),
            (with_block("finalised = 1"), "finalized"),
            (
                with_block("peers = 'GET /{{ id }}'"),
                "unknown variable `id`",
            ),
            (
                with_block("mine = { request = 'rpc m []', body = '[]' }"),
                "twice",
            ),
            (
                with_block("[kinds.a]\nchain = { head = 'GET /', block = 'GET /' }"),
                "all kinds",
            ),
        ] {
            let text = format!("image = 'i'\nports.http = 1\n[chain]\nhead = 'GET /'\n{table}");
            let error = AppFile::parse("a.toml".as_ref(), &text).unwrap_err();
            let error = error.render(false);
            assert!(error.contains(expected), "{expected}: {error}");
        }
    }
}
