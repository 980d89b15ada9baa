//! Compiling: from JSON to nodes, with all checks that need no event.
//!
//! This file has the parts that all steps share; the operations are in `operations`, their arguments in `arguments`.

mod arguments;
mod operations;

use std::collections::HashMap;

use serde_json::{Map, Value};

use self::arguments::{list, literal};
use super::{
    CompileError, EmitSource, invalid,
    node::{Emit, Node, Type},
};

/// How many steps a program may have.
const NODES_MAX: usize = 1_000;
/// The maximum nesting depth of steps, so that running them does not exhaust the stack.
const DEPTH_MAX: usize = 64;

type Compiled<T> = Result<T, CompileError>;
type Typed = (Node, Type);

/// A compiled named step.
#[derive(Clone, Copy)]
struct Named {
    slot: usize,
    kind: Type,
    /// Its nesting depth.
    height: usize,
}

pub(super) struct Compiler<'s> {
    named: &'s Map<String, Value>,
    known: HashMap<String, Named>,
    /// Named steps that are being compiled. A reference to one of them is a cycle.
    open: Vec<String>,
    /// The variables of the loops around a step, outermost first.
    locals: Vec<String>,
    slots: Vec<Node>,
    /// Whether the view may be read, which keys must not.
    view_allowed: bool,
    nodes: usize,
    depth: usize,
    /// The greatest depth within the named step that is being compiled.
    deepest: usize,
}

impl<'s> Compiler<'s> {
    pub(super) fn new(named: &'s Map<String, Value>) -> Self {
        Self {
            named,
            known: HashMap::new(),
            open: Vec::new(),
            locals: Vec::new(),
            slots: Vec::new(),
            view_allowed: false,
            nodes: 0,
            depth: 0,
            deepest: 0,
        }
    }

    /// A condition on the event alone.
    pub(super) fn when(&mut self, source: &Value, location: &str) -> Compiled<Node> {
        self.expect(source, location, Type::Bool)
    }

    /// A condition that may read the view.
    pub(super) fn skip(&mut self, source: &Value) -> Compiled<Node> {
        self.view_allowed = true;
        self.expect(source, "skip", Type::Bool)
    }

    /// First all ids: a named step that is compiled there must not read the view, wherever it is used again.
    pub(super) fn emits(&mut self, sources: &[(String, EmitSource)]) -> Compiled<Vec<Emit>> {
        let mut ids = Vec::new();
        for (location, source) in sources {
            ids.push(self.id(source, location)?);
        }
        self.view_allowed = true;
        let mut emits = Vec::new();
        for ((location, source), (when, view_id)) in sources.iter().zip(ids) {
            emits.push(Emit {
                when,
                view_id,
                new_view: self.new_view(source, location)?,
            });
        }
        Ok(emits)
    }

    fn id(&mut self, source: &EmitSource, location: &str) -> Compiled<(Option<Node>, Node)> {
        let when = source.when.as_ref();
        let when = when.map(|when| self.when(when, &format!("{location}.when")));
        let location = &match location {
            "" => "key".to_owned(),
            location => format!("{location}.view_id"),
        };
        let (view_id, kind) = self.node(&source.view_id, location)?;
        if !kind.fits(Type::Text) && !kind.fits(Type::List) {
            return Err(invalid(location, "must be a string or a list of strings"));
        }
        Ok((when.transpose()?, view_id))
    }

    fn new_view(&mut self, source: &EmitSource, location: &str) -> Compiled<Node> {
        match (&source.new_view, source.delete) {
            (Some(view), false) if location.is_empty() => Ok(self.node(view, "view")?.0),
            (Some(view), false) => Ok(self.node(view, &format!("{location}.new_view"))?.0),
            (None, true) => Ok(Node::Const(Value::Null)),
            _ => Err(invalid(
                location,
                "expected either a new_view or delete: true",
            )),
        }
    }

    /// Compiles unused named steps too, so that mistakes in them are found.
    pub(super) fn finish(mut self) -> Compiled<Vec<Node>> {
        self.view_allowed = true;
        for name in self.named.keys() {
            self.reference(name, "let")?;
        }
        Ok(self.slots)
    }

    fn expect(&mut self, source: &Value, location: &str, wanted: Type) -> Compiled<Node> {
        let (node, kind) = self.node(source, location)?;
        if kind.fits(wanted) {
            return Ok(node);
        }
        let reason = format!("expected {wanted:?}, found {kind:?}");
        Err(invalid(location, reason))
    }

    fn node(&mut self, source: &Value, location: &str) -> Compiled<Typed> {
        self.nodes += 1;
        if self.nodes > NODES_MAX {
            return Err(invalid(location, format!("more than {NODES_MAX} steps")));
        }
        self.depth += 1;
        self.reach(self.depth, location)?;
        let compiled = match source {
            Value::Object(members) => self.operation(members, location),
            Value::Array(items) => Ok((
                Node::List(self.all(items, location, Type::Any)?),
                Type::List,
            )),
            constant => literal(constant, location),
        };
        self.depth -= 1;
        compiled
    }

    fn reference(&mut self, name: &str, location: &str) -> Compiled<(usize, Type)> {
        if let Some(&Named { slot, kind, height }) = self.known.get(name) {
            // It runs at this depth.
            self.reach(self.depth + height, location)?;
            return Ok((slot, kind));
        }
        let source = self.named.get(name);
        let source = source.ok_or_else(|| invalid(location, format!("{name:?} is not in let")))?;
        if self.open.iter().any(|open| open == name) {
            return Err(invalid(location, format!("{name:?} refers to itself")));
        }
        self.open.push(name.to_owned());
        // It is evaluated once, so it must not depend on loop variables.
        let locals = std::mem::take(&mut self.locals);
        let deepest_before = std::mem::replace(&mut self.deepest, self.depth);
        let (node, kind) = self.node(source, &format!("let.{name}"))?;
        let height = self.deepest - self.depth;
        self.deepest = self.deepest.max(deepest_before);
        self.locals = locals;
        self.open.pop();
        self.slots.push(node);
        let slot = self.slots.len() - 1;
        self.known
            .insert(name.to_owned(), Named { slot, kind, height });
        Ok((slot, kind))
    }

    fn reach(&mut self, depth: usize, location: &str) -> Compiled<()> {
        self.deepest = self.deepest.max(depth);
        if depth > DEPTH_MAX {
            let reason = format!("steps are nested more than {DEPTH_MAX} deep");
            return Err(invalid(location, reason));
        }
        Ok(())
    }

    /// The steps of a list that has at least `least`.
    fn several(
        &mut self,
        argument: &Value,
        location: &str,
        least: usize,
        wanted: Type,
    ) -> Compiled<Vec<Node>> {
        self.all(list(argument, location, least)?, location, wanted)
    }

    fn all(&mut self, items: &[Value], location: &str, wanted: Type) -> Compiled<Vec<Node>> {
        let numbered = items.iter().enumerate();
        numbered
            .map(|(at, item)| self.expect(item, &format!("{location}[{at}]"), wanted))
            .collect()
    }

    fn boxed(&mut self, argument: &Value, location: &str, wanted: Type) -> Compiled<Box<Node>> {
        Ok(Box::new(self.expect(argument, location, wanted)?))
    }

    fn members(&mut self, argument: &Value, location: &str) -> Compiled<Vec<(String, Node)>> {
        let members = argument
            .as_object()
            .ok_or_else(|| invalid(location, "must be an object"))?;
        let compiled = members.iter().map(|(name, value)| {
            let node = self.node(value, &format!("{location}.{name}"))?.0;
            Ok((name.clone(), node))
        });
        compiled.collect()
    }
}
