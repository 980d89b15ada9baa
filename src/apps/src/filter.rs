//! jq filters, which transform answers.

use std::fmt;

use jaq_core::{
    Compiler, Ctx, Vars,
    data::JustLut,
    load::{Arena, File, Loader},
    unwrap_valr,
};
use jaq_json::{Val, read};
use serde_json::Value;

/// A compiled filter.
pub(crate) struct Filter(jaq_core::Filter<JustLut<Val>>);

impl Filter {
    /// Compiles a filter.
    ///
    /// # Errors
    /// A jq syntax error.
    pub(crate) fn new(code: &str) -> Result<Self, String> {
        let definitions = jaq_core::defs()
            .chain(jaq_std::defs())
            .chain(jaq_json::defs());
        let functions = jaq_core::funs()
            .chain(jaq_std::funs())
            .chain(jaq_json::funs());
        let arena = Arena::default();
        let invalid = || format!("{code:?} is not a jq filter");
        let modules = Loader::new(definitions)
            .load(&arena, File { path: (), code })
            .map_err(|_| invalid())?;
        let compiler = Compiler::default().with_funs(functions);
        let filter = compiler.compile(modules).map_err(|errors| {
            let names = errors.into_iter().flat_map(|(_, errors)| errors);
            let names: Vec<&str> = names.map(|(name, _)| name).collect();
            format!("{}: unknown {}", invalid(), names.join(", "))
        })?;
        Ok(Self(filter))
    }

    /// The first result for `value`; `null` if there is none.
    ///
    /// # Errors
    /// A runtime error of the filter.
    pub(crate) fn apply(&self, value: &Value) -> Result<Value, String> {
        let input = read::parse_single(value.to_string().as_bytes());
        let input = input.map_err(|error| format!("{error}"))?;
        let context = Ctx::<JustLut<Val>>::new(&self.0.lut, Vars::new([]));
        let mut results = self.0.id.run((context, input)).map(unwrap_valr);
        match results.next() {
            Some(Ok(result)) => {
                serde_json::from_str(&result.to_string()).map_err(|error| error.to_string())
            }
            Some(Err(error)) => Err(error.to_string()),
            None => Ok(Value::Null),
        }
    }
}

impl fmt::Debug for Filter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Filter").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_filter_transforms_an_answer() {
        let peers = json!([{"id": "a", "up": true}, {"id": "b", "up": false}]);
        for (code, expected) in [
            ("length", json!(2)),
            ("{up: map(select(.up)) | length}", json!({"up": 1})),
            ("map({(.id): .up}) | add", json!({"a": true, "b": false})),
            (".[0].id | test(\"^a\")", json!(true)),
            ("empty", json!(null)),
        ] {
            assert_eq!(
                Filter::new(code).unwrap().apply(&peers),
                Ok(expected),
                "{code}"
            );
        }
        assert!(Filter::new(".a").unwrap().apply(&peers).is_err());
        assert!(Filter::new("length(").is_err());
        let error = Filter::new("lenth").unwrap_err();
        assert!(error.contains("unknown lenth"), "{error}");
    }
}
