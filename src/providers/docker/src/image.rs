//! Images of applications. For an application without an image, one is built from its program and the required libraries.
//!
//! The tag is the hash of the content, so each version is built once. `trellis clean --images` removes these images.

use std::{
    collections::{BTreeMap, HashMap},
    fs, io,
    path::{Path, PathBuf},
    process::Command,
    time::SystemTime,
};

use bollard::{
    Docker, body_full,
    errors::Error,
    models::ImageInspect,
    query_parameters::{
        CreateImageOptions, InspectImageOptions, ListImagesOptions, RemoveImageOptions,
    },
};
use futures::TryStreamExt as _;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use tokio::sync::{Mutex, OnceCell};
use trellis_bootstrap::{NodeCommand, find_program};

use crate::{
    engine::{connect, explain, is_conflict, is_missing, label_filter},
    files::HOME,
    registry::push,
};

/// The repository of all built images.
const REPOSITORY: &str = "trellis-program";

/// The label of all built images; its value is the program.
const LABEL: &str = "trellis.program";

/// The folders of the program and its libraries.
const PROGRAM: &str = "trellis/bin";
const LIBRARIES: &str = "trellis/lib";
/// A copy of the ELF interpreter among them, with which the program also runs in another image.
const INTERPRETER: &str = "interpreter";

/// A shell and programs that copy files: for users, and for backends that can only run commands in a container.
const TOOLS: [&str; 4] = ["sh", "cp", "head", "tar"];

/// The beginning of a Linux program.
const ELF: &[u8] = b"\x7fELF";

/// The users, for programs that look one up.
const USERS: &str = "root:x:0:0::/trellis:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n";

/// The root certificates, for programs that use TLS.
const CERTIFICATES: &str = "etc/ssl/certs/ca-certificates.crt";

/// The image and the program of a container.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ContainerProgram {
    /// The name of the image.
    pub image: String,
    /// Replaces the entry point of the image.
    pub entrypoint: Option<String>,
    /// Whether the image was built from a program of this machine.
    pub is_built: bool,
}

impl ContainerProgram {
    /// The variables that the image needs.
    pub fn env(&self) -> BTreeMap<String, String> {
        if !self.is_built {
            return BTreeMap::new();
        }
        let env = [
            ("HOME", HOME.to_owned()),
            ("LANG", "C.UTF-8".to_owned()),
            ("LD_LIBRARY_PATH", format!("/{LIBRARIES}")),
            ("RUST_BACKTRACE", "1".to_owned()),
        ];
        env.map(|(name, value)| (name.to_owned(), value)).into()
    }

    /// [`Self::env`] and then the variable of a role, each as `NAME=VALUE`.
    pub(crate) fn env_with(&self, role: String) -> Vec<String> {
        let env = self.env().into_iter();
        let env = env.map(|(name, value)| format!("{name}={value}"));
        env.chain([role]).collect()
    }
}

/// Chooses the images of nodes, and builds them on the engine of the `docker` command.
#[derive(Debug, Default)]
pub struct Images {
    always_build: bool,
    registry: Option<String>,
    /// Images that another process has built.
    prebuilt: BTreeMap<PathBuf, ContainerProgram>,
    /// By the program, and the one that it runs in turn.
    built: Mutex<HashMap<(PathBuf, Option<PathBuf>), ContainerProgram>>,
    docker: OnceCell<Docker>,
}

impl Images {
    /// With `always_build`, a program is preferred to the image of its application. Built images are pushed to `registry`.
    pub fn new(always_build: bool, registry: Option<String>) -> Self {
        Self {
            always_build,
            registry,
            ..Self::default()
        }
    }

    /// Uses these images for their programs, without an engine.
    #[must_use]
    pub fn with_prebuilt(self, prebuilt: BTreeMap<PathBuf, ContainerProgram>) -> Self {
        Self { prebuilt, ..self }
    }

    /// Whether the image of an application with a program is built from it.
    pub fn builds(&self, has_image: bool) -> bool {
        self.always_build || !has_image
    }

    /// The image that runs `command`.
    ///
    /// # Errors
    /// The reason, with advice.
    pub async fn of_command(&self, command: &NodeCommand) -> Result<ContainerProgram, String> {
        match (command.program.as_deref(), &command.image) {
            (Some(program), image) if self.builds(image.is_some()) => {
                // A wrapper such as `cfgsync-client` runs the program that follows `--`.
                let wrapped = command.args.iter().skip_while(|it| *it != "--").nth(1);
                let wrapped = wrapped.filter(|it| !it.split('/').any(|part| part == ".."));
                self.build_with(program, wrapped.map(PathBuf::from)).await
            }
            (program, Some(image)) => {
                let name = program.filter(|program| program.components().count() == 1);
                Ok(ContainerProgram {
                    image: image.clone(),
                    entrypoint: name.map(|name| name.display().to_string()),
                    is_built: false,
                })
            }
            (_, None) => Err("its application specifies neither an image nor a program".to_owned()),
        }
    }

    /// Whether the engine of this machine has built or tagged `image` after `time`. `false` without an engine.
    pub async fn is_tagged_since(&self, image: &str, time: SystemTime) -> bool {
        let tagged_at = async {
            let docker = self.docker.get_or_try_init(connect).await.ok()?;
            inspect(docker, image).await.ok()?.metadata?.last_tag_time
        };
        tagged_at
            .await
            .is_some_and(|it| SystemTime::from(it) > time)
    }

    /// Returns the image of `program`, and builds it if necessary.
    ///
    /// # Errors
    /// The reason, with advice.
    pub async fn build(&self, program: &Path) -> Result<ContainerProgram, String> {
        self.build_with(program, None).await
    }

    async fn build_with(
        &self,
        program: &Path,
        wrapped: Option<PathBuf>,
    ) -> Result<ContainerProgram, String> {
        if let Some(prebuilt) = self.prebuilt.get(program) {
            return Ok(prebuilt.clone());
        }
        let docker = self.docker.get_or_try_init(connect).await;
        let docker = docker.map_err(|error| error.to_string())?;
        let key = (program.to_owned(), wrapped.clone());
        // Locked during the build, so that concurrent nodes build one image.
        let mut built = self.built.lock().await;
        // The image may have been removed by `trellis clean --images`.
        if let Some(known) = built.get(&key)
            && has(docker, &known.image).await?
        {
            return Ok(known.clone());
        }
        let path = program.to_owned();
        let reading = tokio::task::spawn_blocking(move || Contents::of(&path, wrapped.as_deref()));
        let contents = reading.await.map_err(|error| error.to_string())??;
        let registry = self.registry.iter().map(|it| it.trim_end_matches('/'));
        let repository = registry.chain([REPOSITORY]).collect::<Vec<_>>().join("/");
        let new = ContainerProgram {
            image: format!("{repository}:{}", contents.tag()),
            entrypoint: Some(contents.program.clone()),
            is_built: true,
        };
        if !has(docker, &new.image).await?
            && let Err(error) = contents.import(docker, &new.image).await
            // containerd says this, without a status of its own, if another run has just built the same image.
            && !error.contains("already exists")
        {
            let program = program.display();
            return Err(format!("cannot build an image from {program}: {error}"));
        }
        if self.registry.is_some() {
            push(&new.image).await?;
        }
        built.insert(key, new.clone());
        Ok(new)
    }
}

pub(crate) async fn inspect(docker: &Docker, image: &str) -> Result<ImageInspect, Error> {
    docker
        .inspect_image(image, None::<InspectImageOptions>)
        .await
}

/// Whether the engine has `image`.
pub(crate) async fn has(docker: &Docker, image: &str) -> Result<bool, String> {
    match inspect(docker, image).await {
        Ok(_) => Ok(true),
        Err(error) if is_missing(&error) => Ok(false),
        Err(error) => Err(readable::in_one_line(&error)),
    }
}

/// Creates an image from an archive of its files. `change` is an instruction of a Dockerfile.
pub(crate) async fn import(
    docker: &Docker,
    repository: &str,
    tag: Option<&str>,
    change: String,
    archive: Vec<u8>,
) -> Result<(), Error> {
    let options = CreateImageOptions {
        from_src: Some("-".to_owned()),
        repo: Some(repository.to_owned()),
        tag: tag.map(str::to_owned),
        changes: vec![change],
        ..CreateImageOptions::default()
    };
    let imported = docker.create_image(Some(options), Some(body_full(archive.into())), None);
    imported.try_for_each(|_| async { Ok(()) }).await
}

/// Removes all built images that are not in use, and returns their names.
pub(crate) async fn remove_all(docker: &Docker) -> Result<Vec<String>, Error> {
    let options = ListImagesOptions {
        filters: Some(label_filter(LABEL)),
        ..ListImagesOptions::default()
    };
    let mut removed = Vec::new();
    for image in docker.list_images(Some(options)).await? {
        let mut names = image.repo_tags.into_iter();
        // If two processes build the same image concurrently, one of the images loses its name.
        let name = names.find(|name| name.contains(REPOSITORY));
        let name = name.unwrap_or(image.id);
        match docker
            .remove_image(&name, None::<RemoveImageOptions>, None)
            .await
        {
            Ok(_) => removed.push(name),
            Err(error) if is_conflict(&error) || is_missing(&error) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(removed)
}

/// The files of an image by path.
struct Contents {
    program: String,
    files: BTreeMap<String, Vec<u8>>,
}

impl Contents {
    fn of(program: &Path, wrapped: Option<&Path>) -> Result<Self, String> {
        let path = find(program)?;
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let name = format!("{PROGRAM}/{name}");
        let content = read(&path)?;
        if !content.starts_with(ELF) {
            return Err(format!(
                "{} is not a Linux program; scripts need an image with their interpreter",
                path.display()
            ));
        }
        let mut files = BTreeMap::new();
        if let Ok(certificates) = read(&Path::new("/").join(CERTIFICATES)) {
            files.insert(CERTIFICATES.to_owned(), certificates);
        }
        files.insert("etc/passwd".to_owned(), USERS.into());
        for tool in TOOLS {
            if let Ok(path) = find(Path::new(tool)) {
                files.extend(libraries(&path)?);
                files.insert(format!("bin/{tool}"), read(&path)?);
            }
        }
        if let Some((wrapped, path)) = wrapped.and_then(|it| Some((it, find_program(it)?))) {
            let content = read(&path)?;
            if content.starts_with(ELF) {
                // At its own path, or on the search path.
                let place = Path::new("/bin").join(wrapped);
                files.insert(place.to_string_lossy()[1..].to_owned(), content);
                files.extend(libraries(&path)?);
            }
        }
        files.extend(libraries(&path)?);
        files.insert(name.clone(), content);
        Ok(Self {
            program: format!("/{name}"),
            files,
        })
    }

    fn tag(&self) -> String {
        const TAG_DIGITS: usize = 32;
        let mut hash = Sha256::new();
        for (path, content) in &self.files {
            hash.update(path.len().to_le_bytes());
            hash.update(path);
            hash.update(content.len().to_le_bytes());
            hash.update(content);
        }
        hex::encode(hash.finalize())[..TAG_DIGITS].to_owned()
    }

    async fn import(self, docker: &Docker, image: &str) -> Result<(), String> {
        let label = format!("LABEL {LABEL}={}", self.program);
        let packing = tokio::task::spawn_blocking(move || self.archive());
        let archive = packing.await.map_err(|error| error.to_string())?;
        let archive = archive.map_err(|error| error.to_string())?;
        let (repository, tag) = image.rsplit_once(':').unwrap_or_default();
        let imported = import(docker, repository, Some(tag), label, archive).await;
        imported.map_err(|error| explain(&error))
    }

    fn archive(&self) -> io::Result<Vec<u8>> {
        let mut archive = tar::Builder::new(Vec::new());
        let mut folder = tar::Header::new_gnu();
        folder.set_entry_type(tar::EntryType::Directory);
        folder.set_size(0);
        folder.set_mode(0o1777);
        archive.append_data(&mut folder, "tmp", io::empty())?;
        for (path, content) in &self.files {
            let mut file = tar::Header::new_gnu();
            file.set_size(content.len() as u64);
            file.set_mode(0o755);
            archive.append_data(&mut file, path, content.as_slice())?;
        }
        archive.into_inner()
    }
}

/// The command that runs `program` in any image, if the home folder of its own image is at `folder` there. Blocks.
pub(crate) fn portable_command(program: &Path, folder: &str) -> Result<Vec<String>, String> {
    let moved = |path: &str| format!("/{path}").replacen(HOME, folder, 1);
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    let (interpreter, mut command) = (format!("{LIBRARIES}/{INTERPRETER}"), Vec::new());
    if libraries(program)?.contains_key(&interpreter) {
        command = vec![
            moved(&interpreter),
            "--library-path".to_owned(),
            moved(LIBRARIES),
        ];
    }
    command.push(moved(&format!("{PROGRAM}/{name}")));
    Ok(command)
}

/// The path of a program. A plain name is searched on `PATH`.
fn find(program: &Path) -> Result<PathBuf, String> {
    find_program(program).ok_or_else(|| {
        let name = program.display();
        format!("cannot find an executable program {name}; install it, or add its folder to PATH")
    })
}

/// The shared libraries of a program by their path in the image. The ELF interpreter keeps its path.
fn libraries(program: &Path) -> Result<BTreeMap<String, Vec<u8>>, String> {
    const UNWINDER: &str = "libgcc_s.so.1";
    let output = Command::new("ldd").arg(program).output();
    let output = output.map_err(|error| format!("cannot run ldd ({error}); install it"))?;
    let text = String::from_utf8_lossy(&output.stdout);
    let mut files = BTreeMap::new();
    // For a static program, ldd fails without output.
    for line in text.lines() {
        let mut words = line.split_whitespace();
        match (words.next(), words.next(), words.next()) {
            (Some(name), Some("=>"), Some("not")) => {
                return Err(format!(
                    "the library {name} of {} is not installed",
                    program.display()
                ));
            }
            (Some(name), Some("=>"), Some(path))
                if !name.starts_with('/') && path.starts_with('/') =>
            {
                let name = name.rsplit('/').next().unwrap_or(name);
                files.insert(format!("{LIBRARIES}/{name}"), read(Path::new(path))?);
                // glibc loads it when a thread is cancelled, so `ldd` does not show it.
                let unwinder = Path::new(path).with_file_name(UNWINDER);
                if name == "libc.so.6" && unwinder.exists() {
                    files.insert(format!("{LIBRARIES}/{UNWINDER}"), read(&unwinder)?);
                }
            }
            // Some distributions print an arrow after it too.
            (Some(interpreter), Some(_), _) if interpreter.starts_with('/') => {
                let content = read(Path::new(interpreter))?;
                files.insert(format!("{LIBRARIES}/{INTERPRETER}"), content.clone());
                files.insert(interpreter.trim_start_matches('/').to_owned(), content);
            }
            _ => {}
        }
    }
    Ok(files)
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    fs::read(path).map_err(|error| format!("cannot read {}: {error}", path.display()))
}
