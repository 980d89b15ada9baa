//! Lists and loops.

use serde_json::Value;

use super::{Evaluated, Failure, Run, contract, operand::Operand};
use crate::program::node::Node;

/// The elements of a list. Borrowed ones are not copied.
enum Elements<'a> {
    Borrowed(std::slice::Iter<'a, Value>),
    Owned(std::vec::IntoIter<Value>),
}

impl<'a> Iterator for Elements<'a> {
    type Item = Operand<'a>;

    fn next(&mut self) -> Option<Operand<'a>> {
        match self {
            Self::Borrowed(items) => items.next().map(Operand::Borrowed),
            Self::Owned(items) => items.next().map(Operand::Owned),
        }
    }
}

impl<'a> Run<'a> {
    pub(super) fn list(&mut self, nodes: &'a [Node]) -> Evaluated<'a> {
        let items = nodes.iter().map(|node| Ok(self.eval(node)?.into_value()));
        let items = items.collect::<Result<Vec<_>, Failure>>()?;
        self.made(Value::Array(items))
    }

    pub(super) fn append(&mut self, to: &'a Node, value: &'a Node, cap: usize) -> Evaluated<'a> {
        let value = self.eval(value)?.into_value();
        let mut items = match self.eval(to)?.into_value() {
            Value::Array(items) => items,
            Value::Null => Vec::new(),
            _ => return Err(contract("append", "not a list")),
        };
        items.push(value);
        items.drain(..items.len().saturating_sub(cap));
        self.made(Value::Array(items))
    }

    pub(super) fn map(&mut self, over: &'a Node, give: &'a Node) -> Evaluated<'a> {
        let mut items = Vec::new();
        for element in self.elements(over)? {
            let operand = self.within([element], give)?;
            items.push(operand.into_value());
        }
        self.made(Value::Array(items))
    }

    pub(super) fn filter(&mut self, over: &'a Node, keep: &'a Node) -> Evaluated<'a> {
        let mut items = Vec::new();
        for element in self.elements(over)? {
            self.charge(1)?;
            self.locals.push(element);
            let kept = self.condition(keep);
            let element = self.locals.pop().expect("it was pushed");
            if kept? {
                items.push(element.into_value());
            }
        }
        self.made(Value::Array(items))
    }

    pub(super) fn fold(&mut self, over: &'a Node, from: &'a Node, give: &'a Node) -> Evaluated<'a> {
        let mut result = self.eval(from)?;
        for element in self.elements(over)? {
            result = self.within([result, element], give)?;
        }
        Ok(result)
    }

    /// Runs the step of a loop with its variables.
    fn within<const N: usize>(
        &mut self,
        locals: [Operand<'a>; N],
        node: &'a Node,
    ) -> Evaluated<'a> {
        self.charge(1)?;
        let around = self.locals.len();
        self.locals.extend(locals);
        let operand = self.eval(node);
        self.locals.truncate(around);
        operand
    }

    /// Null counts as an empty list, since a new view has none.
    fn elements(&mut self, over: &'a Node) -> Result<Elements<'a>, Failure> {
        Ok(match self.eval(over)? {
            Operand::Borrowed(Value::Array(items)) => Elements::Borrowed(items.iter()),
            Operand::Owned(Value::Array(items)) => Elements::Owned(items.into_iter()),
            operand if operand.is_null() => Elements::Borrowed([].iter()),
            _ => return Err(contract("loop", "not a list")),
        })
    }
}
