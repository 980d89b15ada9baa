//! Gives a process mounts of its own, without root.

use std::{ffi::CStr, io};

use rustix::{
    fs::{Mode, OFlags, open},
    mount::{MountPropagationFlags, mount_change},
    process::{getegid, geteuid},
    thread::{UnshareFlags, unshare_unsafe},
};

/// What a process needs to get a mount namespace. Preparing it allocates, and entering it does not.
pub struct OwnMounts {
    user_map: String,
    group_map: String,
}

impl Default for OwnMounts {
    fn default() -> Self {
        // The process keeps its user, since some programs refuse to run as root.
        Self {
            user_map: format!("{0} {0} 1", geteuid().as_raw()),
            group_map: format!("{0} {0} 1", getegid().as_raw()),
        }
    }
}

impl OwnMounts {
    /// Moves this process, which must have one thread, into a new namespace. Returns whether that has needed a user namespace too.
    pub fn enter(&self) -> io::Result<bool> {
        // In a user namespace, root could no longer change its user or write the files of others.
        let needs_user = !geteuid().is_root() || unshare(UnshareFlags::NEWNS).is_err();
        if needs_user {
            unshare(UnshareFlags::NEWUSER | UnshareFlags::NEWNS)?;
            write(c"/proc/self/setgroups", "deny")?;
            write(c"/proc/self/uid_map", &self.user_map)?;
            write(c"/proc/self/gid_map", &self.group_map)?;
        }
        // Later mounts must not appear on the host.
        mount_change(
            c"/",
            MountPropagationFlags::DOWNSTREAM | MountPropagationFlags::REC,
        )?;
        Ok(needs_user)
    }
}

pub(crate) fn unshare(kinds: UnshareFlags) -> io::Result<()> {
    #[expect(unsafe_code, reason = "rustix has no safe function for namespaces")]
    // SAFETY: only unsharing the table of descriptors is unsafe, and no caller asks for that.
    Ok(unsafe { unshare_unsafe(kinds) }?)
}

fn write(file: &CStr, text: &str) -> io::Result<()> {
    let file = open(file, OFlags::WRONLY | OFlags::CLOEXEC, Mode::empty())?;
    Ok(rustix::io::write(file, text.as_bytes()).map(drop)?)
}
