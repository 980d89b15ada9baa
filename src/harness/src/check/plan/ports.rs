//! The ports that network faults name.

use std::collections::BTreeSet;

use cucumber::gherkin::Step;
use trellis_domain::EndpointName;
use trellis_settings::suggest;

use super::Planner;

impl Planner<'_> {
    /// Refuses a port that neither the application nor a dependency has.
    pub(super) fn check_port(&mut self, port: &EndpointName, step: &Step) {
        if self.cluster.described.is_some() {
            let message = "a fault in a Compose project cannot be limited to a port, because Trellis does not know the ports that its services use among themselves";
            let help = format!("remove `on port {port}` to disturb all ports");
            return self.advise(step, message, help);
        }
        let Some(own) = self.step_app() else { return };
        let dependencies = own.inner.all_needed().into_iter().map(|it| it.app);
        let mut known = BTreeSet::new();
        for app in dependencies.chain([&own.inner]) {
            let of_kinds = app.file.iter().flat_map(|it| it.file().port_names());
            known.extend(of_kinds.map(str::to_owned));
            let ports = app.application().ports();
            known.extend(ports.iter().map(|it| it.endpoint.to_string()));
        }
        if !known.contains(port.as_str()) {
            let message = format!("{} has no port with the name {port}", own.inner.name());
            let help = suggest(port.as_str(), known.iter().map(String::as_str));
            self.advise(step, message, help);
        }
    }
}
