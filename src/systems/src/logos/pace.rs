//! Reads the pace of a chain from its deployment file.

use std::time::Duration;

use trellis_apps::AppFile;
use trellis_bootstrap::Document;
use trellis_sessions::{StepError, StepResult};

use super::{eras, program::setting, release::DEPLOYMENT};

/// The value that states the mean time between blocks.
const BLOCK_TIME: &str = "block_time";
/// The value that states the number of blocks on top of a final one.
const FINAL_DEPTH: &str = "final_depth";

/// The mean time between blocks, and the depth of a final block: as `app` states them, or else as `deployment` does.
pub(super) fn of(app: &AppFile, deployment: &str) -> StepResult<(Duration, u32)> {
    let file = Document::parse(deployment);
    let file = file
        .as_ref()
        .map_err(|reason| format!("it is not valid YAML: {reason}"));
    let time = file.clone().and_then(|file| longest(file, block_time));
    let depth = file.and_then(|file| longest(file, final_depth));
    let unreadable = |example: &'static str| {
        move |why: String| {
            StepError::mistake(format!(
                "cannot read the pace of the chain from {DEPLOYMENT}: {why}; waits for blocks depend on it, so set values.{example} in the application file"
            ))
        }
    };
    let block_time = match (app.value(BLOCK_TIME), time) {
        // An override may have changed the value after a template wrote it.
        (Some(_), Ok(read)) if app.uses_value(BLOCK_TIME) => read,
        (Some(_), _) => stated_block_time(app)?,
        (None, read) => read.map_err(unreadable(
            "block_time to the mean time between blocks, such as \"20s\",",
        ))?,
    };
    let depth = match (app.value(FINAL_DEPTH), depth) {
        (Some(_), Ok(read)) if app.uses_value(FINAL_DEPTH) => read,
        (Some(_), _) => setting(app, FINAL_DEPTH)?,
        (None, read) => read.map_err(unreadable(
            "final_depth to the number of blocks on top of a final one",
        ))?,
    };
    Ok((block_time, depth))
}

/// The time between blocks that `app` states. A value that a template uses is a setting of its own nodes, and says nothing of others.
pub(super) fn block_time_of_peers(app: &AppFile) -> Option<Duration> {
    stated_block_time(app)
        .ok()
        .filter(|_| !app.uses_value(BLOCK_TIME))
}

fn stated_block_time(app: &AppFile) -> StepResult<Duration> {
    let value = app.value(BLOCK_TIME).unwrap_or_default();
    let time = value.as_str().and_then(eras::duration);
    time.filter(|it| !it.is_zero()).ok_or_else(|| {
        StepError::mistake(format!(
            "values.{BLOCK_TIME} is {value}; expected a duration such as \"20s\""
        ))
    })
}

/// The largest value that `read` finds in any era.
fn longest<T: Ord + Default>(
    file: &Document<'_>,
    read: fn(&Document<'_>, &str) -> Result<T, String>,
) -> Result<T, String> {
    let mut eras = eras::prefixes(file).into_values();
    eras.try_fold(T::default(), |longest, era| {
        Ok(longest.max(read(file, &era)?))
    })
}

fn block_time(file: &Document<'_>, era: &str) -> Result<Duration, String> {
    // That of devchain.
    if let Ok(stated) = number(file, "block_time_ms") {
        return Ok(Duration::from_millis(stated.into()));
    }
    let paths = eras::SLOT_PATHS.map(|slot| format!("{era}{slot}"));
    let slot = paths
        .iter()
        .find_map(|path| eras::duration(file.scalar(path)?));
    let slot = slot.ok_or_else(|| format!("it has no duration at {}", paths.join(" or ")))?;
    let share = format!("{era}cryptarchia.slot_activation_coeff");
    let slots = number(file, &format!("{share}.denominator"))?;
    let blocks = number(file, &format!("{share}.numerator"))?;
    // A scenario may halt the chain on purpose, and no wait should last for ever then.
    Ok(slot
        .saturating_mul(slots)
        .checked_div(blocks)
        .unwrap_or_default())
}

fn final_depth(file: &Document<'_>, era: &str) -> Result<u32, String> {
    let of_devchain = number(file, "security_parameter");
    of_devchain.or_else(|_| number(file, &format!("{era}cryptarchia.security_param")))
}

fn number(file: &Document<'_>, path: &str) -> Result<u32, String> {
    eras::number(file, path).ok_or_else(|| format!("it has no number at {path}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PACE: (Duration, u32) = (Duration::from_secs(20), 30);

    fn era(slot: &str) -> String {
        format!(
            "{{time: {{{slot}}}, cryptarchia: {{security_param: 30, slot_activation_coeff: {{numerator: 2, denominator: 40}}}}}}"
        )
    }

    fn pace(values: &str, deployment: &str) -> Result<(Duration, u32), String> {
        let app = AppFile::parse(
            "a.toml".as_ref(),
            &format!("image = 'i'\n[values]\n{values}"),
        );
        of(&app.unwrap(), deployment).map_err(|error| error.to_string())
    }

    #[test]
    fn each_layout_gives_the_slot_duration_divided_by_the_share_of_slots_with_a_block() {
        for file in [
            era("slot_duration: '1.000000000'"),
            era("slot_duration: 1"),
            format!(
                "eras: {{0: !V1 {}, 9: !V2 {}}}",
                era("slot_duration: 500ms"),
                era("slot_duration_in_seconds: 1")
            ),
            "{block_time_ms: 20000, security_parameter: 30}".to_owned(),
        ] {
            assert_eq!(pace("", &file), Ok(PACE), "{file}");
        }
    }

    #[test]
    fn a_pace_that_cannot_be_read_must_be_stated() {
        let later = format!(
            "eras: {{0: {}, 9: {}}}",
            era("slot_duration: 1"),
            era("tick: 9")
        );
        for (values, file, message) in [
            ("", &*later, "eras.9.time.slot_duration"),
            ("", "k: [", "set values.block_time"),
            ("block_time = 'soon'", &later, "expected a duration"),
            ("block_time = '20s'", "k: 5", "set values.final_depth"),
        ] {
            let error = pace(values, file).unwrap_err();
            assert!(error.contains(message), "{error}");
        }
        assert_eq!(pace("block_time = '20s'", &later), Ok(PACE));
        assert_eq!(
            pace("block_time = '20s'\nfinal_depth = 30", "k: 5"),
            Ok(PACE)
        );
    }
}
