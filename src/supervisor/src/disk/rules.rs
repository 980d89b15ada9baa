//! The effect of each file operation on the undo log.

use std::io;

use super::{
    Disk, Entered, Pending, SyncCall,
    files::{Found, Inode, PathArgument},
    operation::{SyncTarget, Write},
};
use crate::{abi::Register, tracee::Tracee};

impl Disk {
    pub(super) fn write(&mut self, tracee: Tracee, write: &Write) -> io::Result<()> {
        let Some(inode) = self.track(tracee, write.descriptor)? else {
            return Ok(());
        };
        self.writes += 1;
        if self.log.is_exempt(inode.id) {
            return Ok(());
        }
        match write.inspect(tracee)? {
            Some(effect) if effect.is_durable => self.log.exempt(inode.id),
            Some(effect) => self.log.before_write(inode, effect.overwritten)?,
            None => {}
        }
        Ok(())
    }

    /// Adds the file behind a descriptor to the log, if it is in the data folder.
    fn track(&mut self, tracee: Tracee, descriptor: i32) -> io::Result<Option<Inode>> {
        let link = tracee.descriptor(descriptor);
        // This one call dismisses sockets and pipes.
        let Some(inode) = Inode::at(&link)?.filter(Inode::is_named_file) else {
            return Ok(None);
        };
        if self.log.contains(inode.id) {
            return Ok(Some(inode));
        }
        let Some(name) = self.folder.name_of(tracee, &link)? else {
            return Ok(None);
        };
        Ok(self.log.add(inode.id, &link, name)?.then_some(inode))
    }

    pub(super) fn sync(
        &mut self,
        tracee: Tracee,
        target: SyncTarget,
        hold: bool,
    ) -> io::Result<Entered> {
        let file = match target {
            SyncTarget::File(descriptor) => match Inode::at(&tracee.descriptor(descriptor))? {
                Some(inode) => Some(inode.id),
                None => return Ok(Entered::Done),
            },
            _ => None,
        };
        let can_fail = !matches!(target, SyncTarget::All);
        let sync = SyncCall { file, can_fail };
        if hold
            && (file.is_some_and(|file| self.log.contains(file)) || self.covers(tracee, target)?)
        {
            return Ok(Entered::Sync(sync));
        }
        self.commit(sync);
        Ok(Entered::Done)
    }

    /// Whether a sync waits for the data folder's disk.
    fn covers(&mut self, tracee: Tracee, target: SyncTarget) -> io::Result<bool> {
        match target {
            SyncTarget::File(descriptor) | SyncTarget::FileSystem(descriptor) => {
                let name = self
                    .folder
                    .name_of(tracee, &tracee.descriptor(descriptor))?;
                Ok(name.is_some())
            }
            SyncTarget::Mapping { address, waits } => {
                Ok(waits && self.folder.is_mapped_at(tracee, address)?)
            }
            SyncTarget::All => Ok(true),
        }
    }

    pub(super) fn change(
        &mut self,
        tracee: Tracee,
        descriptor: i32,
        is_write: bool,
    ) -> io::Result<Option<Pending>> {
        let Some(inode) = self.track(tracee, descriptor)? else {
            return Ok(None);
        };
        self.writes += u64::from(is_write);
        self.log.sync(inode.id);
        Ok(Some(Pending::Sync(inode.id)))
    }

    pub(super) fn truncate(
        &mut self,
        tracee: Tracee,
        path: PathArgument,
    ) -> io::Result<Option<Pending>> {
        let found = path.follow(tracee)?;
        self.sync_found(found);
        Ok(found.id().map(Pending::Sync))
    }

    pub(super) fn open_truncating(
        &mut self,
        tracee: Tracee,
        path: PathArgument,
    ) -> io::Result<Pending> {
        let had_contents = match path.follow(tracee)? {
            Found::Inode(inode) => {
                // The exit is not seen if the node is killed.
                self.log.sync(inode.id);
                inode.size > 0
            }
            Found::Nothing => false,
            Found::Unknown => true,
        };
        Ok(Pending::Truncation { had_contents })
    }

    pub(super) fn truncated(&mut self, tracee: Tracee, had_contents: bool) -> io::Result<()> {
        if let Ok(descriptor) = tracee.registers()?[Register::Result].try_into()
            && let Some(inode) = self.track(tracee, descriptor)?
        {
            self.log.sync(inode.id);
            if had_contents {
                self.log.keep_until_sync(inode.id);
            }
        }
        Ok(())
    }

    pub(super) fn rename(
        &mut self,
        tracee: Tracee,
        from: PathArgument,
        to: PathArgument,
        exchange: bool,
    ) -> io::Result<Option<Pending>> {
        if self.log.is_empty() {
            return Ok(None);
        }
        let (source, target) = (from.find(tracee)?, to.find(tracee)?);
        if !matches!(target, Found::Nothing) {
            self.sync_found(source);
        }
        if exchange {
            self.sync_found(target);
        }
        Ok(Some(Pending::Names([source.id(), target.id()])))
    }

    pub(super) fn unlink(
        &mut self,
        tracee: Tracee,
        path: PathArgument,
    ) -> io::Result<Option<Pending>> {
        if self.log.is_empty() {
            return Ok(None);
        }
        let file = path
            .find(tracee)?
            .id()
            .filter(|&file| self.log.contains(file));
        Ok(file.map(|file| Pending::Names([Some(file), None])))
    }

    pub(super) fn map(&mut self, tracee: Tracee, descriptor: i32) -> io::Result<()> {
        let link = tracee.descriptor(descriptor);
        if Inode::at(&link)?.is_some_and(|inode| inode.is_named_file()) {
            self.mapped.extend(self.folder.name_of(tracee, &link)?);
        }
        Ok(())
    }

    fn sync_found(&mut self, found: Found) {
        match found {
            Found::Inode(inode) => self.log.sync(inode.id),
            Found::Unknown => self.log.sync_all(),
            Found::Nothing => {}
        }
    }
}
