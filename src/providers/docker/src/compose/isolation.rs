//! Isolation: a copy of a Compose project runs next to the original and to other copies.
//!
//! Resources that copies would share are replaced, or rejected if a replacement would change the project.

use serde_json::{Map, Value, json};
use trellis_domain::RunId;

use crate::engine;

type Object = Map<String, Value>;

/// Describes the resources that copies would share and that cannot be replaced.
pub(super) fn shared(model: &Value) -> Vec<String> {
    let mut shared = Vec::new();
    for (name, service) in entries(model, "services") {
        let mut refuse = |reason: String| shared.push(format!("service {name:?} {reason}"));
        for key in ["network_mode", "pid", "ipc"] {
            let value = service[key].as_str().unwrap_or_default();
            if value.starts_with("container:") || (value, key) == ("host", "network_mode") {
                refuse(format!("has {key}: {value:?}"));
            }
        }
        if service["external_links"].is_array() {
            refuse("has external_links".to_owned());
        }
        let volumes_from = service["volumes_from"].as_array().into_iter().flatten();
        if volumes_from
            .filter_map(Value::as_str)
            .any(|from| from.starts_with("container:"))
        {
            refuse("has volumes of a container of another project".to_owned());
        }
        for (network, settings) in entries(service, "networks") {
            for key in ["ipv4_address", "ipv6_address"] {
                if let Some(address) = settings[key].as_str() {
                    refuse(format!(
                        "has the fixed address {address} in network {network:?}"
                    ));
                }
            }
        }
    }
    for (kind, section) in [("network", "networks"), ("volume", "volumes")] {
        for (name, settings) in entries(model, section) {
            if settings["external"] == true {
                shared.push(format!("{kind} {name:?} is external"));
            } else if let Some(device) = settings["driver_opts"]["device"].as_str() {
                shared.push(format!("{kind} {name:?} is on the device {device:?}"));
            }
        }
    }
    shared
}

/// Removes fixed names, host ports, subnets and restart policies, and makes folders of this machine read-only.
///
/// The copy is called `project`; everything that it creates has the label of `run`.
pub(super) fn isolate(mut model: Value, project: &str, run: &RunId) -> Value {
    let label = json!({ engine::RUN: run.as_str() });
    let built = built_images(&model, project);
    for service in objects_mut(&mut model, "services") {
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
            // The original could use images with these names.
            build.remove("tags");
            service.remove("image");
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
        for mount in items_mut(service, "volumes") {
            if mount.get("type").is_some_and(|kind| kind == "bind") {
                mount.insert("read_only".to_owned(), json!(true));
                mount.insert("bind".to_owned(), json!({"create_host_path": false}));
            }
        }
    }
    for section in ["networks", "volumes"] {
        for settings in objects_mut(&mut model, section) {
            settings.remove("name");
            settings.remove("ipam");
            add(settings, "labels", &label);
        }
    }
    model["name"] = json!(project);
    model
}

/// The names of built images in the file, with their names in the copy.
fn built_images(model: &Value, project: &str) -> Vec<(String, String)> {
    let built = entries(model, "services").filter(|(_, service)| service["build"].is_object());
    built
        .filter_map(|(name, service)| {
            let image = service["image"].as_str()?;
            Some((image.to_owned(), format!("{project}-{name}")))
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

fn entries<'a>(parent: &'a Value, key: &str) -> impl Iterator<Item = (&'a String, &'a Value)> {
    parent[key].as_object().into_iter().flatten()
}

/// The objects at `key`. An entry without settings becomes an empty one.
fn objects_mut<'a>(parent: &'a mut Value, key: &str) -> impl Iterator<Item = &'a mut Object> {
    let section = parent.get_mut(key).and_then(Value::as_object_mut);
    section.into_iter().flatten().filter_map(|(_, value)| {
        if value.is_null() {
            *value = json!({});
        }
        value.as_object_mut()
    })
}

fn items_mut<'a>(parent: &'a mut Object, key: &str) -> impl Iterator<Item = &'a mut Object> {
    let items = parent.get_mut(key).and_then(Value::as_array_mut);
    items.into_iter().flatten().filter_map(Value::as_object_mut)
}

#[cfg(test)]
mod tests {
    use super::*;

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
        assert_eq!(services["db"]["volumes"][1]["read_only"], true);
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
