//! Configuration of the Docker backend.

/// The images and resource limits of containers.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct DockerConfig {
    /// Whether the program of an application is preferred to its image.
    pub build_images: bool,
    /// The maximum memory in bytes. A container that exceeds it is killed.
    pub memory_bytes: Option<u64>,
    /// The maximum number of processors, such as 0.5.
    pub cpus: Option<f64>,
}
