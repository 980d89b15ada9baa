//! Finds the cluster of `--against`, so that the check can compare the scenarios with it.

use trellis_bootstrap::in_one_line;
use trellis_settings::Settings;

use super::{Harness, HarnessError, options::HarnessOptions};
use crate::{check::Against, world::attach_spec};

impl Harness {
    /// The application of that cluster becomes the default.
    pub(super) fn find_against(
        &mut self,
        options: &mut HarnessOptions,
        settings: &Settings,
    ) -> Result<(), HarnessError> {
        let Some(name) = options.against.clone().filter(|_| !options.list) else {
            return Ok(());
        };
        let providers = self.providers(options);
        let known: Vec<&str> = providers.iter().map(|it| it.name()).collect();
        let unusable = || {
            HarnessError::Against(format!(
                "{name:?} is not a ready cluster of this release's `trellis up`; write up:NAME with a name from `trellis status`"
            ))
        };
        let attach = attach_spec(&name, settings, &known).map_err(|_| unusable())?;
        let provider = providers.iter().find(|it| it.name() == attach.provider);
        let runtime = tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .map_err(HarnessError::Runtime)?;
        let layout = runtime
            .block_on(provider.ok_or_else(unusable)?.layout(&attach.cluster))
            .map_err(|error| HarnessError::Against(in_one_line(&error)))?
            .ok_or_else(unusable)?;
        if !options.is_app_given {
            options.run.app = Some(layout.app.to_string());
        }
        if options.allow_changes && layout.lender().is_none() {
            return Err(unusable());
        }
        self.against = Some(Against {
            name,
            layout,
            may_change: options.allow_changes,
        });
        Ok(())
    }
}
