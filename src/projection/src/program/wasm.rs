//! `wasm/v1`: programs as WebAssembly modules, for rules that a graph of steps cannot express.
//!
//! A module imports nothing, and exports `memory`, `alloc`, `key` and `project`.
//! Each call has a fresh instance, so no state is carried from one event to the next.

mod call;

use std::{fs, panic::AssertUnwindSafe, path::Path};

use base64::{Engine as _, prelude::BASE64_STANDARD};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use sha2::{Digest, Sha256};
use wasmi::{CompilationMode, Config, Engine, ExternType, ValType};

use self::call::call;
use super::{CompileError, KEYS_MAX, Meta, Outcome, ProgramError, WASM_LANGUAGE, invalid, written};
use crate::types::{Envelope, ViewId};

/// Part of every hash, and so of stored views: the name of the first engine of `wasm/v1`. It must never change.
const HASH_LABEL: &str = "wasmtime 48";
/// The limits of the stack of a call, which are the same on every machine.
const FRAMES_MAX: usize = 32_768;
const STACK_BYTES_MAX: usize = 8 << 20;

/// A compiled module. A call changes only its own instance, so a panic leaves the module intact.
#[derive(Debug)]
pub(super) struct Module {
    compiled: AssertUnwindSafe<wasmi::Module>,
    gas_max: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Source {
    #[serde(rename = "language")]
    _language: String,
    /// The binary module, in base64.
    module: String,
}

#[derive(Serialize)]
struct Input<'a> {
    event: &'a Envelope,
    meta: &'a Meta<'a>,
    /// Absent for `key`; null if the view does not exist yet.
    #[serde(skip_serializing_if = "Option::is_none")]
    view: Option<&'a Value>,
}

/// The answer of `project`, with exactly one of its members.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Output {
    #[serde(default, deserialize_with = "written")]
    new_view: Option<Value>,
    #[serde(default)]
    delete: bool,
    #[serde(default)]
    skip: bool,
}

/// Reads a `.wasm` or `.wat` file as the source of a program.
pub(crate) fn read(file: &Path) -> Result<Value, String> {
    let bytes = fs::read(file).map_err(|error| error.to_string())?;
    let module = wat::parse_bytes(&bytes).map_err(|error| error.to_string())?;
    Ok(json!({"language": WASM_LANGUAGE, "module": BASE64_STANDARD.encode(module)}))
}

impl Module {
    /// Compiles a module that may use `gas_max` for a call. Returns it with its hash.
    pub(super) fn compile(source: &Value, gas_max: u64) -> Result<(Self, String), CompileError> {
        let source =
            Source::deserialize(source).map_err(|error| invalid("program", error.to_string()))?;
        let bytes = BASE64_STANDARD
            .decode(source.module)
            .map_err(|error| invalid("module", format!("expected base64: {error}")))?;
        let digest = Sha256::new()
            .chain_update(WASM_LANGUAGE)
            .chain_update(HASH_LABEL)
            .chain_update(gas_max.to_be_bytes())
            .chain_update(&bytes)
            .finalize();
        let compiled = wasmi::Module::new(&engine(), &bytes)
            .map_err(|error| invalid("module", error.to_string()))?;
        check(&compiled).map_err(|reason| invalid("module", reason))?;
        let compiled = AssertUnwindSafe(compiled);
        Ok((Self { compiled, gas_max }, hex::encode(&digest[..8])))
    }

    pub(super) fn keys(
        &self,
        event: &Envelope,
        meta: &Meta<'_>,
    ) -> Result<Vec<ViewId>, ProgramError> {
        let view = None;
        let answer: Vec<ViewId> = call(self, "key", &Input { event, meta, view }).0?;
        let mut keys = Vec::new();
        for key in answer {
            if !keys.contains(&key) {
                keys.push(key);
            }
            if keys.len() > KEYS_MAX {
                return Err(ProgramError::contract(
                    "key",
                    format!("more than {KEYS_MAX} keys"),
                ));
            }
        }
        Ok(keys)
    }

    pub(super) fn project(
        &self,
        view: Option<&Value>,
        event: &Envelope,
        meta: &Meta<'_>,
    ) -> (Result<Outcome, ProgramError>, u64) {
        let input = Input {
            event,
            meta,
            view: Some(view.unwrap_or(&Value::Null)),
        };
        let (output, gas) = call::<Output>(self, "project", &input);
        (output.and_then(|it| it.outcome(view.is_some())), gas)
    }
}

impl Output {
    fn outcome(self, view_exists: bool) -> Result<Outcome, ProgramError> {
        match (self.new_view, self.delete, self.skip) {
            (Some(Value::Null), false, false) | (None, true, false) if view_exists => {
                Ok(Outcome::Delete)
            }
            (Some(Value::Null), false, false) | (None, true, false) | (None, false, true) => {
                Ok(Outcome::Unchanged)
            }
            (Some(view), false, false) => Ok(Outcome::View(view)),
            _ => Err(ProgramError::contract(
                "project",
                "the answer must have exactly one of new_view, delete and skip",
            )),
        }
    }
}

/// An engine without any behaviour that depends on the machine.
fn engine() -> Engine {
    let mut config = Config::default();
    config
        .consume_fuel(true)
        // Lazy compilation is charged to the first call, so gas would depend on earlier events.
        .compilation_mode(CompilationMode::Eager)
        .wasm_multi_memory(false)
        .wasm_relaxed_simd(false)
        .set_max_recursion_depth(FRAMES_MAX)
        .set_max_stack_height(STACK_BYTES_MAX);
    Engine::new(&config)
}

/// Checks that the module has all exports and no import.
fn check(module: &wasmi::Module) -> Result<(), String> {
    use ValType::{I32, I64};
    if let Some(import) = module.imports().next() {
        let (module, name) = (import.module(), import.name());
        return Err(format!(
            "it imports {module}.{name}; a program must import nothing"
        ));
    }
    if !matches!(module.get_export("memory"), Some(ExternType::Memory(_))) {
        return Err("it must export its memory as memory".to_owned());
    }
    for (name, parameters, result, signature) in [
        ("alloc", &[I32][..], I32, "(i32) -> i32"),
        ("key", &[I32, I32], I64, "(i32, i32) -> i64"),
        ("project", &[I32, I32], I64, "(i32, i32) -> i64"),
    ] {
        match module.get_export(name) {
            Some(ExternType::Func(it)) if it.params() == parameters && it.results() == [result] => {
            }
            _ => return Err(format!("it must export the function {name}: {signature}")),
        }
    }
    Ok(())
}
