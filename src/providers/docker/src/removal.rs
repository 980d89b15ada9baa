//! Removes all resources with a label: containers, volumes and networks.

use std::time::Duration;

use bollard::{
    Docker,
    errors::Error,
    query_parameters::{
        ListImagesOptions, ListNetworksOptions, ListVolumesOptions, RemoveImageOptions,
        RemoveVolumeOptions,
    },
};
use futures::{StreamExt as _, stream};
use trellis_bootstrap::ReapReport;

use crate::engine::{PROJECT, containers, is_missing, label_filter, remove_container};

/// The maximum number of concurrent removals.
const REMOVALS_MAX: usize = 16;

/// The removal of all resources with one label.
pub(crate) struct Removal<'a> {
    docker: &'a Docker,
    /// As `NAME=VALUE`.
    label: String,
    pub(crate) done: ReapReport,
    /// The remaining resources, each with the error.
    pub(crate) left: Vec<String>,
}

impl<'a> Removal<'a> {
    /// Removes the containers, volumes, networks and images with the label `name=value`.
    pub(crate) async fn run(docker: &'a Docker, name: &str, value: &str) -> Self {
        let mut removal = Self {
            docker,
            label: format!("{name}={value}"),
            done: ReapReport::default(),
            left: Vec::new(),
        };
        removal.remove_all().await;
        removal
    }

    /// Also removes the resources that the engine was still creating for a killed client.
    pub(crate) async fn repeat(&mut self) {
        const LAST_REQUEST_WITHIN: Duration = Duration::from_secs(1);
        tokio::time::sleep(LAST_REQUEST_WITHIN).await;
        self.left.clear();
        self.remove_all().await;
    }

    async fn remove_all(&mut self) {
        let results = [
            ("containers", self.remove_containers().await),
            ("volumes", self.remove_volumes().await),
            ("networks", self.remove_networks().await),
            ("images", self.remove_images().await),
        ];
        for (kind, result) in results {
            if let Err(error) = result {
                let error = readable::in_one_line(&error);
                self.left.push(format!("cannot list {kind}: {error}"));
            }
        }
    }

    /// Records the result of a removal. A missing resource is not an error.
    fn record(&mut self, kind: &str, name: &str, result: Result<(), Error>) {
        let resource = format!("{kind} {name}");
        match result {
            Ok(()) if kind == "container" => self.done.ended.push(resource),
            Ok(()) => self.done.removed.push(resource),
            Err(error) if is_missing(&error) => {}
            Err(error) => {
                let error = readable::in_one_line(&error);
                self.left.push(format!("{resource} ({error})"));
            }
        }
    }

    async fn remove_containers(&mut self) -> Result<(), Error> {
        let docker = self.docker;
        let found = containers(docker, &self.label, true).await?;
        let removals = stream::iter(found).map(|container| async move {
            let id = container.id.unwrap_or_default();
            let removed = remove_container(docker, &id).await;
            let name = container.names.into_iter().flatten().next();
            (name.unwrap_or(id), removed)
        });
        let mut removals = removals.buffer_unordered(REMOVALS_MAX);
        while let Some((name, removed)) = removals.next().await {
            self.record("container", name.trim_start_matches('/'), removed);
        }
        Ok(())
    }

    async fn remove_volumes(&mut self) -> Result<(), Error> {
        let (docker, filters) = (self.docker, Some(label_filter(&self.label)));
        let found = docker.list_volumes(Some(ListVolumesOptions { filters }));
        for volume in found.await?.volumes.unwrap_or_default() {
            let removed = docker.remove_volume(&volume.name, None::<RemoveVolumeOptions>);
            self.record("volume", &volume.name, removed.await);
        }
        Ok(())
    }

    async fn remove_networks(&mut self) -> Result<(), Error> {
        let (docker, filters) = (self.docker, Some(label_filter(&self.label)));
        let found = docker.list_networks(Some(ListNetworksOptions { filters }));
        for network in found.await? {
            let removed = docker.remove_network(&network.id.unwrap_or_default()).await;
            self.record("network", &network.name.unwrap_or_default(), removed);
        }
        Ok(())
    }

    /// Images are built for copies of Compose projects.
    async fn remove_images(&mut self) -> Result<(), Error> {
        let docker = self.docker;
        let options = ListImagesOptions {
            filters: Some(label_filter(&self.label)),
            ..ListImagesOptions::default()
        };
        for image in docker.list_images(Some(options)).await? {
            for tag in &image.repo_tags {
                self.record("image", tag, remove_image(docker, tag).await);
            }
            if let Some(project) = image.labels.get(PROJECT) {
                remove_own_parents(docker, project, &image.parent_id).await?;
            }
        }
        Ok(())
    }
}

/// Keeps the parents. Without buildx they are the build cache, which another build may be using.
async fn remove_image(docker: &Docker, name: &str) -> Result<(), Error> {
    let options = RemoveImageOptions {
        noprune: true,
        ..RemoveImageOptions::default()
    };
    docker.remove_image(name, Some(options), None).await?;
    Ok(())
}

/// Removes the image `parent` and its ancestors, as far as they have the label of `project`.
async fn remove_own_parents(docker: &Docker, project: &str, parent: &str) -> Result<(), Error> {
    let options = ListImagesOptions {
        all: true,
        filters: Some(label_filter(&format!("{PROJECT}={project}"))),
        ..ListImagesOptions::default()
    };
    let own = docker.list_images(Some(options)).await?;
    let mut next = parent;
    while let Some(image) = own.iter().find(|image| image.id == next) {
        // If another image of the project needs it, it is removed after that one.
        if remove_image(docker, &image.id).await.is_err() {
            break;
        }
        next = &image.parent_id;
    }
    Ok(())
}
