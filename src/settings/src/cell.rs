//! Table cells in features. `env(NAME)` inserts an environment variable, so that features contain no secrets.

use thiserror::Error;
use trellis_domain::Secret;

use crate::{Variables, credential::is_variable_name};

/// The value of a cell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Cell {
    /// The text of the cell.
    Literal(String),
    /// `env(NAME)`: the value of a variable, which may be a secret.
    Variable {
        /// The name of the variable.
        variable: String,
        /// Its value.
        value: Secret,
    },
}

/// Why a cell cannot be used. It shows no values.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum CellError {
    /// Something like `env(..)` without the name of a variable.
    #[error("{cell:?} does not name a variable; write env(NAME)")]
    NoName {
        /// The cell.
        cell: String,
    },
    /// The variable is not set, or empty.
    #[error("the variable {variable} is not set")]
    NotSet {
        /// The name of the variable.
        variable: String,
    },
    /// A literal where a secret is expected.
    #[error(
        "a feature must not contain a {kind}; write env(NAME) instead, and set the variable NAME"
    )]
    Literal {
        /// `password` or `token`.
        kind: String,
    },
}

/// Resolves `env(NAME)` in a cell.
///
/// # Errors
/// `env(..)` without a name, or with a variable that is not set.
pub fn resolve_cell(cell: &str, variables: Variables) -> Result<Cell, CellError> {
    let cell = cell.trim();
    let Some(name) = cell.strip_prefix("env(") else {
        return Ok(Cell::Literal(cell.to_owned()));
    };
    let name = name.strip_suffix(')').map(str::trim);
    let Some(name) = name.filter(|name| is_variable_name(name)) else {
        return Err(CellError::NoName {
            cell: cell.to_owned(),
        });
    };
    let variable = name.to_owned();
    match variables(name).filter(|value| !value.is_empty()) {
        Some(value) => Ok(Cell::Variable {
            variable,
            value: value.into(),
        }),
        None => Err(CellError::NotSet { variable }),
    }
}

/// Inserts the variable for each `env(NAME)` in the address of a node. One in the path or the query is a key, and is concealed.
///
/// # Errors
/// As for [`resolve_cell`].
pub fn resolve_address(cell: &str, variables: Variables) -> Result<String, CellError> {
    let mut address = String::new();
    let mut rest = cell.trim();
    while let Some(start) = rest.find("env(") {
        let end = rest[start..]
            .find(')')
            .map_or(rest.len(), |it| start + it + 1);
        let value = resolve_cell(&rest[start..end], variables)?;
        address += &rest[..start];
        // A host is shown in any case.
        if address
            .split_once("://")
            .is_some_and(|(_, it)| it.contains(['/', '?']))
        {
            readable::conceal(value.text());
        }
        address += value.text();
        rest = &rest[end..];
    }
    Ok(address + rest)
}

impl Cell {
    /// The text, for a column without secrets, such as an address.
    pub fn text(&self) -> &str {
        match self {
            Self::Literal(text) => text,
            Self::Variable { value, .. } => value.expose(),
        }
    }

    /// The secret; `kind` is `password` or `token`.
    ///
    /// # Errors
    /// [`CellError::Literal`]
    pub fn into_secret(self, kind: &str) -> Result<Secret, CellError> {
        match self {
            Self::Literal(_) => Err(CellError::Literal {
                kind: kind.to_owned(),
            }),
            Self::Variable { value, .. } => Ok(value.concealed()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve(cell: &str) -> Result<Cell, CellError> {
        resolve_cell(cell, |name| match name {
            "TOKEN" => Some("correct horse".to_owned()),
            "EMPTY" => Some(String::new()),
            _ => None,
        })
    }

    #[test]
    fn a_cell_is_literal_unless_it_names_a_variable() {
        let url = resolve(" http://10.0.0.2:80 ").unwrap();
        assert_eq!(url.text(), "http://10.0.0.2:80");
        let token = resolve("env(TOKEN)").unwrap();
        assert!(!format!("{token:?}").contains("horse"), "{token:?}");
        assert_eq!(
            token.into_secret("token").unwrap().expose(),
            "correct horse"
        );
    }

    #[test]
    fn a_variable_may_be_a_part_of_an_address() {
        let variables: Variables = |name| (name != "MISSING").then(|| format!("of-{name}"));
        let address = resolve_address(" http://env(HOST)/v3/env(KEY)?a=b ", variables).unwrap();
        assert_eq!(address, "http://of-HOST/v3/of-KEY?a=b");
        assert_eq!(readable::masked(&address), "http://of-HOST/v3/***?a=b");
        assert!(resolve_address("http://h/env(MISSING)", variables).is_err());
        assert!(resolve_address("http://h/env(KEY", variables).is_err());
    }

    #[test]
    fn a_variable_that_is_not_set_or_not_named_is_an_error() {
        for cell in ["env(MISSING)", "env( EMPTY )"] {
            std::assert_matches!(resolve(cell), Err(CellError::NotSet { .. }));
        }
        for cell in ["env()", "env(TOKEN", "env(A B)"] {
            std::assert_matches!(resolve(cell), Err(CellError::NoName { .. }));
        }
    }

    #[test]
    fn a_secret_in_a_feature_is_refused_and_not_repeated() {
        let error = resolve("hunter2").unwrap().into_secret("password");
        let error = error.unwrap_err();
        assert!(!format!("{error} {error:?}").contains("hunter2"), "{error}");
    }
}
