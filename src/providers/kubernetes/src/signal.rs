//! The shell scripts that send signals to the processes of a node.
//!
//! All containers of a pod share their processes. Those of the node are recognised by their control groups, so that sidecars get no signal.

use trellis_bootstrap::{StopSignal, backend::Signal};

/// The output of a script that has found the node, before it sends a signal.
pub(crate) const FOUND: &[u8] = b"found";
/// Precedes the process on which a signal had no effect.
pub(crate) const UNCONFIRMED: &str = "unconfirmed";
/// The exit code of a script that has not found the node.
pub(crate) const NO_PROCESS: &str = "3";

/// Defines `list`, which sets `$all` to the processes of the node, and `$first` to those without a parent in the pod. `$inside` tells whether the shell is in the container of the node.
const FIND: &str = r#"
groups() {
    groups=
    while read -r line; do groups=$groups$line; done <"/proc/$1/cgroup"
}
list() {
    all= first=
    for folder in /proc/[0-9]*; do
        pid=${folder#/proc/}
        [ "$pid" != 1 ] && [ "$pid" != $$ ] || continue
        groups "$pid"
        if [ "$groups" = "$own" ]; then same=yes; else same=no; fi
        [ "$same" = "$inside" ] || continue
        while read -r key value; do
            case $key$value in
                Name:trellis-network) break ;;
                PPid:0) first="$first $pid" all="$all $pid"; break ;;
                PPid:*) all="$all $pid"; break ;;
            esac
        done <"$folder/status"
    done 2>/dev/null
}
groups $$
own=$groups
list
[ "$first" ] || exit 3
echo found
"#;

/// Repeats `$signal` for 10 seconds at most, while a thread has a state that matches `$wrong`. The image may have no `sleep`.
const CONFIRM: &str = r#"
read -r began rest </proc/uptime
while :; do
    kill "-$signal" $all
    list
    left=
    for pid in $all; do
        for file in /proc/$pid/task/*/status; do
            while read -r key state rest; do
                case $key$state in State:$wrong) left=$pid; break ;; State:*) break ;; esac
            done <"$file"
        done
    done 2>/dev/null
    [ "$left" ] || exit 0
    read -r now rest </proc/uptime
    [ $((${now%.*} - ${began%.*})) -lt 10 ] || break
done
echo "unconfirmed $left"
"#;

/// The commands that send `signal`. `stop` replaces SIGTERM.
pub(crate) fn commands(signal: Signal, stop: Option<StopSignal>) -> String {
    let stop = stop.map_or("TERM", StopSignal::name);
    match signal {
        Signal::Stop => format!("kill -{stop} $first; kill -CONT $all"),
        // No process may see the end of another one.
        Signal::Kill => "kill -STOP $all; kill -KILL $all".to_owned(),
        Signal::Pause => format!("signal=STOP wrong='[!TtZX]'{CONFIRM}"),
        Signal::Resume => format!("signal=CONT wrong=T{CONFIRM}"),
    }
}

/// The script that finds the node and runs `commands`.
pub(crate) fn script(commands: &str, is_inside: bool) -> String {
    let inside = if is_inside { "yes" } else { "no" };
    format!("inside={inside}{FIND}{commands}")
}
