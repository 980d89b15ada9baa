//! Uploads files to containers, and copies data between them. The engine does the work, so an image needs no programs for it.

use std::{
    collections::{BTreeSet, HashMap},
    io,
    path::{Path, PathBuf},
};

use bollard::{
    Docker, body_full, body_try_stream,
    errors::Error,
    models::{ContainerCreateBody, HostConfig, Mount, MountType},
    query_parameters::{DownloadFromContainerOptions, UploadToContainerOptions},
};
use futures::{
    StreamExt as _, TryStreamExt as _,
    stream::{self, BoxStream},
};
use trellis_bootstrap::ArtifactFile;

use crate::{engine::is_missing, owner::Owner};

/// The folders of a node inside its container.
pub(crate) const HOME: &str = "/trellis";
pub(crate) const CONFIG: &str = "/trellis/config";
pub(crate) const DATA: &str = "/trellis/data";

type Download = BoxStream<'static, Result<Vec<u8>, Error>>;

/// Writes `artifacts` to the configuration folder, for `owner`.
///
/// Only a new data folder is given to `owner`, because a node may change its owner and mode, and check them at its next start.
pub(crate) async fn upload_config(
    docker: &Docker,
    container: &str,
    artifacts: &[ArtifactFile],
    owner: Owner,
    is_data_new: bool,
) -> Result<(), Error> {
    let mut archive = Archive::new(owner);
    archive.folder(inside(HOME), 0o755)?;
    archive.folder(inside(CONFIG), 0o755)?;
    if is_data_new {
        archive.folder(inside(DATA), data_folder_mode(owner))?;
    }
    for artifact in artifacts {
        let path = inside(CONFIG).join(artifact.relative_path().unwrap_or_default());
        archive.file(&path, artifact.mode.bits(), &artifact.content)?;
    }
    archive.upload(docker, container, "/").await
}

/// Writes `files` to the data folder, so that `owner` can change them. Existing folders keep their owner and mode.
pub(crate) async fn upload_data(
    docker: &Docker,
    container: &str,
    files: &[ArtifactFile],
    owner: Owner,
) -> Result<(), Error> {
    let path_of = |file: &ArtifactFile| PathBuf::from(&file.relative_path().unwrap_or_default());
    let paths: Vec<PathBuf> = files.iter().map(path_of).collect();
    let folders = paths.iter().flat_map(|path| path.ancestors().skip(1));
    let folders: BTreeSet<&Path> = folders.filter(|it| *it != Path::new("")).collect();
    let mut archive = Archive::new(owner);
    for folder in folders {
        let path = format!("{DATA}/{}", folder.display());
        match download(docker, container, &path).try_next().await {
            Err(error) if is_missing(&error) => archive.folder(folder, data_folder_mode(owner))?,
            found => drop(found?),
        }
    }
    for (file, path) in files.iter().zip(&paths) {
        let mode = file.mode.bits();
        // The user is unknown, so all who may read the file may write it.
        let writers = if owner.uid == 0 { mode & 0o044 } else { 0 } >> 1;
        archive.file(path, mode | 0o600 | writers, &file.content)?;
    }
    archive.upload(docker, container, DATA).await
}

fn data_folder_mode(owner: Owner) -> u32 {
    if owner.may_change { 0o777 } else { 0o755 }
}

/// Copies the file or folder `name` in `folder` from one stopped container to another, with its owners and modes. Both must have `folder`.
pub(crate) async fn copy(
    docker: &Docker,
    (from, to): (&str, &str),
    folder: &str,
    name: &str,
) -> Result<(), Error> {
    let path = format!("{folder}/{name}");
    let mut archive = download(docker, from, &path);
    let head = read_head(&mut archive).await?;
    let mut destination = folder;
    // Podman leaves out the name of a mount point.
    if let Some(root) = first_header(&head)?.filter(|it| *it.path_bytes() == *b"/") {
        let mut named = Archive::new(Owner::of_header(&root)?);
        named.folder(name.as_ref(), root.mode()?)?;
        named.upload(docker, to, folder).await?;
        destination = &path;
    }
    let archive = stream::iter([Ok(head)]).chain(archive).map_ok(Into::into);
    let archive = body_try_stream(archive.map_err(io::Error::other));
    docker
        .upload_to_container(to, target(destination), archive)
        .await
}

/// A container that never runs. It only gives access to the files of its mounts.
pub(crate) fn idle_body(
    image: Option<String>,
    labels: HashMap<String, String>,
    mounts: Vec<Mount>,
) -> ContainerCreateBody {
    ContainerCreateBody {
        image,
        entrypoint: Some(vec!["never-run".to_owned()]),
        labels: Some(labels),
        host_config: Some(HostConfig {
            mounts: Some(mounts),
            ..HostConfig::default()
        }),
        ..ContainerCreateBody::default()
    }
}

pub(crate) fn volume_mount(volume: String, target: &str) -> Mount {
    Mount {
        typ: Some(MountType::VOLUME),
        source: Some(volume),
        target: Some(target.to_owned()),
        ..Mount::default()
    }
}

/// Creates the folder `name` in `folder`.
pub(crate) async fn create_folder(
    docker: &Docker,
    container: &str,
    folder: &str,
    name: &str,
) -> Result<(), Error> {
    let mut archive = Archive::new(Owner::default());
    archive.folder(name.as_ref(), 0o755)?;
    archive.upload(docker, container, folder).await
}

/// Reads enough of `archive` for [`first_header`].
pub(crate) async fn read_head(archive: &mut Download) -> Result<Vec<u8>, Error> {
    const HEAD_BYTES: usize = 8 << 10;
    let mut head = Vec::new();
    while head.len() < HEAD_BYTES
        && let Some(part) = archive.try_next().await?
    {
        head.extend(part);
    }
    Ok(head)
}

/// The first entry of an archive, which is the file or folder that was requested.
pub(crate) fn first_header(head: &[u8]) -> io::Result<Option<tar::Header>> {
    let mut archive = tar::Archive::new(head);
    let first = archive.entries()?.next().transpose()?;
    Ok(first.map(|entry| entry.header().clone()))
}

/// The file or folder `path` of a container, as an archive.
pub(crate) fn download(docker: &Docker, container: &str, path: &str) -> Download {
    let path = path.to_owned();
    let options = DownloadFromContainerOptions { path };
    let archive = docker.download_from_container(container, Some(options));
    archive.map_ok(Vec::from).fuse().boxed()
}

#[expect(clippy::unnecessary_wraps, reason = "the client takes an option")]
fn target(path: &str) -> Option<UploadToContainerOptions> {
    Some(UploadToContainerOptions {
        path: path.to_owned(),
        ..UploadToContainerOptions::default()
    })
}

/// Files and folders of one owner.
struct Archive {
    entries: tar::Builder<Vec<u8>>,
    owner: Owner,
}

impl Archive {
    fn new(owner: Owner) -> Self {
        let entries = tar::Builder::new(Vec::new());
        Self { entries, owner }
    }

    fn header(&self, mode: u32, size: usize) -> tar::Header {
        let mut header = tar::Header::new_gnu();
        header.set_mode(mode);
        header.set_uid(self.owner.uid);
        header.set_gid(self.owner.gid);
        header.set_size(size as u64);
        header
    }

    fn folder(&mut self, path: &Path, mode: u32) -> io::Result<()> {
        let mut header = self.header(mode, 0);
        header.set_entry_type(tar::EntryType::Directory);
        self.entries.append_data(&mut header, path, io::empty())
    }

    fn file(&mut self, path: &Path, mode: u32, content: &[u8]) -> io::Result<()> {
        let mut header = self.header(mode, content.len());
        self.entries.append_data(&mut header, path, content)
    }

    async fn upload(self, docker: &Docker, container: &str, path: &str) -> Result<(), Error> {
        let body = body_full(self.entries.into_inner()?.into());
        let uploaded = docker.upload_to_container(container, target(path), body);
        uploaded.await
    }
}

/// Paths in an archive are relative to the root.
fn inside(path: &str) -> &Path {
    Path::new(path.trim_start_matches('/'))
}
