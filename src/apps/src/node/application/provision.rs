//! The kinds, `init`, `migrate`, `setup` and `stop` of an application file.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter,
    sync::atomic::AtomicU64,
    time::Duration,
};

use minijinja::{Value, value::Serde};
use trellis_bootstrap::{
    AdminRequest, ArtifactFile, DynError, FailedCheck, InitOutputs, InitRunner, InitStage,
    NodeCommand, NodePlan, NodeProfile, PeerPlan, Provisioning, SharedInventory,
};
use trellis_domain::{KindName, NodeHandle, NodeName};
use trellis_logs::node_log;
use trellis_macros::async_trait;
use trellis_requests::{
    TextForm, Variables, as_text, conceal_keys, escape, json,
    template::{self, rendered},
};

use super::FileApp;
use crate::file::{
    AppFile, InitCommand,
    placement::{Folder, render_words},
    program_path,
    ready::Ready,
};

/// The time limit of a filter.
const FILTERED_WITHIN: Duration = Duration::from_secs(10);
/// For how long the checks must hold after a recovery, since a background task may find the damage.
const CHECKED_FOR: Duration = Duration::from_secs(1);
/// Marks the results of `setup` among the outputs of a node. They belong to its data too.
const OF_SETUP: &str = "setup.";

#[async_trait]
impl Provisioning for FileApp {
    fn set_kind(&self, node: &NodeName, kind: Option<&KindName>) -> Result<(), DynError> {
        kind.map(|kind| self.file.kind(kind)).transpose()?;
        self.cluster
            .with_node(node, |node| node.traits.kind = kind.cloned());
        Ok(())
    }

    fn profile(&self, node: &NodeName) -> NodeProfile {
        let file = self.file_of(node);
        let mut profile = NodeProfile::default();
        profile.kind = self.cluster.traits(node).kind;
        profile.ports = file.port_specs();
        profile.after.clone_from(&file.after);
        profile.shutdown = file.shutdown;
        profile.config_artifact = file.config_artifact().map(str::to_owned);
        profile.fetches_files = file.fetches_files();
        profile.alarms = file.alarms.clone();
        profile.migrated_files = file
            .migrate
            .iter()
            .filter_map(|it| it.name.clone())
            .collect();
        profile
    }

    fn take_values(
        &self,
        node: &NodeName,
        overrides: &mut BTreeMap<String, String>,
    ) -> Result<(), DynError> {
        let mut values = Variables::new();
        for (path, text) in overrides.clone() {
            // An override for all nodes may name a value that only another kind has.
            for file in iter::once(&**self.file_of(node)).chain(self.file.all_kinds()) {
                if let Some(entry) = file.overridden_value(&path, &text)? {
                    values.extend([entry]);
                    overrides.remove(&path);
                    break;
                }
            }
        }
        self.cluster.with_node(node, |it| it.overridden = values);
        Ok(())
    }

    fn log_files(&self, node: &NodePlan) -> Result<Vec<String>, DynError> {
        let patterns = self.file_of(&node.name).logs.iter();
        patterns
            .map(|text| rendered(text, &self.configured_variables(node)))
            .collect()
    }

    fn probe_within(&self) -> Option<Duration> {
        self.file
            .all_kinds()
            .filter_map(AppFile::probe_within)
            .max()
    }

    fn answers_when_not_ready(&self, node: &NodeHandle) -> bool {
        let mut probes = self.file.of_kind(node.kind.as_ref()).ready.iter();
        !probes.any(|it| matches!(it, Ready::Answers(request, _) if request.port().is_none()))
    }

    fn is_probed_by_owner(&self, node: &NodeHandle) -> bool {
        let probes = &self.file.of_kind(node.kind.as_ref()).ready;
        probes.is_empty()
            || probes.iter().any(|it| matches!(it, Ready::Logged(_)))
            || !self.answers_when_not_ready(node)
    }

    fn uses_cfgsync(&self) -> bool {
        self.file.all_kinds().any(AppFile::fetches_files)
    }

    fn set_cfgsync(&self, node: &NodeName, url: &str, token: &str) {
        let variable = crate::file::variables::of_cfgsync(url, token);
        self.cluster
            .with_node(node, |it| it.cfgsync = Some(variable));
    }

    fn attach(&self, inventory: &SharedInventory) {
        self.cluster.attach(inventory);
    }

    fn initializes(&self, node: &NodeName, stage: InitStage) -> bool {
        !self.file_of(node).init_commands(stage).is_empty()
    }

    async fn initialize(
        &self,
        stage: InitStage,
        node: &NodePlan,
        peers: &[PeerPlan],
        runner: &InitRunner<'_>,
    ) -> Result<(), DynError> {
        let file = self.file_of(&node.name);
        file.check_secrets()?;
        let is_early = stage == InitStage::BeforeConfiguration;
        if is_early {
            // Those of an earlier attempt to start the cluster.
            self.cluster
                .with_node(&node.name, |node| node.traits.outputs.clear());
            let variables = self.variables(node, peers, false);
            // Files that need an output come later.
            let files = file.render_files(node, &variables, Folder::Files);
            let files = files.into_iter().flatten().chain(self.tls_files(node)?);
            runner.configure(&files.collect::<Vec<_>>()).await?;
        }
        for command in file.init_commands(stage) {
            let variables = if is_early {
                self.variables(node, peers, false)
            } else {
                self.configured_variables(node)
            };
            if let Some((name, value)) = run(file, command, &variables, runner).await? {
                self.cluster
                    .with_node(&node.name, |node| node.traits.outputs.insert(name, value));
            }
        }
        Ok(())
    }

    async fn migrate(
        &self,
        node: &NodePlan,
        files: &[ArtifactFile],
        runner: &InitRunner<'_>,
    ) -> Result<Vec<ArtifactFile>, DynError> {
        let file = self.file_of(&node.name);
        let variables = self.configured_variables(node);
        if !file.migrate.is_empty() {
            runner.configure(files).await?;
        }
        let mut migrated = Vec::new();
        for command in &file.migrate {
            if let Some((path, text)) = run(file, command, &variables, runner).await? {
                migrated.push(ArtifactFile::new(path, format!("{text}\n")));
            }
        }
        Ok(migrated)
    }

    fn inherit(&self, node: &NodeName, source: &NodeName) {
        let outputs = self.cluster.traits(source).outputs;
        self.cluster
            .with_node(node, |node| node.traits.outputs = outputs);
    }

    fn outputs(&self, node: &NodeName) -> InitOutputs {
        let results = self.cluster.results().clone().into_iter();
        let results = results.map(|(name, value)| (format!("{OF_SETUP}{name}"), value));
        let outputs = self.cluster.traits(node).outputs.into_iter().chain(results);
        let as_json =
            |(name, value): (String, Value)| Some((name, serde_json::to_value(value).ok()?));
        outputs.filter_map(as_json).collect()
    }

    fn inherit_outputs(&self, node: &NodeName, outputs: &InitOutputs) {
        let file = self.file_of(node);
        let mut inherited = Variables::new();
        for (name, value) in outputs {
            let text = value
                .as_str()
                .map_or_else(|| value.to_string(), str::to_owned);
            conceal_keys(&text);
            let result = name.strip_prefix(OF_SETUP);
            let mut entries = self.file.all_kinds().flat_map(|it| &it.setup);
            if file.secret_outputs.contains(name)
                || entries.any(|it| it.is_secret && it.name.as_deref() == result)
            {
                readable::conceal(&text);
            }
            let value = Value::from(Serde(value.clone()));
            match result {
                Some(name) => self.cluster.results().insert(name.to_owned(), value),
                None => inherited.insert(name.clone(), value),
            };
        }
        self.cluster
            .with_node(node, |node| node.traits.outputs = inherited);
        // As after a restart, the data has the results of the setup.
        self.cluster.begin_setup(file.setup_origin);
    }

    fn data_files(&self, node: &NodePlan) -> Result<Vec<ArtifactFile>, DynError> {
        let (file, variables) = (self.file_of(&node.name), self.configured_variables(node));
        let files = file.render_files(node, &variables, Folder::Data);
        files.into_iter().collect()
    }

    async fn set_up(&self, nodes: &[NodeHandle], within: Duration) -> Result<(), DynError> {
        for node in nodes.iter().filter(|node| node.state.is_running()) {
            let client = self.client(node);
            // Kinds that inherit the list share it.
            if self.cluster.begin_setup(client.file.setup_origin) {
                client.run_setup(within).await?;
            }
        }
        for node in nodes.iter().filter(|node| node.state.is_running()) {
            let client = self.client(node);
            client.ask_release().await;
            // Otherwise a mistake in a check would be blamed on a recovery.
            if let Some(FailedCheck { name, seen, .. }) = client.failed_check(Duration::ZERO).await
            {
                return Err(
                    format!("the check {name} fails on {node} before any fault: {seen}").into(),
                );
            }
        }
        Ok(())
    }

    async fn failed_check(&self, node: &NodeHandle) -> Option<FailedCheck> {
        self.client(node).failed_check(CHECKED_FOR).await
    }

    fn set_first_start(&self, node: &NodeName, is_first: bool) -> bool {
        let was_first = self.cluster.with_node(node, |node| {
            !std::mem::replace(&mut node.traits.has_started, !is_first)
        });
        was_first != is_first && self.file_of(node).tells_first_start()
    }

    fn declares(&self, request: AdminRequest<'_>, node: &NodeName) -> bool {
        self.file_of(node).admin_request(request).is_some()
    }

    async fn administer(
        &self,
        request: AdminRequest<'_>,
        node: &NodeHandle,
        others: &[NodeHandle],
    ) -> Result<(), DynError> {
        let done = match request {
            AdminRequest::Inject(name) | AdminRequest::Heal(name) => {
                self.change_fault(request, name, node).await
            }
            _ => self.change_member(request, node, others).await,
        };
        Ok(done?)
    }

    async fn reset(
        &self,
        nodes: &[NodeHandle],
        may_change: bool,
        within: Duration,
    ) -> Result<(), DynError> {
        let mut done = BTreeSet::new();
        for client in nodes.iter().map(|node| self.client(node)) {
            if may_change {
                client.tell_stub("DELETE /_stub/requests", within).await?;
            }
            client.tell_stub("PUT /_stub/scenario", within).await?;
            // Kinds that inherit the list share it.
            if may_change && done.insert(client.file.reset_origin) {
                client.run_reset(within).await?;
            }
        }
        Ok(())
    }

    async fn end_lease(&self, nodes: &[NodeHandle], within: Duration) -> Result<(), DynError> {
        for client in nodes.iter().map(|node| self.client(node)) {
            client.tell_stub("DELETE /_stub/scenario", within).await?;
        }
        Ok(())
    }

    fn program_files(&self, node: &NodeName) -> Vec<std::path::PathBuf> {
        self.file_of(node).files_of_start().into_iter().collect()
    }

    fn project_files(&self, node: &NodeName) -> Vec<std::path::PathBuf> {
        self.file_of(node).project_files().into_iter().collect()
    }

    fn lend(&self, node: &NodeName) -> serde_json::Value {
        self.lent_state(node)
    }

    fn take_over(&self, node: &NodeName, state: &serde_json::Value) -> bool {
        self.take_over_state(node, state)
    }

    fn sequence(&self) -> Option<&AtomicU64> {
        Some(&self.cluster.sequence)
    }

    fn access(&self) -> Option<String> {
        let folder = self.cluster.tls().ok()??.folder.display();
        Some(format!("the certificates for clients are in {folder}"))
    }

    fn release(&self) {
        self.cluster.release();
    }
}

/// Runs one command. Returns its output if that has a name.
async fn run(
    file: &AppFile,
    command: &InitCommand,
    variables: &Variables,
    runner: &InitRunner<'_>,
) -> Result<Option<(String, Value)>, DynError> {
    let words = render_words(&command.text, variables)?;
    let shown = format!("`{}`", escape::joined(&words));
    let (program, args) = words.split_first().ok_or("a command is empty")?;
    // Variables that need a later output are left out.
    let env = file.env.iter();
    let env = env.filter_map(|(name, text)| Some((name.clone(), rendered(text, variables).ok()?)));
    let outcome = runner.run(NodeCommand {
        program: Some(program_path(&file.folder, program)),
        image: file.render_image(variables)?,
        args: args.to_vec(),
        env: env.collect(),
    });
    let outcome = outcome.await;
    let outcome =
        outcome.map_err(|error| format!("{shown}: {}", readable::in_one_line(&*error)))?;
    conceal_keys(&outcome.output);
    let failed = |problem: &str| {
        let output = if command.is_secret {
            "; its output is secret".to_owned()
        } else if outcome.output.trim().is_empty() {
            "; it printed nothing".to_owned()
        } else {
            format!("; it printed:\n{}", excerpt(&outcome.output, runner))
        };
        format!("{shown} {problem}{output}")
    };
    if let Some(failure) = &outcome.failure {
        return Err(failed(&format!("failed: {failure}")).into());
    }
    let Some(name) = &command.name else {
        return Ok(None);
    };
    let text = outcome.output.trim();
    let value = match &command.filter {
        None => text.into(),
        Some(filter) => {
            let value = filter.apply(text, TextForm::String, FILTERED_WITHIN).await;
            value.map_err(|problem| match problem {
                _ if command.is_secret => failed("has a filter that failed"),
                problem => failed(&format!("has a filter that failed: {problem}")),
            })?
        }
    };
    let text = as_text(value.clone()).filter(|it| !it.is_empty() && !value.has_missing());
    let text = text.ok_or_else(|| failed(&format!("gave no value for {name}")))?;
    if command.is_secret {
        readable::conceal(&text);
    }
    // As text, a number keeps all its digits.
    let value = if value.is_array() || value.is_object() {
        for_templates(&value)
    } else {
        text.into()
    };
    Ok(Some((name.clone(), value)))
}

/// Keeps the `output` of a failed command, and returns its first line, its errors and its last
/// lines.
fn excerpt(output: &str, runner: &InitRunner<'_>) -> String {
    let tail = runner.keep_output(output);
    let masked = readable::masked(output);
    let mut lines = masked.lines().map(|line| node_log::shown(line.as_bytes()));
    match lines.find(|line| !line.trim().is_empty()) {
        Some(first) if !tail.lines.contains(&first) => {
            format!("  | {}\n  ..\n{tail}", readable::text(&first))
        }
        _ => tail.to_string(),
    }
}

/// JSON as a value of templates. A number beyond 64 bits becomes a text, which keeps all its digits.
fn for_templates(value: &json::Value) -> Value {
    match value {
        json::Value::Exact(digits) => digits.into(),
        json::Value::Array(items) => items.iter().map(for_templates).collect::<Vec<_>>().into(),
        json::Value::Object(fields) => {
            let fields = fields
                .iter()
                .map(|(key, field)| (key.clone(), for_templates(field)));
            fields.collect::<Variables>().into()
        }
        other => template::variable(other),
    }
}
