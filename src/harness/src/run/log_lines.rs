//! Chooses the log lines of a failure report: alarms, and messages that are new since the fault.

use std::{
    collections::{BTreeMap, HashSet},
    fs::File,
    io::{self, Read as _, Seek as _, SeekFrom},
    path::{Path, PathBuf},
};

use trellis_bootstrap::log_file;
use trellis_domain::{NodeHandle, NodeName};
use trellis_logs::{Severity, node_log, severity};
use trellis_report::LogLine;
use trellis_runtime::Cluster;

use crate::world::{Extension, TrellisWorld};

/// How much of a log is read before a fault, and how much after it.
const READ_BYTES_MAX: u64 = 1 << 20;
/// The room for new messages of all nodes.
const LINES_MAX: usize = 7;
const LINES_OF_NODE_MAX: usize = 3;
const LINE_BYTES_MAX: usize = 300;

/// The new messages of each node, the most severe first.
pub(super) type NewLines = BTreeMap<NodeName, Vec<String>>;

/// For each step, the time at which it began and the length of each log then.
#[derive(Default)]
struct Lengths(Vec<(u64, BTreeMap<NodeName, u64>)>);

impl Extension for Lengths {}

/// Notes where the logs end before a step.
pub(super) fn mark(world: &mut TrellisWorld) {
    let lengths = logs(world).into_iter();
    let lengths = lengths.filter_map(|(node, log)| Some((node, log.metadata().ok()?.len())));
    let mark = (world.attempt.journal.elapsed_us(), lengths.collect());
    world.extension_mut::<Lengths>().0.push(mark);
}

/// The new messages since the begin of the step that ran at `fault_us`.
pub(super) async fn since(world: &TrellisWorld, fault_us: u64) -> NewLines {
    let marks = world.extension::<Lengths>().map_or_default(|it| &it.0[..]);
    let Some((_, lengths)) = marks.iter().rfind(|(at_us, _)| *at_us <= fault_us).cloned() else {
        return NewLines::new();
    };
    let logs = logs(world);
    let of_node = move |(node, log): (NodeName, PathBuf)| {
        // An unreadable log is an incident of its own.
        let (before, after) = read_around(&log, *lengths.get(&node)?).ok()?;
        Some((node, new_messages(&before, &after)))
    };
    let read = tokio::task::spawn_blocking(move || logs.into_iter().filter_map(of_node).collect());
    read.await.unwrap_or_default()
}

/// For each node its alarm, else its `new` messages, else its first error or its last line, each with a remark that says which. They are in this order, since a report cuts the list.
///
/// An error from before the fault is not shown: most are messages of the start, which only mislead.
pub(super) fn choose(world: &TrellisWorld, new: &NewLines) -> Vec<LogLine> {
    let nodes = world.cluster().map_or_default(Cluster::all_nodes);
    let affected = new.values().filter(|it| !it.is_empty()).count();
    let room = (LINES_MAX / affected.max(1)).clamp(1, LINES_OF_NODE_MAX);
    let mut alarms = Vec::new();
    let mut of_fault = Vec::new();
    let mut others = Vec::new();
    for (node, log) in world.attempt.journal.logs() {
        let handle = nodes.iter().find(|it| *it.name() == node);
        let kind = handle.and_then(|it| it.kind.as_ref());
        let kind = kind.map_or_default(|kind| format!("{kind}, "));
        let line = |remark: &str, text: &String| LogLine {
            node: node.to_string(),
            remark: format!("{kind}{remark}"),
            text: text.clone(),
        };
        // The message of a traceback is in its last line.
        let alarm = log.alarms.first().and_then(|lines| match lines.first()? {
            _ if lines.iter().take(2).any(|it| it.starts_with("Traceback")) => lines.last(),
            first => Some(first),
        });
        if let Some(alarm) = alarm {
            alarms.push(line("first error", alarm));
        } else if let Some(texts) = new.get(&node).filter(|it| !it.is_empty()) {
            let shown = texts.iter().take(room);
            of_fault.extend(shown.map(|text| line("since the fault", text)));
        } else if let Some(error) = &log.first_error
            && !new.contains_key(&node)
        {
            others.push(line("first error", error));
        } else if let Some(last) = &log.last_line {
            others.push(line("last line", last));
        }
    }
    [alarms, of_fault, others].concat()
}

fn logs(world: &TrellisWorld) -> Vec<(NodeName, PathBuf)> {
    let Ok(cluster) = world.cluster() else {
        return Vec::new();
    };
    let log = |node: &NodeHandle| {
        let name = node.name();
        (
            name.clone(),
            log_file(cluster.of_node(name).logs_folder(), name),
        )
    };
    cluster.all_nodes().iter().map(log).collect()
}

/// The output before and after `position`. The second has only whole lines, since a part of a secret could not be masked.
fn read_around(log: &Path, position: u64) -> io::Result<(String, String)> {
    let begin = position.saturating_sub(READ_BYTES_MAX);
    let mut file = File::open(log)?;
    file.seek(SeekFrom::Start(begin))?;
    let whole_lines = |bytes: &[u8]| {
        let last_break = bytes.iter().rposition(|it| *it == b'\n');
        last_break.map_or(0, |end| end + 1)
    };
    let mut bytes = Vec::new();
    (&file).take(position - begin).read_to_end(&mut bytes)?;
    let middle = whole_lines(&bytes);
    file.take(READ_BYTES_MAX).read_to_end(&mut bytes)?;
    let text = |lines: &[u8]| {
        let output: Vec<&[u8]> = node_log::parts(lines).map(|(output, _)| output).collect();
        String::from_utf8_lossy(&node_log::without_escapes(&output.concat())).into_owned()
    };
    let (before, after) = bytes[..whole_lines(&bytes)].split_at(middle);
    Ok((text(before), text(after)))
}

/// The lines of `after` that differ from all earlier ones in more than numbers and ids. Errors come first, then warnings.
fn new_messages(before: &str, after: &str) -> Vec<String> {
    let wording = |line: &str| -> String {
        let words = line.split(|it: char| !it.is_alphanumeric());
        words
            .filter(|word| !word.contains(char::is_numeric))
            .collect()
    };
    let mut known: HashSet<String> = before.lines().chain([""]).map(wording).collect();
    let mut new: Vec<&str> = after
        .lines()
        .filter(|line| known.insert(wording(line)))
        .collect();
    new.sort_by_cached_key(|line| match severity(line) {
        Severity::Fatal | Severity::Error => 0,
        Severity::Complaint => 1,
        Severity::Warning => 2,
        Severity::Unmarked | Severity::Harmless => 3,
    });
    let shown = |line: &str| {
        let line = readable::masked(line.trim_end());
        let (kept, rest) = line.split_at(line.floor_char_boundary(LINE_BYTES_MAX));
        readable::line(kept) + if rest.is_empty() { "" } else { " .." }
    };
    new.into_iter().take(LINES_OF_NODE_MAX).map(shown).collect()
}
