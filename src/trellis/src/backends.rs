//! The backends of this build, configured by the settings. The command and all test crates use this one list.

use std::{path::PathBuf, sync::Arc};

use trellis_bootstrap::{AttachProvider, Deployer};
use trellis_harness::Harness;
use trellis_local::{LocalConfig, LocalDeployer};
use trellis_settings::RunSettings;
use trellis_static::StaticProvider;
use trellis_up::UpClusters;

pub(crate) type MakeDeployer = fn(&RunSettings) -> Arc<dyn Deployer>;

/// The deployers by name. The first is the default.
pub(crate) const DEPLOYERS: &[(&str, MakeDeployer)] = &[
    ("local", |settings| {
        Arc::new(LocalDeployer::new(LocalConfig {
            ports: settings.ports.clone(),
            ..LocalConfig::default()
        }))
    }),
    #[cfg(feature = "docker")]
    ("docker", |settings| {
        Arc::new(crate::DockerDeployer::new(crate::DockerConfig {
            build_images: settings.build_images.unwrap_or_default(),
            memory_bytes: settings.docker_memory.map(|size| size.as_u64()),
            cpus: settings.docker_cpus,
        }))
    }),
    #[cfg(feature = "kubernetes")]
    ("kubernetes", |settings| {
        Arc::new(crate::KubernetesDeployer::new(kubernetes(settings)))
    }),
];

/// A harness for the features below `features`, with the shipped [`applications`](crate::applications) and all backends that the cargo features of this crate enable.
///
/// In a process that was started as a node it does not return; see [`serve_as_node`](crate::systems::serve_as_node).
pub fn harness(features: impl Into<PathBuf>) -> Harness {
    trellis_systems::serve_as_node();
    let mut harness = Harness::new(features)
        .applications(crate::applications())
        .attach_providers(attach_providers)
        .deployer_aliases(&[("compose", "docker"), ("k8s", "kubernetes")])
        .share_paused(trellis_up::share);
    for (name, make) in DEPLOYERS {
        harness = harness.deployer(name, make);
    }
    #[cfg(feature = "docker")]
    let harness = harness.cluster_files(crate::ComposeFiles::default());
    #[cfg(feature = "publish")]
    let harness = harness.publisher(publish);
    harness
}

pub(crate) fn attach_providers(settings: &RunSettings) -> Vec<Arc<dyn AttachProvider>> {
    vec![
        Arc::new(StaticProvider),
        Arc::new(UpClusters::new(settings.state_folder())),
        #[cfg(feature = "docker")]
        Arc::new(crate::ComposeProvider),
        #[cfg(feature = "kubernetes")]
        Arc::new(crate::KubernetesProvider {
            context: settings.kube_context.clone(),
        }),
    ]
}

#[cfg(feature = "kubernetes")]
pub(crate) fn kubernetes(settings: &RunSettings) -> crate::KubernetesConfig {
    crate::KubernetesConfig {
        context: settings.kube_context.clone(),
        pod: settings.kube_pod.clone(),
        storage: settings.kube_storage.clone(),
        quota: settings.kube_quota.clone(),
        build_images: settings.build_images.unwrap_or_default(),
        registry: settings.registry.clone(),
    }
}

/// Sends the events of the run in `folder` to the servers in `settings`, until the run has ended.
#[cfg(feature = "publish")]
pub(crate) async fn publish(settings: RunSettings, folder: PathBuf) -> crate::StepResult {
    let events = async {
        let Some(url) = &settings.publish else {
            return Ok(());
        };
        trellis_publish::publish(url, &folder).await
    };
    let telemetry = async {
        let Some(url) = &settings.otlp_endpoint else {
            return Ok(());
        };
        trellis_publish::export(url, &folder).await
    };
    // The variable may be set for other programs, so its receiver cannot fail the run.
    let standard = async {
        use std::io::Write as _;
        let urls = settings.standard_otlp_endpoints();
        let exports = urls.iter().map(|url| trellis_publish::export(url, &folder));
        let results = futures::future::join_all(exports).await;
        for error in results.into_iter().filter_map(Result::err) {
            let _ = writeln!(std::io::stderr(), "warning: {error}");
        }
        Ok(())
    };
    tokio::try_join!(events, telemetry, standard)?;
    Ok(())
}
