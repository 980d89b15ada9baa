//! The fields with which a pod passes the Pod Security level `restricted`.

use k8s_openapi::api::core::v1::{Container, PodSpec};
use serde_json::json;

use crate::manifest::{HOME, typed};

/// The name of the level.
pub(crate) const LEVEL: &str = "restricted";

/// The user and group `nobody`, which most images know. The user of an image may be root, or a name, which the cluster cannot check.
const NOBODY: i64 = 65534;

/// Whether the cluster refused a pod with this `message` because it does not pass the level.
pub(crate) fn is_demanded(message: &str) -> bool {
    message.contains(&format!("violates PodSecurity \"{LEVEL}"))
}

/// Sets the fields that `pod` does not have yet.
pub(crate) fn apply(pod: &mut PodSpec) {
    let context = pod.security_context.get_or_insert_default();
    let user = *context.run_as_user.get_or_insert(NOBODY);
    context.run_as_group.get_or_insert(NOBODY);
    context.run_as_non_root.get_or_insert(user != 0);
    let default = typed(json!({ "type": "RuntimeDefault" }));
    context.seccomp_profile.get_or_insert(default);
    let inits = pod.init_containers.iter_mut().flatten();
    for container in inits.chain(&mut pod.containers) {
        let context = container.security_context.get_or_insert_default();
        context.allow_privilege_escalation.get_or_insert(false);
        let capabilities = context.capabilities.get_or_insert_default();
        capabilities.drop.get_or_insert(vec!["ALL".to_owned()]);
        move_home(container);
    }
}

/// The home folder of a built image belongs to root.
fn move_home(container: &mut Container) {
    let variables = container.env.iter_mut().flatten();
    let home = variables.filter(|it| it.name == "HOME");
    let home = home.map(|it| &mut it.value);
    for folder in home.chain([&mut container.working_dir]) {
        if folder.as_deref() == Some(HOME) {
            *folder = Some("/tmp".to_owned());
        }
    }
}
