//! Uploads configuration files to containers, and copies data between them.

use std::{io, path::Path};

use bollard::{
    Docker, body_full, body_try_stream,
    errors::Error,
    query_parameters::{DownloadFromContainerOptions, UploadToContainerOptions},
};
use futures::TryStreamExt as _;
use trellis_bootstrap::ArtifactFile;

/// The folders of a node inside its container.
pub(crate) const HOME: &str = "/trellis";
pub(crate) const CONFIG: &str = "/trellis/config";
pub(crate) const DATA: &str = "/trellis/data";

/// The user and group that run the program of an image.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Owner {
    uid: u64,
    gid: u64,
}

impl Owner {
    /// The user of a container, specified by its image as `1000`, `1000:1000` or `postgres`. Names are resolved with `/etc/passwd` of the container.
    pub(crate) async fn of(docker: &Docker, container: &str) -> Result<Self, Error> {
        let seen = docker.inspect_container(container, None).await?;
        let user = seen.config.and_then(|config| config.user);
        let user = user.unwrap_or_default();
        let (user, group) = user.split_once(':').unwrap_or((&user, ""));
        let gid = group.parse().ok();
        if user.is_empty() {
            return Ok(Self::default());
        }
        if let Ok(uid) = user.parse() {
            let gid = gid.unwrap_or_default();
            return Ok(Self { uid, gid });
        }
        let users = read(docker, container, "/etc/passwd").await?;
        let found = users.lines().find_map(|line| in_passwd(line, user));
        let found = found.unwrap_or_default();
        let gid = gid.unwrap_or(found.gid);
        Ok(Self { gid, ..found })
    }
}

fn in_passwd(line: &str, user: &str) -> Option<Owner> {
    let mut fields = line.split(':');
    let is_it = fields.next() == Some(user);
    let (uid, gid) = (fields.nth(1)?.parse().ok()?, fields.next()?.parse().ok()?);
    is_it.then_some(Owner { uid, gid })
}

/// Reads a file of a container.
async fn read(docker: &Docker, container: &str, path: &str) -> Result<String, Error> {
    let options = DownloadFromContainerOptions {
        path: path.to_owned(),
    };
    let archive = docker.download_from_container(container, Some(options));
    let archive = archive.try_collect::<Vec<_>>().await?.concat();
    let mut text = String::new();
    for file in tar::Archive::new(archive.as_slice()).entries()? {
        io::Read::read_to_string(&mut file?, &mut text)?;
    }
    Ok(text)
}

/// Writes the artifacts to the configuration folder, and makes `owner` the owner of all folders.
pub(crate) async fn upload(
    docker: &Docker,
    container: &str,
    artifacts: &[ArtifactFile],
    owner: Owner,
) -> Result<(), Error> {
    let archive = archive(artifacts, owner)?;
    let options = UploadToContainerOptions {
        path: "/".to_owned(),
        ..UploadToContainerOptions::default()
    };
    docker
        .upload_to_container(container, Some(options), body_full(archive.into()))
        .await
}

/// Copies the data folder between stopped containers.
pub(crate) async fn copy_data(docker: &Docker, from: &str, to: &str) -> Result<(), Error> {
    let source = DownloadFromContainerOptions {
        path: DATA.to_owned(),
    };
    let target = UploadToContainerOptions {
        path: HOME.to_owned(),
        ..UploadToContainerOptions::default()
    };
    let data = docker.download_from_container(from, Some(source));
    let data = body_try_stream(data.map_err(io::Error::other));
    docker.upload_to_container(to, Some(target), data).await
}

fn archive(artifacts: &[ArtifactFile], owner: Owner) -> io::Result<Vec<u8>> {
    let mut archive = tar::Builder::new(Vec::new());
    let header = |mode: u32, size: usize| {
        let mut header = tar::Header::new_gnu();
        header.set_mode(mode);
        header.set_uid(owner.uid);
        header.set_gid(owner.gid);
        header.set_size(size as u64);
        header
    };
    for folder in [HOME, CONFIG, DATA] {
        let mut header = header(0o755, 0);
        header.set_entry_type(tar::EntryType::Directory);
        archive.append_data(&mut header, inside(folder), io::empty())?;
    }
    for artifact in artifacts {
        let path = artifact.relative_path().unwrap_or_default();
        let mut header = header(artifact.mode.bits(), artifact.content.len());
        archive.append_data(&mut header, inside(CONFIG).join(path), &*artifact.content)?;
    }
    archive.into_inner()
}

/// Paths in an archive are relative to the root.
fn inside(path: &str) -> &Path {
    Path::new(path.trim_start_matches('/'))
}
