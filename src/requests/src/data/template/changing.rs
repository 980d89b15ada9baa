//! The functions of templates whose results differ in each call: a unique id, and the time.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use minijinja::{Environment, Error, ErrorKind};

const NAMES: [&str; 3] = ["uuid", "now", "unix_time"];
/// The end of the year 9999, after which RFC 3339 has no dates.
const SECONDS_MAX: u64 = 253_402_300_799;

pub(super) fn add_functions(engine: &mut Environment<'static>) {
    engine.add_function("uuid", uuid);
    engine.add_function("now", now);
    engine.add_function("unix_time", unix_time);
}

/// Whether `text` calls one of them.
pub fn is_called_in(text: &str) -> bool {
    NAMES.iter().any(|name| calls(text, name))
}

/// Whether `text` uses the `name` of such a function for a value of its own.
pub(super) fn is_variable(name: &str, text: &str) -> bool {
    NAMES.contains(&name) && !calls(text, name)
}

fn calls(text: &str, name: &str) -> bool {
    let mut after = text.split(name).skip(1);
    after.any(|rest| rest.trim_start().starts_with('('))
}

/// A random UUID, of version 4.
fn uuid() -> String {
    uuid::Uuid::new_v4().to_string()
}

/// The time in UTC as RFC 3339, moved by so many `seconds`.
fn now(seconds: Option<i64>) -> Result<String, Error> {
    let time = UNIX_EPOCH + Duration::from_secs(unix_time(seconds)?);
    Ok(humantime::format_rfc3339_seconds(time).to_string())
}

fn unix_time(seconds: Option<i64>) -> Result<u64, Error> {
    let elapsed = SystemTime::now().duration_since(UNIX_EPOCH);
    let elapsed = elapsed.unwrap_or_default().as_secs();
    let moved = elapsed.checked_add_signed(seconds.unwrap_or_default());
    moved.filter(|it| *it <= SECONDS_MAX).ok_or_else(|| {
        Error::new(
            ErrorKind::InvalidOperation,
            "the time is not between 1970 and 9999",
        )
    })
}

#[cfg(test)]
mod tests {
    use super::super::{Variables, render, variables_in};
    use super::*;

    #[test]
    fn each_call_gives_another_id() {
        let ids = render("{{ uuid() }} {{ uuid() }}", &Variables::new()).unwrap();
        let (one, other) = ids.split_once(' ').unwrap();
        let form = "^[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}$";
        assert!(regex::Regex::new(form).unwrap().is_match(one), "{one}");
        assert_ne!(one, other);
    }

    #[test]
    fn the_time_can_be_moved() {
        let before = SystemTime::now();
        let text = render("{{ now(3600) }}", &Variables::new()).unwrap();
        let ahead = humantime::parse_rfc3339(&text)
            .unwrap()
            .duration_since(before);
        assert!((3599..4000).contains(&ahead.unwrap().as_secs()), "{text}");
        assert!(render("{{ now(-99999999999) }}", &Variables::new()).is_err());
    }

    #[test]
    fn a_recorded_value_may_have_the_name_of_a_function() {
        assert_eq!(variables_in("{{ now + 1 }}{{ uuid() }}").unwrap(), ["now"]);
    }
}
