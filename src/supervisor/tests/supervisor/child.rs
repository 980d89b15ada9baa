//! The traced program: a copy of this one, which runs the actions that it reads from its standard input.

use std::{
    env,
    fs::{self, File, Permissions},
    io::{self, BufRead as _, BufReader, IoSlice, Seek as _, SeekFrom, Write as _},
    os::{
        fd::{AsFd as _, AsRawFd as _},
        unix::{
            fs::{FileExt as _, MetadataExt as _, OpenOptionsExt as _, PermissionsExt as _},
            net::UnixStream,
        },
    },
    path::PathBuf,
    thread,
    time::{Duration, UNIX_EPOCH},
};

use rustix::{
    fs::{AtFlags, CWD, FallocateFlags, Mode, OFlags, ResolveFlags, fallocate, linkat, openat2},
    io::{ReadWriteFlags, pwritev2},
    process::{DumpableBehavior, set_dumpable_behavior},
};
use serde::{Deserialize, Serialize};

use crate::{clocks, lifetime, signals, sys};

pub(crate) const VARIABLE: &str = "SUPERVISOR_TEST_CHILD";

/// The numbers that an action returns, or its error number.
pub(crate) type Answer = Result<Vec<i64>, i32>;

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Action {
    /// Opens or creates a file with these further flags, and uses it once.
    Open(String, i32, Use),
    Truncate(String, i64),
    Rename(String, String),
    Link(String, String),
    Unlink(String),
    MakeFolder(String),
    RemoveFolder(String),
    SyncFolder(String),
    /// Writes a file of `O_TMPFILE`, and gives it this name.
    LinkUnnamed(String, Vec<u8>),
    /// Returns the second of the last change of a file.
    Stat(String),
    Touch(String, u64),
    ChangeFolder(PathBuf),
    HideDescriptors,
    /// Returns the type of the file system of the boot id, and then its bytes.
    ReadBootId,
    /// Truncates a file with `openat2`, by an absolute path that counts from the current folder.
    Openat2(String),
    /// Runs the action on a thread of its own, which answers when it is done.
    Background(Box<Action>),
    /// Runs these actions, whatever their results are.
    All(Vec<Action>),
    /// After a first answer, keeps storing a rising number at the beginning of a mapped file, and then at its end.
    CountInMapping,
    /// After a first answer, waits in `epoll_wait` for an hour.
    PollForever,
    /// Appends and syncs one byte at a time, and answers after each.
    Acknowledge(String, usize),
    ReadClocks,
    WaitUntilSoon,
    /// In the way with this index, after a first answer.
    WaitForAnHour(usize),
    PollAmidSignals,
    /// With these further flags.
    WriteAmidSignals(i32),
    BecomeHarness,
}

#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) enum Use {
    Nothing,
    Write(u64, Vec<u8>),
    Pwrite(u64, Vec<u8>),
    Writev(u64, Vec<u8>),
    /// With `RWF_DSYNC`.
    DurableWrite(u64, Vec<u8>),
    CopyFrom(String),
    Fsync,
    Fdatasync,
    Syncfs,
    Resize(u64),
    Allocate(u64),
    Store {
        byte: u8,
        sync: bool,
    },
    /// Stores this byte after an `mprotect`, and makes only syncs that the kernel refuses.
    StoreInVain(u8),
    MakeReadOnly,
}

#[test]
#[ignore = "the other tests run it as their node"]
fn serve() {
    if env::var_os(VARIABLE).is_none() {
        return;
    }
    let socket = UnixStream::from(io::stdin().as_fd().try_clone_to_owned().unwrap());
    thread::scope(|scope| {
        for line in BufReader::new(&socket).lines() {
            match serde_json::from_str(&line.unwrap()).unwrap() {
                Action::Background(action) => {
                    scope.spawn(|| answer(&socket, run(*action, &socket)));
                }
                action => answer(&socket, run(action, &socket)),
            }
        }
    });
}

fn answer(mut socket: &UnixStream, result: io::Result<Vec<i64>>) {
    let answer: Answer = result.map_err(|error| error.raw_os_error().unwrap());
    let line = serde_json::to_string(&answer).unwrap() + "\n";
    socket.write_all(line.as_bytes()).unwrap();
}

fn run(action: Action, socket: &UnixStream) -> io::Result<Vec<i64>> {
    match action {
        Action::Open(path, flags, usage) => apply(&mut open(&path, flags)?, usage)?,
        Action::Truncate(path, size) => sys::truncate(path.as_ref(), size)?,
        Action::Rename(from, to) => fs::rename(from, to)?,
        Action::Link(from, to) => fs::hard_link(from, to)?,
        Action::Unlink(path) => fs::remove_file(path)?,
        Action::MakeFolder(path) => fs::create_dir(path)?,
        Action::RemoveFolder(path) => fs::remove_dir(path)?,
        Action::SyncFolder(path) => File::open(path)?.sync_all()?,
        Action::LinkUnnamed(path, bytes) => {
            let file = rustix::fs::open(".", OFlags::TMPFILE | OFlags::RDWR, Mode::RWXU)?;
            rustix::io::write(&file, &bytes)?;
            let link = format!("/proc/self/fd/{}", file.as_raw_fd());
            linkat(CWD, link, CWD, path, AtFlags::SYMLINK_FOLLOW)?;
        }
        Action::Stat(path) => {
            return Ok(vec![
                fs::metadata(&path)?.mtime(),
                rustix::fs::stat(path)?.st_mtime,
            ]);
        }
        Action::Touch(path, seconds) => {
            File::open(path)?.set_modified(UNIX_EPOCH + Duration::from_secs(seconds))?;
        }
        Action::WaitForAnHour(way) => clocks::wait_for_an_hour(way, || answer(socket, Ok(vec![])))?,
        Action::ChangeFolder(path) => env::set_current_dir(path)?,
        Action::HideDescriptors => set_dumpable_behavior(DumpableBehavior::NotDumpable)?,
        Action::ReadBootId => {
            let file = File::open("/proc/sys/kernel/random/boot_id")?;
            let kind = rustix::fs::fstatfs(&file)?.f_type;
            let text = io::read_to_string(file)?;
            return Ok([kind]
                .into_iter()
                .chain(text.bytes().map(i64::from))
                .collect());
        }
        Action::Openat2(name) => drop(openat2(
            std::fs::File::open(".")?,
            format!("/{name}"),
            OFlags::WRONLY | OFlags::TRUNC,
            Mode::empty(),
            ResolveFlags::IN_ROOT,
        )?),
        Action::Background(_) => unreachable!("it is not nested"),
        Action::All(actions) => {
            for action in actions {
                drop(run(action, socket));
            }
        }
        Action::CountInMapping => {
            sys::count_in_mapping(&open("counters", 0)?, || answer(socket, Ok(vec![])))?;
        }
        Action::PollForever => sys::poll_for_an_hour(|| answer(socket, Ok(vec![])))?,
        Action::Acknowledge(path, count) => {
            let mut file = open(&path, libc::O_APPEND)?;
            for _ in 0..count {
                file.write_all(b"x")?;
                file.sync_data()?;
                answer(socket, Ok(vec![1]));
            }
        }
        Action::ReadClocks => return Ok(clocks::read_all()),
        Action::WaitUntilSoon => return clocks::wait_until_soon(),
        Action::PollAmidSignals => return signals::poll_amid_signals(),
        Action::WriteAmidSignals(flags) => signals::write_amid_signals(&open("log", flags)?)?,
        Action::BecomeHarness => return Ok(lifetime::become_harness()),
    }
    Ok(Vec::new())
}

fn open(path: &str, flags: i32) -> io::Result<File> {
    File::options()
        .read(true)
        .write(true)
        .custom_flags(libc::O_CREAT | flags)
        .open(path)
}

fn apply(file: &mut File, usage: Use) -> io::Result<()> {
    if let Use::Write(offset, _) | Use::Writev(offset, _) = usage {
        file.seek(SeekFrom::Start(offset))?;
    }
    match usage {
        Use::Nothing => Ok(()),
        Use::Write(_, bytes) => file.write_all(&bytes),
        Use::Pwrite(offset, bytes) => file.write_all_at(&bytes, offset),
        Use::Writev(_, bytes) => {
            let buffers: Vec<_> = bytes.chunks(1000).map(IoSlice::new).collect();
            file.write_vectored(&buffers).map(drop)
        }
        Use::DurableWrite(offset, bytes) => {
            pwritev2(file, &[IoSlice::new(&bytes)], offset, ReadWriteFlags::DSYNC)?;
            Ok(())
        }
        Use::CopyFrom(path) => {
            rustix::fs::sendfile(file, File::open(path)?, None, 4096)?;
            Ok(())
        }
        Use::Fsync => file.sync_all(),
        Use::Fdatasync => file.sync_data(),
        Use::Syncfs => Ok(rustix::fs::syncfs(file)?),
        Use::Resize(size) => file.set_len(size),
        Use::Allocate(size) => Ok(fallocate(file, FallocateFlags::empty(), 0, size)?),
        Use::Store { byte, sync } => sys::store(file, byte, sync),
        Use::StoreInVain(byte) => sys::store_in_vain(file, byte),
        Use::MakeReadOnly => file.set_permissions(Permissions::from_mode(0o400)),
    }
}
