//! Tables: rows of a step's data table by the names of its columns.

use cucumber::gherkin::Step;
use readable::joined;

use super::invisible_in;

/// The cells of each row, in the order of `columns`, whatever their order in the feature.
///
/// # Errors
/// No table, columns that are not exactly these, or no rows.
pub fn rows_of<const N: usize>(
    step: &Step,
    columns: [&str; N],
) -> Result<Vec<[String; N]>, String> {
    rows(table_of(step), columns)
}

/// Like [`rows_of`], for columns that are known only at run time.
pub(crate) fn cells_of(step: &Step, columns: &[&str]) -> Result<Vec<Vec<String>>, String> {
    let table = table_of(step);
    let positions = positions(table, columns)?;
    let cells = |row: &Vec<String>| {
        positions
            .iter()
            .map(|at| without_blanks(&row[*at]))
            .collect()
    };
    Ok(table[1..].iter().map(cells).collect())
}

/// All rows of the step's table, including the header; empty if it has no table.
pub fn table_of(step: &Step) -> &[Vec<String>] {
    step.table.as_ref().map_or(&[], |table| &table.rows)
}

/// An empty value of an outline may leave a blank at the end. A line break there was written as `\n`, and stays.
fn without_blanks(text: &str) -> String {
    text.trim_matches([' ', '\t']).to_owned()
}

fn rows<const N: usize>(
    table: &[Vec<String>],
    columns: [&str; N],
) -> Result<Vec<[String; N]>, String> {
    let positions = positions(table, &columns)?;
    let cells = |row: &Vec<String>| std::array::from_fn(|n| without_blanks(&row[positions[n]]));
    Ok(table[1..].iter().map(cells).collect())
}

/// The position of each column in the header.
fn positions(table: &[Vec<String>], columns: &[&str]) -> Result<Vec<usize>, String> {
    let plural = if columns.len() == 1 { "" } else { "s" };
    let names = columns.join(", ");
    let expected = format!("the step needs a table with the column{plural} {names}");
    let Some((header, rows)) = table.split_first() else {
        return Err(expected);
    };
    let position = |column: &&str| header.iter().position(|found| found.trim() == *column);
    let positions: Vec<usize> = columns.iter().filter_map(position).collect();
    if positions.len() != columns.len() || header.len() != columns.len() {
        // Otherwise the expected and the found columns would look equal.
        let shown = header.iter().map(|it| match invisible_in(it) {
            Some(_) => format!("{it:?}"),
            None => it.clone(),
        });
        return Err(format!("{expected}; this one has {}", joined(shown, ", ")));
    }
    let is_rule = |cell: &String| cell.contains("---") && cell.chars().all(|it| " -:".contains(it));
    if columns.len() > 1 && rows.first().is_some_and(|row| row.iter().all(is_rule)) {
        return Err(
            "the row of dashes below the headings would be read as data; remove it".to_owned(),
        );
    }
    if rows.is_empty() {
        return Err(format!("{expected} and at least one row"));
    }
    Ok(positions)
}

/// Parses a cell.
///
/// # Errors
/// An invalid value, with its column.
pub fn cell<T>(column: &str, cell: &str) -> Result<T, String>
where
    T: std::str::FromStr<Err: std::fmt::Display>,
{
    cell.parse()
        .map_err(|error| format!("the column {column} has {cell:?}: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(rows: &[&[&str]]) -> Vec<Vec<String>> {
        let row = |row: &&[&str]| row.iter().map(|cell| (*cell).to_owned()).collect();
        rows.iter().map(row).collect()
    }

    #[test]
    fn columns_are_found_by_name_in_any_order() {
        let table = table(&[&["b", " a "], &["2", "1\n"], &["4", " 3 "]]);
        assert_eq!(
            rows(&table, ["a", "b"]).unwrap(),
            [["1\n", "2"], ["3", "4"]]
        );
    }

    #[test]
    fn errors_name_the_expected_columns() {
        let error = |table: &[Vec<String>]| rows(table, ["a", "b"]).unwrap_err();
        assert_eq!(error(&[]), "the step needs a table with the columns a, b");
        let other = table(&[&["a", "c"], &["1", "2"]]);
        assert!(error(&other).ends_with("this one has a, c"));
        let more = table(&[&["a", "b", "c"], &["1", "2", "3"]]);
        assert!(error(&more).ends_with("this one has a, b, c"));
        let pasted = table(&[&["\u{feff}a", "b"], &["1", "2"]]);
        assert!(error(&pasted).ends_with(r#"this one has "\u{feff}a", b"#));
        let markdown = table(&[&["a", "b"], &["---", ":---"], &["1", "2"]]);
        assert!(error(&markdown).starts_with("the row of dashes"));
        let empty = table(&[&["a", "b"]]);
        assert!(error(&empty).ends_with("at least one row"));
        assert_eq!(
            cell::<u64>("a", "x").unwrap_err(),
            "the column a has \"x\": invalid digit found in string"
        );
    }
}
