//! Reads files of a running pod, with its shell and `tar`.

use std::path::{Path, PathBuf};

use futures::future::OptionFuture;
use k8s_openapi::api::core::v1::Pod;
use kube::{Api, api::AttachParams};
use tokio::{fs::File, io::AsyncWrite};
use trellis_bootstrap::DynError;

use crate::{
    api::{CONTAINER, failed},
    manifest::{CONFIG, DATA},
    tools::Tools,
};

/// Lets through at least the files that `Selection` takes for logs, so that a download leaves out the data.
const MAY_BE_LOG: &str = r#"
may_be_log() {
    case $1/ in *[!A-Za-z][Ll][Oo][Gg][!A-Za-z]* | */logs/* | *.err/ | *.out/ | *.txt/) return 0 ;; esac
    case $(head -c 4096 "$1") in *[0-9]:[0-9][0-9]:[0-9][0-9]*) ;; *) return 1 ;; esac
}
"#;

/// Packs the files of `$1` in the folder `$0` whose names match a further argument, or else those that may be logs. `tar` ends with 1 if a file grows meanwhile.
const PACK: &str = r#"
list() {
    entry=$1
    shift
    if [ -L "$entry" ] && [ $# = 0 ]; then
        return
    elif [ -d "$entry" ] && [ ! -L "$entry" ]; then
        for inner in "$entry"/* "$entry"/.[!.]*; do list "$inner" "$@"; done
    elif [ -f "$entry" ] && [ $# = 0 ]; then
        ! may_be_log "./$entry" || echo "./$entry"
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

/// Lists the files that look like logs, outside the folder `$0`. Those that are older than `$1` are from the image.
const LIST: &str = r#"
created=$1
walk() {
    for file in "$1"*; do
        [ ! -f "$file" ] || [ "$file" -ot "$created" ] || ! may_be_log "$file" || printf '%s\n' "$file"
    done
    for inner in "$1"*/ "$1".[!.]*/; do
        case $inner in /proc/ | /sys/ | /dev/ | "$0"/ | "$created"/) continue ;; esac
        [ ! -d "$inner" ] || [ -L "${inner%/}" ] || walk "$inner"
    done
}
walk /
"#;

/// The files that look like logs, and that `pod` has written outside its data folder.
pub(crate) async fn new_logs(
    api: &Api<Pod>,
    pod: &str,
    tools: &Tools,
) -> Result<Vec<PathBuf>, DynError> {
    let mut command = tools.shell(&[MAY_BE_LOG, LIST].concat());
    // The folder of the configuration has the time at which the pod was created, by the clock of its machine.
    command.extend([DATA, CONFIG].map(str::to_owned));
    let mut output = Vec::new();
    execute(api, pod, tools, command, &mut output).await?;
    Ok(String::from_utf8_lossy(&output)
        .lines()
        .map(PathBuf::from)
        .collect())
}

/// As [`NodeProcess::download`](trellis_bootstrap::backend::NodeProcess::download).
pub(crate) async fn download(
    api: &Api<Pod>,
    pod: &str,
    tools: &Tools,
    path: &Path,
    names: &[String],
    archive: &mut File,
) -> Result<(), DynError> {
    let mut command = tools.shell(&[MAY_BE_LOG, PACK].concat());
    command.push(path.parent().unwrap_or(path).display().to_string());
    command.push(
        path.file_name()
            .unwrap_or(".".as_ref())
            .display()
            .to_string(),
    );
    command.extend_from_slice(names);
    execute(api, pod, tools, command, archive).await
}

async fn execute(
    api: &Api<Pod>,
    pod: &str,
    tools: &Tools,
    command: Vec<String>,
    output: &mut (impl AsyncWrite + Unpin),
) -> Result<(), DynError> {
    let params = AttachParams::default().container(CONTAINER).stderr(false);
    let shell = api.exec(pod, command, &params).await;
    let mut shell = shell.map_err(failed("cannot run `sh` in its container"))?;
    let status = shell.take_status();
    if let Some(mut stdout) = shell.stdout() {
        tokio::io::copy(&mut stdout, output).await?;
    }
    let status = OptionFuture::from(status)
        .await
        .flatten()
        .unwrap_or_default();
    if status.status.as_deref() == Some("Success") {
        return Ok(());
    }
    let detail = status
        .message
        .as_deref()
        .unwrap_or("the connection was closed");
    Err(format!(
        "`sh` or `tar` failed in its container: {detail}{}",
        tools.advice()
    )
    .into())
}
