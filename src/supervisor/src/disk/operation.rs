//! Decodes system calls into file operations.

use std::{io, ops::Range};

use libc::{
    AT_FDCWD, FALLOC_FL_COLLAPSE_RANGE, FALLOC_FL_INSERT_RANGE, FALLOC_FL_KEEP_SIZE,
    FALLOC_FL_PUNCH_HOLE, FALLOC_FL_ZERO_RANGE, O_ACCMODE, O_APPEND, O_CREAT, O_DIRECT, O_DSYNC,
    O_RDONLY, O_TRUNC, RWF_APPEND, RWF_DSYNC, RWF_SYNC,
};

use rustix::fs::RenameFlags;

use super::files::PathArgument;
use crate::{
    abi::{Call, call},
    tracee::{Tracee, field},
};

const RWF_NOAPPEND: i32 = 0x20;
/// The kernel refuses more buffers in one write.
const BUFFERS_MAX: usize = 1024;

/// A call that may change a file or make it durable. Numbers are descriptors, unless they are sizes.
#[derive(Debug)]
pub(crate) enum Operation {
    /// Also a copy whose data does not pass through the process.
    Write(Write),
    Sync(SyncTarget),
    Resize(i32, Resize),
    Truncate(PathArgument, u64),
    Open {
        path: PathArgument,
        /// The `O_` flags.
        flags: i32,
    },
    /// A new folder or symbolic link.
    Create(PathArgument),
    /// A new hard link.
    Link {
        from: PathArgument,
        to: PathArgument,
    },
    Rename {
        from: PathArgument,
        to: PathArgument,
        flags: RenameFlags,
    },
    Delete(PathArgument),
    /// A shared mapping.
    Map {
        descriptor: i32,
        is_writable: bool,
    },
    /// It makes these addresses writable.
    Unprotect(Range<u64>),
    /// Any call of a 32-bit interface.
    Foreign,
}

#[derive(Debug, Clone)]
pub(crate) enum SyncTarget {
    File(i32),
    FileSystem(i32),
    /// With its addresses.
    Mapping(Range<u64>),
    All,
}

/// A change of the size of a file, or of the blocks that it consists of.
#[derive(Debug, Clone)]
pub(crate) enum Resize {
    To(u64),
    /// By `O_TRUNC`.
    Open,
    Allocate {
        bytes: u64,
        /// The least size of the file afterwards.
        size: u64,
    },
    Zero(Range<u64>),
    /// It moves or shares blocks, for which the file system first writes the file back.
    Extents,
}

#[derive(Debug)]
pub(crate) struct Write {
    pub(super) descriptor: i32,
    offset: Offset,
    length: Length,
    /// The `RWF_` flags.
    flags: i32,
}

#[derive(Debug, Clone, Copy)]
enum Offset {
    /// That of the descriptor.
    Position,
    Given(u64),
    /// The address of one.
    Stored(u64),
}

#[derive(Debug, Clone, Copy)]
enum Length {
    Bytes(u64),
    Buffers { address: u64, count: u64 },
}

/// What a write is about to do.
#[derive(Debug)]
pub(super) struct Effect {
    pub(super) range: Range<u64>,
    pub(super) is_synchronous: bool,
    pub(super) is_direct: bool,
    appends: bool,
    /// The descriptor, if its position says where the write goes.
    positioned_by: Option<i32>,
}

impl Operation {
    /// Like [`Operation::of`], but also decodes `openat2`, whose flags are in the memory of `tracee`.
    pub(crate) fn read(tracee: Tracee, call: &Call) -> Option<Self> {
        if !call.is_native || call.number != call::OPENAT2 {
            return Self::of(call);
        }
        // If the memory cannot be read, the inspection of the path fails too, and reports that.
        let worst = vec![u64::from((O_CREAT | O_TRUNC).cast_unsigned()), 0, 0];
        let how = tracee.read_words(call.arguments[2], 3);
        let [flags, _, resolve] = how.unwrap_or(Some(worst))?[..] else {
            return None;
        };
        Some(Self::Open {
            path: PathArgument {
                folder: call.int(0),
                address: call.arguments[1],
                is_in_root: resolve & libc::RESOLVE_IN_ROOT != 0,
            },
            flags: flags.try_into().ok()?,
        })
    }

    /// Relies on the filter for the conditions on the flags of `mmap`, `mprotect` and `msync`, and on `ioctl` requests.
    pub(crate) fn of(call: &Call) -> Option<Self> {
        let [first, second, third, fourth, fifth, _] = call.arguments;
        let descriptor = call.int(0);
        let write = |descriptor, offset, length, flags| {
            Self::Write(Write {
                descriptor,
                offset,
                length,
                flags,
            })
        };
        let (position, given) = (Offset::Position, Offset::Given(fourth));
        let bytes = Length::Bytes(third);
        let buffers = Length::Buffers {
            address: second,
            count: third,
        };
        Some(match call.number {
            _ if !call.is_native => Self::Foreign,
            call::WRITE => write(descriptor, position, bytes, 0),
            call::PWRITE => write(descriptor, given, bytes, 0),
            call::WRITEV => write(descriptor, position, buffers, 0),
            call::PWRITEV => write(descriptor, given, buffers, 0),
            call::PWRITEV2 if fourth == u64::MAX => {
                write(descriptor, position, buffers, call.int(5))
            }
            call::PWRITEV2 => write(descriptor, given, buffers, call.int(5)),
            call::SENDFILE => write(descriptor, position, Length::Bytes(fourth), 0),
            call::COPY_FILE_RANGE | call::SPLICE => {
                let offset = match fourth {
                    0 => position,
                    address => Offset::Stored(address),
                };
                write(call.int(2), offset, Length::Bytes(fifth), 0)
            }
            call::FSYNC | call::FDATASYNC => Self::Sync(SyncTarget::File(descriptor)),
            call::SYNCFS => Self::Sync(SyncTarget::FileSystem(descriptor)),
            call::SYNC => Self::Sync(SyncTarget::All),
            call::MSYNC => Self::Sync(SyncTarget::Mapping(first..first.saturating_add(second))),
            call::FTRUNCATE => Self::Resize(descriptor, Resize::To(second)),
            call::FALLOCATE => {
                let range = third..third.saturating_add(fourth);
                Self::Resize(descriptor, Resize::of_allocation(call.int(1), range))
            }
            call::IOCTL => Self::Resize(descriptor, Resize::Extents),
            call::MMAP => Self::Map {
                descriptor: call.int(4),
                is_writable: call.int(2) & libc::PROT_WRITE != 0,
            },
            call::MPROTECT => Self::Unprotect(first..first.saturating_add(second)),
            _ => return Self::of_paths(call),
        })
    }

    fn of_paths(call: &Call) -> Option<Self> {
        let path = |index: usize| PathArgument {
            folder: AT_FDCWD,
            address: call.arguments[index],
            is_in_root: false,
        };
        let path_at = |index: usize| PathArgument {
            folder: call.int(index),
            ..path(index + 1)
        };
        let open = |path, flags| Self::Open { path, flags };
        let link = |from, to| Self::Link { from, to };
        let rename = |from, to, flags: i32| Self::Rename {
            from,
            to,
            flags: RenameFlags::from_bits_retain(flags.cast_unsigned()),
        };
        Some(match call.number {
            call::TRUNCATE => Self::Truncate(path(0), call.arguments[1]),
            call::OPEN => open(path(0), call.int(1)),
            call::CREAT => open(path(0), O_CREAT | O_TRUNC),
            call::OPENAT => open(path_at(0), call.int(2)),
            call::MKDIR => Self::Create(path(0)),
            call::MKDIRAT => Self::Create(path_at(0)),
            call::LINK => link(path(0), path(1)),
            call::LINKAT => link(path_at(0), path_at(2)),
            call::SYMLINK => Self::Create(path(1)),
            call::SYMLINKAT => Self::Create(path_at(1)),
            call::RENAME => rename(path(0), path(1), 0),
            call::RENAMEAT => rename(path_at(0), path_at(2), 0),
            call::RENAMEAT2 => rename(path_at(0), path_at(2), call.int(4)),
            call::UNLINK | call::RMDIR => Self::Delete(path(0)),
            call::UNLINKAT => Self::Delete(path_at(0)),
            _ => return None,
        })
    }
}

impl Resize {
    fn of_allocation(mode: i32, range: Range<u64>) -> Self {
        if mode & (FALLOC_FL_COLLAPSE_RANGE | FALLOC_FL_INSERT_RANGE) != 0 {
            Self::Extents
        } else if mode & (FALLOC_FL_PUNCH_HOLE | FALLOC_FL_ZERO_RANGE) != 0 {
            Self::Zero(range)
        } else {
            let keeps_size = mode & FALLOC_FL_KEEP_SIZE != 0;
            Self::Allocate {
                bytes: range.end - range.start,
                size: if keeps_size { 0 } else { range.end },
            }
        }
    }

    /// The space that a file of this `size` may need for it.
    pub(super) fn growth(&self, size: u64) -> u64 {
        match self {
            Self::Allocate { bytes, .. } => *bytes,
            _ => self.new_size().unwrap_or(0).saturating_sub(size),
        }
    }

    /// `None` if the call does not name it.
    pub(super) fn new_size(&self) -> Option<u64> {
        match self {
            Self::To(size) => Some(*size),
            Self::Open => Some(0),
            _ => None,
        }
    }
}

impl Write {
    /// Its effect on a file of this `size`. Nothing for a write that the kernel will refuse, or an empty one.
    pub(super) fn inspect(&self, tracee: Tracee, size: u64) -> io::Result<Option<Effect>> {
        let Some((position, mode)) = position_and_mode(tracee, self.descriptor)? else {
            return Ok(None);
        };
        // On Linux, `O_APPEND` overrides the offset of `pwrite` too.
        let appends =
            mode & O_APPEND != 0 && self.flags & RWF_NOAPPEND == 0 || self.flags & RWF_APPEND != 0;
        let start = match self.offset {
            _ if appends => size,
            Offset::Position => position,
            Offset::Given(offset) => offset,
            Offset::Stored(address) => tracee.read_words(address, 1)?.map_or(u64::MAX, |it| it[0]),
        };
        let range = start..start.saturating_add(self.length.bytes(tracee)?);
        let effect = Effect {
            // `O_SYNC` includes the bit of `O_DSYNC`.
            is_synchronous: mode & O_DSYNC != 0 || self.flags & (RWF_DSYNC | RWF_SYNC) != 0,
            is_direct: mode & O_DIRECT != 0,
            positioned_by: matches!(self.offset, Offset::Position).then_some(self.descriptor),
            appends,
            range,
        };
        Ok(Some(effect).filter(|it| mode & O_ACCMODE != O_RDONLY && !it.range.is_empty()))
    }
}

impl Effect {
    /// Where the write can have gone, in a file that now has this `size`. Those of other threads may have come first.
    pub(super) fn range_after(&self, tracee: Tracee, size: u64) -> io::Result<Range<u64>> {
        let end = match self.positioned_by {
            _ if self.appends => size,
            Some(descriptor) => position_and_mode(tracee, descriptor)?.map_or(size, |it| it.0),
            None => 0,
        };
        Ok(self.range.start..self.range.end.max(end))
    }
}

/// Whether the kernel accepts a sync through this descriptor.
pub(super) fn can_sync(tracee: Tracee, descriptor: i32) -> io::Result<bool> {
    Ok(position_and_mode(tracee, descriptor)?.is_some_and(|(_, mode)| mode & libc::O_PATH == 0))
}

fn position_and_mode(tracee: Tracee, descriptor: i32) -> io::Result<Option<(u64, i32)>> {
    let Some(info) = tracee.descriptor_info(descriptor)? else {
        return Ok(None);
    };
    let position = field(&info, "pos").and_then(|position| position.parse().ok());
    let mode = field(&info, "flags").and_then(|mode| i32::from_str_radix(mode, 8).ok());
    let lacking = || io::Error::other("its fdinfo has no position or flags");
    position.zip(mode).map(Some).ok_or_else(lacking)
}

impl Length {
    fn bytes(self, tracee: Tracee) -> io::Result<u64> {
        let (address, count) = match self {
            Self::Bytes(bytes) => return Ok(bytes),
            Self::Buffers { address, count } => (address, usize::try_from(count)),
        };
        let count = count.ok().filter(|&it| it <= BUFFERS_MAX).unwrap_or(0);
        let buffers = tracee.read_words(address, 2 * count)?.unwrap_or_default();
        let lengths = buffers.into_iter().skip(1).step_by(2);
        Ok(lengths.fold(0, u64::saturating_add))
    }
}
