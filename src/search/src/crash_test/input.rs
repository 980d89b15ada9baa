//! Gives every run of the program the same standard input.

use std::{
    fs::File,
    io::{self, IsTerminal as _, Read as _, Seek as _, SeekFrom, Write as _},
    os::fd::AsFd as _,
    path::{Path, PathBuf},
    process::Stdio,
    thread,
};

/// The input of the runs after the first.
pub(super) struct Input {
    saved: Option<PathBuf>,
}

impl Input {
    /// Also returns the input of the first run. If the program `runs_again`, that input is saved
    /// in `folder`.
    pub(super) fn new(folder: &Path, runs_again: bool) -> io::Result<(Self, Stdio)> {
        // A process outside the foreground that reads a terminal would be stopped.
        if io::stdin().is_terminal() {
            return Ok((Self { saved: None }, Stdio::null()));
        }
        let mut source = File::from(io::stdin().as_fd().try_clone_to_owned()?);
        // A real file is always copied, because the program could write to it through /dev/stdin.
        let is_file = source.metadata()?.is_file();
        if !runs_again && !is_file {
            return Ok((Self { saved: None }, Stdio::inherit()));
        }
        let path = folder.join("input");
        let mut saved = File::create_new(&path)?;
        let first = if is_file {
            // A loop of the shell may be reading the same file.
            let position = source.stream_position()?;
            io::copy(&mut source, &mut saved)?;
            source.seek(SeekFrom::Start(position))?;
            File::open(&path)?.into()
        } else {
            // A CI job may never close its pipe, so the program must not wait for the end of it.
            let (reader, writer) = io::pipe()?;
            thread::spawn(move || pass_on(source, saved, writer));
            reader.into()
        };
        Ok((Self { saved: Some(path) }, first))
    }

    /// Whether anything was saved.
    pub(super) fn has_data(&self) -> bool {
        let metadata = self.saved.as_ref().and_then(|it| it.metadata().ok());
        metadata.is_some_and(|it| it.len() > 0)
    }

    pub(super) fn again(&self) -> io::Result<Stdio> {
        match &self.saved {
            Some(path) => File::open(path).map(Stdio::from),
            None => Ok(Stdio::null()),
        }
    }
}

/// Each part is saved before the program can read it. This ends when either side closes its pipe.
fn pass_on(mut source: File, mut saved: File, mut program: io::PipeWriter) -> io::Result<()> {
    let mut buffer = vec![0; 64 << 10];
    loop {
        let length = source.read(&mut buffer)?;
        if length == 0 {
            return Ok(());
        }
        saved.write_all(&buffer[..length])?;
        program.write_all(&buffer[..length])?;
    }
}
