//! Refuses `env(NAME)` outside of `secrets`, where it would be sent as that text.

use std::{ops::Range, sync::LazyLock};

use regex::Regex;

use super::{Checked, Checker};
use crate::file::raw::RawFile;

/// As in the tables of features: the whole value, or its end, as in `Bearer env(TOKEN)`.
static CALL: LazyLock<Regex> = LazyLock::new(|| {
    Regex::new(r"(?:^|[ =])(env\(([A-Za-z_][A-Za-z0-9_]*)\))$").expect("the expression is valid")
});

impl Checker<'_> {
    /// The headers of a request are checked with that request.
    pub(super) fn refuse_env_calls(&self, raw: &RawFile) -> Checked {
        let args = raw.args.iter().map(|it| (it.text(), it.span()));
        let env = raw.env.values().map(|text| (text.as_str(), text.span()));
        let values = raw.all_values();
        let values = values.filter_map(|(_, value)| Some((value.as_str()?, 0..self.text.len())));
        let mut texts = args.chain(env).chain(values);
        texts.try_for_each(|(text, span)| self.refuse_env_call(text, &span))
    }

    pub(super) fn refuse_env_call(&self, text: &str, span: &Range<usize>) -> Checked {
        let Some(found) = CALL.captures(text) else {
            return Ok(());
        };
        let call = &found[1];
        let variable = &found[2];
        let name = variable.to_lowercase();
        let message = format!("{call} reads a variable only in `secrets`");
        let help = format!(
            "for a plain variable, write {{{{ env('{variable}', 'default') }}}} where it is used; for a secret, add secrets.{name} = \"{call}\", and write {{{{ secrets.{name} }}}} into env, a file or a header"
        );
        Err(self.at(self.span_of(span, call), message).with_help(help))
    }
}
