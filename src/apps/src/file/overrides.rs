//! Overrides that name an entry of `values`, such as `values.trust_hash`.

use minijinja::{Value, value::Serde};
use trellis_settings::suggest;

use super::AppFile;

const PREFIX: &str = "values.";

impl AppFile {
    /// The entry of `values` that `path` names, and the value that `text` gives it. `None` for any other path.
    ///
    /// An entry keeps its type, so that a hash of only digits stays a string.
    pub(crate) fn overridden_value(
        &self,
        path: &str,
        text: &str,
    ) -> Result<Option<(String, Value)>, String> {
        let entry = path
            .strip_prefix(PREFIX)
            .and_then(|it| self.values.get_key_value(it));
        let Some((name, old)) = entry else {
            return Ok(None);
        };
        let parsed = serde_json::from_str::<serde_json::Value>(text).ok();
        let value = match parsed.map(|it| Value::from(Serde(it))) {
            Some(value) if value.kind() == old.kind() => value,
            _ if old.as_str().is_some() => text.into(),
            _ => {
                let kind = old.kind();
                return Err(format!("{path} is a {kind}, but {text:?} is none in JSON"));
            }
        };
        Ok(Some((name.clone(), value)))
    }

    /// Whether `path` names an entry of `values`, in any kind. `text` is `None` if only the run knows it.
    ///
    /// # Errors
    /// A value of another type, or a path that can apply to no file either.
    #[doc(hidden)]
    pub fn check_override(
        &self,
        path: &str,
        text: Option<&str>,
        has_config: bool,
    ) -> Result<bool, String> {
        let files = || self.all_kinds();
        let name = path.strip_prefix(PREFIX);
        if let Some(file) = files().find(|it| name.is_some_and(|name| it.values.contains_key(name)))
        {
            text.map(|it| file.overridden_value(path, it)).transpose()?;
            return Ok(true);
        }
        if has_config || files().any(|it| it.config_artifact().is_some()) {
            return Ok(false);
        }
        let known: Vec<_> = files()
            .flat_map(|it| it.values.keys())
            .map(|it| format!("{PREFIX}{it}"))
            .collect();
        Err(format!(
            "the application {} does not support configuration overrides of {path:?}, since it has no single YAML or JSON template; name an entry of `values`: {}",
            self.name,
            suggest(
                &format!("{PREFIX}{}", name.unwrap_or(path)),
                known.iter().map(String::as_str)
            )
        ))
    }

    /// Whether any override can apply to it.
    pub(crate) fn takes_overrides(&self) -> bool {
        !self.values.is_empty() || self.config_artifact().is_some()
    }
}
