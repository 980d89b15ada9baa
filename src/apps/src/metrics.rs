//! Metrics in the text format of Prometheus.

use std::collections::BTreeMap;

/// The sum of all series of the metric `name` that have these `labels`; `None` if there is no such series.
pub(crate) fn sum(text: &str, name: &str, labels: &BTreeMap<String, String>) -> Option<f64> {
    let values = text.lines().filter_map(|line| {
        let rest = line.strip_prefix(name)?;
        let (found, rest) = match rest.strip_prefix('{') {
            Some(rest) => parse_labels(rest)?,
            None => (BTreeMap::new(), rest),
        };
        // The space rules out a longer name with the same prefix.
        let value = rest.strip_prefix([' ', '\t'])?.split_whitespace().next()?;
        let is_wanted = labels
            .iter()
            .all(|(key, value)| found.get(key) == Some(value));
        is_wanted.then(|| value.parse::<f64>().ok())?
    });
    values.reduce(|sum, value| sum + value)
}

/// Parses `a="b",c="d"}`, and returns the labels and the remaining text.
pub(crate) fn parse_labels(mut text: &str) -> Option<(BTreeMap<String, String>, &str)> {
    let mut labels = BTreeMap::new();
    loop {
        text = text.trim_start_matches([',', ' ']);
        if let Some(rest) = text.strip_prefix('}') {
            return Some((labels, rest));
        }
        let (name, rest) = text.split_once("=\"")?;
        let mut value = String::new();
        let mut characters = rest.char_indices();
        loop {
            match characters.next()? {
                (end, '"') => {
                    text = &rest[end + 1..];
                    break;
                }
                (_, '\\') => value.push(match characters.next()?.1 {
                    'n' => '\n',
                    other => other,
                }),
                (_, other) => value.push(other),
            }
        }
        labels.insert(name.trim().to_owned(), value);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "# HELP up Whether it is up\n# TYPE up gauge\nup 1\nup_total 7\n\
        requests{method=\"GET\",path=\"/a,b}\"} 3 1700000000\nrequests{method=\"PUT\"} 1.5e1\n\
        quoted{text=\"a \\\"b\\\"\\n\"} +Inf\n";

    #[test]
    fn matching_series_are_summed() {
        let labels = |labels: &[(&str, &str)]| {
            let owned = labels
                .iter()
                .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()));
            owned.collect::<BTreeMap<_, _>>()
        };
        for (name, wanted, expected) in [
            ("up", labels(&[]), Some(1.0)),
            ("requests", labels(&[]), Some(18.0)),
            ("requests", labels(&[("method", "GET")]), Some(3.0)),
            ("requests", labels(&[("path", "/a,b}")]), Some(3.0)),
            ("requests", labels(&[("method", "POST")]), None),
            (
                "quoted",
                labels(&[("text", "a \"b\"\n")]),
                Some(f64::INFINITY),
            ),
            ("down", labels(&[]), None),
        ] {
            assert_eq!(sum(TEXT, name, &wanted), expected, "{name} {wanted:?}");
        }
    }
}
