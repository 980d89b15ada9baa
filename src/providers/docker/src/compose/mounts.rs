//! Files and folders of this machine that a Compose project mounts. A copy of the project writes to its own copies of them.
//!
//! The engine makes the copies in a volume. So they keep their owners, and the teardown can remove what a service wrote as root.

use std::{
    collections::{BTreeSet, HashMap},
    fs,
    path::{Path, PathBuf},
};

use bollard::{
    Docker,
    errors::Error,
    models::{Mount, MountType, VolumeCreateRequest},
};
use serde_json::{Value, json};

use super::isolation::{entries, items_mut, objects_mut};
use crate::{
    files::{copy, create_folder, idle_body},
    image,
};

/// Folders whose contents are not data. They stay shared, and are read-only.
const SYSTEM: [&str; 7] = [
    "/dev",
    "/proc",
    "/run",
    "/sys",
    "/var/lib/docker",
    "/var/log",
    "/var/run",
];

/// The limit of one copy, in which each file counts with at least one block.
const COPY_BYTES_MAX: u64 = 1 << 30;
const BLOCK_BYTES: u64 = 4 << 10;

/// The path on this machine of a bind mount, without links.
fn source(mount: &Value) -> Option<PathBuf> {
    let path = mount["source"]
        .as_str()
        .filter(|_| mount["type"] == "bind")?;
    // The model has each `$` twice.
    let path = PathBuf::from(path.replace("$$", "$"));
    let mut existing = path.ancestors();
    let resolved = existing.find_map(|it| Some((it.canonicalize().ok()?, it)));
    let (resolved, folder) = resolved?;
    let rest = path.strip_prefix(folder).ok()?;
    Some(resolved.components().chain(rest.components()).collect())
}

/// The source of a mount through which the original could be changed: it is writable, or Compose would create it.
fn copied(mount: &Value) -> Option<PathBuf> {
    let source = source(mount)?;
    let is_system = source.parent().is_none() || SYSTEM.iter().any(|it| source.starts_with(it));
    let is_data = source.is_dir() || source.is_file();
    let is_written = is_data && !is_system && mount["read_only"] != true;
    (is_written || !source.exists()).then_some(source)
}

/// Why a copy of the project cannot have `mount`.
pub(super) fn obstacle(mount: &Value) -> Option<String> {
    let source = copied(mount)?;
    let shown = source.display();
    if !source.exists() && mount["bind"]["create_host_path"] == false {
        return Some(format!("mounts {shown}, which does not exist"));
    }
    is_too_large(&source).then(|| {
        format!("may write to {shown}, which is too large to copy (over 1 GiB); mount it read-only with `:ro`, or mount a part of it")
    })
}

fn is_too_large(source: &Path) -> bool {
    let (mut paths, mut bytes) = (vec![source.to_owned()], 0);
    while let Some(path) = paths.pop()
        && bytes <= COPY_BYTES_MAX
    {
        let Ok(metadata) = path.symlink_metadata() else {
            continue;
        };
        bytes += metadata.len().max(BLOCK_BYTES);
        if metadata.is_dir() {
            let entries = fs::read_dir(path).into_iter().flatten().flatten();
            paths.extend(entries.map(|entry| entry.path()));
        }
    }
    bytes > COPY_BYTES_MAX
}

/// Copies the writable sources of `model`, and makes it mount the copies. All resources get `labels`.
pub(super) async fn replace(
    docker: &Docker,
    project: &str,
    labels: &HashMap<String, String>,
    model: &mut Value,
) -> Result<(), Error> {
    let services = entries(model, "services");
    let mounts = services.filter_map(|(_, service)| service["volumes"].as_array());
    let sources: BTreeSet<PathBuf> = mounts.flatten().filter_map(copied).collect();
    // Mounts within another one share its copy, as they share the original.
    let is_root = |path: &&PathBuf| !path.ancestors().skip(1).any(|it| sources.contains(it));
    let roots: Vec<&PathBuf> = sources.iter().filter(is_root).collect();
    let mut volume = PathBuf::new();
    if !roots.is_empty() {
        volume = copy_to_volume(docker, project, labels, &roots).await?;
    }
    for service in objects_mut(model, "services") {
        for mount in items_mut(service, "volumes") {
            let Some(source) = source(&mount.clone().into()) else {
                continue;
            };
            let copy = roots.iter().enumerate().find_map(|(number, root)| {
                let rest = source
                    .strip_prefix(root)
                    .and(source.strip_prefix(folder_of(root)))
                    .ok()?
                    .components();
                let copy = volume.join(number.to_string());
                Some(copy.components().chain(rest).collect::<PathBuf>())
            });
            let is_data = source.is_dir() || source.is_file() || !source.exists();
            let Some(copy) = copy.filter(|_| is_data) else {
                mount.insert("read_only".to_owned(), json!(true));
                continue;
            };
            let copy = copy.display().to_string().replace('$', "$$");
            mount.insert("source".to_owned(), json!(copy));
            let options = mount.entry("bind").or_insert_with(|| json!({}));
            options["create_host_path"] = json!(true);
        }
    }
    Ok(())
}

/// The source itself, or the folder of a file: Podman cannot read a file that is a mount point.
fn folder_of(source: &Path) -> &Path {
    source
        .parent()
        .filter(|_| source.is_file())
        .unwrap_or(source)
}

/// Returns the folder of the volume, which has a folder with the number of each source. The engine creates missing ones when a service starts.
async fn copy_to_volume(
    docker: &Docker,
    project: &str,
    labels: &HashMap<String, String>,
    sources: &[&PathBuf],
) -> Result<PathBuf, Error> {
    const MOUNTS: &str = "/mounts";
    let name = format!("{project}_trellis-mounts");
    let request = VolumeCreateRequest {
        name: Some(name.clone()),
        labels: Some(labels.clone()),
        ..VolumeCreateRequest::default()
    };
    let volume = docker.create_volume(request).await?;
    import_empty_image(docker, &name, labels).await?;
    let idle = async |mounts| {
        let body = idle_body(Some(name.clone()), labels.clone(), mounts);
        docker.create_container(None, body).await.map(|it| it.id)
    };
    let mount = |typ, source: String, target: String| Mount {
        read_only: Some(typ == MountType::BIND),
        typ: Some(typ),
        source: Some(source),
        target: Some(target),
        ..Mount::default()
    };
    let existing = sources.iter().enumerate().filter(|(_, it)| it.exists());
    let existing: Vec<(usize, &&PathBuf)> = existing.collect();
    let originals = existing.iter().map(|(number, source)| {
        let folder = folder_of(source).display().to_string();
        mount(MountType::BIND, folder, format!("{MOUNTS}/{number}"))
    });
    let originals = originals.collect();
    // Two containers, because the engine locks one while it reads its files.
    let from = idle(originals).await?;
    let to = idle(vec![mount(MountType::VOLUME, name.clone(), MOUNTS.into())]).await?;
    for (number, source) in existing {
        let number = number.to_string();
        if let Some(file) = source.file_name().filter(|_| source.is_file()) {
            create_folder(docker, &to, MOUNTS, &number).await?;
            let folder = format!("{MOUNTS}/{number}");
            copy(docker, (&from, &to), &folder, &file.to_string_lossy()).await?;
        } else {
            copy(docker, (&from, &to), MOUNTS, &number).await?;
        }
    }
    Ok(volume.mountpoint.into())
}

async fn import_empty_image(
    docker: &Docker,
    name: &str,
    labels: &HashMap<String, String>,
) -> Result<(), Error> {
    let labels = labels.iter().map(|(name, value)| format!("{name}={value}"));
    let change = format!("LABEL {}", readable::joined(labels, " "));
    let empty = tar::Builder::new(Vec::new()).into_inner()?;
    image::import(docker, name, None, change, empty).await
}
