// For editors only: any step can follow the name of a cluster.

#[given(expr = "in {word}, {}")]
fn step() {}
