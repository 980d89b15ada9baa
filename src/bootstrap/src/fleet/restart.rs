//! Later starts that need more than the old command: after a wipe, after a removal from the members, and with templates that tell the first start.

use trellis_domain::{NodeName, OptIns};

use super::Fleet;
use crate::{
    AdminRequest, BootstrapError, InitStage, Instance, SharedInventory, change_membership,
    node_files::NodeRecord,
};

impl Fleet {
    /// Notes whether the data folder of `node` is empty, so that its next start initialises it.
    pub fn set_wiped(&self, node: &NodeName, is_wiped: bool) {
        self.update(node, |record| record.is_wiped = is_wiped);
    }

    /// Notes that `node` is no member any more, so that it joins at its next start.
    pub fn set_removed(&self, node: &NodeName) {
        self.update(node, |record| {
            (record.is_removed, record.plan.founding) = (true, false);
        });
    }

    /// Prepares a later start of a stopped node. Returns whether that needs [`Fleet::relaunch`].
    ///
    /// # Errors
    /// The initialisation or the announcement failed.
    pub async fn prepare_restart(
        &self,
        node: &NodeName,
        inventory: &SharedInventory,
        opt_ins: &OptIns,
    ) -> Result<bool, BootstrapError> {
        let NodeRecord {
            is_removed,
            is_wiped,
            ..
        } = self.record(node)?;
        let provisioning = self.provisioning();
        let is_changed = provisioning.is_some_and(|it| it.set_first_start(node, is_removed));
        if is_wiped {
            self.initialize(node, InitStage::BeforeConfiguration)
                .await?;
            self.initialize(node, InitStage::BeforeStart).await?;
            self.configure(node).await?;
            self.write_data(node, &[]).await?;
            self.set_wiped(node, false);
        }
        if is_removed {
            self.announce(node, inventory, opt_ins).await?;
            self.update(node, |record| record.is_removed = false);
        }
        if self.is_local()
            && let Some(files) = self.program_files.lock().get_mut(node)
        {
            files.renew();
        }
        Ok(self.configures && (is_changed || is_wiped || is_removed))
    }

    /// Starts a stopped node with new files and a new command.
    ///
    /// # Errors
    /// The application or the backend failed.
    pub async fn relaunch(&self, node: &NodeName) -> Result<Instance, BootstrapError> {
        self.configure(node).await?;
        self.launch_configured(node).await
    }

    pub(crate) fn declares(&self, request: AdminRequest<'_>, node: &NodeName) -> bool {
        self.provisioning()
            .is_some_and(|it| it.declares(request, node))
    }

    /// Tells the members about a node that is about to join, if its application needs that.
    pub(crate) async fn announce(
        &self,
        node: &NodeName,
        inventory: &SharedInventory,
        opt_ins: &OptIns,
    ) -> Result<(), BootstrapError> {
        let request = AdminRequest::Announce;
        let Some(app) = self.provisioning().filter(|it| it.declares(request, node)) else {
            return Ok(());
        };
        // The application learns the index and the folders of a node with its files.
        self.configure(node).await?;
        let nodes = inventory.snapshot();
        change_membership(&**app, request, nodes.node(node)?, &nodes, opt_ins).await
    }

    /// Does nothing for a borrowed node.
    pub(super) fn update(&self, node: &NodeName, change: impl FnOnce(&mut NodeRecord)) {
        let _change = self.changes.lock();
        if let Ok(mut record) = self.record(node) {
            change(&mut record);
            self.register(record);
        }
    }
}
