//! Network helpers in the copy of a Compose project: each service gives its network settings to a helper, and joins its namespace.

use std::collections::BTreeMap;

use serde_json::{Map, Value, json};
use trellis_network::HelperMode;

use super::isolation::image_name;
use crate::image::ContainerProgram;

/// The keys of a service that belong to its network namespace.
const MOVED: [&str; 10] = [
    "dns",
    "dns_opt",
    "dns_search",
    "domainname",
    "expose",
    "extra_hosts",
    "hostname",
    "mac_address",
    "networks",
    "ports",
];

/// The service of the helper of the node `node`.
pub(super) fn helper_of(node: &str) -> String {
    format!("{node}-trellis-network")
}

/// Describes the parts of a project that rule out network faults.
pub(super) fn obstacles(model: &Value) -> Vec<String> {
    let mut found = Vec::new();
    for (name, service) in model["services"].as_object().into_iter().flatten() {
        for key in ["links", "network_mode"] {
            if !service[key].is_null() {
                found.push(format!("service {name:?} has {key}; use networks instead"));
            }
        }
    }
    for (name, network) in model["networks"].as_object().into_iter().flatten() {
        if network["enable_ipv6"] == true {
            found.push(format!(
                "network {name:?} has IPv6, which would bypass them; turn that off"
            ));
        }
    }
    found
}

/// Adds a helper that runs `program` with `variables` to each service of an isolated copy.
pub(super) fn add_helpers(model: &mut Value, program: &ContainerProgram, variables: &[String]) {
    let project = model["name"].as_str().unwrap_or_default().to_owned();
    let Some(services) = model["services"].as_object_mut() else {
        return;
    };
    let mut helpers = Map::new();
    let copies = expand_replicas(services, &project);
    for (name, service) in &mut *services {
        let mut helper = json!({
            "image": program.image,
            "pull_policy": "never",
            "entrypoint": [program.entrypoint],
            "environment": variables,
            "stdin_open": true,
            "cap_drop": ["ALL"],
            "cap_add": HelperMode::CAPABILITIES,
            "labels": { crate::engine::RUN: service["labels"][crate::engine::RUN] },
            "networks": { "default": null },
        });
        move_network(service, &mut helper);
        let networks = helper["networks"].as_object_mut().into_iter();
        for network in networks.flat_map(Map::values_mut) {
            let mut aliases = network["aliases"].as_array().cloned().unwrap_or_default();
            aliases.extend(copies[name].iter().map(|alias| json!(alias)));
            network["aliases"] = aliases.into();
        }
        service["network_mode"] = json!(format!("service:{}", helper_of(name)));
        service["depends_on"][helper_of(name)] = json!({ "condition": "service_started" });
        helpers.insert(helper_of(name), helper);
    }
    services.append(&mut helpers);
}

/// Makes a service of each replica, since replicas cannot join different namespaces. Returns the host names of each service.
fn expand_replicas(
    services: &mut Map<String, Value>,
    project: &str,
) -> BTreeMap<String, [String; 2]> {
    let (mut names, mut replicas) = (BTreeMap::new(), BTreeMap::<_, Vec<_>>::new());
    for (name, mut service) in std::mem::take(services) {
        let take = |object: &mut Value, key| object.as_object_mut()?.remove(key)?.as_u64();
        let deployed = service
            .get_mut("deploy")
            .and_then(|it| take(it, "replicas"));
        let count = take(&mut service, "scale").or(deployed).unwrap_or(1);
        if service["build"].is_object() {
            // The name that other services of the copy know it by.
            service["image"] = json!(image_name(project, &name));
        }
        let copies = replicas.entry(name.clone()).or_default();
        for number in 1..=count {
            let copy = if count == 1 {
                name.clone()
            } else {
                format!("{name}-{number}")
            };
            let container = format!("{project}-{name}-{number}");
            service["container_name"] = json!(container);
            services.insert(copy.clone(), service.clone());
            names.insert(copy.clone(), [name.clone(), container]);
            copies.push(copy);
            // One build is enough.
            take(&mut service, "build");
        }
    }
    for service in services.values_mut() {
        let needed = service["depends_on"].as_object().into_iter().flatten();
        let needed = needed.flat_map(|(name, condition)| {
            let copies = replicas.get(name).into_iter().flatten();
            copies.map(|copy| (copy.clone(), condition.clone()))
        });
        service["depends_on"] = Value::Object(needed.collect());
    }
    names
}

fn move_network(service: &mut Value, helper: &mut Value) {
    let Some(service) = service.as_object_mut() else {
        return;
    };
    for key in MOVED {
        if let Some(value) = service.remove(key) {
            helper[key] = value;
        }
    }
    if let Some(Value::Object(settings)) = service.get_mut("sysctls") {
        let all = std::mem::take(settings).into_iter();
        let (moved, kept): (Map<_, _>, _) = all.partition(|(name, _)| name.starts_with("net."));
        (helper["sysctls"], *settings) = (moved.into(), kept);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_would_bypass_a_helper_is_named() {
        let model = json!({
            "services": {
                "db": { "scale": 1 },
                "proxy": { "network_mode": "service:db" },
                "web": { "deploy": { "replicas": 2 } },
            },
            "networks": { "default": { "enable_ipv6": true } },
        });
        let found = obstacles(&model);
        let starts = ["service \"proxy\" has network_mode", "network"];
        assert_eq!(found.len(), starts.len(), "{found:?}");
        assert!(
            found
                .iter()
                .zip(starts)
                .all(|(it, start)| it.starts_with(start))
        );
    }

    #[test]
    fn each_replica_becomes_a_service_with_the_name_of_the_original() {
        let mut model = json!({
            "web": { "build": {}, "deploy": { "replicas": 2 } },
            "proxy": { "depends_on": { "web": { "condition": "service_healthy" } } },
        });
        let names = expand_replicas(model.as_object_mut().unwrap(), "copy");
        assert_eq!(names["web-2"], ["web", "copy-web-2"]);
        assert_eq!(names["proxy"], ["proxy", "copy-proxy-1"]);
        assert!(model["web-2"]["image"] == "copy-web" && model["web-2"]["build"].is_null());
        assert_eq!(
            model["proxy"]["depends_on"]["web-1"]["condition"],
            "service_healthy"
        );
        assert!(model["web"].is_null() && model["proxy"]["depends_on"]["web"].is_null());
    }

    #[test]
    fn a_helper_gets_the_names_and_ports_of_its_service() {
        let mut model = json!({ "name": "copy", "services": { "db": {
            "networks": { "back": { "aliases": ["sql"] } },
            "ports": [{ "target": 5432 }],
            "sysctls": { "net.core.somaxconn": "9", "kernel.shmmax": "1" },
        } } });
        let program = ContainerProgram {
            image: "helper".to_owned(),
            entrypoint: None,
            is_built: true,
        };
        add_helpers(&mut model, &program, &[]);
        let (db, helper) = (
            &model["services"]["db"],
            &model["services"][helper_of("db")],
        );
        assert_eq!(
            helper["networks"],
            json!({ "back": { "aliases": ["sql", "db", "copy-db-1"] } })
        );
        assert_eq!(helper["sysctls"], json!({ "net.core.somaxconn": "9" }));
        assert_eq!(db["sysctls"], json!({ "kernel.shmmax": "1" }));
        assert!(helper["ports"].is_array() && db["ports"].is_null() && db["networks"].is_null());
    }
}
