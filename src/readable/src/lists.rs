//! Lists and counts in messages.

/// `1 problem`, `2 problems`.
pub fn counted(count: usize, noun: &str) -> String {
    let plural = if count == 1 { "" } else { "s" };
    format!("{count} {noun}{plural}")
}

/// `a, b, c`.
pub fn joined(items: impl IntoIterator<Item: ToString>, separator: &str) -> String {
    let texts: Vec<String> = items.into_iter().map(|it| it.to_string()).collect();
    texts.join(separator)
}

/// The first `limit` items, and the number of the others: `a, b and 3 more`.
pub fn abridged(items: impl IntoIterator<Item: ToString>, separator: &str, limit: usize) -> String {
    let mut items = items.into_iter().fuse();
    let shown = joined(items.by_ref().take(limit), separator);
    match items.count() {
        0 => shown,
        more => format!("{shown} and {more} more"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_items_beyond_the_limit_are_counted() {
        let lists = [0, 2, 3].map(|count| abridged(0..count, ", ", 2));
        assert_eq!(lists, ["", "0, 1", "0, 1 and 1 more"]);
    }
}
