//! The data table of a phrase that declares its columns.

use cucumber::gherkin::Step;
use regex::Regex;

use super::arguments::{Argument, Parameter};
use crate::{
    check::examples::sample_step,
    phrase::{cells_of, compile},
};

/// The cells of one row, in the order of the declared columns.
pub(super) type Row<'a> = Vec<Argument<'a>>;

#[derive(Debug)]
pub(super) struct Column {
    /// As the data table has it.
    heading: String,
    pub(super) parameter: Parameter,
    /// What its cells look like. `None` for any text.
    pattern: Option<Regex>,
}

impl Column {
    /// Reads `name` or `name:type`.
    pub(super) fn read(written: &str) -> Result<Self, String> {
        let (heading, kind) = written.split_once(':').unwrap_or((written, "string"));
        let heading = heading.trim();
        let kind = kind.trim();
        let name = heading.replace([' ', '-'], "_");
        if name.is_empty() || !name.chars().all(|it| it.is_alphanumeric() || it == '_') {
            return Err(format!(
                "has the column {heading:?}; use only letters, digits, spaces, `-` and `_`"
            ));
        }
        let parameter = Parameter::new(&name, kind);
        let unknown = || {
            format!(
                "has the column {written:?}, whose type is unknown; use json, or a parameter of the step reference, such as int, word or node"
            )
        };
        let is_any_text = parameter.is_quoted() || parameter.is_json();
        let pattern = (!is_any_text).then(|| compile(&format!("{{{kind}}}")).ok_or_else(unknown));
        Ok(Self {
            heading: heading.to_owned(),
            pattern: pattern.transpose()?,
            parameter,
        })
    }

    fn argument(&self, cell: String, row: usize) -> Result<Argument<'_>, String> {
        if self.pattern.as_ref().is_some_and(|it| !it.is_match(&cell)) {
            return Err(format!(
                "expects {{{}}} in the column {}, but row {row} has {cell:?}",
                self.parameter.kind, self.heading
            ));
        }
        let mut argument =
            Argument::new(&self.parameter, cell).map_err(|it| format!("{it} in row {row}"))?;
        argument.is_untyped |= self.parameter.kind == "string";
        Ok(argument)
    }

    fn sample(&self) -> Option<Argument<'_>> {
        let cell = match self.pattern {
            Some(_) => sample_step(&format!("{{{}}}", self.parameter.kind))?,
            None => "1".to_owned(),
        };
        Argument::new(&self.parameter, cell).ok()
    }
}

/// The rows of the data table of `step`, which must have exactly these `columns`.
pub(super) fn rows<'a>(columns: &'a [Column], step: &Step) -> Result<Vec<Row<'a>>, String> {
    let headings: Vec<&str> = columns.iter().map(|it| &*it.heading).collect();
    let table = cells_of(step, &headings).map_err(|why| format!("cannot read its table: {why}"))?;
    let typed = |(number, cells): (usize, Vec<String>)| {
        columns
            .iter()
            .zip(cells)
            .map(|(column, cell)| column.argument(cell, number))
            .collect()
    };
    (1..).zip(table).map(typed).collect()
}

/// A row with which the phrase can be tried. `None` for a parameter type of another crate.
pub(super) fn sample_row(columns: &[Column]) -> Option<Row<'_>> {
    columns.iter().map(Column::sample).collect()
}
