//! The container in which this process runs, such as a CI job that got the socket of its host's engine.

use bollard::Docker;

/// The network of this process, if it runs in a container of this engine that does not share the host's.
pub(super) async fn separate_network(docker: &Docker) -> Option<String> {
    let mounts = tokio::fs::read_to_string("/proc/self/mountinfo").await;
    // An engine that runs inside of our container does not know it.
    let own = docker
        .inspect_container(id(mounts.as_ref().ok()?)?, None)
        .await;
    let network = own.ok()?.host_config?.network_mode?;
    (network != "host").then_some(network)
}

/// The id of the container whose network this process uses: engines mount `/etc/hostname` from a folder with that name.
fn id(mounts: &str) -> Option<&str> {
    let source = mounts.lines().find_map(|mount| {
        let mut fields = mount.split(' ').skip(3);
        let source = fields.next()?;
        (fields.next()? == "/etc/hostname").then_some(source)
    });
    let is_id = |name: &&str| name.len() == 64 && name.bytes().all(|it| it.is_ascii_hexdigit());
    source?.rsplit('/').find(is_id)
}
