//! The parts of a Compose project that a copy cannot have, each with its line in the files.

use std::{fs, path::PathBuf};

use serde_json::Value;

use super::{isolation::entries, mounts};

/// A setting that the user must change.
#[derive(Debug)]
pub(super) struct Obstacle {
    /// The keys that lead to it, and possibly a part of its value.
    keys: Vec<String>,
    pub(super) reason: String,
}

/// The resources that copies would share and that cannot be replaced.
pub(super) fn shared(model: &Value) -> Vec<Obstacle> {
    let mut all = Vec::new();
    let sections = [
        ("services", "service", of_service as fn(&Value) -> Found),
        ("networks", "network", of_network),
        ("volumes", "volume", of_volume),
    ];
    for (section, kind, find) in sections {
        for (name, settings) in entries(model, section) {
            all.extend(find(settings).into_iter().map(|(keys, reason)| Obstacle {
                keys: [vec![section.to_owned(), name.clone()], keys].concat(),
                reason: format!("{kind} {name:?} {reason}"),
            }));
        }
    }
    all
}

/// A hook of `service`, such as `pre_start`, that a later start would skip, since only the first start is that of Compose.
pub(super) fn skipped_hook(model: &Value, service: &str) -> Option<Obstacle> {
    let is_hook = |key: &&String| key.starts_with("pre_") || key.starts_with("post_");
    let mut hooks = model["services"][service]
        .as_object()?
        .keys()
        .filter(is_hook);
    let hook = hooks.find(|key| !matches!(key.as_str(), "post_start" | "pre_stop"))?;
    Some(Obstacle {
        keys: vec!["services".to_owned(), service.to_owned(), hook.clone()],
        reason: format!(
            "service {service:?} has a {hook} hook, which Trellis cannot run again; move its command into the entry point, or into a job that the service depends on"
        ),
    })
}

/// Keys below a service, network or volume, each with a reason.
type Found = Vec<(Vec<String>, String)>;

fn at(keys: &[&str], reason: impl Into<String>) -> (Vec<String>, String) {
    let keys = keys.iter().map(|key| (*key).to_owned());
    (keys.collect(), reason.into())
}

fn of_service(service: &Value) -> Found {
    let mut found = Vec::new();
    for key in ["network_mode", "pid", "ipc"] {
        let value = service[key].as_str().unwrap_or_default();
        if value.starts_with("container:") || (value, key) == ("host", "network_mode") {
            found.push(at(&[key], format!("has {key}: {value:?}")));
        }
    }
    // Providers and models run outside of the engine, where no run can remove them.
    for key in ["external_links", "provider", "models"] {
        if !service[key].is_null() {
            found.push(at(&[key], format!("has {key}")));
        }
    }
    let volumes_from = service["volumes_from"].as_array().into_iter().flatten();
    let mut volumes_from = volumes_from.filter_map(Value::as_str);
    if volumes_from.any(|from| from.starts_with("container:")) {
        let reason = "has volumes of a container of another project";
        found.push(at(&["volumes_from"], reason));
    }
    for (network, settings) in entries(service, "networks") {
        for key in ["ipv4_address", "ipv6_address"] {
            if let Some(address) = settings[key].as_str() {
                let reason = format!("has the fixed address {address} in network {network:?}");
                found.push(at(&["networks", network, key], reason));
            }
        }
    }
    for mount in service["volumes"].as_array().into_iter().flatten() {
        if let Some(reason) = mounts::obstacle(mount) {
            let target = mount["target"].as_str().unwrap_or_default();
            found.push(at(&["volumes", target], reason));
        }
    }
    found
}

fn of_network(network: &Value) -> Found {
    match network["driver"].as_str() {
        _ if network["external"] == true => vec![at(&["external"], "is external")],
        Some(driver @ ("host" | "ipvlan" | "macvlan")) => {
            let reason = format!("is on a network of this machine, by the driver {driver}");
            vec![at(&["driver"], reason)]
        }
        _ => Vec::new(),
    }
}

fn of_volume(volume: &Value) -> Found {
    let options = &volume["driver_opts"];
    match options["device"].as_str() {
        _ if volume["external"] == true => vec![at(&["external"], "is external")],
        Some(device) if options["type"] != "tmpfs" => {
            vec![at(&["device"], format!("is on the device {device:?}"))]
        }
        _ => Vec::new(),
    }
}

impl Obstacle {
    /// The reason, after its file and line. For a setting from an anchor or another file, that is the line of its service.
    pub(super) fn describe(&self, files: &[PathBuf]) -> String {
        let places = files.iter().filter_map(|file| {
            let (depth, line) = find(&fs::read_to_string(file).ok()?, &self.keys)?;
            Some((depth, format!("{}:{line}: ", file.display())))
        });
        // Among equals, the last file decides.
        let (_, place) = places.max_by_key(|(depth, _)| *depth).unwrap_or_default();
        format!("{place}{}", self.reason)
    }
}

/// How many of `keys` are nested in the YAML `text`, and the line of the last of those. Compose reports no positions.
fn find(text: &str, keys: &[String]) -> Option<(usize, usize)> {
    let indent = |line: &str| line.len() - line.trim_start().len();
    let is_code = |line: &str| !line.trim().is_empty() && !line.trim_start().starts_with('#');
    let lines: Vec<(&str, usize)> = text.lines().zip(1..).filter(|it| is_code(it.0)).collect();
    let (mut block, mut found) = (&lines[..], None);
    for (key, depth) in keys.iter().zip(1..) {
        let is_key = |line: &str| {
            let rest = line.trim_start().trim_start_matches(['"', '\'']);
            let rest = rest.strip_prefix(key.as_str());
            rest.is_some_and(|rest| rest.trim_start_matches(['"', '\'']).starts_with(':'))
        };
        let matching = block.iter().enumerate().filter(|(_, it)| is_key(it.0));
        let outermost = matching.min_by_key(|(_, it)| indent(it.0));
        // A value, or a key in flow style.
        let within = || block.iter().position(|it| it.0.contains(key.as_str()));
        let index = outermost.map(|(index, _)| index);
        let Some(index) = index.or_else(|| within().filter(|_| depth > 2)) else {
            break;
        };
        let (line, number) = block[index];
        // The items of a list may be as indented as its key.
        let is_inside = |it: &&(&str, usize)| {
            indent(it.0) + usize::from(it.0.trim_start().starts_with('-')) > indent(line)
        };
        let rest = &block[index + 1..];
        block = &rest[..rest.iter().take_while(is_inside).count()];
        found = Some((depth, number));
    }
    found
}
