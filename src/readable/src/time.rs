//! Times in messages.

use std::time::Duration;

/// `duration` without the digits that nobody reads: in whole milliseconds, or in microseconds if it is shorter than one.
pub fn rounded(duration: Duration) -> Duration {
    let unit = if duration.as_millis() == 0 {
        1_000
    } else {
        1_000_000
    };
    let nanos = (duration.subsec_nanos() + unit / 2) / unit * unit;
    Duration::from_secs(duration.as_secs()).saturating_add(Duration::from_nanos(nanos.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_time_keeps_its_milliseconds_or_microseconds() {
        for (nanos, shown) in [
            (1_513_174_518, "1.513s"),
            (1_999_900_000, "2s"),
            (20_600, "21µs"),
        ] {
            assert_eq!(format!("{:?}", rounded(Duration::from_nanos(nanos))), shown);
        }
    }
}
