//! Has the node program check the files of a sample node, before any node starts.

use std::{
    collections::BTreeMap,
    fs,
    net::{Ipv4Addr, SocketAddr},
    path::Path,
};

use trellis_bootstrap::{Application as _, NodePlan, NodePort, apply_overrides};
use trellis_domain::NodeName;
use trellis_sessions::StepResult;

use super::{
    LogosApp,
    program::{self, setting},
    release::CONFIG,
};

/// The value with the arguments by which the program checks the files in its folder.
const ARGS: &str = "check_config_args";

/// Runs the check of the program on the files that `node` would get with `overrides`, in the release of `app`.
pub(super) fn files(
    app: &LogosApp,
    node: NodeName,
    overrides: &BTreeMap<String, String>,
) -> StepResult {
    if app.release_file().value(ARGS).is_none() {
        return Ok(());
    }
    let args: Vec<String> = setting(app.release_file(), ARGS)?;
    let app = &app.for_sample(&node)?;
    let folder = tempfile::tempdir()?;
    // A template may use what only a cluster has, such as certificates. The start reports its errors.
    let Ok(files) = app.artifacts(&sample(app, node, folder.path()), &[]) else {
        return Ok(());
    };
    for mut file in files {
        if file.path == CONFIG {
            // A path may exist in the files of a cluster only, such as that of a peer.
            let patched = apply_overrides(CONFIG, str::from_utf8(&file.content)?, overrides);
            file.content = patched.map_or(file.content, String::into_bytes);
        }
        let path = folder.path().join(&file.path);
        fs::create_dir_all(path.parent().unwrap_or(&path))?;
        fs::write(path, file.content)?;
    }
    let checked = program::run(app.release_file(), &args, folder.path());
    let context = format!("the node refuses its files (`{}`)", args.join(" "));
    checked.map(drop).map_err(|error| error.within(context))
}

fn sample(app: &LogosApp, name: NodeName, folder: &Path) -> NodePlan {
    let ports = (1..).zip(app.ports()).map(|(number, spec)| {
        let listen = SocketAddr::from((Ipv4Addr::LOCALHOST, number));
        (spec.endpoint, NodePort::at(listen, spec.scheme))
    });
    NodePlan {
        name,
        index: 1,
        network: "sample".to_owned(),
        founding: true,
        ports: ports.collect(),
        config_dir: folder.to_owned(),
        data_dir: folder.join("data"),
    }
}
