//! Snapshots on a backend that keeps them only inside their cluster.

use super::*;

fn confined(folder: Option<&str>, steps: &str) -> String {
    let features = Features::new(&[("a.feature", &format!("Feature: F\nScenario: S\n{steps}"))]);
    let facts = SuiteFacts {
        snapshots: folder.map(PathBuf::from),
        confined_by: Some("pods"),
        ..facts()
    };
    let checked = check(&features.root(), &Selection::default(), &facts).unwrap();
    checked.problems.iter().map(|it| it.render(false)).collect()
}

#[test]
fn such_a_backend_is_refused_for_other_clusters_and_for_a_folder() {
    let one =
        "Given a cluster of 1 node\nWhen I create a snapshot \"s\" of NODE_1\nAnd I stop all nodes";
    let restore = "When I restore NODE_1 from snapshot \"s\" of NODE_1";
    assert_eq!(confined(None, &format!("{one}\n{restore}")), "");
    let text = confined(
        None,
        &format!("{one}\nGiven a cluster of 1 node\n{restore}"),
    );
    assert!(
        text.contains("in another cluster: the backend pods"),
        "{text}"
    );
    let text = confined(Some("saved"), one);
    assert!(text.contains("cannot store a snapshot"), "{text}");
}
