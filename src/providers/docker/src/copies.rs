//! Saved data of stopped nodes. Each copy is stored in a container that is never started.

use std::io;

use bollard::{
    Docker, body_try_stream,
    errors::Error,
    query_parameters::{DownloadFromContainerOptions, UploadToContainerOptions},
};
use futures::TryStreamExt as _;

use crate::files::{DATA, HOME};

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
