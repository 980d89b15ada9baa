//! Refuses `env(NAME)` outside of `secrets`, where it would be sent as that text.

use std::sync::LazyLock;

use regex::Regex;

use super::{Checked, Checker};
use crate::file::raw::{RawFile, RawRequest, Spanned};

/// As in the tables of features: the whole value, or its end, as in `Bearer env(TOKEN)`.
static CALL: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?:^|[ =])(env\(([A-Za-z_][A-Za-z0-9_]*)\))$").expect("the expression is valid")
});

impl Checker<'_> {
    pub(super) fn refuse_env_calls(&self, raw: &RawFile) -> Checked {
        let setup: Vec<_> = raw.setup.iter().map(Spanned::request).collect();
        let args = raw.args.iter().map(|it| (it.text(), it.span()));
        let env = raw.env.values();
        let texts = args.chain(env.map(|text| (text.as_str(), text.span())));
        let client = raw.client.as_ref().map(|it| it.requests());
        let chain = raw.chain.iter().flat_map(|it| it.requests());
        let requests = raw
            .watch
            .values()
            .chain(raw.requests.values())
            .chain(&setup)
            .chain(&raw.after_start)
            .chain(raw.checks.values())
            .chain(&raw.release)
            .chain(raw.ready.iter().flatten())
            .chain(client.iter().flatten())
            .map(|request| (request.get_ref(), request.span()));
        let headers = requests.chain(chain).flat_map(|(request, span)| {
            let headers = match request {
                RawRequest::Long { headers, .. } => Some(headers),
                RawRequest::Short(_) => None,
            };
            let values = headers.into_iter().flat_map(|headers| headers.values());
            values.map(move |value| (value.as_str(), span.clone()))
        });
        let values = raw.all_values();
        let values = values.filter_map(|(_, value)| Some((value.as_str()?, 0..self.text.len())));
        for (text, span) in texts.chain(headers).chain(values) {
            if let Some(found) = CALL.captures(text) {
                let call = &found[1];
                let variable = &found[2];
                let name = variable.to_lowercase();
                let message = format!("{call} reads a variable only in `secrets`");
                let help = format!(
                    "for a plain variable, write {{{{ env('{variable}', 'default') }}}} where it is used; for a secret, add secrets.{name} = \"{call}\", and write {{{{ secrets.{name} }}}} into env, a file or a header"
                );
                return Err(self.at(self.span_of(&span, call), message).with_help(help));
            }
        }
        Ok(())
    }
}
