//! Configuration of the Kubernetes backend.

use std::{collections::BTreeMap, fs, path::PathBuf};

use k8s_openapi::api::core::v1::{Namespace, PersistentVolumeClaim, Pod};
use serde_json::json;
use trellis_bootstrap::ProviderError;

use crate::{
    additions::{Additions, object},
    api::unusable,
};

/// The cluster that runs the nodes, and additions to their pods.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KubernetesConfig {
    /// The context in the kubeconfig. Without one, it is the current context, and its cluster must be on this machine.
    pub context: Option<String>,
    /// A YAML file with fields that are added to the manifest of each pod, such as resources, a node selector or tolerations. Further documents add to each `PersistentVolumeClaim` and `Namespace`, or name an existing namespace.
    pub pod: Option<PathBuf>,
    /// The size of the volume claim of each node, 1Gi by default. With `none`, nodes have an `emptyDir` and cannot be restarted.
    pub storage: Option<String>,
    /// The resource quota of each namespace, such as `pods=50,limits.memory=8Gi`.
    pub quota: Option<String>,
    /// Whether the program of an application is preferred to its image.
    pub build_images: bool,
    /// The registry for built images. Without one, the cluster must use the images of the local Docker engine.
    pub registry: Option<String>,
}

impl KubernetesConfig {
    /// The size of volume claims, if nodes have them.
    pub(crate) fn claim_size(&self) -> Option<&str> {
        Some(self.storage.as_deref().unwrap_or("1Gi")).filter(|size| *size != "none")
    }

    /// The limits of the quota by resource.
    pub(crate) fn limits(&self) -> Result<BTreeMap<&str, &str>, ProviderError> {
        let limits = self.quota.iter().flat_map(|quota| quota.split(','));
        let limits: Option<_> = limits.map(|limit| limit.trim().split_once('=')).collect();
        limits.ok_or_else(|| {
            unusable(
                "invalid kube_quota; expected limits such as pods=50,limits.memory=8Gi".to_owned(),
            )
        })
    }

    /// The fields that are added to objects.
    ///
    /// # Errors
    /// A file that cannot be read, or whose fields do not fit.
    pub(crate) fn additions(&self) -> Result<Additions, ProviderError> {
        let Some(file) = &self.pod else {
            return Ok(Additions::default());
        };
        let read = fs::read_to_string(file).map_err(|error| error.to_string());
        let read = read.and_then(|text| self.check(Additions::parse(&text)?));
        read.map_err(|error| {
            let file = file.display();
            unusable(format!(
                "cannot read the additions to pods in {file}: {error}"
            ))
        })
    }

    fn check(&self, additions: Additions) -> Result<Additions, String> {
        object::<Pod>(json!({}), &additions.pod)?;
        object::<PersistentVolumeClaim>(json!({}), &additions.claim)?;
        object::<Namespace>(json!({}), &additions.namespace)?;
        if additions.existing_namespace().is_some() && self.quota.is_some() {
            return Err(
                "it names an existing namespace, whose quota is not ours to set; remove kube_quota"
                    .to_owned(),
            );
        }
        Ok(additions)
    }
}
