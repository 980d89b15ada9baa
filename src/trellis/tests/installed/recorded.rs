//! The verdicts of `trellis check-history` on `fixtures/histories`, which were recorded from real runs.

use std::{collections::BTreeSet, fs, process::Command};

use super::trellis;

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../fixtures/histories");

/// The name of a history, the value of `--isolation`, the exit code, and parts of the output.
type Row = (
    &'static str,
    Option<&'static str>,
    i32,
    &'static [&'static str],
);

#[test]
fn each_recorded_history_gets_its_verdict() {
    let files = fs::read_dir(FOLDER).unwrap();
    let files = files.map(|it| it.unwrap().file_name().into_string().unwrap());
    let mut unlisted: BTreeSet<_> = files.filter(|it| it != "README.md").collect();
    let trellis = trellis();
    for &(name, isolation, code, parts) in KEYS.iter().chain(TRANSACTIONS).chain(LOGS) {
        let file = format!("{name}.ndjson.gz");
        trellis.write(name, &decompress(&file));
        let mut arguments = vec!["check-history", name];
        if let Some(level) = isolation {
            arguments.extend(["--isolation", level]);
        }
        // The output of the command does not name the file.
        println!("{arguments:?}");
        trellis.call(&arguments).assert(code, parts);
        unlisted.remove(&file);
    }
    assert!(unlisted.is_empty(), "add a row for each of {unlisted:?}");
}

fn decompress(file: &str) -> String {
    let mut gzip = Command::new("gzip");
    let output = gzip
        .args(["-dc", file])
        .current_dir(FOLDER)
        .output()
        .unwrap();
    let error = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{error}");
    String::from_utf8(output.stdout).unwrap()
}

const KEYS: &[Row] = &[
    (
        "deposed-leader-control",
        None,
        0,
        &["the history of 381 operations is linearizable"],
    ),
    (
        "deposed-leader",
        None,
        1,
        &[
            r#"shows a stale read of key "key-00002""#,
            r#"4.038281 to 4.075574 s client 1 on NODE_1: write "c1-98", ok"#,
            r#"4.100292 to 4.113992 s client 1 on NODE_1: read "c1-98", ok"#,
            "4.537179 to 4.700900 s client 5 on NODE_2: read nothing, ok",
            "the history is not linearizable",
        ],
    ),
    (
        "etcd-bit-flip-intact",
        None,
        0,
        &["the history of 173 operations is linearizable"],
    ),
    (
        "etcd-default",
        None,
        0,
        &["the history of 258 operations is linearizable"],
    ),
    (
        "etcd-serializable",
        None,
        1,
        &[
            r#"shows a stale read of key "key-00001""#,
            r#"3.344983 to 3.409253 s client 5 on NODE_2: write "c5-2", ok"#,
            r#"3.558765 to 3.690056 s client 6 on NODE_3: read "c4-4", ok"#,
            r#"3.690175 to 3.703148 s client 6 on NODE_3: read "c4-4", ok"#,
            r#"3.820183 to 3.900205 s client 1 on NODE_1: read "c5-2", ok"#,
            "0 of 102 final reads lack a write",
            "the history is not linearizable",
        ],
    ),
    (
        "nats-default",
        None,
        0,
        &["the history of 591 operations is linearizable"],
    ),
    (
        "nats-direct",
        None,
        1,
        &[
            r#"shows a stale read of key "key-00001""#,
            r#"10.423834 to 10.502251 s client 5 on NODE_2: write "c5-154", ok"#,
            r#"10.530479 to 10.555790 s client 5 on NODE_2: write "c5-158", ok"#,
            r#"10.555905 to 10.596053 s client 5 on NODE_2: read "c5-158", ok"#,
            r#"16.060022 to 16.091722 s client 4 on NODE_1: read "c5-154", ok"#,
            "the history is not linearizable",
        ],
    ),
    // This control only keeps acknowledged writes: "c2-13" is read, never acknowledged, and lost with the power.
    (
        "nats-failed-sync-always",
        None,
        1,
        &[
            r#"shows a stale read of key "key-00001""#,
            r#"0.956727 to 0.988183 s client 1 on NODE_1: write "c1-12", ok"#,
            r#"1.013795 to 1.043326 s client 1 on NODE_1: read "c2-13", ok"#,
            r#"3.189537 to 3.219764 s client 2 on NODE_1: read "c1-12", ok"#,
            "0 of 16 final reads lack a write",
            "the history is not linearizable",
        ],
    ),
    (
        "nats-failed-sync-old-always",
        None,
        1,
        &[
            r#"shows a lost write of key "key-00011""#,
            r#"0.690295 to 0.725418 s NODE_1: write "value of key-00011", ok"#,
            "3.036402 to 3.733172 s NODE_1: read nothing, ok",
            "77 of 89 final reads lack a write",
            "acknowledged writes are lost",
        ],
    ),
    (
        "nats-power-always",
        None,
        0,
        &["the history of 179 operations is linearizable"],
    ),
    (
        "nats-power-default",
        None,
        1,
        &[
            r#"shows a lost write of key "key-00001""#,
            r#"0.367819 to 0.419827 s NODE_1: write "value of key-00001", ok"#,
            "1.749268 to 2.075085 s NODE_1: read nothing, ok",
            "50 of 50 final reads lack a write",
            "acknowledged writes are lost",
        ],
    ),
    (
        "postgres-asynchronous",
        None,
        1,
        &[
            r#"shows a stale read of key "key-00001""#,
            r#"8.224581 to 8.414032 s client 3 on NODE_1: write "c3-39", ok"#,
            r#"8.914343 to 9.162597 s client 3 on NODE_1: write "c3-50", ok"#,
            r#"9.670267 to 9.792369 s client 3 on NODE_1: read "c3-50", ok"#,
            r#"14.126744 to 14.222232 s client 4 on NODE_2: read "c3-39", ok"#,
            r#"shows a lost write of key "key-00024""#,
            r#"8.819142 to 9.088742 s NODE_1: write "w-49", ok"#,
            "14.594375 to 15.305882 s NODE_2: read nothing, ok",
            "12 of 23 final reads lack a write",
            "the history is not linearizable",
        ],
    ),
    (
        "postgres-power-default",
        None,
        0,
        &["the history of 287 operations is linearizable"],
    ),
    (
        "postgres-synchronous",
        None,
        0,
        &["the history of 388 operations is linearizable"],
    ),
    (
        "redis-default",
        None,
        1,
        &[
            r#"shows a stale read of key "key-00001""#,
            r#"0.578667 to 0.625011 s client 2 on NODE_1: write "c2-6", ok"#,
            r#"0.625099 to 0.676822 s client 2 on NODE_1: read "c2-6", ok"#,
            "10.791213 to 10.906196 s client 1 on NODE_1: read nothing, ok",
            r#"shows a lost write of key "key-00006""#,
            r#"0.431642 to 0.485995 s NODE_1: write "w-1", ok"#,
            "11.054010 to 11.297855 s NODE_1: read nothing, ok",
            "42 of 45 final reads lack a write",
            "the history is not linearizable",
        ],
    ),
    (
        "redis-durable",
        None,
        0,
        &["the history of 701 operations is linearizable"],
    ),
    (
        "redis-power-always",
        None,
        0,
        &["the history of 229 operations is linearizable"],
    ),
    (
        "redis-power-everysec",
        None,
        1,
        &[
            r#"shows a lost write of key "key-00021""#,
            r#"0.728559 to 0.746397 s NODE_1: write "value of key-00021", ok"#,
            "1.932169 to 2.350015 s NODE_1: read nothing, ok",
            "28 of 60 final reads lack a write",
            "acknowledged writes are lost",
        ],
    ),
    (
        "redis-unrecovered",
        None,
        1,
        &[
            "too little evidence: a read and a write must succeed after the last fault: downtime of NODE_1 (from 2.2 s on)",
        ],
    ),
    (
        "rough-store-applied-refusal",
        None,
        1,
        &[
            r#"shows a refused write of key "key-00001""#,
            r#"9.158718 to 9.283317 s client 1 on NODE_1: swap "c1-52" for "c1-58", failed"#,
            r#"9.211974 to 9.303032 s client 4 on NODE_1: read "c1-58", ok"#,
            "the history is not linearizable",
        ],
    ),
    (
        "rough-store-empty-joiner",
        None,
        1,
        &[
            r#"shows a stale read of key "key-00001""#,
            r#"5.526640 to 5.773374 s client 4 on NODE_1: write "c4-3", ok"#,
            r#"6.069350 to 6.454240 s client 8 on NODE_2: swap "c4-3" for "c8-14", ok"#,
            r#"6.541385 to 6.706117 s client 8 on NODE_2: swap "c8-14" for "c8-22", ok"#,
            r#"6.670923 to 6.799896 s client 7 on NODE_1: read "c8-22", ok"#,
            "28.046075 to 28.098760 s client 9 on NODE_4: read nothing, ok",
            "the history is not linearizable",
        ],
    ),
    (
        "rough-store-leader-ack",
        None,
        1,
        &[
            r#"shows a stale read of key "key-00002""#,
            r#"2.044979 to 2.190584 s client 1 on NODE_1: write "c1-2", ok"#,
            "4.434936 to 4.463141 s client 4 on NODE_1: read nothing, ok",
            r#"shows a lost write of key "key-00006""#,
            r#"2.044356 to 2.139803 s NODE_3: write "w-1", ok"#,
            "4.530067 to 4.558993 s NODE_1: read nothing, ok",
            "28 of 35 final reads lack a write",
            "the history is not linearizable",
        ],
    ),
    (
        "rough-store-lost-write",
        None,
        1,
        &[
            r#"shows a stale read of key "key-00002""#,
            r#"14.319461 to 14.510770 s client 6 on NODE_3: write "c6-315", ok"#,
            r#"14.678780 to 14.757491 s client 8 on NODE_2: swap "c6-315" for "c8-332", ok"#,
            r#"14.738597 to 14.866874 s client 5 on NODE_2: write "c5-336", ok"#,
            r#"14.974197 to 15.091725 s client 1 on NODE_1: read "c5-336", ok"#,
            r#"19.458895 to 19.710139 s client 8 on NODE_2: read "c8-332", ok"#,
            "the history is not linearizable",
        ],
    ),
    (
        "rough-store-non-atomic-swap",
        None,
        1,
        &[
            r#"shows a double swap of key "key-00001""#,
            r#"6.045090 to 6.417007 s client 7 on NODE_1: swap "c5-5" for "c7-15", ok"#,
            r#"6.195463 to 6.504851 s client 8 on NODE_2: swap "c5-5" for "c8-18", ok"#,
            r#"shows a stale read of key "key-00001""#,
            r#"6.762438 to 6.884127 s client 5 on NODE_2: read "c4-2", ok"#,
            r#"6.917709 to 7.007988 s client 7 on NODE_1: write "c7-34", ok"#,
            r#"6.953092 to 7.139924 s client 4 on NODE_1: swap "c4-2" for "c4-36", ok"#,
            r#"7.008805 to 7.146565 s client 5 on NODE_2: read "c7-34", ok"#,
            r#"7.084958 to 7.191971 s client 8 on NODE_2: read "c4-36", ok"#,
            "the history is not linearizable",
        ],
    ),
    (
        "rough-store-none",
        None,
        0,
        &["the history of 2245 operations is linearizable"],
    ),
    (
        "rough-store-stale-read",
        None,
        1,
        &[
            r#"shows a stale read of key "key-00002""#,
            r#"10.063505 to 11.436819 s client 7 on NODE_1: write "c7-132", ok"#,
            r#"11.144666 to 11.345544 s client 3 on NODE_3: write "c3-162", ok"#,
            r#"11.410874 to 11.504044 s client 2 on NODE_2: read "c7-132", ok"#,
            r#"11.436910 to 11.459308 s client 7 on NODE_1: read "c3-162", ok"#,
            "the history is not linearizable",
        ],
    ),
    (
        "sentinel-default",
        None,
        1,
        &[
            r#"shows a stale read of key "key-00001""#,
            r#"3.201386 to 3.317464 s client 3 on NODE_1: write "c3-6", ok"#,
            r#"3.351971 to 3.462452 s client 1 on NODE_1: read "c3-6", ok"#,
            "5.718049 to 5.932684 s client 2 on NODE_2: read nothing, ok",
            r#"shows a lost write of key "key-00007""#,
            r#"3.055654 to 3.187853 s NODE_1: write "w-2", ok"#,
            "18.542586 to 18.841731 s NODE_2: read nothing, ok",
            "84 of 161 final reads lack a write",
            "the history is not linearizable",
        ],
    ),
    // This control only keeps acknowledged writes: the old master shows one that was never acknowledged.
    (
        "sentinel-waiting",
        None,
        1,
        &[
            r#"shows a stale read of key "key-00002""#,
            r#"4.289723 to 4.437151 s client 3 on NODE_1: read "c1-4", ok"#,
            "5.631590 to 5.793397 s client 2 on NODE_2: read nothing, ok",
            r#"5.900589 to 6.005736 s client 1 on NODE_1: read "c1-4", ok"#,
            "0 of 14 final reads lack a write",
            "the history is not linearizable",
        ],
    ),
];

const TRANSACTIONS: &[Row] = &[
    (
        "transactions-read-committed",
        Some("read committed"),
        0,
        &["the history of 663 operations is read committed"],
    ),
    (
        "transactions-read-committed",
        Some("snapshot isolated"),
        1,
        &[
            r#"shows a lost update (P4) of key "key-00001""#,
            "2.924024 to 3.012570 s client 4 on NODE_1: read key-00001 [.., 7, 10, 11], append 15 to key-00001, append 16 to key-00002, read key-00002 [.., 14, 12, 16], ok",
            "2.928764 to 2.970248 s client 5 on NODE_1: read key-00001 [.., 7, 10, 11], append 17 to key-00001, ok",
            "the strongest level that holds: read committed",
            "0 of 4 final reads lack a write",
            "the history is not snapshot isolated",
        ],
    ),
    (
        "transactions-repeatable-read",
        Some("snapshot isolated"),
        0,
        &["the history of 749 operations is snapshot isolated"],
    ),
    (
        "transactions-repeatable-read",
        Some("serializable"),
        1,
        &[
            "shows write skew (G2-item)",
            "A 8.423519 to 8.452481 s client 1 on NODE_1: read key-00049 [.., 371, 372, 375], read key-00049 [.., 371, 372, 375], append 379 to key-00050, append 380 to key-00050, ok",
            "B 8.428892 to 8.454104 s client 2 on NODE_1: append 381 to key-00049, read key-00049 [.., 372, 375, 381], append 382 to key-00049, read key-00050 [.., 363, 376, 377], ok",
            "the strongest level that holds: snapshot isolated",
            "0 of 4 final reads lack a write",
            "the history is not serializable",
        ],
    ),
    (
        "transactions-serializable",
        None,
        0,
        &["the history of 772 operations is strictly serializable"],
    ),
    (
        "transactions-standby-applying",
        None,
        0,
        &["the history of 781 operations is snapshot isolated and see all earlier commits"],
    ),
    (
        "transactions-standby",
        Some("snapshot isolated and see all earlier commits"),
        1,
        &[
            "shows a stale read (G-single-realtime)",
            "A 4.409578 to 4.466470 s client 5 on NODE_1: append 10 to key-00002, ok",
            "B 4.587775 to 4.680529 s client 2 on NODE_2: read key-00002 [6], ok",
            "the strongest level that holds: snapshot isolated",
            "the history is not snapshot isolated and see all earlier commits",
        ],
    ),
    (
        "transactions-unfinished",
        None,
        1,
        &["too little evidence: 200 transactions must commit"],
    ),
];

const LOGS: &[Row] = &[
    (
        "outbox-default",
        None,
        1,
        &[
            r#"shows a skipped message of log "log-1""#,
            "2.656198 to 2.691014 s client 1 on NODE_1: send 28 at offset 28, ok",
            "2.665652 to 2.724609 s client 3 on NODE_1: poll after 27 [29 at 29], ok",
            "the poll lacks 28 at offset 28",
            "0 of 1 final reads lack a write",
            "the history is not consistent",
        ],
    ),
    (
        "outbox-locking",
        None,
        0,
        &["the history of 548 operations is consistent"],
    ),
    (
        "outbox-unfinished",
        None,
        1,
        &[r#"too little evidence: "log-1" was not read in the end"#],
    ),
    (
        "streams-default",
        None,
        1,
        &[
            r#"shows a lost write of log "log-2""#,
            "3.962458 to 4.222668 s NODE_1: send 62 at offset 1798592334472-0, ok",
            "6.764349 to 6.815497 s NODE_2: poll from the beginning [.., 47 at 1798592333385-0, 51 at 1798592333737-0, 114 at 1798592337054-0], ok",
            "the final poll lacks 62",
            "2 of 2 final reads lack a write",
            "acknowledged writes are lost",
        ],
    ),
    // This control only keeps acknowledged messages, and 65 was never acknowledged.
    (
        "streams-waiting",
        None,
        1,
        &[
            r#"shows a vanished message of log "log-1""#,
            "5.543067 to 5.719792 s client 3 on NODE_1: poll after 1798592342851-0 [65 at 1798592343126-0, 67 at 1798592343133-0, 68 at 1798592343153-0], ok",
            "7.281994 to 7.364422 s NODE_2: poll from the beginning [.., 62 at 1798592342851-0, 90 at 1798592345343-0, 98 at 1798592345452-0], ok",
            "the final poll lacks 65 at offset 1798592343126-0",
            "0 of 2 final reads lack a write",
            "the history is not consistent",
        ],
    ),
];
