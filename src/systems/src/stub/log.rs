//! The file of a stub: its entries in their order, each a line of JSON that may be followed by bytes.

use std::{
    collections::VecDeque,
    fs::{File, OpenOptions},
    io::{self, BufRead as _, BufReader, BufWriter, Seek as _, SeekFrom, Write as _},
    os::unix::fs::FileExt as _,
    path::Path,
};

use serde::{Serialize, de::DeserializeOwned};

/// The place of the bytes of an entry.
#[derive(Clone, Copy)]
pub(super) struct Span {
    offset: u64,
    pub(super) length: u32,
}

impl Span {
    /// The offset of the next entry.
    pub(super) fn end(self) -> u64 {
        self.offset + u64::from(self.length)
    }
}

pub(super) struct Log {
    file: BufWriter<File>,
    length: u64,
    /// Reused for each entry.
    line: Vec<u8>,
}

impl Log {
    /// Passes each entry of earlier starts to `replay`.
    pub(super) fn open<E: DeserializeOwned>(
        path: &Path,
        mut replay: impl FnMut(E, Span),
    ) -> io::Result<Self> {
        let mut options = OpenOptions::new();
        let file = options.read(true).append(true).create(true).open(path)?;
        let end = file.metadata()?.len();
        let mut reader = BufReader::new(&file);
        let mut line = Vec::new();
        let mut whole = 0;
        // A kill may have cut the last entry off.
        while reader.read_until(b'\n', &mut line)? > 0
            && line.ends_with(b"\n")
            && let Ok((entry, length)) = serde_json::from_slice::<(E, u32)>(&line)
            && let offset = whole + line.len() as u64
            && offset + u64::from(length) <= end
        {
            replay(entry, Span { offset, length });
            reader.seek_relative(length.into())?;
            whole = offset + u64::from(length);
            line.clear();
        }
        file.set_len(whole)?;
        Ok(Self {
            file: BufWriter::new(file),
            length: whole,
            line,
        })
    }

    pub(super) fn length(&self) -> u64 {
        self.length
    }

    /// The entry outlives a kill only after [`Log::flush`].
    pub(super) fn append(&mut self, entry: &impl Serialize, bytes: &[u8]) -> io::Result<Span> {
        let length = bytes.len().try_into().map_err(io::Error::other)?;
        self.line.clear();
        serde_json::to_writer(&mut self.line, &(entry, length))?;
        self.line.push(b'\n');
        self.file.write_all(&self.line)?;
        self.file.write_all(bytes)?;
        let offset = self.length + self.line.len() as u64;
        self.length = offset + u64::from(length);
        Ok(Span { offset, length })
    }

    pub(super) fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }

    /// Up to `count` entries, of which the first begins at `offset`.
    pub(super) fn entries<E: DeserializeOwned>(
        &mut self,
        mut offset: u64,
        count: usize,
    ) -> io::Result<VecDeque<(E, Span)>> {
        self.flush()?;
        // The file is open for appending, so this position does not affect writes.
        let mut reader = BufReader::new(self.file.get_ref());
        reader.seek(SeekFrom::Start(offset))?;
        let mut entries = VecDeque::new();
        while offset < self.length && entries.len() < count {
            self.line.clear();
            offset += reader.read_until(b'\n', &mut self.line)? as u64;
            let (entry, length) = serde_json::from_slice(&self.line)?;
            let span = Span { offset, length };
            reader.seek_relative(length.into())?;
            offset = span.end();
            entries.push_back((entry, span));
        }
        Ok(entries)
    }

    /// The bytes of these entries, one after the other.
    pub(super) fn read(&mut self, spans: &[Span]) -> io::Result<Vec<u8>> {
        self.flush()?;
        let mut bytes = Vec::new();
        for span in spans {
            let start = bytes.len();
            bytes.resize(start + span.length as usize, 0);
            let file = self.file.get_ref();
            file.read_exact_at(&mut bytes[start..], span.offset)?;
        }
        Ok(bytes)
    }

    pub(super) fn clear(&mut self) -> io::Result<()> {
        self.flush()?;
        self.length = 0;
        self.file.get_ref().set_len(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_whole_entries_outlive_a_kill_at_any_byte() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("log");
        let mut log = Log::open(&path, |_: u8, _| {}).unwrap();
        log.append(&1, b"a\nb").unwrap();
        let first = log.length();
        log.append(&2, b"[3,0]\n").unwrap();
        log.flush().unwrap();
        let written = std::fs::read(&path).unwrap();

        for cut in first..log.length() {
            std::fs::write(&path, &written[..cut.try_into().unwrap()]).unwrap();
            let mut log = Log::open(&path, |_: u8, _| {}).unwrap();
            log.append(&4, b"c").unwrap();
            log.flush().unwrap();
            let mut entries = Vec::new();
            let mut log = Log::open(&path, |entry: u8, span| entries.push((entry, span))).unwrap();
            let (entries, spans): (Vec<_>, Vec<_>) = entries.into_iter().unzip();
            assert_eq!(entries, [1, 4]);
            assert_eq!(log.read(&spans).unwrap(), b"a\nbc");
        }
    }
}
