//! Reads files of a running pod, with its shell and `tar`.

use std::path::Path;

use futures::future::OptionFuture;
use k8s_openapi::{api::core::v1::Pod, apimachinery::pkg::apis::meta::v1::Status};
use kube::{Api, api::AttachParams};
use tokio::fs::File;
use trellis_bootstrap::DynError;

use crate::{
    api::{CONTAINER, failed},
    tools::Tools,
};

/// Packs the files of `$1` in the folder `$0` whose names match a further argument. `tar` ends with 1 if a file grows meanwhile.
const PACK: &str = r#"
list() {
    entry=$1
    shift
    if [ -d "$entry" ] && [ ! -L "$entry" ]; then
        for inner in "$entry"/* "$entry"/.[!.]*; do list "$inner" "$@"; done
    elif [ -f "$entry" ]; then
        for name; do
            case ${entry##*/} in $name) echo "./$entry"; return ;; esac
        done
    fi
}
cd "$0" || exit 0
files=$(list "$@")
[ "$files" ] || exit 0
set -f
IFS='
'
tar -cf - $files || [ $? = 1 ]
"#;

/// As [`NodeProcess::download`](trellis_bootstrap::backend::NodeProcess::download).
pub(crate) async fn download(
    api: &Api<Pod>,
    pod: &str,
    tools: &Tools,
    path: &Path,
    names: &[String],
    archive: &mut File,
) -> Result<(), DynError> {
    let mut command = tools.shell(PACK);
    command.push(path.parent().unwrap_or(path).display().to_string());
    let name = path.file_name().unwrap_or(".".as_ref());
    command.push(name.display().to_string());
    command.extend_from_slice(names);
    let params = AttachParams::default().container(CONTAINER).stderr(false);
    let shell = api.exec(pod, command, &params).await;
    let mut shell = shell.map_err(failed("cannot run `sh` in its container"))?;
    let status = shell.take_status();
    if let Some(mut stdout) = shell.stdout() {
        tokio::io::copy(&mut stdout, archive).await?;
    }
    let status = OptionFuture::from(status).await.flatten();
    let Status {
        status, message, ..
    } = status.unwrap_or_default();
    if status.as_deref() == Some("Success") {
        return Ok(());
    }
    let detail = message.as_deref().unwrap_or("the connection was closed");
    let advice = tools.advice();
    Err(format!("`sh` or `tar` failed in its container: {detail}{advice}").into())
}
