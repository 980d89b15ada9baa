//! One call of a module: a fresh instance, JSON in and out, and limits on fuel and memory.
//!
//! A call that runs out of gas has the fault `gas`, and one that asks for more than 64 MiB `size`. A trap, an exhausted stack (32,768 calls or 8 MiB) and an invalid answer have `contract`.
//! If the machine has no memory for an instance, the node logs that and repeats the call.

use std::{thread, time::Duration};

use serde::{Serialize, de::DeserializeOwned};
use wasmi::{
    Instance, ResourceLimiter, Store, TrapCode,
    errors::{LimiterError, MemoryError, TableError},
};

use super::Module;
use crate::program::{BYTES_PER_GAS, ProgramError};

/// The fuel of one unit of gas: about as much work as a step of `dag/v1`.
const FUEL_PER_GAS: u64 = 100;
const MEMORY_BYTES_MAX: usize = 64 << 20;
const TABLE_ELEMENTS_MAX: usize = 20_000;
const TABLES_MAX: usize = 16;
/// The pause before a call is repeated for which the machine had no memory.
const PAUSE: Duration = Duration::from_secs(1);

/// The answer of the function `export` to `input`, and the gas that was used.
pub(super) fn call<A: DeserializeOwned>(
    module: &Module,
    export: &'static str,
    input: &impl Serialize,
) -> (Result<A, ProgramError>, u64) {
    let input = serde_json::to_vec(input).expect("JSON values are always JSON");
    loop {
        let mut store = Store::new(module.compiled.engine(), Limits::default());
        store.limiter(|limits| limits);
        let mut call = Call {
            module,
            export,
            store,
        };
        call.set_fuel(fuel(module.gas_max));
        let answer = call.run(&input);
        if !call.store.data().is_machine_full {
            let used = fuel(module.gas_max) - call.fuel_left();
            return (answer, used.div_ceil(FUEL_PER_GAS));
        }
        // Another node may apply the event, so it must not go to quarantine.
        tracing::warn!("no memory for a WebAssembly instance; trying again");
        thread::sleep(PAUSE);
    }
}

struct Call<'m> {
    module: &'m Module,
    export: &'static str,
    store: Store<Limits>,
}

impl Call<'_> {
    fn run<A: DeserializeOwned>(&mut self, input: &[u8]) -> Result<A, ProgramError> {
        self.charge(input.len())?;
        let output = self.exchange(input).map_err(|error| self.explain(&error))?;
        self.charge(output.len())?;
        serde_json::from_slice(&output).map_err(|error| {
            ProgramError::contract(self.export, format!("invalid answer: {error}"))
        })
    }

    /// Writes `input` to the address that `alloc` returns, calls the function, and copies its answer.
    fn exchange(&mut self, input: &[u8]) -> Result<Vec<u8>, wasmi::Error> {
        let store = &mut self.store;
        let instance = Instance::new(&mut *store, &self.module.compiled, &[])?;
        let memory = instance.get_memory(&*store, "memory");
        let memory = memory.expect("the exports were checked");
        let length = u32::try_from(input.len()).expect("events and views are far smaller");
        let alloc = instance.get_typed_func::<u32, u32>(&*store, "alloc")?;
        let address = alloc.call(&mut *store, length)?;
        memory
            .write(&mut *store, address as usize, input)
            .map_err(|_| wasmi::Error::new("alloc returned an address outside of the memory"))?;
        let function = instance.get_typed_func::<(u32, u32), u64>(&*store, self.export)?;
        let packed = function.call(&mut *store, (address, length))?;
        let (start, length) = ((packed >> 32) as usize, (packed & 0xffff_ffff) as usize);
        let answer = memory.data(&*store).get(start..);
        let answer = answer.and_then(|rest| rest.get(..length));
        let answer = answer.ok_or_else(|| wasmi::Error::new("the answer is outside of the memory"));
        answer.map(<[u8]>::to_vec)
    }

    fn explain(&mut self, error: &wasmi::Error) -> ProgramError {
        let trap = error.as_trap_code();
        let limits = self.store.data_mut();
        limits.is_machine_full |= trap == Some(TrapCode::OutOfSystemMemory);
        match limits.refused_bytes {
            Some(bytes) => ProgramError::Size {
                subject: "the memory of the program",
                bytes,
                bytes_max: MEMORY_BYTES_MAX,
            },
            None if trap == Some(TrapCode::OutOfFuel) => self.out_of_gas(),
            None => ProgramError::contract(self.export, error.to_string()),
        }
    }

    fn charge(&mut self, bytes: usize) -> Result<(), ProgramError> {
        let cost = fuel((bytes / BYTES_PER_GAS) as u64);
        let left = self.fuel_left().checked_sub(cost);
        self.set_fuel(left.unwrap_or(0));
        left.map(drop).ok_or_else(|| self.out_of_gas())
    }

    fn out_of_gas(&self) -> ProgramError {
        let gas_max = self.module.gas_max;
        ProgramError::Gas { gas_max }
    }

    fn fuel_left(&self) -> u64 {
        self.store.get_fuel().expect("the engine counts fuel")
    }

    fn set_fuel(&mut self, fuel: u64) {
        self.store.set_fuel(fuel).expect("the engine counts fuel");
    }
}

fn fuel(gas: u64) -> u64 {
    gas.saturating_mul(FUEL_PER_GAS)
}

/// Limits the growth of an instance, and records why it failed.
#[derive(Default)]
struct Limits {
    refused_bytes: Option<usize>,
    is_machine_full: bool,
}

impl Limits {
    /// A module must not see a failure that depends on the machine.
    fn failed(&mut self, is_machine_full: bool) -> Result<(), LimiterError> {
        self.is_machine_full |= is_machine_full;
        if is_machine_full {
            return Err(LimiterError::ResourceLimiterDeniedAllocation);
        }
        Ok(())
    }
}

impl ResourceLimiter for Limits {
    fn memory_growing(
        &mut self,
        _current: usize,
        desired: usize,
        _maximum: Option<usize>,
    ) -> Result<bool, LimiterError> {
        if desired > MEMORY_BYTES_MAX {
            self.refused_bytes = Some(desired);
            return Err(LimiterError::ResourceLimiterDeniedAllocation);
        }
        Ok(true)
    }

    fn table_growing(
        &mut self,
        _current: usize,
        desired: usize,
        _maximum: Option<usize>,
    ) -> Result<bool, LimiterError> {
        Ok(desired <= TABLE_ELEMENTS_MAX)
    }

    fn memory_grow_failed(&mut self, error: &MemoryError) -> Result<(), LimiterError> {
        self.failed(matches!(error, MemoryError::OutOfSystemMemory))
    }

    fn table_grow_failed(&mut self, error: &TableError) -> Result<(), LimiterError> {
        self.failed(matches!(error, TableError::OutOfSystemMemory))
    }

    fn instances(&self) -> usize {
        1
    }

    fn tables(&self) -> usize {
        TABLES_MAX
    }

    fn memories(&self) -> usize {
        1
    }
}
