//! Renders the files and the command of a node.

use trellis_bootstrap::{ArtifactFile, DynError, FileMode, NodeCommand, NodePlan};
use trellis_requests::{Variables, template::rendered};

use crate::{
    file::{
        AppFile, Argument, Content,
        placement::{Folder, locate, render_words},
        program_path,
    },
    node::serverless,
};

/// What a private key in PEM contains, whatever its algorithm.
const PRIVATE_KEY: &[u8] = b"PRIVATE KEY-----";

impl AppFile {
    /// The files of `node` in `folder`, each rendered or with its error.
    pub(super) fn render_files(
        &self,
        node: &NodePlan,
        variables: &Variables,
        folder: Folder,
    ) -> Vec<Result<ArtifactFile, DynError>> {
        let file = |name: &str, content: &Content| {
            let name = rendered(name, variables)?;
            let located = locate(&name, &node.config_dir, &node.data_dir);
            let Some((_, path)) = located.filter(|(found, _)| *found == folder) else {
                return Ok(None);
            };
            let file = match content {
                Content::Bytes(bytes, mode) => {
                    ArtifactFile::new(path, bytes.clone()).with_mode(*mode)
                }
                Content::Template(text) => ArtifactFile::new(path, rendered(text, variables)?),
            };
            let is_secret = matches!(content, Content::Template(text) if self.uses_secret(text));
            let has_key = file
                .content
                .windows(PRIVATE_KEY.len())
                .any(|it| it == PRIVATE_KEY);
            if has_key {
                trellis_requests::conceal_keys(&String::from_utf8_lossy(&file.content));
            }
            // Only files that others can read are kept with a run.
            Ok(Some(if is_secret || has_key {
                let mode = FileMode::new(file.mode.bits() & 0o700)?;
                file.with_mode(mode)
            } else {
                file
            }))
        };
        let files = self.files.iter();
        files
            .filter_map(|(name, content)| file(name, content).transpose())
            .collect()
    }

    /// The command of a node.
    pub(super) fn render_command(
        &self,
        node: &NodePlan,
        variables: &Variables,
    ) -> Result<NodeCommand, DynError> {
        let mut args = Vec::new();
        for argument in &self.args {
            match argument {
                Argument::One(text) => args.push(rendered(text, variables)?),
                Argument::Words(text) => args.extend(render_words(text, variables)?),
            }
        }
        // A value that is a whole argument is recognised by the one before it.
        if self
            .args
            .iter()
            .any(|(Argument::One(it) | Argument::Words(it))| it.contains("env("))
        {
            readable::conceal_variables_in(&args.join(" "));
        }
        let program = match &self.program_template {
            Some(text) => Some(program_path(&self.folder, &rendered(text, variables)?)),
            None => self.program.clone(),
        };
        let env = self.env.iter();
        let env = env.map(|(name, text)| Ok((name.clone(), rendered(text, variables)?)));
        let mut command = NodeCommand {
            program,
            image: self.render_image(variables)?,
            args,
            env: env.collect::<Result<_, DynError>>()?,
        };
        if self.is_serverless {
            serverless::complete_command(&mut command, self, node, variables)?;
        }
        Ok(command)
    }

    pub(super) fn render_image(&self, variables: &Variables) -> Result<Option<String>, DynError> {
        match &self.image_template {
            Some(text) => rendered(text, variables).map(Some),
            None => Ok(self.image.clone()),
        }
    }

    /// The only YAML or JSON file that is a template.
    pub(crate) fn config_artifact(&self) -> Option<&str> {
        let is_config = |path: &&String| {
            let ends = [".yaml", ".yml", ".json"];
            !path.contains('{') && ends.iter().any(|end| path.ends_with(end))
        };
        let files = self.files.iter();
        let templates = files.filter(|(_, content)| matches!(content, Content::Template(_)));
        let mut configs = templates.map(|(path, _)| path).filter(is_config);
        let first = configs.next()?;
        configs.next().is_none().then_some(first)
    }

    fn uses_secret(&self, template: &str) -> bool {
        let mut outputs = self.secret_outputs.iter();
        template.contains("secrets")
            || template.contains("cfgsync.token")
            || template.contains("init") && outputs.any(|name| template.contains(name))
    }
}
