//! Reads the expression of a step without compiling it. Compiling all of them takes longer than a small scenario.
//!
//! A step attribute hides its expression in a function that compiles it once.
//! While [`step_pattern`] calls that function, the compiler hands the expression over and returns a regular expression that matches nothing.
//! The function keeps returning that one, so `World::collection` cannot find such a step afterwards.

use std::{
    cell::RefCell,
    collections::{BTreeMap, HashMap},
    sync::LazyLock,
};

use cucumber::codegen::{LazyRegex, Regex, Spanned};
use parking_lot::Mutex;

use crate::codegen::Expression;

thread_local! {
    /// The expressions that were handed over; `Some` during [`step_pattern`].
    static WANTED: RefCell<Option<Vec<Deferred>>> = const { RefCell::new(None) };
}

/// The expressions that were handed over, by the addresses of their functions.
static HANDED_OVER: Mutex<BTreeMap<usize, Deferred>> = Mutex::new(BTreeMap::new());

/// An expression that is not compiled yet.
#[derive(Debug, Clone)]
pub struct Deferred {
    expression: String,
    /// The regular expressions of its custom parameter types, by name.
    parameters: Vec<(String, String)>,
}

impl Deferred {
    /// The expression as its attribute has it.
    pub fn expression(&self) -> &str {
        &self.expression
    }

    /// Its regular expression; `None` if that is invalid.
    pub fn compile(&self) -> Option<Regex> {
        let parameters = self.parameters.iter();
        let parameters: HashMap<&str, &str> =
            parameters.map(|(name, it)| (&**name, &**it)).collect();
        Expression::regex_with_parameters(&self.expression, &parameters)
    }
}

/// The pattern of a step.
#[derive(Debug)]
pub struct StepPattern {
    /// Its expression, unless it has a text or a regular expression, or uses the original crate.
    pub deferred: Option<Deferred>,
    /// Its regular expression otherwise.
    pub compiled: Option<Regex>,
}

/// The pattern that `regex` compiles.
pub fn step_pattern(regex: LazyRegex) -> StepPattern {
    let mut handed_over = HANDED_OVER.lock();
    WANTED.set(Some(Vec::new()));
    let compiled = regex();
    let first_time = WANTED.take().unwrap_or_default().pop();
    handed_over.extend(first_time.map(|it| (regex as usize, it)));
    let deferred = handed_over.get(&(regex as usize)).cloned();
    StepPattern {
        compiled: deferred.is_none().then_some(compiled),
        deferred,
    }
}

/// Hands `expression` to [`step_pattern`], if that is the caller.
pub(crate) fn intercept<'s>(
    expression: &'s str,
    parameter: &dyn Fn(&Spanned<'s>) -> Option<&'s str>,
) -> Option<Regex> {
    static NOTHING: LazyLock<Regex> =
        LazyLock::new(|| Regex::new("a^").expect("the expression is valid"));
    WANTED.with_borrow_mut(|wanted| {
        let wanted = wanted.as_mut()?;
        let names = expression.split('{').skip(1);
        let parameters = names.filter_map(|rest| {
            let (name, _) = rest.split_once('}')?;
            Some((name.to_owned(), parameter(&Spanned::new(name))?.to_owned()))
        });
        wanted.push(Deferred {
            expression: expression.to_owned(),
            parameters: parameters.collect(),
        });
        Some(NOTHING.clone())
    })
}
