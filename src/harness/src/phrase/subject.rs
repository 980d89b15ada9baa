//! Subjects: steps that only some applications support.

use trellis_domain::AppName;

/// The subjects of shipped phrases.
pub(crate) const KEY_VALUE: &str = "key-value";
pub(crate) const CHAIN: &str = "chain";
/// The subject of the phrases about a faucet.
pub const FAUCET: &str = "faucet";
/// Every application supports this one.
pub(crate) const VALUE: &str = "value";

/// The steps of another crate that only some applications support. Submit it with `cucumber::codegen::submit!`.
#[derive(Debug)]
pub struct Subject {
    /// Its name in messages, such as `projection`.
    pub name: &'static str,
    /// The source file that declares it, as `file!()` gives it. Its steps are in there, or in the folder of the same name.
    pub file: &'static str,
}

cucumber::codegen::collect!(Subject);

impl Subject {
    /// The subjects of a step that is defined in the source file `path`.
    pub(crate) fn of(path: &str) -> impl Iterator<Item = &'static Self> {
        let all = cucumber::codegen::inventory::iter::<Self>.into_iter();
        all.filter(move |subject| path.starts_with(subject.file.trim_end_matches(".rs")))
    }
}

/// The error for steps of the subject `name` that `app` does not support.
pub(crate) fn unsupported(app: &AppName, name: &str) -> String {
    format!("the application {app} does not support {name} steps")
}
