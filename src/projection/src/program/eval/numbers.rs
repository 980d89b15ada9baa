//! Numbers: 64-bit integers, and decimals as strings. An overflow is an error.

use std::cmp::Ordering;

use serde_json::Value;

use super::{Evaluated, Failure, Run, boolean, contract, operand::Operand};
use crate::program::{
    decimal::Decimal,
    node::{Arithmetic, Comparison, Node},
};

impl<'a> Run<'a> {
    pub(super) fn integer(&mut self, node: &'a Node, location: &str) -> Result<i64, Failure> {
        let value = self.eval(node)?;
        value
            .as_i64()
            .ok_or_else(|| contract(location, "not a 64-bit integer"))
    }

    pub(super) fn arithmetic(&mut self, operation: Arithmetic, nodes: &'a [Node]) -> Evaluated<'a> {
        let (first, rest) = nodes
            .split_first()
            .expect("the compiler requires an operand");
        let mut result = self.integer(first, "arithmetic")?;
        for node in rest {
            let next = self.integer(node, "arithmetic")?;
            let combined = match operation {
                Arithmetic::Add => result.checked_add(next),
                Arithmetic::Sub => result.checked_sub(next),
                Arithmetic::Mul => result.checked_mul(next),
                Arithmetic::Div => result.checked_div(next),
                Arithmetic::Min => Some(result.min(next)),
                Arithmetic::Max => Some(result.max(next)),
            };
            let invalid = || contract("arithmetic", "overflow or division by zero");
            result = combined.ok_or_else(invalid)?;
        }
        Ok(Operand::Owned(result.into()))
    }

    pub(super) fn decimals(&mut self, operation: Arithmetic, nodes: &'a [Node]) -> Evaluated<'a> {
        let (first, rest) = nodes
            .split_first()
            .expect("the compiler requires an operand");
        let mut result = self.decimal(first)?;
        for node in rest {
            let next = self.decimal(node)?;
            let order = || result.order(next);
            let combined = match operation {
                Arithmetic::Add => result.plus(next),
                Arithmetic::Sub => result.minus(next),
                Arithmetic::Mul => result.times(next),
                Arithmetic::Min => order().map(|order| if order.is_gt() { next } else { result }),
                Arithmetic::Max => order().map(|order| if order.is_lt() { next } else { result }),
                Arithmetic::Div => unreachable!("a quotient has a scale, and a node of its own"),
            };
            result = combined.ok_or_else(too_long)?;
        }
        self.made_decimal(result)
    }

    pub(super) fn decimal_quotient(
        &mut self,
        of: &'a Node,
        by: Option<&'a Node>,
        scale: u32,
    ) -> Evaluated<'a> {
        let of = self.decimal(of)?;
        let quotient = match by {
            Some(by) => of.divided_by(self.decimal(by)?, scale),
            None => of.rounded(scale),
        };
        self.made_decimal(quotient.ok_or_else(too_long)?)
    }

    pub(super) fn decimal_order(&mut self, pair: &'a [Node; 2]) -> Evaluated<'a> {
        let (one, other) = (self.decimal(&pair[0])?, self.decimal(&pair[1])?);
        let order = one.order(other).ok_or_else(too_long)?;
        Ok(Operand::Owned((order as i8).into()))
    }

    /// A decimal as a string; integers are decimals too.
    fn decimal(&mut self, node: &'a Node) -> Result<Decimal, Failure> {
        let value = self.eval(node)?;
        let decimal = match value.as_str() {
            Some(text) => text.parse().ok(),
            None => value.as_i64().map(Decimal::from),
        };
        decimal.ok_or_else(|| contract("decimal", "not a decimal such as -12.50"))
    }

    fn made_decimal(&mut self, decimal: Decimal) -> Evaluated<'a> {
        self.made(Value::String(decimal.to_string()))
    }

    pub(super) fn compare(&mut self, comparison: Comparison, pair: &'a [Node; 2]) -> Evaluated<'a> {
        let one = self.eval(&pair[0])?;
        let other = self.eval(&pair[1])?;
        self.charge_bytes(one.weight().min(other.weight()))?;
        if let Comparison::Eq | Comparison::Ne = comparison {
            return Ok(boolean(
                (one == other) == matches!(comparison, Comparison::Eq),
            ));
        }
        let order = match (one.as_str(), other.as_str()) {
            (Some(one), Some(other)) => Some(one.cmp(other)),
            _ => one.as_i64().and_then(|one| Some(one.cmp(&other.as_i64()?))),
        };
        let neither = || contract("comparison", "neither two strings nor two integers");
        let order = order.ok_or_else(neither)?;
        Ok(boolean(match comparison {
            Comparison::Lt => order == Ordering::Less,
            Comparison::Lte => order != Ordering::Greater,
            Comparison::Gt => order == Ordering::Greater,
            Comparison::Gte | Comparison::Eq | Comparison::Ne => order != Ordering::Less,
        }))
    }
}

fn too_long() -> Failure {
    contract("decimal", "overflow or division by zero")
}
