//! The boot id of a node that has lost power. Some stores trust their unsynced files only while that id is the same.
//!
//! Only a mount could replace the file, and that needs a privilege. So the call that opens it creates a file in memory instead.

use std::{fs, io, path::Path};

use crate::{
    abi::{Call, Register, call},
    disk::Operation,
    tracee::Tracee,
};

const FILE: &str = "/proc/sys/kernel/random/boot_id";
/// The name that `/proc` gives to the file in memory begins so.
const REPLACEMENT: &str = "/memfd:";
/// The type of `/proc` in the result of `fstatfs`.
const PROC_TYPE: u64 = 0x9fa0;

/// A random UUID.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BootId(u128);

/// What remains to do at the exit of a call.
#[derive(Debug)]
pub(crate) enum Pending {
    /// With the arguments that the program has passed.
    Open(BootId, [u64; 2]),
    /// With the address of its result. libmdbx reads the id only from `/proc`.
    Describe(u64),
}

/// Whether `call`, which is decoded as `operation`, matters only to a node with an id of its own.
pub(crate) fn intercepts(call: &Call, operation: Option<&Operation>) -> bool {
    match operation {
        Some(Operation::Open { flags, .. }) => {
            flags & (libc::O_ACCMODE | libc::O_CREAT | libc::O_TRUNC) == 0
        }
        _ => call.is_native && call.number == call::FSTATFS,
    }
}

impl BootId {
    pub(crate) fn new() -> Self {
        Self(fastrand::u128(..))
    }

    /// At the entry of a call that it [`intercepts`]. A process whose memory cannot be read sees the id of the machine.
    pub(crate) fn enter(self, tracee: Tracee, call: &Call) -> Option<Pending> {
        let Some(Operation::Open { path, flags }) = Operation::read(tracee, call) else {
            let name = fs::read_link(tracee.descriptor(call.int(0))).ok()?;
            let name = name.to_str()?.strip_prefix(REPLACEMENT)?;
            let is_replacement = name.ends_with("boot_id (deleted)");
            return is_replacement.then_some(Pending::Describe(call.arguments[1]));
        };
        if path.absolute(tracee).ok()?? != Path::new(FILE) {
            return None;
        }
        let closes = u64::from(flags & libc::O_CLOEXEC != 0) * u64::from(libc::MFD_CLOEXEC);
        let changes = [
            (Register::Number, call::MEMFD_CREATE.into()),
            (Register::Argument(0), path.address),
            (Register::Argument(1), closes),
        ];
        tracee.set(&changes).ok()?;
        Some(Pending::Open(self, [call.arguments[0], call.arguments[1]]))
    }

    fn text(self) -> String {
        // These bits say that it is a random one.
        let mut text = format!(
            "{:032x}\n",
            self.0 & !(0xf << 76 | 3 << 62) | 4 << 76 | 2 << 62
        );
        for place in [20, 16, 12, 8] {
            text.insert(place, '-');
        }
        text
    }
}

impl Pending {
    pub(crate) fn leave(self, tracee: Tracee) -> io::Result<()> {
        let result = tracee.registers()?[Register::Result].cast_signed();
        // Either write fails only if the thread is killed meanwhile.
        match (self, i32::try_from(result).ok().filter(|it| *it >= 0)) {
            (Self::Open(id, [first, second]), descriptor) => {
                let _ = descriptor.map(|it| fs::write(tracee.descriptor(it), id.text()));
                tracee.set(&[
                    (Register::Argument(0), first),
                    (Register::Argument(1), second),
                ])
            }
            (Self::Describe(address), success) => {
                let _ = success.map(|_| tracee.write_words(address, &[PROC_TYPE]));
                Ok(())
            }
        }
    }
}
