//! Tables that are cut short, merged, or of another subject.

use super::*;
use crate::subject::Fingerprint;

fn subject(application: &str, sha256: &str) -> Subject {
    let fingerprint = |name: &str| Fingerprint {
        name: name.to_owned(),
        sha256: sha256.to_owned(),
    };
    Subject {
        has_crash_points: false,
        scenario: Fingerprint {
            sha256: String::new(),
            ..fingerprint("Kills")
        },
        application: fingerprint(application),
        build: vec![fingerprint("program")],
    }
}

fn open(folder: &Path, others: &[PathBuf]) -> Table {
    Table::open(folder, others, &subject("store", "1"), 7).unwrap()
}

fn trial(seed: u64, symptom: Option<&str>) -> Entry {
    let failed = symptom.map(|symptom| Outcome::Failed {
        symptom: symptom.to_owned(),
    });
    Entry::Trial(Row {
        trial: Trial::Seed(seed),
        seed,
        outcome: failed.unwrap_or(Outcome::Passed),
        faults: 1,
        took_ms: 5,
        peers: None,
        reach: None,
        folder: None,
        same: None,
        calls: Vec::new(),
    })
}

fn seeds(table: &Table) -> Vec<u64> {
    table.rows().iter().map(|row| row.seed).collect()
}

#[test]
fn a_table_that_is_cut_at_any_byte_keeps_its_whole_lines() {
    let folder = tempfile::tempdir().unwrap();
    let mut table = open(folder.path(), &[]);
    table.add(trial(1, None)).unwrap();
    table.add(trial(2, Some("lost"))).unwrap();
    drop(table);
    let path = folder.path().join(FILE);
    let text = fs::read_to_string(&path).unwrap();
    for length in 0..=text.len() {
        fs::write(&path, &text[..length]).unwrap();

        open(folder.path(), &[]).add(trial(3, None)).unwrap();

        // A line is whole without its end, too.
        let ends = text[..text.len().min(length + 1)].matches('\n');
        let kept = ends.count().saturating_sub(1);
        let expected = [&[1, 2][..kept], &[3]].concat();
        assert_eq!(seeds(&open(folder.path(), &[])), expected, "{length}");
    }
}

#[test]
fn empty_lines_of_an_edited_table_are_skipped() {
    let folder = tempfile::tempdir().unwrap();
    open(folder.path(), &[]).add(trial(1, None)).unwrap();
    let path = folder.path().join(FILE);
    fs::write(
        &path,
        fs::read_to_string(&path).unwrap().replace('\n', "\n\n"),
    )
    .unwrap();

    assert_eq!(seeds(&open(folder.path(), &[])), [1]);
}

#[test]
fn a_merge_adds_each_result_once_and_no_withdrawn_failure() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    open(folders[0].path(), &[]).add(trial(1, None)).unwrap();
    let mut other = open(folders[1].path(), &[]);
    let symptom = "late".to_owned();
    other.add(trial(2, Some(&symptom))).unwrap();
    other.add(Entry::Withdrawal { symptom }).unwrap();
    other.add(trial(4, Some("lost"))).unwrap();
    for _ in 0..2 {
        let merged = open(folders[0].path(), &[folders[1].path().to_owned()]);

        assert_eq!(seeds(&merged), [1, 4]);
        assert_eq!(merged.failures().len(), 1);
    }
}

#[test]
fn a_table_that_does_not_fit_is_refused_and_left_unchanged() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join(FILE);
    let own = subject("store", "1");
    let refusal = |subject: &Subject| {
        let before = fs::read(&path).unwrap();
        let error = Table::open(folder.path(), &[], subject, 1).err().unwrap();
        assert_eq!(fs::read(&path).unwrap(), before);
        error.to_string()
    };
    let table = open(folder.path(), &[]);
    assert!(refusal(&own).contains("another search is using"));
    drop(table);
    assert!(refusal(&subject("cache", "1")).contains(r#"the application "store", not "cache""#));
    assert!(refusal(&subject("store", "2")).contains("has changed since"));
    let rebuilt = Subject {
        build: subject("store", "2").build,
        ..own.clone()
    };
    assert!(refusal(&rebuilt).contains("another build"));
    let with_points = Subject {
        has_crash_points: true,
        ..own.clone()
    };
    assert!(refusal(&with_points).contains("without --crash-points"));
    let header = fs::read_to_string(&path).unwrap();
    fs::write(&path, format!("{header}{{}}\nunfinished")).unwrap();
    assert!(refusal(&own).contains("line 2 is damaged"));
    fs::write(&path, "{\"version\":2}\n").unwrap();
    assert!(refusal(&own).contains("use a newer Trellis"));
}
