//! The exit codes of `check-history` for histories of Jepsen.

use super::trellis;

const WRITE: &str =
    "{:process 0 :type :invoke :f :write :value 1}\n{:process 0 :type :ok :f :write :value 1}\n";

#[test]
fn a_legal_history_passes_unless_nothing_succeeded() {
    let trellis = trellis();
    let other = WRITE.replace('1', "2");
    let read = WRITE.replace("write", "read");
    for (text, code, expected) in [
        (
            [WRITE, &other, WRITE, &read].concat(),
            0,
            "4 operations is linearizable",
        ),
        (
            [&other, WRITE, &other, &read].concat(),
            1,
            "lines 7 to 8 process 0: read \"1\", ok",
        ),
        (WRITE.replace(":ok", ":info"), 1, "too little evidence"),
        (String::new(), 1, "too little evidence"),
        (format!("[{WRITE}"), 2, "a.edn: line 3"),
    ] {
        trellis.write("a.edn", &text);
        trellis
            .call(&["check-history", "a.edn"])
            .assert(code, &[expected]);
    }
    std::fs::File::create(trellis.path("a.edn"))
        .unwrap()
        .set_len(1 << 30)
        .unwrap();
    trellis.fails(&["check-history", "a.edn"], 2, &["more than 512 MiB"]);
}
