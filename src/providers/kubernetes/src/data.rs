//! The data folder of a node: files that are put into it before a start, and copies between claims.

use std::{collections::BTreeMap, io};

use k8s_openapi::{
    ByteString,
    api::core::v1::{Pod, Secret},
};
use serde_json::json;
use trellis_bootstrap::{ArtifactFile, DynError};
use trellis_docker::ContainerProgram;

use crate::{
    api::now,
    cluster::Cluster,
    manifest::{self, DATA, claimed},
    script::{Script, ScriptError},
    tools::Tools,
};

/// Copies the entries, since only the owner of a volume may change its root. `lost+found` belongs to the file system.
const COPY: &str = r#"
cd /from || exit
for entry in * .[!.]* ..?*; do
    [ -e "$entry" ] || [ -L "$entry" ] || continue
    [ "$entry" = lost+found ] || cp -a "./$entry" /to/ || exit
done
"#;

/// The folder with the archives of new files.
const ARCHIVES: &str = "/trellis/new-data";
/// The archive with the modes of the files.
const EXACT: &str = "exact.tar";
/// The archive in which all users can change the files that all can read.
const OPEN: &str = "open.tar";
const READ_BY_ALL: u32 = 0o044;
const WRITTEN_BY_ALL: u32 = 0o222;

/// The saved data of a node.
#[derive(Debug, Clone)]
pub(crate) struct SavedData {
    pub(crate) claim: String,
    /// The image of the node, whose user can read the data.
    pub(crate) program: ContainerProgram,
}

impl Cluster {
    /// Creates the claim `to` with a copy of `data`.
    pub(crate) async fn copy_data(&self, data: &SavedData, to: &str) -> Result<(), DynError> {
        self.create_claim(to).await?;
        let tools = self.tools(&data.program).await;
        let script = Script {
            program: &data.program,
            tools: &tools,
            text: COPY,
            volumes: BTreeMap::from([("/from", claimed(&data.claim)), ("/to", claimed(to))]),
        };
        // The events of both are found by this name.
        let copied = self.run(to, script, None).await;
        copied.map_err(|(ScriptError::Failed(why) | ScriptError::NotRun(why))| {
            let (image, advice) = (&data.program.image, tools.advice());
            format!("cannot copy its data with the image {image}: {why}{advice}").into()
        })
    }
}

/// Adds `files` to the `secret` of `pod`, and an init container that unpacks them as the user of the node.
pub(crate) fn add_files(
    pod: &mut Pod,
    secret: &mut Secret,
    files: &[ArtifactFile],
    program: &ContainerProgram,
    tools: &Tools,
) -> io::Result<()> {
    let contents = secret.data.get_or_insert_default();
    let mut script = format!("archive={EXACT}");
    let mut items = vec![json!({ "key": EXACT, "path": EXACT })];
    contents.insert(EXACT.to_owned(), archive(files, 0)?);
    // An entry point that starts as root may change to any user.
    if program.entrypoint.is_none() {
        script = format!("{script}; if [ -O / ]; then umask 0; archive={OPEN}; fi");
        items.push(json!({ "key": OPEN, "path": OPEN }));
        contents.insert(OPEN.to_owned(), archive(files, WRITTEN_BY_ALL)?);
    }
    let volume = json!({ "secret": { "secretName": secret.metadata.name, "items": items } });
    let mount = manifest::add_volume(pod, "new-data", ARCHIVES, volume);
    let script = format!("{script}; tar -xpof {ARCHIVES}/$archive -C {DATA}");
    let init = manifest::add_init(pod, "data", &tools.shell(&script));
    init.volume_mounts.get_or_insert_default().push(mount);
    Ok(())
}

/// Packs `files`, and adds the mode `bits` to those that all users can read. Folders are left out, so that existing ones keep their modes.
fn archive(files: &[ArtifactFile], bits: u32) -> io::Result<ByteString> {
    let mut archive = tar::Builder::new(Vec::new());
    for file in files {
        let mode = file.mode.bits();
        let is_public = mode & READ_BY_ALL == READ_BY_ALL;
        let mut header = tar::Header::new_gnu();
        header.set_size(file.content.len() as u64);
        header.set_mode(if is_public { mode | bits } else { mode });
        header.set_uid(0);
        header.set_gid(0);
        header.set_mtime(now());
        let path = file.relative_path().unwrap_or_default();
        archive.append_data(&mut header, path, file.content.as_slice())?;
    }
    archive.into_inner().map(ByteString)
}
