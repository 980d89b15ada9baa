//! The time and memory of a dry run with 1,000 and with 10,000 own phrases.
//!
//! `cargo bench -p trellis --all-features --bench phrases --profile dev`. It needs `apt-get install time`.

use std::{fmt::Write as _, fs, process::Command};

/// The CPU time in seconds, and the peak memory in kB. Nine of ten phrases use the one before.
fn measure(count: usize) -> [f64; 2] {
    let mut app = "program = 'sleep'\n[phrases]\n".to_owned();
    for number in 0..count {
        let step = match number % 10 {
            0 => "I restart {node}".to_owned(),
            _ => format!("{{node}} does job {}", number - 1),
        };
        let _ = writeln!(app, "'{{node}} does job {number}' = ['{step}']");
    }
    let feature = "Feature: F\nScenario: S\nGiven a cluster of 1 node\nWhen NODE_1 does job 9";
    let folder = tempfile::tempdir().expect("a folder can be created");
    for (file, text) in [("a.toml", &*app), ("a.feature", feature)] {
        fs::write(folder.path().join(file), text).expect("the folder is writable");
    }
    let mut time = Command::new("time");
    time.args(["-f", "%U %S %M", env!("CARGO_BIN_EXE_trellis")]);
    time.args(["test", "--dry-run", "--app", "a.toml", "a.feature"]);
    let output = time
        .current_dir(&folder)
        .output()
        .expect("time is installed");
    let text = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{text}");
    let numbers: Vec<f64> = text.split_whitespace().flat_map(str::parse).collect();
    [numbers[0] + numbers[1], numbers[2]]
}

fn main() {
    let [few, many] = [1_000, 10_000].map(measure);
    for (index, unit) in ["s", "kB"].iter().enumerate() {
        println!(
            "{:.2} and {:.2} {unit}, ratio {:.1}",
            few[index],
            many[index],
            many[index] / few[index]
        );
    }
}
