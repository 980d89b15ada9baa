//! Extensions: the state of steps in the World, stored by type.

use std::any::Any;

use trellis_macros::async_trait;
use trellis_runtime::Cluster;

/// State that steps of one subject keep in the World.
#[async_trait]
pub trait Extension: Any + Send + Sync {
    /// Ends its work on a cluster while the nodes still run; called for each cluster of the scenario, unless the run is interrupted. It fails the scenario through the journal of the cluster.
    async fn finish(&mut self, ending: &Ending) {
        let _ = ending;
    }

    /// Releases its resources; called when the scenario is over, whatever the outcome.
    async fn release(self: Box<Self>) {}
}

/// A cluster that is about to be stopped, for [`Extension::finish`].
#[non_exhaustive]
pub struct Ending {
    /// The cluster, whose nodes still run.
    pub cluster: Cluster,
    /// Whether all steps of the scenario have run and passed.
    pub steps_passed: bool,
}

/// At most one value of each type, in the order in which they were added.
#[derive(Default)]
pub(crate) struct Extensions(Vec<Box<dyn Extension>>);

impl Extensions {
    pub(crate) fn get<T: Extension>(&self) -> Option<&T> {
        let mut all = self.0.iter();
        all.find_map(|extension| (&**extension as &dyn Any).downcast_ref())
    }

    pub(crate) fn get_mut<T: Extension>(&mut self) -> Option<&mut T> {
        let mut all = self.0.iter_mut();
        all.find_map(|extension| (&mut **extension as &mut dyn Any).downcast_mut())
    }

    /// Adds `extension`, in place of an earlier one of its type.
    pub(crate) fn insert<T: Extension>(&mut self, extension: T) {
        match self.get_mut::<T>() {
            Some(earlier) => *earlier = extension,
            None => self.0.push(Box::new(extension)),
        }
    }

    /// Finishes all of them, in their order.
    pub(crate) async fn finish(&mut self, ending: &Ending) {
        for extension in &mut self.0 {
            extension.finish(ending).await;
        }
    }

    /// Releases all of them, the last one first.
    pub(crate) async fn release(&mut self) {
        while let Some(extension) = self.0.pop() {
            extension.release().await;
        }
    }
}
