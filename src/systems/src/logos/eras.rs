//! The two layouts of a deployment file, with and without eras, and overrides that fit both.

use std::{collections::BTreeMap, str::FromStr, time::Duration};

use trellis_bootstrap::{Document, PatchError, apply_overrides, in_order};

const FIRST_ERA: &str = "eras.0.";
/// The names that releases have given to the length of a slot.
pub(super) const SLOT_PATHS: [&str; 2] = ["time.slot_duration_in_seconds", "time.slot_duration"];

/// A deployment file with its overrides.
pub(super) struct Patched {
    pub(super) text: String,
    /// The overrides of eras that it does not have, which may be meant for the file of another release.
    pub(super) skipped: BTreeMap<String, PatchError>,
}

/// The prefix of the paths of each era, by its first epoch. A file without eras has one.
pub(super) fn prefixes(file: &Document<'_>) -> BTreeMap<u64, String> {
    let keys = file.keys("eras").into_iter();
    let eras = keys.filter_map(|key| Some((key.parse().ok()?, format!("eras.{key}."))));
    let mut eras: BTreeMap<_, _> = eras.collect();
    if eras.is_empty() {
        eras.insert(0, String::new());
    }
    eras
}

/// Where `file` has `path`, which may be that of the other layout.
pub(super) fn locate(file: &Document<'_>, path: &str) -> String {
    let section = |path: &str| path.split('.').next().unwrap_or_default().to_owned();
    let in_first_era = |path: &str| format!("{FIRST_ERA}{path}");
    if file.has(path) {
        return path.to_owned();
    }
    let in_genesis = path.trim_prefix("cryptarchia.");
    if section(in_genesis) == "genesis_block" {
        let mut places = ["", "cryptarchia.", "eras.0.cryptarchia."].into_iter();
        let place = places.find(|place| file.has(&format!("{place}genesis_block")));
        return place.map_or_else(|| path.to_owned(), |place| format!("{place}{in_genesis}"));
    }
    let has_moved = !file.has(&section(path)) && file.has(&in_first_era(&section(path)));
    match path.strip_prefix(FIRST_ERA) {
        Some(rest) if !file.has("eras") => rest.to_owned(),
        None if has_moved || file.has(&in_first_era(path)) => in_first_era(path),
        _ => path.to_owned(),
    }
}

/// Applies overrides with the paths of either layout to the deployment file `name`.
pub(super) fn patch(
    name: &str,
    mut text: String,
    overrides: &BTreeMap<String, String>,
) -> Result<Patched, PatchError> {
    let mut skipped = BTreeMap::new();
    if overrides.is_empty() {
        return Ok(Patched { text, skipped });
    }
    let located = {
        let file = parse(name, &text)?;
        let overrides = overrides.iter();
        overrides
            .map(|(path, value)| (locate(&file, path), value.clone()))
            .collect()
    };
    for (path, value) in in_order(&located) {
        let apply = |change| apply_overrides(name, &text, &[change].into());
        let unknown = match apply((path.clone(), value.clone())) {
            Err(unknown @ PatchError::UnknownPath { .. }) => unknown,
            patched => {
                text = patched?;
                continue;
            }
        };
        let file = parse(name, &text)?;
        let era = path
            .strip_prefix("eras.")
            .and_then(|it| it.split('.').next());
        if let Some(change) = slot_by_other_name(&file, path, value) {
            text = apply(change)?;
        } else if era.is_some_and(|era| !file.has(&format!("eras.{era}"))) {
            skipped.insert(path.clone(), unknown);
        } else {
            return Err(unknown);
        }
    }
    Ok(Patched { text, skipped })
}

pub(super) fn number<T: FromStr>(file: &Document<'_>, path: &str) -> Option<T> {
    file.scalar(path)?.replace('_', "").parse().ok()
}

/// A number of seconds, or a number with its unit.
pub(super) fn duration(text: &str) -> Option<Duration> {
    match text.parse() {
        Ok(seconds) => Duration::try_from_secs_f64(seconds).ok(),
        Err(_) => humantime::parse_duration(text).ok(),
    }
}

/// An override of the length of a slot, with the name and in the format that `file` uses.
fn slot_by_other_name(file: &Document<'_>, path: &str, value: &str) -> Option<(String, String)> {
    let era = SLOT_PATHS.iter().find_map(|slot| path.strip_suffix(slot))?;
    let paths = SLOT_PATHS.map(|slot| format!("{era}{slot}"));
    let path = paths.into_iter().find(|path| file.has(path))?;
    let value = match duration(value.trim_matches([' ', '"', '\''])) {
        Some(length) => format!("seconds({})", length.as_secs_f64()),
        None => value.to_owned(),
    };
    Some((path, value))
}

fn parse<'a>(name: &str, text: &'a str) -> Result<Document<'a>, PatchError> {
    Document::parse(text).map_err(|reason| PatchError::NotYaml {
        file: name.to_owned(),
        reason,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    const FLAT: &str = "time: {slot_duration: '1.00'}\ncryptarchia: {k: 7, genesis_block: {a: 8}}";
    const ERAS: &str = "eras: {0: !V1 {time: {slot_duration_in_seconds: 1}, cryptarchia: {k: 7}}}\ngenesis_block: {a: 8}";

    fn patched(text: &str, path: &str, value: &str) -> Result<Patched, PatchError> {
        patch(
            "d.yaml",
            text.to_owned(),
            &[(path.to_owned(), value.to_owned())].into(),
        )
    }

    #[test]
    fn the_paths_of_each_layout_fit_the_other() {
        for (path, old) in [
            ("cryptarchia.k", "7"),
            ("eras.0.cryptarchia.k", "7"),
            ("genesis_block.a", "8"),
            ("cryptarchia.genesis_block.a", "8"),
        ] {
            for file in [FLAT, ERAS] {
                assert_eq!(
                    patched(file, path, "2").unwrap().text,
                    file.replace(old, "2")
                );
            }
        }
        let flat = patched(FLAT, "eras.0.time.slot_duration_in_seconds", "2");
        assert_eq!(flat.unwrap().text, FLAT.replace("1.00", "2.00"));
        for value in ["seconds(2)", "'2.000000000'", "2s"] {
            let eras = patched(ERAS, "time.slot_duration", value);
            assert_eq!(eras.unwrap().text, ERAS.replace(": 1", ": 2"));
        }
    }

    #[test]
    fn only_the_overrides_of_a_missing_era_are_skipped() {
        for file in [FLAT, ERAS] {
            assert_eq!(
                patched(file, "eras.3.cryptarchia.k", "2")
                    .unwrap()
                    .skipped
                    .len(),
                1
            );
            assert!(patched(file, "eras.0.cryptarchia.q", "2").is_err());
        }
    }
}
