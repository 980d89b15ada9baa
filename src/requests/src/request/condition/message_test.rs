//! What a condition on a stream asks of a single message.
//!
//! A wait for `any(.event == "declined" and .id == 7)` asks for two things: `.event == "declined"`
//! and `.id == 7`. A later `all(.event != "declined")` forbids the first of them, so the scenario
//! has expected the declined message that this wait has found.
//!
//! Terms are compared as they are written. Any other form of a condition has no terms, and so never
//! makes a message expected.

use jaq_core::load::{
    Lexer,
    lex::{Tok, Token},
};

use super::{Condition, Test};
use crate::data::{json::Value, worker};

type Tokens<'a> = [Token<&'a str>];

/// The tokens that bind less tightly than `and`, or that begin a construct which may contain one.
const LOOSE: [&str; 11] = [
    "or", "|", ",", "//", ";", "=", "|=", "as", "if", "def", "try",
];

const OPPOSITES: [(&str, &str); 6] = [
    ("==", "!="),
    ("!=", "=="),
    ("<", ">="),
    (">=", "<"),
    (">", "<="),
    ("<=", ">"),
];

/// The terms that a message must all meet.
#[derive(Debug)]
pub struct MessageTest(Vec<Term>);

#[derive(Debug)]
enum Term {
    /// The tokens of a jq expression.
    Code(Vec<String>),
    /// The text of `containing`.
    Text(String),
}

impl Condition {
    /// The test for the messages that the condition looks for.
    pub fn wanted_messages(&self) -> Option<MessageTest> {
        if let Some(text) = self.searched_text() {
            return Some(MessageTest(vec![Term::search(text)]));
        }
        if self.names_one_message() {
            return Some(MessageTest(vec![self.term_at_pointer()?]));
        }
        let wants_some = !self.expects_nothing() && !self.is_upper_bound() && !self.denies();
        self.with_tokens(|tokens| match tokens {
            [Token("any", _), test] if self.expects_true() => Some(terms(item_test(test)?)),
            [Token("map", _), block, Token("|", _), Token("length", _)] if wants_some => {
                let [Token("select", _), test] = inside(block)? else {
                    return None;
                };
                Some(terms(inside(test)?))
            }
            _ => None,
        })
    }

    /// The test for the messages that make the condition false.
    pub fn forbidden_messages(&self) -> Option<MessageTest> {
        self.with_tokens(|tokens| match tokens {
            [Token("any", _), test] if self.expects_nothing() => Some(terms(item_test(test)?)),
            [Token("all", _), test] if self.expects_true() => opposite(item_test(test)?),
            _ => None,
        })
    }

    fn with_tokens(
        &self,
        read: impl FnOnce(&Tokens) -> Option<Vec<Term>> + Send,
    ) -> Option<MessageTest> {
        let code = self.value.filter()?.text.as_str();
        let terms = worker::on_stack_for(code, || read(&Lexer::new(code).lex().ok()?));
        terms.ok().flatten().map(MessageTest)
    }

    /// For `/2/data/state = paid`, this is `.data.state == "paid"`.
    fn term_at_pointer(&self) -> Option<Term> {
        match &self.test {
            Test::Contains(_, text) => Some(Term::search(text)),
            Test::Equals(value) => {
                let keys = self.value.pointer()?.split('/').skip(2);
                let mut path: Vec<_> = keys.map(|key| format!(".{key}")).collect();
                if path.is_empty() {
                    path.push(".".to_owned());
                }
                Some(Term::equality(path, value))
            }
            _ => None,
        }
    }
}

impl MessageTest {
    /// Whether this test asks for everything that `other` asks for.
    pub fn includes(&self, other: &Self) -> bool {
        let is_included = |term| self.0.iter().any(|own| own.is_same(term));
        other.0.iter().all(is_included)
    }
}

impl Term {
    fn code(tokens: &Tokens) -> Self {
        Self::Code(tokens.iter().map(|token| token.0.to_owned()).collect())
    }

    fn equality(mut path: Vec<String>, value: &Value) -> Self {
        path.extend(["==".to_owned(), value.to_string()]);
        Self::Code(path)
    }

    /// A search for `event: paid` is about the type of a server-sent event.
    fn search(text: &str) -> Self {
        match text.strip_prefix("event:") {
            Some(kind) => Self::equality(vec![".event".to_owned()], &kind.trim().into()),
            None => Self::Text(text.to_owned()),
        }
    }

    /// A search for a text is the same as a test that a field equals exactly that text.
    fn is_same(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Code(one), Self::Code(other)) => one == other,
            (Self::Text(one), Self::Text(other)) => one == other,
            (Self::Text(text), Self::Code(code)) | (Self::Code(code), Self::Text(text)) => {
                let literal = Value::from(text.as_str()).to_string();
                matches!(&code[..], [path @ .., operator, value]
                    if operator == "==" && *value == literal && path.iter().all(|key| key.starts_with('.')))
            }
        }
    }
}

/// The tokens between a pair of parentheses.
fn inside<'a, 't>(block: &'t Token<&'a str>) -> Option<&'t Tokens<'a>> {
    match block {
        Token(text, Tok::Block(tokens)) if text.starts_with('(') => Some(tokens.split_last()?.1),
        _ => None,
    }
}

/// The test in the `arguments` of `any` or `all`, if it applies to each message.
fn item_test<'a, 't>(arguments: &'t Token<&'a str>) -> Option<&'t Tokens<'a>> {
    match inside(arguments)? {
        [Token(".", _), Token("[]", _), Token(";", _), test @ ..] => Some(test),
        test => (!has_any(test, &[";"])).then_some(test),
    }
}

/// The operands of `and` in `test`.
fn terms(test: &Tokens) -> Vec<Term> {
    if let [block] = test
        && let Some(inner) = inside(block)
    {
        return terms(inner);
    }
    if has_any(test, &LOOSE) {
        return vec![Term::code(test)];
    }
    test.split(|token| token.0 == "and")
        .map(Term::code)
        .collect()
}

/// The terms of a message that fails `test`.
fn opposite(test: &Tokens) -> Option<Vec<Term>> {
    if let [negated @ .., Token("|", _), Token("not", _)] = test {
        return Some(terms(negated));
    }
    test.split(|token| token.0 == "or")
        .map(opposite_comparison)
        .collect()
}

fn opposite_comparison(test: &Tokens) -> Option<Term> {
    if has_any(test, &LOOSE) || has_any(test, &["and"]) {
        return None;
    }
    let mut tokens = Vec::new();
    let mut comparisons = 0;
    for Token(text, _) in test {
        let opposite = OPPOSITES.iter().find(|(operator, _)| operator == text);
        comparisons += usize::from(opposite.is_some());
        tokens.push(opposite.map_or(*text, |(_, it)| it).to_owned());
    }
    (comparisons == 1).then_some(Term::Code(tokens))
}

fn has_any(tokens: &Tokens, texts: &[&str]) -> bool {
    tokens.iter().any(|token| texts.contains(&token.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    const NEVER_PAID: &str = r#"`all(.event != "paid")`"#;

    fn expects(wait: &str, prohibition: &str) -> bool {
        let wanted = wait.parse::<Condition>().unwrap().wanted_messages();
        let forbidden = prohibition.parse::<Condition>().unwrap();
        let forbidden = forbidden.forbidden_messages().unwrap();
        wanted.is_some_and(|wanted| wanted.includes(&forbidden))
    }

    #[test]
    fn a_wait_expects_what_it_asks_for() {
        for (wait, prohibition) in [
            (r#"`any(.event=="paid")`"#, NEVER_PAID),
            (r#"`any(.[]; .id == 7 and .event == "paid")`"#, NEVER_PAID),
            (
                r#"`map(select(.event == "paid")) | length` = 2"#,
                NEVER_PAID,
            ),
            ("/1/event = paid", NEVER_PAID),
            ("/ containing paid", NEVER_PAID),
            (r#"/ containing "event: paid""#, NEVER_PAID),
            ("/1/data/id = 7", "`any(.data.id == 7)` = false"),
            ("`any(.total < 0)`", "`all(.total >= 0)`"),
            ("`any(.a == 1 and .b == 2)`", "`all(.b != 2 or .a != 1)`"),
            (r#"`any(has("error"))`"#, r#"`all(has("error") | not)`"#),
        ] {
            assert!(expects(wait, prohibition), "{wait}, then {prohibition}");
        }
    }

    #[test]
    fn a_shared_field_or_value_is_not_enough() {
        for (wait, prohibition) in [
            (r#"`any(.event != "hello")`"#, NEVER_PAID),
            (r#"`any(.event == "paid" or .event == "lost")`"#, NEVER_PAID),
            (r#"`any(.id == 7 or .a and .event == "paid")`"#, NEVER_PAID),
            (r#"`any(.plan == "paid")`"#, NEVER_PAID),
            (
                r#"`map(select(.event == "paid")) | length` < 9"#,
                NEVER_PAID,
            ),
            ("/1/event", NEVER_PAID),
            ("/ containing pai", NEVER_PAID),
            ("/ containing 7", "`all(.retries != 7)`"),
            ("`any(.id == 7)`", "`all(.retries != 7)`"),
            ("`any(.total > 0)`", "`all(.total <= 100)`"),
            ("`any(.a == 1)`", "`all(.a != 1 or .b != 2)`"),
        ] {
            assert!(!expects(wait, prohibition), "{wait}, then {prohibition}");
        }
    }
}
