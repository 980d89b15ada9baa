//! Programs: the deterministic rules that fold events into views, in the language `dag/v1`.
//!
//! A program is a graph of small typed steps, written in JSON or YAML, with exact gas.
//! It has `key` (a string, or a list of strings) and `view` (the new view; null removes it), or instead of both a list of them, `emit`.
//! Optional are `when` (false: the event is not for this projection), `skip` (true: the view stays as it is) and `let` (steps with names).
//! A step is a constant, or an object with one member: the operation and its arguments.
//! All numbers are integers, and amounts with fractions are strings; an overflow is an error.
//!
//! With the feature `wasm`, a program may be a WebAssembly module instead (`wasm/v1`).

mod compile;
mod decimal;
mod eval;
mod node;
#[cfg(feature = "wasm")]
mod wasm;

use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Map, Value};
use sha2::{Digest, Sha256};
use thiserror::Error;

#[cfg(feature = "wasm")]
pub(crate) use self::wasm::read as read_module;
use self::{
    eval::Run,
    node::{Emit, Node},
};
use crate::{
    quarantine::Fault,
    types::{Envelope, TenantId, ViewId, ViewType},
};

/// The name of the language in programs.
const LANGUAGE: &str = "dag/v1";
/// The language of WebAssembly modules.
const WASM_LANGUAGE: &str = "wasm/v1";
#[cfg(not(feature = "wasm"))]
const WITHOUT_WASM: &str = "this program was built without wasm/v1; build it with `cargo build --release -p projection --features wasm`";
/// The most views that one event may change.
const KEYS_MAX: usize = 64;
/// How many bytes that are made or compared cost as much gas as a step.
const BYTES_PER_GAS: usize = 64;

/// A compiled program.
#[derive(Debug)]
pub struct Program {
    hash: String,
    gas_max: u64,
    slots: Vec<Node>,
    when: Option<Node>,
    skip: Option<Node>,
    emits: Vec<Emit>,
    /// Runs in place of the steps, of which there are none then.
    #[cfg(feature = "wasm")]
    module: Option<wasm::Module>,
}

/// Why a program is not valid.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[error("at {location}: {reason}")]
pub struct CompileError {
    /// The location in the program.
    pub location: String,
    /// The problem.
    pub reason: String,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Source {
    language: String,
    #[serde(default)]
    when: Option<Value>,
    #[serde(default)]
    skip: Option<Value>,
    #[serde(default)]
    key: Option<Value>,
    #[serde(default, rename = "let")]
    named: Map<String, Value>,
    #[serde(default, deserialize_with = "written")]
    view: Option<Value>,
    #[serde(default)]
    emit: Vec<EmitSource>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct EmitSource {
    #[serde(default)]
    when: Option<Value>,
    view_id: Value,
    #[serde(default, deserialize_with = "written")]
    new_view: Option<Value>,
    #[serde(default)]
    delete: bool,
}

impl Source {
    /// The changes of views, with their places in the program.
    fn emits(&mut self) -> Result<Vec<(String, EmitSource)>, CompileError> {
        match (self.key.take(), self.view.take(), &self.emit[..]) {
            (Some(view_id), new_view @ Some(_), []) => {
                let emit = EmitSource {
                    when: None,
                    view_id,
                    new_view,
                    delete: false,
                };
                Ok(vec![(String::new(), emit)])
            }
            (None, None, [_, ..]) => {
                let emits = std::mem::take(&mut self.emit).into_iter().enumerate();
                Ok(emits
                    .map(|(at, emit)| (format!("emit[{at}]"), emit))
                    .collect())
            }
            _ => Err(invalid("program", "expected either key and view, or emit")),
        }
    }
}

impl Program {
    /// Compiles a program that may use `gas_max` for an event.
    ///
    /// # Errors
    /// The first problem.
    pub fn compile(source: &Value, gas_max: u64) -> Result<Self, CompileError> {
        if source["language"] == WASM_LANGUAGE {
            return Self::compile_module(source, gas_max);
        }
        let bytes = serde_json::to_vec(source).expect("JSON values are always JSON");
        // With another gas limit, other events are put into quarantine.
        let digest = Sha256::new()
            .chain_update(&bytes)
            .chain_update(gas_max.to_be_bytes())
            .finalize();
        let hash = hex::encode(&digest[..8]);
        let mut source: Source = serde_json::from_value(source.clone())
            .map_err(|error| invalid("program", error.to_string()))?;
        if source.language != LANGUAGE {
            let reason = format!("{:?} is not {LANGUAGE}", source.language);
            return Err(invalid("language", reason));
        }
        let emits = source.emits()?;
        let mut compiler = compile::Compiler::new(&source.named);
        let when = source.when.as_ref();
        let when = when.map(|when| compiler.when(when, "when")).transpose()?;
        let emits = compiler.emits(&emits)?;
        let skip = source.skip.as_ref();
        let skip = skip.map(|skip| compiler.skip(skip)).transpose()?;
        Ok(Self {
            hash,
            gas_max,
            slots: compiler.finish()?,
            when,
            skip,
            emits,
            #[cfg(feature = "wasm")]
            module: None,
        })
    }

    #[cfg(feature = "wasm")]
    fn compile_module(source: &Value, gas_max: u64) -> Result<Self, CompileError> {
        let (module, hash) = wasm::Module::compile(source, gas_max)?;
        Ok(Self {
            hash,
            gas_max,
            slots: Vec::new(),
            when: None,
            skip: None,
            emits: Vec::new(),
            module: Some(module),
        })
    }

    #[cfg(not(feature = "wasm"))]
    fn compile_module(_source: &Value, _gas_max: u64) -> Result<Self, CompileError> {
        Err(invalid("language", WITHOUT_WASM))
    }

    fn run<'a>(
        &'a self,
        view: Option<&'a Value>,
        event: &'a Envelope,
        meta: &'a Meta<'a>,
    ) -> Run<'a> {
        Run::new(&self.slots, view, event, meta, self.gas_max)
    }

    fn outcome<'a>(
        &'a self,
        run: &mut Run<'a>,
        view: Option<&Value>,
        meta: &Meta<'_>,
    ) -> Result<Outcome, ProgramError> {
        if let Some(skip) = &self.skip
            && run.condition(skip)?
        {
            return Ok(Outcome::Unchanged);
        }
        let new = if let [only] = &self.emits[..] {
            // The view was chosen by this change.
            run.eval(&only.new_view)?.into_value()
        } else {
            match self.emitted(run, view, meta)? {
                Some(new) => new,
                None => return Ok(Outcome::Unchanged),
            }
        };
        Ok(match new {
            Value::Null if view.is_none() => Outcome::Unchanged,
            Value::Null => Outcome::Delete,
            new => Outcome::View(new),
        })
    }

    /// The view after all changes that are for it; `None` if there are none.
    fn emitted<'a>(
        &'a self,
        run: &mut Run<'a>,
        view: Option<&Value>,
        meta: &Meta<'_>,
    ) -> Result<Option<Value>, ProgramError> {
        let mut made: Option<Value> = None;
        for emit in &self.emits {
            let mut for_this = false;
            run.ids(emit, &mut |id| {
                for_this |= meta.view_id.is_some_and(|view_id| view_id.as_str() == id);
                Ok(())
            })?;
            if !for_this {
                continue;
            }
            // Each change sees the result of the previous one, also in named steps.
            let seen = made
                .as_ref()
                .map_or(view, |made| Some(made).filter(|made| !made.is_null()));
            let mut next = run.on(seen);
            let new = next.eval(&emit.new_view)?.into_value();
            run.gas_left = next.gas_left;
            made = Some(new);
        }
        Ok(made)
    }

    /// Names the program with its gas limit: programs with the same hash give the same views.
    pub fn hash(&self) -> &str {
        &self.hash
    }

    /// The views that `event` changes; none if it is not for this projection.
    ///
    /// # Errors
    /// The program can never apply the event.
    pub fn keys(&self, event: &Envelope, meta: &Meta<'_>) -> Result<Vec<ViewId>, ProgramError> {
        #[cfg(feature = "wasm")]
        if let Some(module) = &self.module {
            return module.keys(event, meta);
        }
        let mut run = self.run(None, event, meta);
        if let Some(when) = &self.when
            && !run.condition(when)?
        {
            return Ok(Vec::new());
        }
        let mut keys: Vec<ViewId> = Vec::with_capacity(self.emits.len());
        for emit in &self.emits {
            run.ids(emit, &mut |id| {
                if keys.iter().any(|key| key.as_str() == id) {
                    return Ok(());
                }
                if keys.len() == KEYS_MAX {
                    let reason = format!("more than {KEYS_MAX} keys");
                    return Err(ProgramError::contract("key", reason).into());
                }
                keys.push(id.into());
                Ok(())
            })?;
        }
        Ok(keys)
    }

    /// The effect of `event` on `view`, or why the program can never apply the event; and the gas that was used.
    pub fn project(
        &self,
        view: Option<&Value>,
        event: &Envelope,
        meta: &Meta<'_>,
    ) -> (Result<Outcome, ProgramError>, u64) {
        #[cfg(feature = "wasm")]
        if let Some(module) = &self.module {
            return module.project(view, event, meta);
        }
        let mut run = self.run(view, event, meta);
        let outcome = self.outcome(&mut run, view, meta);
        (outcome, run.gas_used())
    }
}

/// The metadata of an event, for programs.
#[derive(Debug, Clone, Copy, Serialize)]
pub struct Meta<'a> {
    /// The sequence of the event.
    pub stream_seq: u64,
    /// The tenant.
    pub tenant: &'a TenantId,
    /// The type of the views.
    pub view_type: &'a ViewType,
    /// The id of the view; `None` while the keys are determined.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub view_id: Option<&'a ViewId>,
}

/// The result of a program.
#[derive(Debug, Clone, PartialEq)]
pub enum Outcome {
    /// The new view.
    View(Value),
    /// The view is deleted.
    Delete,
    /// The view does not change.
    Unchanged,
}

/// Why a program cannot apply an event. The same event fails in the same way on every node.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ProgramError {
    /// The event or the view does not have the expected form.
    #[error("at {node}: {reason}")]
    Contract {
        /// The location in the program.
        node: String,
        /// The problem.
        reason: String,
    },
    /// The event needs too much gas.
    #[error("the event needs more than {gas_max} gas")]
    Gas {
        /// The limit.
        gas_max: u64,
    },
    /// The event or the view is too large.
    #[error("{subject} has {bytes} bytes, more than {bytes_max}")]
    Size {
        /// The event or the view.
        subject: &'static str,
        /// Its size.
        bytes: usize,
        /// The limit.
        bytes_max: usize,
    },
}

impl ProgramError {
    pub(crate) fn contract(node: &str, reason: impl Into<String>) -> Self {
        Self::Contract {
            node: node.to_owned(),
            reason: reason.into(),
        }
    }

    /// The reason in the quarantine record.
    pub fn fault(&self) -> Fault {
        match self {
            Self::Contract { .. } => Fault::Contract,
            Self::Gas { .. } => Fault::Gas,
            Self::Size { .. } => Fault::Size,
        }
    }
}

#[cfg(not(feature = "wasm"))]
pub(crate) fn read_module(_file: &std::path::Path) -> Result<Value, String> {
    Err(WITHOUT_WASM.to_owned())
}

fn invalid(location: &str, reason: impl Into<String>) -> CompileError {
    CompileError {
        location: location.to_owned(),
        reason: reason.into(),
    }
}

/// Distinguishes null from an absent member.
fn written<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<Value>, D::Error> {
    Value::deserialize(deserializer).map(Some)
}

/// The nesting depth of a value.
pub(crate) fn depth(value: &Value) -> usize {
    match value {
        Value::Array(items) => 1 + items.iter().map(depth).max().unwrap_or(0),
        Value::Object(members) => 1 + members.values().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

/// The approximate size of a value as JSON; the same for equal values.
pub(crate) fn weight(value: &Value) -> usize {
    match value {
        Value::Null | Value::Bool(_) => 4,
        Value::Number(_) => 8,
        Value::String(text) => text.len() + 2,
        Value::Array(items) => 2 + items.iter().map(weight).sum::<usize>(),
        Value::Object(members) => {
            let of_member = |(name, value): (&String, _)| name.len() + 4 + weight(value);
            2 + members.iter().map(of_member).sum::<usize>()
        }
    }
}

#[cfg(test)]
mod tests;
