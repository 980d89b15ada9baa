//! Pulls and pushes images with the `docker` command, which knows the logins and credential helpers of the user.

use std::{io, process::Stdio};

use bollard::{Docker, query_parameters::CreateImageOptions};
use futures::TryStreamExt as _;

use crate::{
    engine::{Endpoint, explain},
    image::has,
};

/// Pushes `image`.
///
/// # Errors
/// The reason, with advice.
pub(crate) async fn push(image: &str) -> Result<(), String> {
    transfer("push", image).await.map_err(|error| {
        format!("cannot push the image {image} ({error}); check --registry and `docker login`")
    })
}

/// Pulls `image` if it is missing.
///
/// # Errors
/// The reason, with advice.
pub(crate) async fn pull(docker: &Docker, image: &str) -> Result<(), String> {
    if has(docker, image).await? {
        return Ok(());
    }
    let pulled = match transfer("pull", image).await {
        Err(error) if error.kind() == io::ErrorKind::NotFound => pull_public(docker, image).await,
        other => other.map_err(|error| error.to_string()),
    };
    pulled.map_err(|error| {
        format!("cannot pull the image {image} ({error}); try `docker pull {image}`, after `docker login` if it is private, or run the program of this machine with --build-images")
    })
}

async fn transfer(subcommand: &str, image: &str) -> io::Result<()> {
    let docker = Endpoint::current().map_err(io::Error::other)?.command();
    let mut docker = tokio::process::Command::from(docker);
    docker.args([subcommand, "--", image]).stdin(Stdio::null());
    let output = docker.kill_on_drop(true).output().await;
    let output = output
        .map_err(|error| io::Error::new(error.kind(), format!("cannot run docker: {error}")))?;
    if output.status.success() {
        return Ok(());
    }
    let reason = String::from_utf8_lossy(&output.stderr);
    Err(io::Error::other(reason.trim().to_owned()))
}

/// Pulls without a login, on a machine without the `docker` command.
async fn pull_public(docker: &Docker, image: &str) -> Result<(), String> {
    // Without a tag, the engine would pull all tags.
    let name = image.rsplit('/').next().unwrap_or(image);
    let has_tag = name.contains([':', '@']);
    let tag = if has_tag { "" } else { ":latest" };
    let options = CreateImageOptions {
        from_image: Some(format!("{image}{tag}")),
        ..CreateImageOptions::default()
    };
    let pulled = docker.create_image(Some(options), None, None);
    let pulled = pulled.try_for_each(|_| async { Ok(()) }).await;
    pulled.map_err(|error| explain(&error))
}
