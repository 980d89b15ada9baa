//! Refuses a template where it would be used as it is written.

use std::{ops::Range, sync::LazyLock};

use regex::Regex;

use super::{Checked, Checker};
use crate::file::{raw::RawFile, with_nested};

/// A tag with one of our variables. Other braces may be data.
static TAG: LazyLock<Regex> = LazyLock::new(|| {
    let roots = "node|nodes|kinds|cluster|values|secrets|needs|app|tls|key|value|member";
    Regex::new(&format!(r"\{{\{{\s*(?:(?:{roots})\b|env\()[^}}]*\}}\}}"))
        .expect("the expression is valid")
});

impl Checker<'_> {
    pub(super) fn refuse_templates(&self, raw: &RawFile) -> Checked {
        let texts = [
            ("`install`", raw.install.iter().collect::<Vec<_>>()),
            ("`replica`", raw.replica.values().collect()),
            ("`identity`", raw.identity.values().collect()),
            (
                "`alarms`",
                raw.alarms.fail.iter().chain(&raw.alarms.allow).collect(),
            ),
        ];
        for (place, texts) in texts {
            for text in texts {
                self.literal(text.get_ref(), &text.span(), place)?;
            }
        }
        let whole = 0..self.text.len();
        for name in raw.env.keys() {
            self.literal(name, &whole, "the name of a variable")?;
        }
        for value in with_nested(raw.all_values().map(|(_, value)| value)) {
            self.literal(value.as_str().unwrap_or_default(), &whole, "`values`")?;
        }
        Ok(())
    }

    pub(super) fn literal(&self, text: &str, span: &Range<usize>, place: &str) -> Checked {
        let Some(tag) = TAG.find(text) else {
            return Ok(());
        };
        let message = format!("{place} cannot have a template; it would be used as it is written");
        let help = "templates are allowed in program, image, args, env, files, init, setup, ready, roles and requests";
        let error = self.at(self.span_of(span, tag.as_str()), message);
        Err(error.with_help(help))
    }
}
