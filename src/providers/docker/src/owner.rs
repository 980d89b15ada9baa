//! The user that gets the files of a node, found without running anything in its container.

use std::io::{self, Read as _};

use bollard::{Docker, errors::Error, models::ContainerConfig};
use futures::TryStreamExt as _;

use crate::{
    engine::is_missing,
    files::{HOME, download, first_header, read_head},
};

/// The user and group that run the program of an image.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Owner {
    pub(crate) uid: u64,
    pub(crate) gid: u64,
    /// Whether the container starts as root, so that its program may change to any user.
    pub(crate) may_change: bool,
}

impl Owner {
    /// The user of a container: the `USER` of its image, or else the user that its entry point probably changes to.
    pub(crate) async fn of(docker: &Docker, container: &str) -> Result<Self, Error> {
        let seen = docker.inspect_container(container, None).await?;
        let config = seen.config.unwrap_or_default();
        let user = config.user.as_deref().unwrap_or_default();
        let named = Self::named(docker, container, user).await?;
        if named.uid != 0 {
            return Ok(named);
        }
        let found = Self::of_folders(docker, container, config).await?;
        Ok(Self {
            may_change: true,
            ..found.unwrap_or(named)
        })
    }

    /// Resolves `1000`, `1000:1000` or `postgres:users` as the engine does.
    async fn named(docker: &Docker, container: &str, user: &str) -> Result<Self, Error> {
        let (user, group) = user.split_once(':').unwrap_or((user, ""));
        if user.is_empty() {
            return Ok(Self::default());
        }
        let users = read(docker, container, "/etc/passwd").await?;
        let entry = find(&users, user);
        let number = |fields: Option<&[&str]>, index: usize| fields?.get(index)?.parse().ok();
        let groups = match group {
            "" => String::new(),
            _ => read(docker, container, "/etc/group").await?,
        };
        let uid = user.parse().ok().or(number(entry.as_deref(), 2));
        let gid = (group.parse().ok())
            .or(number(find(&groups, group).as_deref(), 2))
            .or(number(entry.as_deref(), 3));
        Ok(Self {
            uid: uid.unwrap_or_default(),
            gid: gid.unwrap_or_default(),
            may_change: false,
        })
    }

    /// Images whose entry point changes the user, such as those of Redis and PostgreSQL, give that user their `VOLUME` or `WORKDIR`.
    async fn of_folders(
        docker: &Docker,
        container: &str,
        config: ContainerConfig,
    ) -> Result<Option<Self>, Error> {
        let mut folders = config.volumes.unwrap_or_default();
        folders.sort();
        folders.extend(config.working_dir);
        folders.retain(|folder| !["", "/", HOME].contains(&folder.as_str()));
        for folder in folders {
            match Self::of_path(docker, container, &folder).await {
                Ok(Some(owner)) if owner.uid != 0 => return Ok(Some(owner)),
                Err(error) if !is_missing(&error) => return Err(error),
                _ => {}
            }
        }
        Ok(None)
    }

    /// Reads only the first entry of the archive of `path`.
    async fn of_path(docker: &Docker, container: &str, path: &str) -> Result<Option<Self>, Error> {
        let head = read_head(&mut download(docker, container, path)).await?;
        let header = first_header(&head)?;
        Ok(header.as_ref().map(Self::of_header).transpose()?)
    }

    /// The owner of an entry of an archive.
    pub(crate) fn of_header(header: &tar::Header) -> io::Result<Self> {
        Ok(Self {
            uid: header.uid()?,
            gid: header.gid()?,
            may_change: false,
        })
    }
}

/// The fields of the line of `/etc/passwd` or `/etc/group` with this name or number.
fn find<'a>(table: &'a str, name: &str) -> Option<Vec<&'a str>> {
    let mut lines = table.lines().map(|it| it.split(':').collect::<Vec<_>>());
    lines.find(|fields| fields[0] == name || fields.get(2) == Some(&name))
}

/// Reads a file of a container. A missing file is empty.
async fn read(docker: &Docker, container: &str, path: &str) -> Result<String, Error> {
    let archive = match download(docker, container, path).try_concat().await {
        Err(error) if is_missing(&error) => Vec::new(),
        other => other?,
    };
    let mut text = String::new();
    for file in tar::Archive::new(archive.as_slice()).entries()? {
        file?.read_to_string(&mut text)?;
    }
    Ok(text)
}
