//! Runs the harness as a Job in the cluster, and fetches its results.
//!
//! The anchor of the Job owns its role and the anchors of its scenarios, so deleting it removes everything.

mod manifest;

use std::{
    collections::BTreeMap,
    env,
    path::{Path, PathBuf},
    pin::pin,
    sync::Arc,
};

use futures::{AsyncBufReadExt as _, StreamExt as _, future};
use k8s_openapi::api::core::v1::Pod;
use kube::{
    Api, Client,
    api::{ApiResource, AttachParams, DynamicObject, GroupVersionKind, LogParams},
};
use serde_json::json;
use tokio::time::timeout;
use tokio_util::{io::SyncIoBridge, sync::CancellationToken};
use trellis_bootstrap::{ArtifactFile, DynError, NodeCommand, ProviderError, RunLedger};
use trellis_domain::RunId;

use crate::{
    KubernetesConfig,
    api::{self, CONTAINER, STARTED_WITHIN, explain, unusable},
    connection::{Location, connect},
    events,
    images::{KnownImages, PodImages},
    pods::Pods,
    scope::{OwnedScope, Scope},
    tools,
};

use manifest::{JOB, JobImages, RESULTS, RESULTS_CONTAINER};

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
        let additions = self.config.additions()?;
        let scope = Scope::new(run.as_str(), run, &additions);
        let yaml = async {
            let images = self.images(Location::Remote).await?;
            let mut items = vec![scope.anchor_manifest(&additions)?];
            items.extend(scope.account().map(|_| manifest::account(&scope)));
            items.extend(manifest::objects(self, &scope, &additions, &images)?);
            let list = json!({ "apiVersion": "v1", "kind": "List", "items": items });
            Ok(serde_saphyr::to_string(&list)?)
        };
        yaml.await.map_err(failed)
    }

    /// Runs the Job, prints its output, copies its results to `target`, and returns its exit code. Cancelling `stop` interrupts the harness, like Ctrl-C.
    ///
    /// # Errors
    /// A Job that cannot start, results that cannot be fetched, or objects that are left.
    pub async fn run(
        &self,
        ledger: Arc<RunLedger>,
        target: &Path,
        stop: &CancellationToken,
        print: impl Fn(&str),
    ) -> Result<u8, ProviderError> {
        let additions = self.config.additions()?;
        let connection = connect(self.config.context.as_deref()).await?;
        let images = self.images(connection.location.clone()).await;
        let images = images.map_err(failed)?;
        let mut scope = Scope::new(ledger.run().as_str(), ledger.run(), &additions);
        let owned = OwnedScope::new(&connection, &ledger, &scope)?;
        let (client, pods) = (connection.client, Pods::default());
        let api = Api::namespaced(client.clone(), scope.namespace());
        let watching = pods.clone().watch(api.clone(), scope.selector());
        let background = future::join(watching, owned.keep_alive());
        let work = async {
            owned.create(&mut scope, &additions).await?;
            let objects = manifest::objects(self, &scope, &additions, &images)?;
            for object in [manifest::variables(self, &scope)].iter().chain(&objects) {
                create(&client, object).await?;
            }
            let started = JobPod::started(api, pods, scope.name(JOB));
            let started = stop.run_until_cancelled(started).await;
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
        let removed = ProviderError::check_nothing_left(owned.remove().await);
        result.and_then(|code| removed.map(|()| code))
    }

    async fn images(&self, location: Location) -> Result<JobImages, DynError> {
        let known = KnownImages::new(&self.config, BTreeMap::new());
        let images = PodImages { known, location };
        let mut built = BTreeMap::<PathBuf, _>::new();
        for NodeCommand { program, image, .. } in &self.applications {
            if let Some(program) = program
                && images.known.images.builds(image.is_some())
            {
                built.insert(program.clone(), images.build(program).await?);
            }
        }
        let harness = images.build(&env::current_exe()?).await?;
        // In the pod, this program has another path, by which it starts itself as a node.
        if let Some(path) = &harness.entrypoint {
            built.insert(path.into(), harness.clone());
        }
        built.insert(tools::SOURCE.into(), harness.clone());
        Ok(JobImages {
            harness,
            by_program: built,
        })
    }
}

fn failed(error: DynError) -> ProviderError {
    let error = readable::in_one_line(&*error);
    unusable(format!("cannot run the harness as a Job: {error}"))
}

async fn create(client: &Client, object: &DynamicObject) -> Result<(), DynError> {
    let kind = GroupVersionKind::try_from(&object.types.clone().unwrap_or_default())?;
    let resource = ApiResource::from_gvk(&kind);
    let api = match &object.metadata.namespace {
        Some(namespace) => Api::namespaced_with(client.clone(), namespace, &resource),
        None => Api::all_with(client.clone(), &resource),
    };
    let created = api::create(&api, object).await;
    Ok(created.map(drop).map_err(|error| explain(&error))?)
}

/// The pod of a Job that has started.
struct JobPod {
    api: Api<Pod>,
    pods: Pods,
    name: String,
}

impl JobPod {
    async fn started(api: Api<Pod>, pods: Pods, job: String) -> Result<Self, String> {
        let mut name = job.clone();
        let started = async {
            name = pods.first().await;
            pods.started(&name).await
        };
        let started = timeout(STARTED_WITHIN, started).await;
        let started = started.unwrap_or_else(|_| Err(format!("waited {STARTED_WITHIN:?}")));
        let Err(reason) = started else {
            return Ok(Self { api, pods, name });
        };
        let reason = events::with_warnings(&reason, &api, &[&job, &name]).await;
        Err(format!("its pod cannot start: {reason}"))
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
        let pod = self.api.get_opt(&self.name).await?;
        let containers = pod.and_then(|pod| pod.status?.container_statuses);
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
            for entry in tar::Archive::new(&mut archive).entries()? {
                let mut entry = entry?;
                // The target may be a folder of the user, with a file of that name.
                if entry.path()? != Path::new("./.gitignore") {
                    entry.unpack_in(&target)?;
                }
            }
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
