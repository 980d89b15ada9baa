//! Clusters that files describe, in a plan: the files are read, so that their nodes are known before anything starts.

use std::path::{Path, PathBuf};

use cucumber::gherkin::Step;
use trellis_bootstrap::{ClusterFileError, DescribedCluster, in_one_line};
use trellis_sessions::Program;

use super::Planner;

impl Planner<'_> {
    /// Adds the nodes that `files` describe: one file, or several with `:` between them.
    pub(super) fn describe(&mut self, files: &str, step: &Step) {
        self.replace_cluster(step);
        self.begin(step);
        let described = match self.read_cluster(files) {
            Ok(described) => described,
            Err(error) => {
                self.uncertain = true;
                return match error {
                    ClusterFileError::Unavailable { name, install } => {
                        self.lacks.push(Program::named(name, install));
                    }
                    ClusterFileError::Invalid(_) => self.problem(step, in_one_line(&error)),
                };
            }
        };
        for node in &described.nodes {
            self.declare(node.clone(), step);
        }
        let all = &mut self.plan.described;
        all.insert(files.to_owned(), described.clone());
        self.cluster.described = Some(described);
    }

    fn read_cluster(&mut self, files: &str) -> Result<DescribedCluster, ClusterFileError> {
        let wrong = |text: &str| ClusterFileError::Invalid(text.into());
        let Some(reader) = &self.facts.cluster_files else {
            return Err(wrong("this suite does not support Compose files"));
        };
        let feature = &self.loaded.file;
        let folder = feature.parent().unwrap_or(Path::new(""));
        let found = files.split(':').map(|file| {
            find(folder, file).ok_or_else(|| {
                let folder = folder.display();
                wrong(&format!(
                    "cannot find the file {file:?} in {folder} or a folder above it"
                ))
            })
        });
        let found = found.collect::<Result<Vec<_>, _>>()?;
        self.plan.cluster_files.extend(found.iter().cloned());
        reader.read(&found)
    }
}

/// The file in `folder`, or in the nearest folder above that has it, so that features do not depend on the working directory.
fn find(folder: &Path, file: &str) -> Option<PathBuf> {
    let mut found = folder.ancestors().map(|folder| folder.join(file));
    found.find(|file| file.is_file())
}
