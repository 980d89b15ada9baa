//! Access to a traced thread: its registers, its memory and its entries in `/proc`.

use std::{
    ffi::OsString,
    fs::{self, File},
    io::{self, ErrorKind, Read as _},
    os::unix::{ffi::OsStringExt as _, fs::FileExt as _},
    path::PathBuf,
};

use rustix::process::{Pid, WaitId, WaitIdOptions, waitid};

use crate::{
    abi::{self, Call, Register, Registers},
    sys,
};

/// A thread. Any operation fails if it is killed meanwhile.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Tracee(pub(crate) Pid);

impl Tracee {
    /// The call that the thread is entering.
    pub(crate) fn call(self) -> io::Result<Call> {
        sys::call_info(self.0).map(Call::new)
    }

    pub(crate) fn registers(self) -> io::Result<Registers> {
        sys::registers(self.0).map(Registers)
    }

    pub(crate) fn set_registers(self, registers: Registers) -> io::Result<()> {
        sys::set_registers(self.0, registers.0)
    }

    pub(crate) fn set(self, changes: &[(Register, u64)]) -> io::Result<()> {
        let mut registers = self.registers()?;
        for &(register, value) in changes {
            registers[register] = value;
        }
        self.set_registers(registers)
    }

    /// Skips the call that the thread is entering, and makes it return this error.
    pub(crate) fn fail_call(self, error: i32) -> io::Result<()> {
        self.set(&[
            (Register::Number, u64::MAX),
            (Register::Result, abi::failure(error)),
        ])
    }

    /// Whether a thread that was stopped has been killed since, which explains any failure to inspect it.
    pub(crate) fn is_killed(self) -> bool {
        self.registers().is_err()
    }

    /// Whether the id still belongs to a thread that this process traces.
    pub(crate) fn is_traced(self) -> bool {
        let options = WaitIdOptions::EXITED | WaitIdOptions::NOHANG | WaitIdOptions::NOWAIT;
        waitid(WaitId::Pid(self.0), options).is_ok()
    }

    /// Reads up to `bytes` bytes; fewer if the mapping ends, and none at a bad address.
    pub(crate) fn read(self, address: u64, bytes: usize) -> io::Result<Vec<u8>> {
        let mut buffer = vec![0; bytes];
        let read = File::open(self.entry("mem"))?.read_at(&mut buffer, address);
        buffer.truncate(read.unwrap_or(0));
        Ok(buffer)
    }

    /// Reads `count` words, or nothing at a bad address.
    pub(crate) fn read_words(self, address: u64, count: usize) -> io::Result<Option<Vec<u64>>> {
        let words = words(&self.read(address, 8 * count)?);
        Ok((words.len() == count).then_some(words))
    }

    /// Reads a C string, or nothing if the kernel would refuse it as a path.
    pub(crate) fn read_path(self, address: u64) -> io::Result<Option<PathBuf>> {
        let mut bytes = self.read(address, libc::PATH_MAX as usize)?;
        Ok(bytes.iter().position(|&byte| byte == 0).map(|end| {
            bytes.truncate(end);
            OsString::from_vec(bytes).into()
        }))
    }

    /// Writes to memory, also where it is read-only.
    pub(crate) fn write(self, address: u64, bytes: &[u8]) -> io::Result<()> {
        let memory = File::options().write(true).open(self.entry("mem"))?;
        memory.write_all_at(bytes, address)
    }

    pub(crate) fn write_words(self, address: u64, words: &[u64]) -> io::Result<()> {
        let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
        self.write(address, &bytes)
    }

    /// The path of an entry in the thread's folder of `/proc`.
    pub(crate) fn entry(self, name: &str) -> String {
        format!("/proc/{}/{name}", self.0)
    }

    /// The link to an open file, which also works across mount namespaces.
    pub(crate) fn descriptor(self, descriptor: i32) -> String {
        format!("/proc/{}/fd/{descriptor}", self.0)
    }

    /// The first lines of a descriptor's `fdinfo`, or nothing if it is not open.
    pub(crate) fn descriptor_info(self, descriptor: i32) -> io::Result<Option<String>> {
        let path = format!("/proc/{}/fdinfo/{descriptor}", self.0);
        // One read, since this runs for each write.
        let mut text = [0; 256];
        let read = if_found(File::open(path).and_then(|mut file| file.read(&mut text)))?;
        Ok(read.map(|bytes| String::from_utf8_lossy(&text[..bytes]).into_owned()))
    }

    /// An entry as text. Names in it may be any bytes.
    pub(crate) fn text(self, name: &str) -> io::Result<String> {
        Ok(String::from_utf8_lossy(&fs::read(self.entry(name))?).into_owned())
    }

    /// The name of the thread, which is that of its program unless it chose another.
    pub(crate) fn name(self) -> String {
        self.text("comm").unwrap_or_default().trim_end().to_owned()
    }

    /// The first thread of its process.
    pub(crate) fn process(self) -> io::Result<Self> {
        let status = self.text("status")?;
        let id = field(&status, "Tgid").and_then(|it| Pid::from_raw(it.parse().ok()?));
        id.map(Self).ok_or(ErrorKind::InvalidData.into())
    }

    /// The threads of this thread's process that have not ended.
    pub(crate) fn live_threads(self) -> Vec<Self> {
        let entries = fs::read_dir(self.entry("task")).into_iter().flatten();
        let ids = entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
        let threads = ids.filter_map(Pid::from_raw).map(Self);
        let is_live = |thread: &Self| {
            let status = thread.text("status").unwrap_or_default();
            field(&status, "State").is_some_and(|state| !state.starts_with(['Z', 'X']))
        };
        threads.filter(is_live).collect()
    }

    /// Whether the process has been sent `SIGSTOP`, and no thread has taken it yet.
    pub(crate) fn has_pending_stop(self) -> bool {
        let status = self.text("status").unwrap_or_default();
        let pending = field(&status, "ShdPnd").and_then(|mask| u64::from_str_radix(mask, 16).ok());
        pending.is_some_and(|mask| mask & (1 << (libc::SIGSTOP - 1)) != 0)
    }
}

/// The value in the first line of the form `name: value`.
pub(crate) fn field<'a>(text: &'a str, name: &str) -> Option<&'a str> {
    let value = |line: &'a str| line.strip_prefix(name)?.strip_prefix(':');
    text.lines().find_map(value).map(str::trim)
}

/// The start and end of the mapping in a line of `maps`.
pub(crate) fn mapping_range(line: &str) -> Option<std::ops::Range<u64>> {
    let (start, end) = line.split(' ').next()?.split_once('-')?;
    Some(u64::from_str_radix(start, 16).ok()?..u64::from_str_radix(end, 16).ok()?)
}

pub(crate) fn words(bytes: &[u8]) -> Vec<u64> {
    let (words, _) = bytes.as_chunks();
    words.iter().copied().map(u64::from_le_bytes).collect()
}

/// Treats a missing file as no error.
pub(crate) fn if_found<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}
