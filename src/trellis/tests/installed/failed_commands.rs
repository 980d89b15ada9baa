//! A command that fails shows the beginning and the end of its output, wherever it runs.

use super::{assert_steps, with_file};

/// Prints far more than a message keeps. The markers are split, so that no quoted command has them.
const TOOL: &str = r#"echo "first"" line"
for frame in $(seq 300); do echo "    at frame $frame of a long trace"; done
echo "last"" line"
exit 3"#;
/// A node whose log fills the end of a failure.
const NODE: &str = "program = 'sh'\nargs = ['-c', 'seq 20; echo up; exec sleep 1000']";
const COMMAND: &str = "sh {{ app.dir }}/tool.sh";

#[test]
fn the_screen_shows_both_ends_of_a_long_output() {
    let start = "Given a cluster of 1 node";
    let step = format!("{start}\nWhen I run \"{COMMAND}\" on NODE_1");
    let impatient = format!("Given nodes must be ready within 5 seconds\n{start}");
    for (field, steps) in [
        (String::new(), &*step),
        (format!("setup = ['run {COMMAND}']"), start),
        (format!("init = ['run {COMMAND}']"), start),
        (format!("checks.sound = 'run {COMMAND}'"), start),
        (format!("ready = ['run {COMMAND}']"), &*impatient),
    ] {
        let trellis = with_file(&format!("{NODE}\n{field}"));
        trellis.write("apps/tool.sh", TOOL);
        assert_steps(&trellis, steps, 1, &["first line", "last line"]);
    }
}
