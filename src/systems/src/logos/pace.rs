//! Reads the pace of a chain from its deployment file.

use std::{collections::BTreeMap, time::Duration};

use serde::Deserialize;
use trellis_sessions::chain::Pace;

/// A deployment file, or one of its eras.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Parameters {
    time: Option<Time>,
    cryptarchia: Cryptarchia,
    eras: BTreeMap<u32, Self>,
    /// These two are those of devchain.
    block_time_ms: Option<u64>,
    security_parameter: Option<u32>,
}

#[derive(Deserialize)]
struct Time {
    slot_duration: String,
}

#[derive(Default, Deserialize)]
struct Cryptarchia {
    security_param: Option<u32>,
    slot_activation_coeff: Option<Ratio>,
}

#[derive(Clone, Copy, Deserialize)]
struct Ratio {
    numerator: u32,
    denominator: u32,
}

/// That of its slowest era; `None` for a file of another layout.
pub(super) fn of(deployment: &str) -> Option<Pace> {
    let file: Parameters = serde_saphyr::from_str(deployment).ok()?;
    let eras = || file.eras.values().chain([&file]);
    let depths = eras().filter_map(|it| it.cryptarchia.security_param.or(it.security_parameter));
    Some(Pace::new(
        eras().filter_map(Parameters::block_time).max()?,
        depths.max().unwrap_or_default(),
    ))
}

impl Parameters {
    fn block_time(&self) -> Option<Duration> {
        if let Some(stated) = self.block_time_ms {
            return Some(Duration::from_millis(stated));
        }
        let (slot, active) = (
            &self.time.as_ref()?.slot_duration,
            self.cryptarchia.slot_activation_coeff?,
        );
        let slot = match slot.parse() {
            Ok(seconds) => Duration::try_from_secs_f64(seconds).ok()?,
            Err(_) => humantime::parse_duration(slot).ok()?,
        };
        slot.checked_mul(active.denominator)?
            .checked_div(active.numerator)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_layout_gives_the_slot_duration_divided_by_the_share_of_slots_with_a_block() {
        let era = |slot| {
            format!(
                "{{time: {{slot_duration: {slot}}}, cryptarchia: {{security_param: 30, slot_activation_coeff: {{numerator: 2, denominator: 40}}}}}}"
            )
        };
        for file in [
            era("'1.000000000'"),
            era("1"),
            format!("eras: {{0: !V1 {}, 9: !V2 {}}}", era("500ms"), era("1s")),
            "{block_time_ms: 20000, security_parameter: 30}".to_owned(),
        ] {
            assert_eq!(
                of(&file),
                Some(Pace::new(Duration::from_secs(20), 30)),
                "{file}"
            );
        }
        assert_eq!(of("k: 5"), None);
    }
}
