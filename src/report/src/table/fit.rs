//! Makes the tables in a text fit the width of a terminal, without breaking a word such as an address.
//!
//! Tables are parts of errors, notes and reports, which are made before it is known where they are shown. So they are recognised by their headings.

use std::iter;

/// The spaces between two columns.
const GAP: usize = 2;

/// `text` with each table that is wider than `width` wrapped within its columns, or turned into a list if that is not enough.
pub fn fit_tables(text: &str, width: usize) -> String {
    let mut lines = text.split('\n').peekable();
    let mut fitted = Vec::new();
    while let Some(line) = lines.next() {
        let Some(columns) = Columns::of(line) else {
            fitted.push(line.to_owned());
            continue;
        };
        let mut table = vec![line];
        table.extend(iter::from_fn(|| {
            lines.next_if(|it| columns.cells(it).is_some())
        }));
        if table.len() == 1 || table.iter().all(|line| length(line) <= width) {
            fitted.extend(table.into_iter().map(str::to_owned));
            continue;
        }
        let rows: Vec<Vec<String>> = table.iter().filter_map(|it| columns.cells(it)).collect();
        let room = width.saturating_sub(columns.margin.len());
        let narrow = wrapped(&rows, room).unwrap_or_else(|| listed(&rows, room));
        fitted.extend(narrow.iter().map(|it| format!("{}{it}", columns.margin)));
    }
    fitted.join("\n")
}

/// The layout of a table.
struct Columns<'a> {
    /// The text before each line, such as the bar of an error.
    margin: &'a str,
    /// The position of each column after the margin.
    starts: Vec<usize>,
}

impl<'a> Columns<'a> {
    /// The columns of a line that has three or more headings in capitals.
    fn of(line: &'a str) -> Option<Self> {
        let headings = line.trim_start_matches([' ', '|']);
        let is_heading =
            |c: char| c.is_ascii_uppercase() || c.is_ascii_digit() || " -%/".contains(c);
        if !headings.chars().all(is_heading) {
            return None;
        }
        let is_start = |at: &usize| {
            *at == 0 || (headings[..*at].ends_with("  ") && !headings[*at..].starts_with(' '))
        };
        let starts: Vec<usize> = (0..headings.len()).filter(is_start).collect();
        let margin = &line[..line.len() - headings.len()];
        (starts.len() >= 3).then_some(Self { margin, starts })
    }

    /// The cells of `line`, if it is a row of this table.
    fn cells(&self, line: &str) -> Option<Vec<String>> {
        let row: Vec<char> = line.strip_prefix(self.margin)?.chars().collect();
        let ends = self.starts[1..].iter().copied().chain([usize::MAX]);
        let cell = |(start, end): (&usize, usize)| {
            let cell = row.get(*start..end.min(row.len())).unwrap_or_default();
            let cell: String = cell.iter().collect();
            let has_gap = end >= row.len() || cell.ends_with("  ");
            has_gap.then(|| cell.trim_end().to_owned())
        };
        let is_row = row.len() > self.starts[1];
        is_row.then(|| iter::zip(&self.starts, ends).map(cell).collect())?
    }
}

/// The table with narrower columns, unless its longest words do not fit.
fn wrapped(rows: &[Vec<String>], room: usize) -> Option<Vec<String>> {
    let widest = |measure: fn(&str) -> usize| -> Vec<usize> {
        let of = |column: usize| rows.iter().map(|row| measure(&row[column])).max();
        (0..rows[0].len()).filter_map(of).collect()
    };
    let least = widest(|cell| cell.split(' ').map(length).max().unwrap_or_default());
    let mut widths = widest(length);
    while widths.iter().sum::<usize>() + GAP * (widths.len() - 1) > room {
        let spare = |column: &usize| widths[*column] - least[*column];
        let column = (0..widths.len())
            .max_by_key(spare)
            .filter(|it| spare(it) > 0)?;
        // A single long cell is wrapped without taking each character away in turn.
        widths[column] = (widths[column] - 1).min(room).max(least[column]);
    }
    let mut lines = Vec::new();
    for row in rows {
        let cells = iter::zip(row, &widths).map(|(cell, width)| wrap(cell, *width));
        let cells: Vec<Vec<String>> = cells.collect();
        for index in 0..cells.iter().map(Vec::len).max().unwrap_or_default() {
            let parts = iter::zip(&cells, &widths).map(|(cell, width)| {
                let part = cell.get(index).map_or("", String::as_str);
                format!("{part:<width$}")
            });
            let line = parts.collect::<Vec<_>>().join(&" ".repeat(GAP));
            lines.push(line.trim_end().to_owned());
        }
    }
    Some(lines)
}

/// Each row as its first cell, with a line for each other one.
fn listed(rows: &[Vec<String>], room: usize) -> Vec<String> {
    let mut lines = Vec::new();
    for row in &rows[1..] {
        lines.push(row[0].clone());
        for (heading, cell) in iter::zip(&rows[0], row).skip(1) {
            let text = format!("{}: {cell}", heading.to_lowercase());
            let parts = wrap(&text, room.saturating_sub(2 * GAP));
            let indents = iter::once(GAP).chain(iter::repeat(2 * GAP));
            lines.extend(iter::zip(indents, parts).map(|(by, it)| format!("{:by$}{it}", "")));
        }
    }
    lines
}

/// The words of `text` in lines of at most `width`; a longer word has its own line.
fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(last) if length(last) + length(word) < width => last.extend([" ", word]),
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

fn length(text: &str) -> usize {
    text.chars().count()
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "\
before
  | NODE    STATE    ENDPOINTS                                      INSTANCE
  | NODE_1  running  http=http://[::1]:50001, p2p=tcp://[::1]:5002  pid 4711
  | NÖDE_2  stopped  -                                              -
  | missing: a node with a long explanation that is not a row of the table";

    #[test]
    fn a_table_that_fits_is_unchanged() {
        assert_eq!(fit_tables(TEXT, 76), TEXT);
    }

    #[test]
    fn a_wide_table_is_wrapped_between_words() {
        insta::assert_snapshot!(fit_tables(TEXT, 60), @r"
        before
          | NODE    STATE    ENDPOINTS                      INSTANCE
          | NODE_1  running  http=http://[::1]:50001,       pid 4711
          |                  p2p=tcp://[::1]:5002
          | NÖDE_2  stopped  -                              -
          | missing: a node with a long explanation that is not a row of the table
        ");
    }

    #[test]
    fn no_width_loses_or_breaks_a_word() {
        for width in 0..80 {
            let fitted = fit_tables(TEXT, width);
            let words: Vec<&str> = fitted.split_whitespace().collect();
            let rows = TEXT.lines().filter(|line| !line.contains("ENDPOINTS"));
            for word in rows.flat_map(str::split_whitespace) {
                assert!(words.contains(&word), "{word} is not in\n{fitted}");
            }
            let mut table = fitted.lines().filter(|line| !line.contains("missing"));
            assert!(table.all(|line| length(line) <= width.max(32)), "{fitted}");
        }
    }
}
