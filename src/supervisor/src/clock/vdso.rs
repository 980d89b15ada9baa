//! Redirects the clock functions of a program's vDSO to the stub, before the program looks them up.
//!
//! Only the symbol table changes; no instruction of the kernel's does. Forks inherit the change.
//! The stub goes into the unused end of the vDSO, because some runtimes refuse a symbol outside it.

use std::{fs, io, mem::offset_of};

use object::{
    LittleEndian as LE,
    elf::{self, FileHeader64, ProgramHeader64, Sym64},
    read::elf::{FileHeader as _, ProgramHeader as _, Sym as _},
};
use rustix::process::getpid;

use crate::{
    sys::{self, STUB_BYTES},
    tracee::{Tracee, mapping_range, words},
};

// Offsets in `stub.s`.
const CLOCK_GETTIME: usize = 32;
const GETTIMEOFDAY: usize = 128;
const TIME: usize = 192;

const SYSCALL_INSTRUCTION: [u8; 2] = [0x0f, 0x05];

/// The patched vDSO. All 64-bit processes have the same one, so it is made from the supervisor's own.
#[derive(Debug)]
pub(super) struct Vdso {
    image: Vec<u8>,
    /// The offsets of the kernel's functions.
    clock_gettime: u64,
    gettimeofday: u64,
}

impl Vdso {
    pub(super) fn new() -> io::Result<Self> {
        let this = Tracee(getpid());
        let maps = this.text("maps")?;
        let line = maps.lines().find(|line| line.ends_with("[vdso]"));
        let range = line.and_then(mapping_range).ok_or_else(missing)?;
        let bytes = usize::try_from(range.end - range.start).map_err(io::Error::other)?;
        let original = this.read(range.start, bytes)?;
        Self::from_image(&original)
            .ok_or_else(|| io::Error::other("the kernel's vDSO has an unknown layout"))
    }

    pub(super) fn contains(&self, tracee: Tracee, address: u64) -> io::Result<bool> {
        let range = base(tracee)?.map(|base| base..base + self.image.len() as u64);
        Ok(range.is_some_and(|range| range.contains(&address)))
    }

    /// Writes a `syscall` instruction where the stub will be, and returns its address.
    pub(super) fn place_call(&self, tracee: Tracee) -> io::Result<u64> {
        let address = base(tracee)?.ok_or_else(missing)? + self.stub() as u64;
        tracee.write(address, &SYSCALL_INSTRUCTION)?;
        Ok(address)
    }

    /// Replaces the vDSO of a process that has the clock's page at the address `page`.
    pub(super) fn patch(&self, tracee: Tracee, page: u64) -> io::Result<()> {
        let base = base(tracee)?.ok_or_else(missing)?;
        let mut image = self.image.clone();
        let addresses = [page, base + self.clock_gettime, base + self.gettimeofday];
        put_words(&mut image, self.stub(), &addresses);
        tracee.write(base, &image)
    }

    fn stub(&self) -> usize {
        self.image.len() - STUB_BYTES
    }

    fn from_image(original: &[u8]) -> Option<Self> {
        let header = FileHeader64::<LE>::parse(original).ok()?;
        let mut vdso = Self {
            image: original.to_vec(),
            clock_gettime: 0,
            gettimeofday: 0,
        };
        vdso.add_stub(header, original)?;
        let sections = header.sections(LE, original).ok()?;
        let symbols = sections.symbols(LE, original, elf::SHT_DYNSYM).ok()?;
        for symbol in symbols.iter() {
            let name = symbol.name(LE, symbols.strings()).ok()?;
            let function = match name.trim_prefix(b"__vdso_") {
                b"clock_gettime" => {
                    vdso.clock_gettime = symbol.st_value(LE);
                    CLOCK_GETTIME
                }
                b"gettimeofday" => {
                    vdso.gettimeofday = symbol.st_value(LE);
                    GETTIMEOFDAY
                }
                b"time" => TIME,
                _ => continue,
            };
            let value = offset_in(original, symbol) + offset_of!(Sym64<LE>, st_value);
            let function = (vdso.stub() + function) as u64;
            put_words(&mut vdso.image, value, &[function]);
        }
        (vdso.clock_gettime != 0 && vdso.gettimeofday != 0).then_some(vdso)
    }

    /// There is always room after the loaded segment, since the section headers alone are larger than the stub.
    fn add_stub(&mut self, header: &FileHeader64<LE>, original: &[u8]) -> Option<()> {
        let stub = original.len().checked_sub(STUB_BYTES)?;
        let segments = header.program_headers(LE, original).ok()?;
        let loaded = segments
            .iter()
            .find(|segment| segment.p_type(LE) == elf::PT_LOAD)?;
        if loaded.p_vaddr(LE) != 0 || loaded.p_memsz(LE) > stub as u64 {
            return None;
        }
        put(&mut self.image, stub, &sys::clock_stub());
        // `p_memsz` follows `p_filesz`.
        let sizes = offset_in(original, loaded) + offset_of!(ProgramHeader64<LE>, p_filesz);
        put_words(&mut self.image, sizes, &[original.len() as u64; 2]);
        let sections = header.section_headers(LE, original).ok()?;
        if offset_in(original, sections.first()?) + size_of_val(sections) > stub {
            // Loaders need no sections, but must not find damaged ones. `e_shstrndx` follows `e_shnum`.
            let image = &mut self.image;
            put(image, offset_of!(FileHeader64<LE>, e_shoff), &[0; 8]);
            put(image, offset_of!(FileHeader64<LE>, e_shnum), &[0; 4]);
        }
        Some(())
    }
}

/// The address of the vDSO in a process.
fn base(tracee: Tracee) -> io::Result<Option<u64>> {
    const AT_SYSINFO_EHDR: u64 = 33;
    let auxiliary = words(&fs::read(tracee.entry("auxv"))?);
    let mut pairs = auxiliary.as_chunks().0.iter();
    Ok(pairs.find_map(|&[key, value]| (key == AT_SYSINFO_EHDR).then_some(value)))
}

fn missing() -> io::Error {
    io::Error::other("the process has no vDSO")
}

fn offset_in<T>(image: &[u8], part: &T) -> usize {
    std::ptr::from_ref(part).addr() - image.as_ptr().addr()
}

fn put(image: &mut [u8], offset: usize, bytes: &[u8]) {
    image[offset..][..bytes.len()].copy_from_slice(bytes);
}

fn put_words(image: &mut [u8], offset: usize, words: &[u64]) {
    let bytes: Vec<u8> = words.iter().flat_map(|word| word.to_le_bytes()).collect();
    put(image, offset, &bytes);
}
