//! The declarations of `expands!`, read like the phrases of an application file.

use std::sync::LazyLock;

use trellis_apps::WrittenPhrase;

use super::{OwnPhrase, Recalled};
use crate::world::{Definition, Definitions, Found};

static ALL: LazyLock<Vec<(&Definition, Result<OwnPhrase, String>)>> = LazyLock::new(|| {
    let definitions = Definitions::get().all();
    definitions.filter_map(|it| Some((it, read(it)?))).collect()
});

/// The phrase of the step `text`, if its definition begins with other steps.
///
/// # Errors
/// A mistake in its declaration.
pub(crate) fn composite_phrase(text: &str) -> Result<Option<&'static OwnPhrase>, String> {
    if ALL.is_empty() {
        return Ok(None);
    }
    let Found::One(found, _) = Definitions::get().find(text) else {
        return Ok(None);
    };
    let entry = ALL
        .iter()
        .find(|(definition, _)| std::ptr::eq(*definition, found));
    let phrase = entry.map(|(_, phrase)| phrase.as_ref().map_err(String::clone));
    phrase.transpose()
}

fn read(definition: &'static Definition) -> Option<Result<OwnPhrase, String>> {
    let composite = definition.composite?;
    let owned = |texts: &[&str]| texts.iter().map(|it| (*it).to_owned()).collect();
    let place = definition.location;
    let mut written = WrittenPhrase::default();
    composite.expression.clone_into(&mut written.expression);
    written.columns = owned(composite.columns);
    written.steps = owned(composite.steps);
    written.each_row = owned(composite.each_row);
    written.file = place.path.into();
    written.line = place.line as usize;
    let phrase = OwnPhrase::read(&written, Some(definition), &Recalled::new());
    let name = format!("{:?} ({}:{})", composite.expression, place.path, place.line);
    Some(phrase.map_err(|problem| format!("`expands!` for {name} {problem}")))
}
