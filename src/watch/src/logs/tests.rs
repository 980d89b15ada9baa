//! Searches in logs.

use std::{fs, io::Write as _};

use trellis_logs::has_since_start;

use super::*;

fn write(logs: &Path, node: &str, text: &str) -> NodeName {
    let node: NodeName = node.parse().unwrap();
    let log = log_file(logs, &node);
    fs::create_dir_all(log.parent().unwrap()).unwrap();
    let log = fs::File::options().append(true).create(true).open(log);
    log.unwrap().write_all(text.as_bytes()).unwrap();
    node
}

#[test]
fn only_the_last_start_counts_for_readiness() {
    let logs = tempfile::tempdir().unwrap();
    let node = write(logs.path(), "A", "started\n");
    let log = log_file(logs.path(), &node);
    assert!(has_since_start(&log, "started").unwrap());
    write(logs.path(), "A", "--- start 2 ---\nbooting\n");
    assert!(!has_since_start(&log, "started").unwrap());
    write(
        logs.path(),
        "A",
        "\x1b[32mstart\x1b[0med\n--- start of a list ---\n",
    );
    assert!(has_since_start(&log, "started").unwrap());
    assert!(has_since_start(&logs.path().join("missing"), "started").is_err());
}

#[test]
fn a_text_after_the_mark_is_found_across_reads() {
    let logs = tempfile::tempdir().unwrap();
    let folder = logs.path().to_owned();
    let nodes = ["A", "B"].map(|name| write(&folder, name, "ready\n"));
    let since = LogMarks::now(&folder, &nodes);
    let search = |since, nodes: &str| {
        LogSearch::new(
            "ready".to_owned(),
            nodes.parse().unwrap(),
            folder.clone(),
            since,
        )
    };
    assert!(search(LogMarks::default(), "every node").check(&nodes));
    let mut later = search(since, "exactly 1 node");
    assert!(!later.check(&nodes));
    write(&folder, "A", "rea");
    assert!(!later.check(&nodes));
    write(&folder, "A", "dy");
    assert!(later.check(&nodes));
    assert_eq!(later.shown(), "A logged \"ready\"");
}

#[test]
fn no_claim_holds_without_a_log() {
    let since = LogMarks::default();
    let mut search = LogSearch::new("panic".to_owned(), Quantifier::No, PathBuf::new(), since);
    assert!(!search.check(&[]));
}

impl LogSearch {
    fn check(&mut self, nodes: &[NodeName]) -> bool {
        let mut evaluation = std::pin::pin!(self.evaluate(nodes));
        // It only yields between chunks, so it needs no runtime.
        loop {
            if let Some(holds) = futures::FutureExt::now_or_never(&mut evaluation) {
                return holds == Some(true);
            }
        }
    }
}

fn search(logs: &Path, nodes: &str, text: &str) -> LogSearch {
    let nodes = nodes.parse().unwrap();
    LogSearch::new(text.to_owned(), nodes, logs.to_owned(), LogMarks::default())
}

#[test]
fn output_is_searched_as_it_is_shown_however_it_is_written() {
    let log = "\x1b[1;33mWARN\x1b[0m vote \x1b[2mterm\x1b[0m=7 für\nnext\n";
    for (text, is_logged) in [
        ("WARN vote term=7 für", true),
        ("für\nnext", true),
        ("33", false),
        ("[0m", false),
    ] {
        let logs = tempfile::tempdir().unwrap();
        let nodes = [write(logs.path(), "A", "")];
        let mut slowly = search(logs.path(), "A", text);
        for character in log.chars() {
            write(logs.path(), "A", &character.to_string());
            slowly.check(&nodes);
        }
        assert_eq!(slowly.check(&nodes), is_logged, "{text}");
        assert_eq!(search(logs.path(), "A", text).check(&nodes), is_logged);
    }
}

#[test]
fn a_marker_of_the_harness_is_not_output() {
    let logs = tempfile::tempdir().unwrap();
    let nodes = [write(logs.path(), "A", "up\n--- start 2 ---\nagain\n")];
    assert!(search(logs.path(), "no node", "start").check(&nodes));
    assert!(search(logs.path(), "A", "up").check(&nodes));
    assert!(search(logs.path(), "A", "again").check(&nodes));
}

#[tokio::test]
async fn an_unreadable_or_incomplete_log_does_not_show_absence() {
    let home = tempfile::tempdir().unwrap();
    let logs = home.path();
    let whole = write(logs, "A", "up\n");
    let shortened = write(logs, "B", "up\n--- 90 bytes left out ---\nend\n");
    let folder: NodeName = "C".parse().unwrap();
    fs::create_dir_all(log_file(logs, &folder)).unwrap();
    for (other, reason) in [
        (shortened.clone(), "for B: a part of its log was removed"),
        (folder, "for C: cannot read its log"),
        ("D".parse().unwrap(), "for D: cannot read its log"),
    ] {
        let nodes = [whole.clone(), other];
        for claim in ["no node", "at most 0 nodes", "exactly 0 nodes"] {
            let mut absent = search(logs, claim, "lost");
            assert_eq!(absent.evaluate(&nodes).await, None, "{claim}, {reason}");
            assert!(!absent.holds_for(Duration::ZERO, || nodes.to_vec()).await);
            assert!(absent.shown().contains(reason), "{}", absent.shown());
        }
    }
    assert!(search(logs, "B", "end").check(&[shortened]));
}

#[tokio::test]
async fn a_log_that_is_truncated_during_a_search_is_incomplete() {
    for rest in ["", "other and longer output\n"] {
        let logs = tempfile::tempdir().unwrap();
        let nodes = [write(logs.path(), "A", "first\n")];
        let mut absent = search(logs.path(), "no node", "lost");
        assert_eq!(absent.evaluate(&nodes).await, Some(true));
        fs::write(log_file(logs.path(), &nodes[0]), rest).unwrap();
        assert_eq!(absent.evaluate(&nodes).await, None);
        write(logs.path(), "A", "lost\n");
        assert_eq!(absent.evaluate(&nodes).await, Some(false));
    }
}

#[test]
fn evidence_has_the_logs_that_were_read() {
    let logs = tempfile::tempdir().unwrap();
    let nodes = [write(logs.path(), "A", "boot\n"), "B".parse().unwrap()];
    let mut up = search(logs.path(), "at least 1 node", "up");
    assert!(up.evidence().is_err() && !up.check(&nodes));
    write(logs.path(), "A", "up\n");
    assert!(up.check(&nodes) && up.check(&nodes));
    let evidence = up.evidence().unwrap();
    assert_eq!(evidence.sources().collect::<Vec<_>>(), ["A"]);
    assert_eq!(evidence.samples(), 2);
    assert_eq!(evidence.left_out().next().unwrap().0, "B");
}
