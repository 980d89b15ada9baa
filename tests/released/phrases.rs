//! Released phrases are still defined, once, and by the product.

use cucumber::{
    World as _,
    gherkin::{LineCol, Span, Step, StepType},
};
use trellis::TrellisWorld;

use crate::{V0_0_2, V0_1_0, V0_1_1, V0_1_2, V0_1_3, properties::REPLACED, read, sample_of};

#[test]
fn each_sentence_matches_one_step_of_the_product() {
    assert_defined(V0_0_2, 203);
    assert_defined(V0_1_0, 250);
    assert_defined(V0_1_1, 42);
    assert_defined(V0_1_2, 25);
    assert_defined(V0_1_3, 46);
}

fn assert_defined(release: &str, phrase_count: usize) {
    let steps = TrellisWorld::collection();
    let text = read(&sample_of(release, "phrases.txt"));
    let (phrases, sentences): (Vec<_>, Vec<_>) = text.lines().partition(|it| it.starts_with('#'));
    assert_eq!(phrases.len(), phrase_count);
    // The test of the topics finds the replaced phrase in the installed command.
    for sentence in sentences.into_iter().filter(|it| *it != REPLACED) {
        let keywords = [StepType::Given, StepType::When, StepType::Then].into_iter();
        let found = keywords.filter_map(|ty| steps.find(&step(ty, sentence)).expect(sentence));
        let files = found.map(|(_, _, location, _)| location.unwrap().path);
        // This program also has steps that the installed command lacks.
        let files: Vec<_> = files
            .filter(|file| !file.starts_with("tests/") && !file.starts_with("fixtures/"))
            .collect();
        assert_eq!(files.len(), 1, "{sentence:?} is defined in {files:?}");
    }
}

fn step(ty: StepType, sentence: &str) -> Step {
    Step {
        keyword: String::new(),
        ty,
        value: sentence.to_owned(),
        docstring: None,
        table: None,
        span: Span::default(),
        position: LineCol::default(),
    }
}
