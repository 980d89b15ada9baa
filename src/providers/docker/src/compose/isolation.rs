//! Isolation: a copy of a Compose project runs next to the original and to other copies.
//!
//! Resources that copies would share are replaced; see `mounts` for folders, and `obstacles` for those that cannot be.

use serde_json::{Map, Value, json};
use trellis_domain::RunId;

use crate::engine;

type Object = Map<String, Value>;

/// Removes fixed names, host ports, subnets, log drivers and restart policies.
///
/// The copy is called `project`; everything that it creates has the label of `run`.
pub(super) fn isolate(mut model: Value, project: &str, run: &RunId) -> Value {
    let label = json!({ engine::RUN: run.as_str() });
    let built = built_images(&model, project);
    keep_host_names(&mut model);
    for service in objects_mut(&mut model, "services") {
        // Another log driver would send the log to the servers of the original.
        if service
            .get("logging")
            .is_some_and(|it| it["driver"] != "none")
        {
            service.remove("logging");
        }
        for fixed in ["container_name", "profiles"] {
            service.remove(fixed);
        }
        // An automatic restart would hide a crash.
        service.insert("restart".to_owned(), json!("no"));
        if let Some(deploy) = service.get_mut("deploy").and_then(Value::as_object_mut) {
            deploy.remove("restart_policy");
        }
        add(service, "labels", &label);
        if let Some(build) = service.get_mut("build").and_then(Value::as_object_mut) {
            add(build, "labels", &label);
            // The teardown finds images by this label, which Compose adds only if it has buildx.
            add(build, "labels", &json!({ engine::PROJECT: project }));
            // The original could use images with these names.
            build.remove("tags");
            build.remove("cache_to");
        } else if let Some(image) = service.get_mut("image") {
            let own = built.iter().find(|(name, _)| image == name);
            if let Some((_, own)) = own {
                *image = json!(own);
            }
        }
        for port in items_mut(service, "ports") {
            port.remove("published");
            port.insert("host_ip".to_owned(), json!("127.0.0.1"));
        }
    }
    for (name, service) in model["services"].as_object_mut().into_iter().flatten() {
        if service["build"].is_object() {
            service["image"] = json!(image_name(project, name));
        }
    }
    for section in ["networks", "volumes"] {
        for settings in objects_mut(&mut model, section) {
            settings.remove("name");
            settings.remove("ipam");
            add(settings, "labels", &label);
            if let Some(Value::Object(options)) = settings.get_mut("driver_opts") {
                options.remove("com.docker.network.bridge.name");
            }
            if settings.get("enable_ipv6") == Some(&json!(true)) {
                // Engines before 27 choose no IPv6 subnet by themselves.
                let [a, b, c] = [(); 3].map(|()| fastrand::u16(..));
                let subnet = format!("fd00:{a:x}:{b:x}:{c:x}::/64");
                settings.insert("ipam".to_owned(), json!({"config": [{"subnet": subnet}]}));
            }
        }
    }
    model["name"] = json!(project);
    model
}

/// Services may call each other by the names of their containers, so those become aliases.
fn keep_host_names(model: &mut Value) {
    let original = model["name"].as_str().unwrap_or_default().to_owned();
    for (name, service) in model["services"].as_object_mut().into_iter().flatten() {
        let replicas = [&service["scale"], &service["deploy"]["replicas"]];
        if replicas.iter().any(|count| count.as_u64() > Some(1)) {
            continue;
        }
        let host = service["container_name"].as_str().map(str::to_owned);
        let host = host.unwrap_or_else(|| format!("{original}-{name}-1"));
        for network in objects_mut(service, "networks") {
            let aliases = network.entry("aliases").or_insert_with(|| json!([]));
            if let Value::Array(aliases) = aliases {
                aliases.push(json!(host));
            }
        }
    }
}

/// The name of the image that the copy `project` builds for `service`.
pub(super) fn image_name(project: &str, service: &str) -> String {
    format!("{project}-{}", service.to_ascii_lowercase())
}

/// The names of built images in the file, with their names in the copy.
fn built_images(model: &Value, project: &str) -> Vec<(String, String)> {
    let built = entries(model, "services").filter(|(_, service)| service["build"].is_object());
    built
        .filter_map(|(name, service)| {
            let image = service["image"].as_str()?;
            Some((image.to_owned(), image_name(project, name)))
        })
        .collect()
}

/// Adds `label` to the object at `key`, which may be missing.
fn add(parent: &mut Object, key: &str, label: &Value) {
    let labels = parent.entry(key).or_insert_with(|| json!({}));
    if let (Value::Object(labels), Value::Object(label)) = (labels, label) {
        labels.extend(label.clone());
    }
}

pub(super) fn entries<'a>(
    parent: &'a Value,
    key: &str,
) -> impl Iterator<Item = (&'a String, &'a Value)> {
    parent[key].as_object().into_iter().flatten()
}

/// The objects at `key`. An entry without settings becomes an empty one.
pub(super) fn objects_mut<'a>(
    parent: &'a mut Value,
    key: &str,
) -> impl Iterator<Item = &'a mut Object> {
    let section = parent.get_mut(key).and_then(Value::as_object_mut);
    section.into_iter().flatten().filter_map(|(_, value)| {
        if value.is_null() {
            *value = json!({});
        }
        value.as_object_mut()
    })
}

pub(super) fn items_mut<'a>(
    parent: &'a mut Object,
    key: &str,
) -> impl Iterator<Item = &'a mut Object> {
    let items = parent.get_mut(key).and_then(Value::as_array_mut);
    items.into_iter().flatten().filter_map(Value::as_object_mut)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shared(model: &Value) -> Vec<String> {
        let found = crate::compose::obstacles::shared(model).into_iter();
        found.map(|obstacle| obstacle.reason).collect()
    }

    /// A project with everything fixed.
    fn fixed() -> Value {
        json!({
            "name": "shop",
            "services": {
                "db": {
                    "container_name": "shop-db",
                    "image": "postgres:17",
                    "restart": "always",
                    "ports": [{"mode": "ingress", "target": 5432, "published": "5432", "protocol": "tcp"}],
                    "volumes": [
                        {"type": "volume", "source": "data", "target": "/data"},
                        {"type": "bind", "source": "/srv/shop", "target": "/srv", "bind": {"create_host_path": true}},
                    ],
                },
                "web": {"build": {"context": "/srv/web"}, "image": "shop/web:dev", "profiles": ["all"]},
                "worker": {"image": "shop/web:dev", "deploy": {"restart_policy": {"condition": "any"}}},
            },
            "networks": {"default": {"name": "shop-net", "ipam": {"config": [{"subnet": "10.7.0.0/24"}]}}},
            "volumes": {"data": {"name": "shop-data"}, "cache": null},
        })
    }

    #[test]
    fn a_copy_has_no_fixed_names_ports_or_restarts() {
        let run = "run-1".parse().unwrap();
        assert_eq!(shared(&fixed()), [""; 0]);
        let copy = isolate(fixed(), "copy", &run);
        let text = copy.to_string();
        for fixed in [
            "shop-",
            "\"published\"",
            "always",
            "restart_policy",
            "dev",
            "subnet",
            "profiles",
        ] {
            assert!(!text.contains(fixed), "{fixed} is left in {text}");
        }
        assert_eq!(copy["name"], "copy");
        let services = &copy["services"];
        assert_eq!(services["worker"]["image"], "copy-web");
        assert_eq!(services["db"]["ports"][0]["host_ip"], "127.0.0.1");
        let db = &services["db"];
        for labelled in [
            db,
            &services["web"]["build"],
            &copy["networks"]["default"],
            &copy["volumes"]["cache"],
        ] {
            assert_eq!(labelled["labels"][engine::RUN], "run-1", "{labelled}");
        }
    }

    #[test]
    fn shared_resources_that_cannot_be_replaced_are_refused() {
        for (path, value, expected) in [
            (
                "/services/db/network_mode",
                json!("host"),
                "service \"db\" has network_mode: \"host\"",
            ),
            (
                "/services/db/pid",
                json!("container:x"),
                "service \"db\" has pid: \"container:x\"",
            ),
            (
                "/services/db/external_links",
                json!(["x"]),
                "service \"db\" has external_links",
            ),
            (
                "/services/db/volumes_from",
                json!(["container:x"]),
                "service \"db\" has volumes of a container of another project",
            ),
            (
                "/services/db/networks",
                json!({"default": {"ipv4_address": "10.7.0.2"}}),
                "service \"db\" has the fixed address 10.7.0.2 in network \"default\"",
            ),
            (
                "/networks/default/external",
                json!(true),
                "network \"default\" is external",
            ),
            (
                "/volumes/data/external",
                json!(true),
                "volume \"data\" is external",
            ),
            (
                "/volumes/data/driver_opts",
                json!({"type": "none", "device": "/srv"}),
                "volume \"data\" is on the device \"/srv\"",
            ),
        ] {
            let mut model = fixed();
            let (parent, key) = path.rsplit_once('/').unwrap();
            model.pointer_mut(parent).unwrap()[key] = value;
            assert_eq!(shared(&model), [expected]);
        }
    }
}
