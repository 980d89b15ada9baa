//! The files that deploy a node name settings that exist, and keep a volume to one node at a time.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::{Path, PathBuf},
};

use projection::{manifest::ProjectionManifest, settings::Settings};
use serde_json::Value;

fn deploy(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("deploy")
        .join(name)
}

fn services(file: &str) -> BTreeMap<String, Value> {
    let text = fs::read_to_string(deploy(file)).unwrap();
    let stack: Value = serde_saphyr::from_str(&text).unwrap();
    serde_json::from_value(stack["services"].clone()).unwrap()
}

/// The variables of a service are valid settings, and it has time to stop.
#[track_caller]
fn check_node(service: &Value) -> Settings {
    let environment = service["environment"].as_object().unwrap();
    let environment = environment.iter();
    let given = environment.map(|(name, value)| (name.clone(), value.as_str().unwrap().to_owned()));
    let of_image = [
        ("PROJECTION_STORAGE_PATH", "/data"),
        ("PROJECTION_MANIFEST", "/etc/projection/manifest.yaml"),
    ];
    let of_image = of_image.map(|(name, value)| (name.to_owned(), value.to_owned()));
    let settings = Settings::load(None, &given.chain(of_image).collect()).unwrap();
    let grace = service["stop_grace_period"].as_str().unwrap();
    assert!(humantime::parse_duration(grace).unwrap() > 2 * settings.shutdown_timeout);
    settings
}

#[test]
fn each_node_of_the_stack_has_a_volume_and_a_machine_of_its_own() {
    let services = services("stack.yaml");
    let nodes = services
        .iter()
        .filter(|(name, _)| name.starts_with("node-"));
    let (mut volumes, mut machines) = (BTreeSet::new(), BTreeSet::new());
    for (name, node) in nodes {
        let settings = check_node(node);
        assert_eq!(&settings.node, name);
        assert_eq!(settings.node_address, Some(format!("http://{name}:8090")));
        let deploy = &node["deploy"];
        assert_eq!(deploy["replicas"], 1);
        assert_eq!(deploy["update_config"]["order"], "stop-first");
        volumes.insert(node["volumes"][0].to_string());
        machines.insert(deploy["placement"]["constraints"][0].to_string());
    }
    assert_eq!((volumes.len(), machines.len()), (3, 3));
}

#[test]
fn the_node_of_the_compose_file_waits_for_its_server() {
    let services = services("compose.yaml");
    let node = &services["projection"];
    check_node(node);
    assert_eq!(node["depends_on"]["nats"]["condition"], "service_healthy");
    assert!(services["nats"]["healthcheck"]["test"].is_array());
}

#[test]
fn the_image_has_valid_settings_and_the_notice_of_mdbx() {
    let text = fs::read_to_string(deploy("Dockerfile")).unwrap();
    assert!(text.contains("libmdbx/NOTICE") && text.contains("USER 65532:65532"));
    let set = text
        .split_whitespace()
        .filter_map(|word| word.split_once('='));
    let set = set.filter(|(name, _)| name.starts_with("PROJECTION_"));
    let set = set.chain([("PROJECTION_STREAM", "EVENTS")]);
    let set = set.map(|(name, value)| (name.to_owned(), value.to_owned()));
    Settings::load(None, &set.collect()).unwrap();
    let manifest = ProjectionManifest::load(&deploy("manifest.yaml")).unwrap();
    assert_eq!(manifest.projections().len(), 1);
}
