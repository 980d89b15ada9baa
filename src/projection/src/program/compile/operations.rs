//! Operations: their names, and the types of their arguments.

use serde_json::{Map, Value};

use super::{
    Compiled, Compiler, Typed,
    arguments::{cap, fixed, literal, local_name, named_parts, path, scale, split_path, text},
    invalid,
};
use crate::program::node::{
    Arithmetic, Comparison, EventField, MetaField, Node, TextOperation, Type,
};

impl Compiler<'_> {
    pub(super) fn operation(
        &mut self,
        members: &Map<String, Value>,
        location: &str,
    ) -> Compiled<Typed> {
        let mut members_left = members.iter();
        let (Some((name, argument)), None) = (members_left.next(), members_left.next()) else {
            return Err(invalid(
                location,
                "a step is an object with one member, its operation",
            ));
        };
        let location = &format!("{location}.{name}");
        if let Some(arithmetic) = arithmetic(name) {
            let nodes = self.several(argument, location, least(arithmetic), Type::Int)?;
            return Ok((Node::Arithmetic(arithmetic, nodes), Type::Int));
        }
        if let Some(comparison) = comparison(name) {
            let pair = self.fixed(argument, location, [Type::Any; 2])?;
            return Ok((Node::Compare(comparison, Box::new(pair)), Type::Bool));
        }
        match name.as_str() {
            "const" => literal(argument, location),
            "event" => {
                let (field, rest) = split_path(argument, location)?;
                Ok((Node::Event(EventField::of(field), rest), Type::Any))
            }
            "view" if !self.view_allowed => {
                Err(invalid(location, "the keys cannot depend on a view"))
            }
            "view" => Ok((Node::View(path(argument, location)?), Type::Any)),
            "meta" => self.meta(argument, location),
            "local" => self.local(argument, location),
            "ref" => {
                let (slot, kind) = self.reference(text(argument, location)?, location)?;
                Ok((Node::Ref(slot), kind))
            }
            "if" => self.branch(argument, location),
            "switch" => self.switch(argument, location),
            "map" | "filter" | "fold" => self.over_list(name, argument, location),
            _ if name.starts_with("decimal") => self.decimal(name, argument, location),
            _ => self.plain(name, argument, location),
        }
    }

    fn plain(&mut self, name: &str, argument: &Value, location: &str) -> Compiled<Typed> {
        if let Some(operation) = text_operation(name) {
            let node = self.boxed(argument, location, Type::Text)?;
            return Ok((Node::Text(operation, node), Type::Text));
        }
        let mut each = |node: fn(Vec<Node>) -> Node, least, input, output| {
            let nodes = self.several(argument, location, least, input)?;
            Ok((node(nodes), output))
        };
        match name {
            "coalesce" => each(Node::Coalesce, 1, Type::Any, Type::Any),
            "and" => each(Node::And, 1, Type::Bool, Type::Bool),
            "or" => each(Node::Or, 1, Type::Bool, Type::Bool),
            "concat" => each(Node::Concat, 1, Type::Any, Type::Text),
            "list" => each(Node::List, 0, Type::Any, Type::List),
            "merge" => each(Node::Merge, 1, Type::Any, Type::Object),
            "not" => Ok((
                Node::Not(self.boxed(argument, location, Type::Bool)?),
                Type::Bool,
            )),
            "hash" => Ok((
                Node::Hash(self.boxed(argument, location, Type::Text)?),
                Type::Text,
            )),
            "len" => Ok((
                Node::Len(self.boxed(argument, location, Type::Any)?),
                Type::Int,
            )),
            "slice" => {
                let parts = self.fixed(argument, location, [Type::Text, Type::Int, Type::Int])?;
                Ok((Node::Slice(Box::new(parts)), Type::Text))
            }
            "object" => {
                let members = self.members(argument, location)?;
                Ok((Node::Object(members), Type::Object))
            }
            "set" => self.set(argument, location),
            "remove" => self.remove(argument, location),
            "append" => self.append(argument, location),
            _ => Err(invalid(location, "unknown operation")),
        }
    }

    fn meta(&self, argument: &Value, location: &str) -> Compiled<Typed> {
        match argument.as_str() {
            Some("stream_seq") => Ok((Node::Meta(MetaField::StreamSeq), Type::Int)),
            Some("tenant") => Ok((Node::Meta(MetaField::Tenant), Type::Text)),
            Some("view_type") => Ok((Node::Meta(MetaField::ViewType), Type::Text)),
            Some("view_id") if !self.view_allowed => {
                Err(invalid(location, "the keys cannot depend on a view"))
            }
            Some("view_id") => Ok((Node::Meta(MetaField::ViewId), Type::Text)),
            _ => Err(invalid(
                location,
                "must be stream_seq, tenant, view_type or view_id",
            )),
        }
    }

    fn local(&self, argument: &Value, location: &str) -> Compiled<Typed> {
        let (name, rest) = split_path(argument, location)?;
        let further_out = self.locals.iter().rev().position(|local| *local == name);
        let unknown = || invalid(location, format!("unknown loop variable {name:?}"));
        let further_out = further_out.ok_or_else(unknown)?;
        Ok((Node::Local(further_out, rest), Type::Any))
    }

    fn over_list(&mut self, name: &str, argument: &Value, location: &str) -> Compiled<Typed> {
        match name {
            "map" => {
                let [over, local, give] = named_parts(argument, location, ["over", "as", "give"])?;
                let over = self.list_of(over, location)?;
                let give = self.within(&[local], give, location, Type::Any)?;
                Ok((Node::Map { over, give }, Type::List))
            }
            "filter" => {
                let [over, local, keep] = named_parts(argument, location, ["over", "as", "keep"])?;
                let over = self.list_of(over, location)?;
                let keep = self.within(&[local], keep, location, Type::Bool)?;
                Ok((Node::Filter { over, keep }, Type::List))
            }
            _ => {
                let names = ["over", "as", "into", "from", "give"];
                let [over, local, into, from, give] = named_parts(argument, location, names)?;
                let over = self.list_of(over, location)?;
                let from = self.boxed(from, location, Type::Any)?;
                let give = self.within(&[into, local], give, location, Type::Any)?;
                Ok((Node::Fold { over, from, give }, Type::Any))
            }
        }
    }

    fn list_of(&mut self, over: &Value, location: &str) -> Compiled<Box<Node>> {
        self.boxed(over, &format!("{location}.over"), Type::List)
    }

    /// The step of a loop, which may use the variables `names`.
    fn within(
        &mut self,
        names: &[&Value],
        step: &Value,
        location: &str,
        wanted: Type,
    ) -> Compiled<Box<Node>> {
        let around = self.locals.len();
        for name in names {
            let name = local_name(name, location)?;
            if self.locals.contains(&name) {
                return Err(invalid(location, format!("{name:?} is declared twice")));
            }
            self.locals.push(name);
        }
        let step = self.boxed(step, location, wanted);
        self.locals.truncate(around);
        step
    }

    fn decimal(&mut self, name: &str, argument: &Value, location: &str) -> Compiled<Typed> {
        let quotient = |of, by, scale| (Node::DecimalQuotient { of, by, scale }, Type::Text);
        match name {
            "decimal_div" => {
                let [of, by, digits] = named_parts(argument, location, ["of", "by", "scale"])?;
                let of = self.boxed(of, location, Type::Any)?;
                let by = self.boxed(by, location, Type::Any)?;
                Ok(quotient(of, Some(by), scale(digits, location)?))
            }
            "decimal_round" => {
                let [of, digits] = named_parts(argument, location, ["of", "scale"])?;
                let of = self.boxed(of, location, Type::Any)?;
                Ok(quotient(of, None, scale(digits, location)?))
            }
            "decimal_order" => {
                let pair = self.fixed(argument, location, [Type::Any; 2])?;
                Ok((Node::DecimalOrder(Box::new(pair)), Type::Int))
            }
            _ => {
                let operation = name.strip_prefix("decimal_").and_then(arithmetic);
                let operation = operation.ok_or_else(|| invalid(location, "unknown operation"))?;
                let nodes = self.several(argument, location, least(operation), Type::Any)?;
                Ok((Node::Decimal(operation, nodes), Type::Text))
            }
        }
    }

    fn branch(&mut self, argument: &Value, location: &str) -> Compiled<Typed> {
        let [condition, then, otherwise] = fixed(argument, location)?;
        let condition = self.expect(condition, location, Type::Bool)?;
        let (then, one) = self.node(then, location)?;
        let (otherwise, other) = self.node(otherwise, location)?;
        let parts = Box::new([condition, then, otherwise]);
        Ok((Node::If(parts), one.or(other)))
    }

    fn switch(&mut self, argument: &Value, location: &str) -> Compiled<Typed> {
        let [on, cases, default] = named_parts(argument, location, ["on", "cases", "default"])?;
        let on = self.boxed(on, location, Type::Text)?;
        let cases = self.members(cases, location)?;
        let default = self.boxed(default, location, Type::Any)?;
        Ok((Node::Switch { on, cases, default }, Type::Any))
    }

    fn set(&mut self, argument: &Value, location: &str) -> Compiled<Typed> {
        let [within, path, to] = named_parts(argument, location, ["in", "path", "to"])?;
        let within = self.boxed(within, location, Type::Any)?;
        let to = self.boxed(to, location, Type::Any)?;
        let path = whole_path(path, location)?;
        Ok((Node::Set { within, path, to }, Type::Object))
    }

    fn remove(&mut self, argument: &Value, location: &str) -> Compiled<Typed> {
        let [within, path] = named_parts(argument, location, ["in", "path"])?;
        let within = self.boxed(within, location, Type::Any)?;
        let path = whole_path(path, location)?;
        Ok((Node::Remove { within, path }, Type::Object))
    }

    fn append(&mut self, argument: &Value, location: &str) -> Compiled<Typed> {
        let [to, value, most] = named_parts(argument, location, ["to", "value", "cap"])?;
        let to = self.boxed(to, location, Type::Any)?;
        let value = self.boxed(value, location, Type::Any)?;
        let cap = cap(most, location)?;
        Ok((Node::Append { to, value, cap }, Type::List))
    }

    fn fixed<const N: usize>(
        &mut self,
        argument: &Value,
        location: &str,
        wanted: [Type; N],
    ) -> Compiled<[Node; N]> {
        let parts: [&Value; N] = fixed(argument, location)?;
        let nodes = parts
            .iter()
            .zip(wanted)
            .map(|(part, wanted)| self.expect(part, location, wanted));
        let nodes = nodes.collect::<Result<Vec<_>, _>>()?;
        Ok(nodes.try_into().expect("as many nodes as parts"))
    }
}

fn whole_path(argument: &Value, location: &str) -> Compiled<Vec<String>> {
    split_path(argument, location)?;
    path(argument, location)
}

fn arithmetic(name: &str) -> Option<Arithmetic> {
    Some(match name {
        "add" => Arithmetic::Add,
        "sub" => Arithmetic::Sub,
        "mul" => Arithmetic::Mul,
        "div" => Arithmetic::Div,
        "min" => Arithmetic::Min,
        "max" => Arithmetic::Max,
        _ => return None,
    })
}

/// The minimum number of arguments.
fn least(arithmetic: Arithmetic) -> usize {
    match arithmetic {
        Arithmetic::Sub | Arithmetic::Div => 2,
        _ => 1,
    }
}

fn comparison(name: &str) -> Option<Comparison> {
    Some(match name {
        "eq" => Comparison::Eq,
        "ne" => Comparison::Ne,
        "lt" => Comparison::Lt,
        "lte" => Comparison::Lte,
        "gt" => Comparison::Gt,
        "gte" => Comparison::Gte,
        _ => return None,
    })
}

fn text_operation(name: &str) -> Option<TextOperation> {
    Some(match name {
        "lower" => TextOperation::Lower,
        "upper" => TextOperation::Upper,
        "trim" => TextOperation::Trim,
        _ => return None,
    })
}
