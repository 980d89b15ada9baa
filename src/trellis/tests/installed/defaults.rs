//! What a run does with default settings, if the project is not as its features assume.

use super::{SLEEPER, assert_steps, with_file};

const BOOT: &str = "Given a cluster of 1 node";

#[test]
fn the_line_ends_of_a_file_do_not_reach_its_strings() {
    let size = "requests.size = { request = 'run wc -c', body = \"\"\"a\nb\\r\"\"\" }\n";
    let trellis = with_file(&format!("{SLEEPER}{size}").replace('\n', "\r\n"));
    let steps = format!("{BOOT}\nWhen I send size to NODE_1\nThen the answer has / = 4");
    assert_steps(&trellis, &steps, 0, &["1 passed"]);
}
