//! Composite steps: step definitions in Rust that begin with other steps.

/// What `expands!` declares for one step definition.
#[derive(Debug)]
pub struct Composite {
    /// The expression of the step definition, in which parameters may have names.
    pub expression: &'static str,
    /// The columns of its data table.
    pub columns: &'static [&'static str],
    /// The steps that run once.
    pub steps: &'static [&'static str],
    /// The steps that then run for each row.
    pub each_row: &'static [&'static str],
}

cucumber::codegen::collect!(Composite);

impl Composite {
    /// The defaults of the keys that a declaration leaves out.
    pub const EMPTY: Self = Self {
        expression: "",
        columns: &[],
        steps: &[],
        each_row: &[],
    };

    /// Its expression as the attribute has it: `{node}` for `{from:node}`.
    pub(crate) fn plain_expression(&self) -> String {
        let name = regex::regex!(r"\{\w+:(\w+\})");
        name.replace_all(self.expression, "{$1").into_owned()
    }
}

/// Declares the steps that run before the function of a step definition. The check before a run sees them too.
///
/// The keys `steps`, `columns` and `each_row` are those of a phrase in an application file, and each is optional.
///
/// ```ignore
/// expands! {
///     "I move the sequencer from {from:node} to {to:node}" => {
///         steps: ["I stop {from}", "I start {to}"],
///     },
/// }
/// ```
#[macro_export]
macro_rules! expands {
    ($($expression:literal => { $($key:ident: $list:expr),+ $(,)? }),+ $(,)?) => {
        $(::cucumber::codegen::submit! {
            $crate::phrase::Composite {
                expression: $expression,
                $($key: &$list,)+
                ..$crate::phrase::Composite::EMPTY
            }
        })+
    };
}
