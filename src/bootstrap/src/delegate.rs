//! Delegation for applications that wrap another one.

/// Implements the listed methods of [`Application`](crate::Application) by calling those of a field: `delegate_application!(inner: name, ports);`.
///
/// A wrapper must also implement `for_cluster`, or the inner application probes its nodes without knowing their logs and backend.
/// Without `provisioning`, it has no kinds, `init`, `setup` or `stop`.
#[macro_export]
macro_rules! delegate_application {
    ($field:ident: $($method:ident),+) => {
        $($crate::delegate_application!(@$method $field);)+
    };
    (@name $field:ident) => {
        fn name(&self) -> &$crate::domain::AppName {
            self.$field.name()
        }
    };
    (@capabilities $field:ident) => {
        fn capabilities(&self) -> $crate::domain::CapabilitySet {
            self.$field.capabilities()
        }
    };
    (@ports $field:ident) => {
        fn ports(&self) -> Vec<$crate::PortSpec> {
            self.$field.ports()
        }
    };
    (@command $field:ident) => {
        fn command(&self, node: &$crate::NodePlan) -> $crate::NodeCommand {
            self.$field.command(node)
        }
    };
    (@config_artifact $field:ident) => {
        fn config_artifact(&self) -> Option<&str> {
            self.$field.config_artifact()
        }
    };
    (@provisioning $field:ident) => {
        fn provisioning(&self) -> Option<::std::sync::Arc<dyn $crate::Provisioning>> {
            self.$field.provisioning()
        }
    };
    (@hooks $field:ident) => {
        fn hooks(&self) -> Option<&dyn $crate::ClusterHooks> {
            self.$field.hooks()
        }
    };
    (@log_alarms $field:ident) => {
        fn log_alarms(&self) -> $crate::LogAlarms {
            self.$field.log_alarms()
        }
    };
}
