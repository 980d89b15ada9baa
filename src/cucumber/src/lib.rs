//! The `cucumber` crate, with step attributes that compile faster. This workspace imports it as `cucumber`.
//!
//! `#[given(expr = "..")]` declares a type for each step and passes it to the generic expression compiler, which is therefore compiled once for each step: half of the machine code of a crate of steps.
//! Here the type is erased first, and a harness can defer the compilation until a step needs it. Steps that use the original crate work just as well.

pub use cucumber::*;

mod deferred;

/// The items that the macros of cucumber refer to.
pub mod codegen {
    pub use cucumber::codegen::*;

    pub use crate::deferred::{Deferred, StepPattern, step_pattern};

    /// Takes the place of the expression compiler.
    #[derive(Debug)]
    pub struct Expression;

    impl Expression {
        /// The regular expression for `expression`; `None` if that is invalid.
        pub fn regex_with_parameters<'s>(
            expression: &'s str,
            parameters: impl ParametersProvider<Spanned<'s>, Value = &'s str>,
        ) -> Option<Regex> {
            let parameters = Parameters(&|name| parameters.get(name));
            crate::deferred::intercept(expression, parameters.0)
                .or_else(|| compile(expression, parameters))
        }
    }

    fn compile<'s>(expression: &'s str, parameters: Parameters<'_, 's>) -> Option<Regex> {
        cucumber::codegen::Expression::regex_with_parameters(expression, parameters).ok()
    }

    /// Returns the regular expression of a parameter type.
    #[derive(Clone, Copy)]
    struct Parameters<'a, 's>(&'a dyn Fn(&Spanned<'s>) -> Option<&'s str>);

    impl<'s> ParametersProvider<Spanned<'s>> for Parameters<'_, 's> {
        type Item = char;
        type Value = &'s str;

        fn get(&self, name: &Spanned<'s>) -> Option<&'s str> {
            self.0(name)
        }
    }
}
