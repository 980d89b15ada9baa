//! The token for decisions on a node whose settings have no `operator_token`.
//!
//! The address of a client proves nothing, since a proxy on the same machine makes every client
//! local. So the node writes a random token into its storage folder, where only its own user can
//! read it. `GET /info` names that folder, which is how the command finds the token.

use std::{
    fs::{self, File},
    io::{self, Read as _, Write as _},
    os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _},
    path::{self, Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

const FILE_NAME: &str = "operator-token";
const RANDOM_BYTES: usize = 32;
/// A token is written in hexadecimal digits.
const TOKEN_LENGTH: usize = 2 * RANDOM_BYTES;

/// Where a node keeps the token that it has generated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TokenFile {
    /// The absolute path of the storage folder.
    folder: String,
    /// The hash of the token. Without it, a node on another machine that has the same storage path
    /// would be sent the token of a local node.
    sha256: String,
}

impl TokenFile {
    /// Returns the token in `folder`, or writes a new one if it is missing or not private.
    pub(super) fn open_or_create(folder: &Path) -> io::Result<(Self, String)> {
        let path = folder.join(FILE_NAME);
        let is_private = fs::symlink_metadata(&path)
            .is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o777 == 0o600);
        let token = match is_private.then(|| read(&path)) {
            // A kill or a full disk may have cut it short.
            Some(Ok(token)) if token.len() == TOKEN_LENGTH => token,
            _ => create(&path)?,
        };
        let file = Self {
            folder: path::absolute(folder)?.to_string_lossy().into_owned(),
            sha256: hex::encode(Sha256::digest(&token)),
        };
        Ok((file, token))
    }

    pub(crate) fn path(&self) -> PathBuf {
        Path::new(&self.folder).join(FILE_NAME)
    }

    /// Reads the token, provided that it belongs to the node that has described this file.
    pub(crate) fn read(&self) -> io::Result<String> {
        let token = read(&self.path())?;
        if hex::encode(Sha256::digest(&token)) != self.sha256 {
            return Err(io::Error::other("the file belongs to another node"));
        }
        Ok(token)
    }
}

fn read(path: &Path) -> io::Result<String> {
    io::read_to_string(File::open(path)?.take(TOKEN_LENGTH as u64))
}

fn create(path: &Path) -> io::Result<String> {
    let mut bytes = [0; RANDOM_BYTES];
    getrandom::fill(&mut bytes).map_err(io::Error::other)?;
    let token = hex::encode(bytes);
    // Someone may have the old file open, so the token goes into a new one.
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let mut file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path)?;
    file.write_all(token.as_bytes())?;
    Ok(token)
}
