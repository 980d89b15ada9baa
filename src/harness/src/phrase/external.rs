//! Parses tables of external nodes and resolves their cells.
//!
//! A feature never holds a credential: `env(NAME)` in a cell reads an environment variable, and a table of names alone takes everything else from `trellis.toml`.

use std::collections::{BTreeMap, BTreeSet};

use trellis_domain::{Credential, Endpoint, ExternalNode, NodeName};
use trellis_sessions::StepError;
use trellis_settings::{Cell, Settings};

use super::parsed;

/// The only required column.
const NODE: &str = "node";
/// The other columns, in the order in which they are shown.
const OPTIONAL_COLUMNS: [&str; 5] = ["url", "endpoint", "user", "password", "token"];
/// The endpoint of a row that names none.
const DEFAULT_ENDPOINT: &str = "http";

/// One row of a table of external nodes, as it is written.
#[derive(Clone, PartialEq, Eq)]
pub struct ExternalRow {
    name: NodeName,
    cells: BTreeMap<&'static str, String>,
}

/// Shows no cells: one of them may be a credential.
impl std::fmt::Debug for ExternalRow {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_tuple("ExternalRow").field(&self.name).finish()
    }
}

/// The rows of a table of external nodes.
///
/// # Errors
/// Unknown columns, no rows, or an invalid node name.
pub fn external_rows(table: &[Vec<String>]) -> Result<Vec<ExternalRow>, String> {
    let wanted = format!(
        "a table with the columns node, url and optionally {}",
        OPTIONAL_COLUMNS[1..].join(", ")
    );
    let Some((heading, rows)) = table.split_first() else {
        return Err(format!("the step needs {wanted}"));
    };
    let known = |column: &String| {
        let mut columns = OPTIONAL_COLUMNS.into_iter().chain([NODE]);
        columns.find(|known| known == column)
    };
    let columns: Option<Vec<&'static str>> = heading.iter().map(known).collect();
    let columns = columns.filter(|columns| {
        BTreeSet::from_iter(columns).len() == columns.len() && columns.contains(&NODE)
    });
    let Some(columns) = columns else {
        let found = heading.join(", ");
        return Err(format!("the step needs {wanted}; this one has {found}"));
    };
    if rows.is_empty() {
        return Err(format!("the step needs {wanted} and at least one row"));
    }
    rows.iter().map(|row| external_row(&columns, row)).collect()
}

fn external_row(columns: &[&'static str], row: &[String]) -> Result<ExternalRow, String> {
    let mut cells: BTreeMap<&'static str, String> = columns
        .iter()
        .zip(row)
        .map(|(column, cell)| (*column, cell.trim().to_owned()))
        .filter(|(_, cell)| !cell.is_empty())
        .collect();
    let name = cells.remove(NODE).unwrap_or_default();
    Ok(ExternalRow {
        name: parsed(&name)?,
        cells,
    })
}

/// The nodes of a table's rows, which are listed in `listed_in`. Several rows may be endpoints of one node.
///
/// # Errors
/// An invalid cell. The message contains no secret.
pub fn external_nodes(
    rows: &[ExternalRow],
    settings: &Settings,
    listed_in: &str,
) -> Result<Vec<ExternalNode>, String> {
    let mut nodes: Vec<ExternalNode> = Vec::new();
    for row in rows {
        let node = row
            .resolve(settings, listed_in)
            .map_err(|error| format!("{}: {error}", row.name))?;
        let Some(known) = nodes.iter_mut().find(|known| known.name == node.name) else {
            nodes.push(node);
            continue;
        };
        let twice = node.endpoints.iter().find(|endpoint| {
            let mut given = known.endpoints.iter();
            given.any(|given| given.name() == endpoint.name())
        });
        if let Some(endpoint) = twice {
            return Err(format!(
                "{} is listed twice with an endpoint {}; node names are unique within a scenario",
                node.name,
                endpoint.name()
            ));
        }
        if known.credential.is_some() && node.credential.is_some() {
            return Err(format!("{} has a credential in two rows", node.name));
        }
        known.endpoints.extend(node.endpoints);
        known.credential = known.credential.take().or(node.credential);
    }
    Ok(nodes)
}

impl ExternalRow {
    pub(crate) fn name(&self) -> &NodeName {
        &self.name
    }

    fn resolve(&self, settings: &Settings, listed_in: &str) -> Result<ExternalNode, String> {
        if self.cells.is_empty() {
            let node = settings.external(&self.name);
            return node.map_err(|error| StepError::from(error).to_string());
        }
        let endpoint = self.endpoint(settings)?;
        Ok(ExternalNode {
            name: self.name.clone(),
            endpoints: [endpoint].into(),
            credential: self.credential(settings)?,
            listed_in: listed_in.to_owned(),
        })
    }

    fn endpoint(&self, settings: &Settings) -> Result<Endpoint, String> {
        let name = self.cells.get("endpoint").map(String::as_str);
        let name = parsed(name.unwrap_or(DEFAULT_ENDPOINT))?;
        let url = self.cell("url", settings)?;
        let url = url.ok_or("it has no url; add one, or only its name if trellis.toml lists it")?;
        let address = settings
            .address(&self.cells["url"])
            .map_err(|error| error.to_string())?;
        Endpoint::new(name, &address).map_err(|error| match &url {
            Cell::Literal(_) => error.to_string(),
            // The value of a variable may be a secret.
            Cell::Variable { variable, .. } => {
                format!(
                    "the variable {variable} does not contain a URL such as http://10.0.0.2:8080"
                )
            }
        })
    }

    fn credential(&self, settings: &Settings) -> Result<Option<Credential>, String> {
        let secret = |column| {
            let secret = self
                .cell(column, settings)?
                .map(|it| it.into_secret(column));
            secret.transpose().map_err(|error| error.to_string())
        };
        let user = self.cell("user", settings)?;
        match (user, secret("password")?, secret("token")?) {
            (None, None, None) => Ok(None),
            (None, None, Some(token)) => Ok(Some(Credential::Bearer(token))),
            (Some(user), Some(password), None) => Ok(Some(Credential::Basic {
                user: user.text().to_owned(),
                password,
            })),
            _ => Err("a credential is a user with a password, or a token alone".to_owned()),
        }
    }

    fn cell(&self, column: &'static str, settings: &Settings) -> Result<Option<Cell>, String> {
        let cell = self.cells.get(column).map(|cell| settings.cell(cell));
        cell.transpose().map_err(|error| error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn settings() -> Settings {
        Settings::empty(|name| match name {
            "URL" => Some("http://10.0.0.1:80".to_owned()),
            "WORD" => Some("hunter2".to_owned()),
            _ => None,
        })
    }

    fn read(table: &[&[&str]]) -> Result<Vec<ExternalNode>, String> {
        let rows = table
            .iter()
            .map(|row| row.iter().map(|cell| (*cell).to_owned()).collect());
        let rows = external_rows(&rows.collect::<Vec<_>>())?;
        external_nodes(&rows, &settings(), "here")
    }

    #[test]
    fn secrets_must_come_from_variables() {
        let table: &[&[&str]] = &[
            &["node", "url", "token", "user", "password"],
            &["A", "env(URL)", "env(WORD)", "", ""],
            &["B", "http://10.0.0.2:80", "", "qa", "env(WORD)"],
        ];
        let nodes = read(table).unwrap();
        assert_eq!(
            nodes[0].endpoints.first().unwrap().url().expose().as_str(),
            "http://10.0.0.1/"
        );
        assert_eq!(nodes[0].credential.as_ref().unwrap().class(), "bearer");
        assert_eq!(nodes[1].credential.as_ref().unwrap().class(), "basic");
        for column in ["token", "password"] {
            let error = read(&[
                &["node", "url", "user", column],
                &["A", "env(URL)", "", "pass123"],
            ]);
            let error = error.unwrap_err();
            assert!(error.contains("write env(NAME) instead"), "{error}");
            assert!(!error.contains("pass123"), "{error}");
        }
    }

    #[test]
    fn errors_do_not_show_the_value_of_a_variable() {
        let error = read(&[&["node", "url"], &["A", "env(WORD)"]]).unwrap_err();
        assert!(
            error.contains("the variable WORD does not contain a URL"),
            "{error}"
        );
        assert!(!error.contains("hunter2"), "{error}");
    }

    #[test]
    fn rows_of_one_name_are_endpoints_of_one_node() {
        let heading: &[&str] = &["node", "url", "endpoint"];
        let nodes = read(&[
            heading,
            &["A", "http://10.0.0.1:80", "http"],
            &["A", "http://10.0.0.1:81", "metrics"],
        ]);
        assert_eq!(nodes.unwrap()[0].endpoints.len(), 2);
        let row: &[&str] = &["A", "http://10.0.0.1:80", "http"];
        assert!(
            read(&[heading, row, row])
                .unwrap_err()
                .contains("listed twice")
        );
    }

    #[test]
    fn a_name_alone_refers_to_the_settings() {
        let error = read(&[&["node"], &["A"]]).unwrap_err();
        assert!(error.contains(r#"trellis.toml has no node "A""#), "{error}");
    }
}
