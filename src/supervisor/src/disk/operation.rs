//! Decodes system calls into file operations.

use std::{io, ops::Range};

use libc::{
    AT_FDCWD, O_ACCMODE, O_APPEND, O_DIRECT, O_DSYNC, O_RDONLY, RWF_APPEND, RWF_DSYNC, RWF_SYNC,
};

use super::files::PathArgument;
use crate::{
    abi::{Call, call},
    tracee::{Tracee, field},
};

const RWF_NOAPPEND: i32 = 0x20;
/// The kernel refuses more buffers in one write.
const BUFFERS_MAX: usize = 1024;

/// A call that may change a file or make it durable. Numbers are descriptors.
#[derive(Debug)]
pub(crate) enum Operation {
    Write(Write),
    Sync(SyncTarget),
    Resize(i32),
    /// A copy whose data does not pass through the process.
    CopyInto(i32),
    Truncate(PathArgument),
    OpenTruncating(PathArgument),
    Rename {
        from: PathArgument,
        to: PathArgument,
        exchange: bool,
    },
    Unlink(PathArgument),
    /// A shared, writable mapping.
    Map(i32),
    /// Any call of a 32-bit interface.
    Foreign,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum SyncTarget {
    File(i32),
    FileSystem(i32),
    Mapping { address: u64, waits: bool },
    All,
}

#[derive(Debug)]
pub(crate) struct Write {
    pub(super) descriptor: i32,
    /// Nothing stands for the descriptor's position.
    offset: Option<u64>,
    length: Length,
    /// The `RWF_` flags.
    flags: i32,
}

#[derive(Debug, Clone, Copy)]
enum Length {
    Bytes(u64),
    Buffers { address: u64, count: u64 },
}

/// What a write is about to do.
#[derive(Debug)]
pub(super) struct Effect {
    pub(super) is_durable: bool,
    /// Empty for an append.
    pub(super) overwritten: Range<u64>,
}

impl Operation {
    /// Relies on the filter for the conditions on flags and `ioctl` requests.
    pub(crate) fn of(call: &Call) -> Option<Self> {
        let [_, second, third, fourth, ..] = call.arguments;
        let descriptor = call.int(0);
        let write = |offset, length, flags| {
            Self::Write(Write {
                descriptor,
                offset,
                length,
                flags,
            })
        };
        let (bytes, buffers) = (
            Length::Bytes(third),
            Length::Buffers {
                address: second,
                count: third,
            },
        );
        let path = |index: usize| PathArgument {
            folder: AT_FDCWD,
            address: call.arguments[index],
        };
        let path_at = |index: usize| PathArgument {
            folder: call.int(index),
            ..path(index + 1)
        };
        let rename = |from, to, exchange| Self::Rename { from, to, exchange };
        Some(match call.number {
            _ if !call.is_native => Self::Foreign,
            call::WRITE => write(None, bytes, 0),
            call::PWRITE => write(Some(fourth), bytes, 0),
            call::WRITEV => write(None, buffers, 0),
            call::PWRITEV => write(Some(fourth), buffers, 0),
            call::PWRITEV2 => write((fourth != u64::MAX).then_some(fourth), buffers, call.int(5)),
            call::FSYNC | call::FDATASYNC => Self::Sync(SyncTarget::File(descriptor)),
            call::SYNCFS => Self::Sync(SyncTarget::FileSystem(descriptor)),
            call::SYNC => Self::Sync(SyncTarget::All),
            call::MSYNC => Self::Sync(SyncTarget::Mapping {
                address: call.arguments[0],
                waits: call.int(2) & libc::MS_SYNC != 0,
            }),
            call::FTRUNCATE | call::FALLOCATE => Self::Resize(descriptor),
            call::SENDFILE | call::IOCTL => Self::CopyInto(descriptor),
            call::COPY_FILE_RANGE | call::SPLICE => Self::CopyInto(call.int(2)),
            call::TRUNCATE => Self::Truncate(path(0)),
            call::OPEN | call::CREAT => Self::OpenTruncating(path(0)),
            call::OPENAT => Self::OpenTruncating(path_at(0)),
            call::RENAME => rename(path(0), path(1), false),
            call::RENAMEAT => rename(path_at(0), path_at(2), false),
            call::RENAMEAT2 => {
                let exchange = call.int(4).cast_unsigned() & libc::RENAME_EXCHANGE != 0;
                rename(path_at(0), path_at(2), exchange)
            }
            call::UNLINK => Self::Unlink(path(0)),
            call::UNLINKAT => Self::Unlink(path_at(0)),
            call::MMAP => Self::Map(call.int(4)),
            _ => return None,
        })
    }
}

impl Write {
    /// Returns nothing for a write that the kernel will refuse.
    pub(super) fn inspect(&self, tracee: Tracee) -> io::Result<Option<Effect>> {
        let Some(info) = tracee.descriptor_info(self.descriptor)? else {
            return Ok(None);
        };
        let position = field(&info, "pos").and_then(|position| position.parse().ok());
        let mode = field(&info, "flags").and_then(|mode| i32::from_str_radix(mode, 8).ok());
        let (Some(position), Some(mode)) = (position, mode) else {
            return Err(io::Error::other("its fdinfo has no position or flags"));
        };
        if mode & O_ACCMODE == O_RDONLY {
            return Ok(None);
        }
        // `O_SYNC` includes the bit of `O_DSYNC`.
        let is_durable =
            mode & (O_DSYNC | O_DIRECT) != 0 || self.flags & (RWF_DSYNC | RWF_SYNC) != 0;
        // On Linux, `O_APPEND` overrides the offset of `pwrite` too.
        let appends =
            mode & O_APPEND != 0 && self.flags & RWF_NOAPPEND == 0 || self.flags & RWF_APPEND != 0;
        let start = self.offset.unwrap_or(position);
        let bytes = if appends {
            0
        } else {
            self.length.bytes(tracee)?
        };
        let overwritten = start..start.saturating_add(bytes);
        Ok(Some(Effect {
            is_durable,
            overwritten,
        }))
    }
}

impl Length {
    fn bytes(self, tracee: Tracee) -> io::Result<u64> {
        let (address, count) = match self {
            Self::Bytes(bytes) => return Ok(bytes),
            Self::Buffers { address, count } => (address, usize::try_from(count)),
        };
        let count = count
            .ok()
            .filter(|&count| count <= BUFFERS_MAX)
            .unwrap_or(0);
        let buffers = tracee.read_words(address, 2 * count)?.unwrap_or_default();
        let lengths = buffers.into_iter().skip(1).step_by(2);
        Ok(lengths.fold(0, u64::saturating_add))
    }
}
