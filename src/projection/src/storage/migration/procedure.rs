//! The steps of a migration, in an order that a kill cannot harm.
//!
//! 1. Lock the folder and the old stores.
//! 2. Write the new store into the folder `migration.tmp`, which the next start removes.
//! 3. If the original has the name that the new store needs, link it into the folder `format-N`.
//! 4. Rename the new data file into place. Before this step the folder has the old store, and after it the new one.

use std::{
    fs::{self, File, TryLockError},
    io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use super::{
    Found, MIGRATED_FROM, OWNER_LOCK, check_space, data_files, detect,
    error::{Failed, MigrationError},
    format_1, format_2,
    reader::Reader,
    target::Target,
};
use crate::storage::{DATA_FILE, StorageError, ViewStore};

const SCRATCH: &str = "migration.tmp";

/// Opens the store of a node, after migrating it if it has an earlier format. It blocks.
pub(crate) fn open(target: &Target) -> Result<ViewStore, StorageError> {
    let folder = &target.settings.storage_path;
    let unusable = |source| StorageError::Folder(folder.clone(), source);
    fs::create_dir_all(folder).map_err(unusable)?;
    let _lock = Lock::take(folder, folder)?;
    let format = match detect(folder)? {
        Found::Format1 => Some(1),
        Found::Format2 => Some(2),
        Found::Current | Found::Both => None,
    };
    let scratch = folder.join(SCRATCH);
    if scratch.exists() {
        fs::remove_dir_all(&scratch).map_err(unusable)?;
    }
    if let Some(format) = format {
        let migrated = migrate(target, format, &scratch);
        // Otherwise the next start removes it.
        let _ = fs::remove_dir_all(&scratch);
        migrated.map_err(|error| match error {
            MigrationError::Storage(locked @ StorageError::Locked(_)) => locked,
            error => unusable(io::Error::other(Failed::new(format, error))),
        })?;
    }
    ViewStore::open(folder, target.settings.storage_bytes_max)
}

fn migrate(target: &Target, format: u8, scratch: &Path) -> Result<(), MigrationError> {
    let folder = &target.settings.storage_path;
    let root = folder.join(DATA_FILE);
    let mut files = data_files(folder).map_err(MigrationError::file(folder))?;
    files.retain(|file| format == 1 || *file == root);
    let _owners = lock_owners(&files)?;
    fs::create_dir(scratch).map_err(MigrationError::file(scratch))?;
    let readers = files.iter().enumerate();
    let readers = readers.map(|(index, file)| Reader::open(file, &scratch.join(index.to_string())));
    let readers = readers.collect::<Result<Vec<_>, _>>()?;
    tracing::info!(folder = %folder.display(), format, "migrating the store");

    check_space(scratch)?;
    let store = ViewStore::open(scratch, target.settings.storage_bytes_max)?;
    if format == 1 {
        format_1::migrate(&readers, target, &store)?;
    } else {
        format_2::migrate(&readers[0], &store)?;
    }
    let marker = (MIGRATED_FROM.to_vec(), Some(format.to_string().into()));
    store.write(store.tables.meta, &[marker])?;
    drop(store);

    let replaces = files.contains(&root);
    let kept = replaces.then(|| keep(&root, format, scratch)).transpose()?;
    // A node of e283cb3 does not know the locks above, and may have created a store meanwhile.
    if !replaces && fs::metadata(&root).is_ok_and(|file| file.len() > 0) {
        return Err(StorageError::Locked(folder.clone()).into());
    }
    fs::rename(scratch.join(DATA_FILE), &root).map_err(MigrationError::file(&root))?;
    // The new store is in place, so this is not a failed migration.
    if let Err(error) = sync(folder) {
        tracing::warn!(%error, "cannot sync the folder of the migrated store");
    }
    let original = kept.as_deref().unwrap_or(folder).display();
    tracing::info!(format, %original, "migrated the store; the original is kept");
    Ok(())
}

/// Takes the locks that a node of 9009a13 holds while it runs.
fn lock_owners(files: &[PathBuf]) -> Result<Vec<Lock>, StorageError> {
    let mut folders: Vec<_> = files.iter().filter_map(|file| file.parent()).collect();
    folders.dedup();
    folders.retain(|folder| folder.join(OWNER_LOCK).exists());
    let locks = folders.into_iter();
    locks
        .map(|folder| Lock::take(&folder.join(OWNER_LOCK), folder))
        .collect()
}

/// Gives `file` a second name in a folder `format-N`, and returns that. Never replaces another file.
fn keep(file: &Path, format: u8, scratch: &Path) -> Result<PathBuf, MigrationError> {
    let identity = |file: &Path| fs::metadata(file).map(|it| (it.dev(), it.ino())).ok();
    let mut folder = file.with_file_name(format!("format-{format}"));
    for number in 2..u32::MAX {
        let found = identity(&folder.join(DATA_FILE));
        if found.is_none() || found == identity(file) {
            break;
        }
        folder.set_file_name(format!("format-{format}.{number}"));
    }
    let kept = folder.join(DATA_FILE);
    let link = || {
        fs::create_dir_all(&folder)?;
        // Some file systems have no hard links.
        if !kept.exists() && fs::hard_link(file, &kept).is_err() {
            let copy = scratch.join("original");
            fs::copy(file, &copy)?;
            sync(&copy)?;
            fs::rename(copy, &kept)?;
        }
        sync(&folder)?;
        sync(folder.parent().expect("it is in the folder of the store"))
    };
    link().map_err(MigrationError::file(&kept))?;
    Ok(kept)
}

fn sync(path: &Path) -> io::Result<()> {
    File::open(path)?.sync_all()
}

/// An advisory lock on a file or a folder, which ends with its process.
struct Lock(File);

impl Lock {
    fn take(path: &Path, store: &Path) -> Result<Self, StorageError> {
        // NFS locks only files that are open for writing.
        let file = File::options()
            .write(true)
            .open(path)
            .or_else(|_| File::open(path));
        let file = file.map_err(|source| StorageError::Folder(path.to_owned(), source))?;
        match file.try_lock() {
            Err(TryLockError::WouldBlock) => Err(StorageError::Locked(store.to_owned())),
            // Without such locks, those of the storage engines still apply.
            Ok(()) | Err(TryLockError::Error(_)) => Ok(Self(file)),
        }
    }
}

impl Drop for Lock {
    fn drop(&mut self) {
        // Closing is not enough: a child that another thread is starting has a copy of the descriptor.
        let _ = self.0.unlock();
    }
}
