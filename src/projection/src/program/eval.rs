//! Evaluation: one pass over the nodes that are needed, with exact gas.
//!
//! Each node costs 1, each element of a loop 1 more, and each 64 bytes that are created or compared 1 more. Values that are only read are not copied, and cost nothing more.
//! Here is the control flow; operations are in `lists`, `numbers`, `objects` and `strings`, values in `operand`.

mod lists;
mod numbers;
mod objects;
mod operand;
mod strings;

use serde_json::Value;

pub(super) use self::operand::Operand;
use super::node::{Emit, MetaField, Node};
use crate::{
    program::{BYTES_PER_GAS, Meta, ProgramError, weight},
    types::Envelope,
};

/// One run of a program.
pub(super) struct Run<'a> {
    slots: &'a [Node],
    /// The results of named steps. Empty until there is one.
    results: Vec<Option<Operand<'a>>>,
    /// The loop variables, innermost last.
    locals: Vec<Operand<'a>>,
    view: Option<&'a Value>,
    event: &'a Envelope,
    meta: &'a Meta<'a>,
    gas_max: u64,
    pub(super) gas_left: u64,
}

/// Boxed, because results are moved at every node and errors are rare.
pub(super) struct Failure(Box<ProgramError>);

impl From<ProgramError> for Failure {
    fn from(error: ProgramError) -> Self {
        Self(Box::new(error))
    }
}

impl From<Failure> for ProgramError {
    fn from(failure: Failure) -> Self {
        *failure.0
    }
}

type Evaluated<'a> = Result<Operand<'a>, Failure>;

impl<'a> Run<'a> {
    pub(super) fn new(
        slots: &'a [Node],
        view: Option<&'a Value>,
        event: &'a Envelope,
        meta: &'a Meta<'a>,
        gas_max: u64,
    ) -> Self {
        Self {
            slots,
            results: Vec::new(),
            locals: Vec::new(),
            view,
            event,
            meta,
            gas_max,
            gas_left: gas_max,
        }
    }

    /// A run on another view with the remaining gas.
    pub(super) fn on<'b>(&self, view: Option<&'b Value>) -> Run<'b>
    where
        'a: 'b,
    {
        Run {
            gas_left: self.gas_left,
            ..Run::new(self.slots, view, self.event, self.meta, self.gas_max)
        }
    }

    /// The gas that was used.
    pub(super) fn gas_used(&self) -> u64 {
        self.gas_max - self.gas_left
    }

    pub(super) fn condition(&mut self, node: &'a Node) -> Result<bool, Failure> {
        let value = self.eval(node)?;
        value
            .as_bool()
            .ok_or_else(|| contract("condition", "not a boolean"))
    }

    /// Visits the ids of the views that an event changes.
    pub(super) fn ids(
        &mut self,
        emit: &'a Emit,
        visit: &mut dyn FnMut(&str) -> Result<(), Failure>,
    ) -> Result<(), Failure> {
        if let Some(when) = &emit.when
            && !self.condition(when)?
        {
            return Ok(());
        }
        let ids = self.eval(&emit.view_id)?;
        if let Some(id) = ids.as_str() {
            return visit(id);
        }
        let list = ids.as_list();
        let list = list.ok_or_else(|| contract("key", "neither a string nor a list of strings"))?;
        list.iter().try_for_each(|id| match id.as_str() {
            Some(id) => visit(id),
            None => Err(contract("key", "not a list of strings")),
        })
    }

    pub(super) fn eval(&mut self, node: &'a Node) -> Evaluated<'a> {
        self.charge(1)?;
        match node {
            Node::Const(value) => Ok(Operand::Borrowed(value)),
            Node::Event(field, rest) => Ok(operand::event_field(self.event, field, rest)),
            Node::View(path) => Ok(Operand::Borrowed(
                self.view
                    .map_or(&operand::NULL, |view| operand::at(view, path)),
            )),
            Node::Meta(field) => Ok(self.meta_field(*field)),
            Node::Local(further_out, path) => self.local(*further_out, path),
            Node::Ref(slot) => self.named(*slot),
            Node::Coalesce(nodes) => self.coalesce(nodes),
            Node::And(nodes) => self.any_is(nodes, false).map(|found| boolean(!found)),
            Node::Or(nodes) => self.any_is(nodes, true).map(boolean),
            Node::Not(node) => Ok(boolean(!self.condition(node)?)),
            Node::If(parts) => {
                let [condition, then, otherwise] = &**parts;
                let holds = self.condition(condition)?;
                self.eval(if holds { then } else { otherwise })
            }
            Node::Switch { on, cases, default } => self.switch(on, cases, default),
            Node::Arithmetic(operation, nodes) => self.arithmetic(*operation, nodes),
            Node::Decimal(operation, nodes) => self.decimals(*operation, nodes),
            Node::DecimalQuotient { of, by, scale } => {
                self.decimal_quotient(of, by.as_deref(), *scale)
            }
            Node::DecimalOrder(pair) => self.decimal_order(pair),
            Node::Compare(comparison, pair) => self.compare(*comparison, pair),
            Node::Concat(nodes) => self.concat(nodes),
            Node::Text(operation, node) => self.changed_text(*operation, node),
            Node::Slice(parts) => self.slice(parts),
            Node::Hash(node) => self.hash(node),
            Node::Len(node) => self.len(node),
            Node::Object(members) => self.object(members),
            Node::Merge(nodes) => self.merge(nodes),
            Node::Set { within, path, to } => self.set(within, path, to),
            Node::Remove { within, path } => self.remove(within, path),
            Node::List(nodes) => self.list(nodes),
            Node::Append { to, value, cap } => self.append(to, value, *cap),
            Node::Map { over, give } => self.map(over, give),
            Node::Filter { over, keep } => self.filter(over, keep),
            Node::Fold { over, from, give } => self.fold(over, from, give),
        }
    }

    fn charge(&mut self, gas: u64) -> Result<(), Failure> {
        let left = self.gas_left.checked_sub(gas);
        // After an error, nothing may run with the rest.
        self.gas_left = left.unwrap_or(0);
        let gas_max = self.gas_max;
        left.map(drop)
            .ok_or_else(|| ProgramError::Gas { gas_max }.into())
    }

    fn charge_bytes(&mut self, bytes: usize) -> Result<(), Failure> {
        self.charge((bytes / BYTES_PER_GAS) as u64)
    }

    fn made(&mut self, value: Value) -> Evaluated<'a> {
        self.charge_bytes(weight(&value))?;
        Ok(Operand::Owned(value))
    }

    fn meta_field(&self, field: MetaField) -> Operand<'a> {
        match field {
            MetaField::StreamSeq => Operand::Owned(self.meta.stream_seq.into()),
            MetaField::Tenant => Operand::Text(self.meta.tenant.as_str()),
            MetaField::ViewType => Operand::Text(self.meta.view_type.as_str()),
            MetaField::ViewId if let Some(id) = self.meta.view_id => Operand::Text(id.as_str()),
            MetaField::ViewId => Operand::Borrowed(&operand::NULL),
        }
    }

    fn named(&mut self, slot: usize) -> Evaluated<'a> {
        if self.results.is_empty() {
            self.results.resize(self.slots.len(), None);
        }
        if self.results[slot].is_none() {
            let slots = self.slots;
            let result = self.eval(&slots[slot])?;
            self.results[slot] = Some(result);
        }
        let result = self.results[slot].clone().expect("it was just evaluated");
        self.copied(result)
    }

    /// Charges for the copy of a value.
    fn copied(&mut self, value: Operand<'a>) -> Evaluated<'a> {
        if let Operand::Owned(_) = value {
            self.charge_bytes(value.weight())?;
        }
        Ok(value)
    }

    fn local(&mut self, further_out: usize, path: &'a [String]) -> Evaluated<'a> {
        let at = self.locals.len() - 1 - further_out;
        let part = self.locals[at].part(path);
        self.copied(part)
    }

    fn coalesce(&mut self, nodes: &'a [Node]) -> Evaluated<'a> {
        for node in nodes {
            let value = self.eval(node)?;
            if !value.is_null() {
                return Ok(value);
            }
        }
        Ok(Operand::Borrowed(&operand::NULL))
    }

    /// Whether a condition is `wanted`. Later ones are not evaluated.
    fn any_is(&mut self, nodes: &'a [Node], wanted: bool) -> Result<bool, Failure> {
        for node in nodes {
            if self.condition(node)? == wanted {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn switch(
        &mut self,
        on: &'a Node,
        cases: &'a [(String, Node)],
        default: &'a Node,
    ) -> Evaluated<'a> {
        let value = self.eval(on)?;
        let chosen = value
            .as_str()
            .and_then(|value| cases.iter().find(|(case, _)| case == value));
        self.eval(chosen.map_or(default, |(_, node)| node))
    }
}

fn boolean<'a>(value: bool) -> Operand<'a> {
    Operand::Owned(Value::Bool(value))
}

#[cold]
fn contract(node: &str, reason: &str) -> Failure {
    ProgramError::contract(node, reason).into()
}
