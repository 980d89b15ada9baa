//! Runs the harness as a Job in the cluster, and fetches its results.
//!
//! The Job has its own namespace. That namespace owns the Job's cluster role and the namespaces of its scenarios, so deleting it removes everything.

mod manifest;

use std::{
    collections::BTreeMap,
    env,
    fmt::Debug,
    path::{Path, PathBuf},
    pin::pin,
    sync::Arc,
};

use futures::{AsyncBufReadExt as _, StreamExt as _, future};
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, Client, Resource as _, ResourceExt as _,
    api::{AttachParams, LogParams, PostParams},
};
use serde::{Serialize, de::DeserializeOwned};
use tokio::time::timeout;
use tokio_util::{io::SyncIoBridge, sync::CancellationToken};
use trellis_bootstrap::{ArtifactFile, DynError, NodeCommand, ProviderError, RunLedger};
use trellis_docker::Images;
use trellis_domain::RunId;

use crate::{
    KubernetesConfig,
    api::{self, CONTAINER, STARTED_WITHIN, connect, explain, unusable},
    namespace::{OwnedNamespace, keep_alive},
    pods::Pods,
    tools,
};

use manifest::{Objects, RESULTS, RESULTS_CONTAINER};

/// A call of this program in a pod.
pub struct HarnessJob {
    /// The cluster.
    pub config: KubernetesConfig,
    /// The arguments; `--out` with the folder for results is added.
    pub args: Vec<String>,
    /// The files of its working folder, at most 1 MiB. The folder has the same path as the current one.
    pub files: Vec<ArtifactFile>,
    /// Its environment variables, which may be secret.
    pub variables: BTreeMap<String, String>,
    /// The programs and images of its applications. Images are built here, because the pod has no engine.
    pub applications: Vec<NodeCommand>,
}

impl HarnessJob {
    /// Builds the images, and returns the objects of the Job as YAML, except the secret with its variables.
    ///
    /// # Errors
    /// An image that cannot be built or pushed.
    pub async fn manifest(&self, run: &RunId) -> Result<String, ProviderError> {
        let objects = self.objects(run).await.map_err(failed)?;
        objects.to_yaml(run).map_err(failed)
    }

    /// Runs the Job, prints its output, copies its results to `target`, and returns its exit code. Cancelling `stop` interrupts the harness, like Ctrl-C.
    ///
    /// # Errors
    /// A Job that cannot start, results that cannot be fetched, or a namespace that is left.
    pub async fn run(
        &self,
        ledger: Arc<RunLedger>,
        target: &Path,
        stop: &CancellationToken,
        print: impl Fn(&str),
    ) -> Result<u8, ProviderError> {
        let client = connect(self.config.context.as_deref()).await?;
        let objects = self.objects(ledger.run()).await.map_err(failed)?;
        let name = objects.namespace.clone();
        let namespace = OwnedNamespace::new(client.clone(), ledger, &name)?;
        let (api, pods) = (Api::namespaced(client.clone(), &name), Pods::default());
        let background = future::join(
            pods.clone().watch(api.clone()),
            keep_alive(client.clone(), name),
        );
        let work = async {
            let created = create_all(&client, &namespace, objects).await;
            created.map_err(|error| explain(&error))?;
            let started = stop.run_until_cancelled(JobPod::started(api, pods)).await;
            let pod = started.ok_or("it was interrupted before it started")??;
            let print = |line: &str| print(&line.replace(RESULTS, &target.to_string_lossy()));
            let code = pod.follow(stop, print).await?;
            let fetched = pod.fetch_results(target).await;
            fetched.map_err(|error| format!("cannot fetch its results: {error}"))?;
            Ok(code)
        };
        let result = tokio::select! {
            result = Box::pin(work) => result.map_err(failed),
            _ = Box::pin(background) => unreachable!("a heartbeat has no end"),
        };
        let removed = ProviderError::check_nothing_left(namespace.remove().await);
        result.and_then(|code| removed.map(|()| code))
    }

    async fn objects(&self, run: &RunId) -> Result<Objects, DynError> {
        let images = Images::new(self.config.build_images, self.config.registry.clone());
        let mut built = BTreeMap::<PathBuf, _>::new();
        for NodeCommand { program, image, .. } in &self.applications {
            if let Some(program) = program
                && images.builds(image.is_some())
            {
                built.insert(program.clone(), images.build(program).await?);
            }
        }
        let harness = images.build(&env::current_exe()?).await?;
        // In the pod, this program has another path, by which it starts itself as a node.
        built.extend(
            harness
                .entrypoint
                .iter()
                .map(|path| (path.into(), harness.clone())),
        );
        built.insert(tools::SOURCE.into(), harness.clone());
        Objects::new(self, api::namespace(run.as_str()), harness, &built)
    }
}

fn failed(error: DynError) -> ProviderError {
    unusable(format!(
        "cannot run the harness as a Job: {}",
        readable::in_one_line(&*error)
    ))
}

async fn create_all(
    client: &Client,
    namespace: &OwnedNamespace,
    mut objects: Objects,
) -> kube::Result<()> {
    let owner = namespace.create().await?.owner_ref(&());
    objects.role.owner_references_mut().extend(owner.clone());
    objects.binding.owner_references_mut().extend(owner);
    create(Api::all(client.clone()), &objects.role).await?;
    create(Api::all(client.clone()), &objects.binding).await?;
    let name = &objects.namespace;
    create(Api::namespaced(client.clone(), name), &objects.files).await?;
    create(Api::namespaced(client.clone(), name), &objects.variables).await?;
    create(Api::namespaced(client.clone(), name), &objects.job).await
}

async fn create<K>(api: Api<K>, object: &K) -> kube::Result<()>
where
    K: Clone + Debug + Serialize + DeserializeOwned,
{
    api.create(&PostParams::default(), object).await.map(drop)
}

/// The pod of a Job that has started.
struct JobPod {
    api: Api<Pod>,
    pods: Pods,
    name: String,
}

impl JobPod {
    async fn started(api: Api<Pod>, pods: Pods) -> Result<Self, String> {
        let started = async {
            let name = pods.first().await;
            pods.started(&name).await.map(|()| name)
        };
        let name = timeout(STARTED_WITHIN, started).await;
        let name = name.unwrap_or_else(|_| Err(format!("waited {STARTED_WITHIN:?}")));
        let name = name.map_err(|reason| format!("its pod cannot start: {reason}"))?;
        Ok(Self { api, pods, name })
    }

    /// Prints the output of the harness until it ends, and returns its exit code.
    async fn follow(&self, stop: &CancellationToken, print: impl Fn(&str)) -> Result<u8, DynError> {
        let mut ended = pin!(async {
            if let Err(error) = self.print_log(&print).await {
                print(&format!(
                    "cannot read the output of the Job ({error}); waiting for its end"
                ));
            }
            self.pods.ended(&self.name).await
        });
        let end = if let Some(end) = stop.run_until_cancelled(&mut ended).await {
            end
        } else {
            let params = AttachParams::default().container(CONTAINER);
            // It fails if the harness has just ended.
            let _shell = self
                .api
                .exec(&self.name, ["sh", "-c", "kill -INT 1"], &params)
                .await;
            ended.await
        };
        let status = self
            .api
            .get_opt(&self.name)
            .await?
            .and_then(|pod| pod.status);
        let containers = status.and_then(|status| status.container_statuses);
        let harness = containers
            .into_iter()
            .flatten()
            .find(|it| it.name == CONTAINER);
        let code = harness.and_then(|it| it.state?.terminated?.exit_code.try_into().ok());
        Ok(code.ok_or(end.status)?)
    }

    async fn print_log(&self, print: impl Fn(&str)) -> Result<(), DynError> {
        let params = LogParams {
            container: Some(CONTAINER.to_owned()),
            follow: true,
            ..LogParams::default()
        };
        let mut lines = self.api.log_stream(&self.name, &params).await?.lines();
        while let Some(line) = lines.next().await {
            print(&line?);
        }
        Ok(())
    }

    async fn fetch_results(&self, target: &Path) -> Result<(), DynError> {
        let params = AttachParams::default()
            .container(RESULTS_CONTAINER)
            .stderr(false);
        let mut tar = self
            .api
            .exec(&self.name, ["tar", "-cC", RESULTS, "."], &params)
            .await?;
        let status = tar.take_status().expect("it is taken once");
        let mut archive = SyncIoBridge::new(tar.stdout().expect("it was requested"));
        let target = target.to_owned();
        let unpacked = tokio::task::spawn_blocking(move || {
            tar::Archive::new(&mut archive).unpack(target)?;
            // The status follows the padding of the archive.
            std::io::copy(&mut archive, &mut std::io::sink())
        });
        unpacked.await??;
        match status.await {
            Some(status) if status.status.as_deref() == Some("Success") => Ok(()),
            Some(status) => Err(status.message.unwrap_or_default().into()),
            None => Err("the connection was lost".into()),
        }
    }
}
